/*
 * What a program does that links libcmap: map get|list|nodelist|nodes|sustained N.
 * Prints one line of JSON, with the same keys as our client prints.
 */
#include <poll.h>
#include <string.h>

#include <corosync/cmap.h>

#include "meter.h"

static const char *const KEY = "runtime.config.totem.token";

/* N values, one after the other. */
static void get(cmap_handle_t handle, uint64_t n) {
    uint32_t value;
    meter_start();
    for (uint64_t i = 0; i < n; i++) {
        TRY(cmap_get_uint32(handle, KEY, &value));
    }
    meter_stop();
    print(n, "");
}

/* Reads the keys with a prefix, or all, and their values, as corosync-cmapctl does. Returns their number. */
static uint64_t read_keys(cmap_handle_t handle, const char *prefix) {
    uint64_t keys = 0;
    cmap_iter_handle_t iteration;
    char key[CMAP_KEYNAME_MAXLEN + 1];
    size_t len;
    cmap_value_types_t type;
    TRY(cmap_iter_init(handle, prefix, &iteration));
    while (cmap_iter_next(handle, iteration, key, &len, &type) == CS_OK) {
        char *value = malloc(len);
        TRY(cmap_get(handle, key, value, &len, &type));
        free(value);
        keys++;
    }
    TRY(cmap_iter_finalize(handle, iteration));
    return keys;
}

/* Those keys, and the ones with a second prefix if there is one, N times. */
static void list(cmap_handle_t handle, const char *prefix, const char *second, uint64_t n) {
    uint64_t keys = 0;
    meter_start();
    for (uint64_t i = 0; i < n; i++) {
        keys += read_keys(handle, prefix);
        if (second) {
            keys += read_keys(handle, second);
        }
    }
    meter_stop();
    char more[40];
    snprintf(more, sizeof more, ",\"keys\":%llu", (unsigned long long)(keys / n));
    print(n, more);
}

static void changed(cmap_handle_t handle, cmap_track_handle_t track, int32_t kind, const char *key,
                    struct cmap_notify_value new, struct cmap_notify_value old, void *came) {
    (void)handle, (void)track, (void)kind, (void)key, (void)new, (void)old;
    ++*(uint64_t *)came;
}

/* N changes of flood. */
static void sustained(cmap_handle_t handle, uint64_t n) {
    uint64_t came = 0;
    cmap_track_handle_t track;
    struct pollfd fd = {.events = POLLIN};
    TRY(cmap_fd_get(handle, &fd.fd));
    TRY(cmap_track_add(handle, "bench.key", CMAP_TRACK_MODIFY, changed, &came, &track));
    meter_start();
    TRY(cmap_delete(handle, "bench.key"));
    while (came < n) {
        poll(&fd, 1, -1);
        TRY(cmap_dispatch(handle, CS_DISPATCH_ALL));
    }
    meter_stop();
    print(n, "");
}

int main(int argc, char **argv) {
    const char *what = argc > 2 ? argv[1] : "";
    uint64_t n = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    cmap_handle_t handle;
    TRY(cmap_initialize(&handle));
    if (strcmp(what, "get") == 0) {
        get(handle, n);
    } else if (strcmp(what, "list") == 0) {
        list(handle, NULL, NULL, n);
    } else if (strcmp(what, "nodelist") == 0) {
        list(handle, "nodelist.", NULL, n);
    } else if (strcmp(what, "nodes") == 0) {
        list(handle, "nodelist.node.", "runtime.members.", n);
    } else if (strcmp(what, "sustained") == 0) {
        sustained(handle, n);
    } else {
        fprintf(stderr, "usage: map get|list|nodelist|nodes|sustained N\n");
        return 2;
    }
    return 0;
}
