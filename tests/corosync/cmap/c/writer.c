/*
 * Deletes and sets its own keys, and reads each back: writer ROUNDS.
 * Prints how many writes were lost.
 */
#include <stdio.h>
#include <stdlib.h>

#include <corosync/cmap.h>

enum { KEYS = 64 };

int main(int argc, char **argv) {
    cmap_handle_t handle;
    if (argc != 2 || cmap_initialize(&handle) != CS_OK) {
        return 2;
    }
    unsigned rounds = strtoul(argv[1], NULL, 10);
    unsigned lost = 0;
    for (unsigned round = 0; round < rounds; round++) {
        for (unsigned index = 0; index < KEYS; index++) {
            char key[32];
            uint32_t value;
            snprintf(key, sizeof key, "app.key%02u", index);
            if (round > 0) {
                lost += cmap_get_uint32(handle, key, &value) != CS_OK || value != round - 1;
                cmap_delete(handle, key);
            }
            if (cmap_set_uint32(handle, key, round) != CS_OK) {
                return 1;
            }
        }
    }
    printf("%u lost\n", lost);
    return 0;
}
