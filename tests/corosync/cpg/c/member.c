/* A member of a group, with libcpg.
 *
 * member GROUP echo   answers every message of another process with the same bytes, each plus one
 * member GROUP read   reads
 *
 * It says "joined" when it is a member. When another process sends "bye", it says how many messages it
 * has seen, leaves, and exits.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <corosync/cpg.h>

static int echoes, joined, over;
static uint64_t count;

static void send_all(cpg_handle_t handle, void *bytes, size_t len)
{
	struct iovec part = { bytes, len };
	cs_error_t error;
	while ((error = cpg_mcast_joined(handle, CPG_TYPE_AGREED, &part, 1)) == CS_ERR_TRY_AGAIN)
		usleep(1000);
	if (error != CS_OK) {
		fprintf(stderr, "cpg_mcast_joined: %d\n", error);
		exit(1);
	}
}

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
		    void *message, size_t len)
{
	unsigned char *bytes = message;
	unsigned int own;
	(void)group;
	cpg_local_get(handle, &own);
	if (len == 3 && memcmp(bytes, "bye", 3) == 0) {
		over = 1;
		return;
	}
	count++;
	if (echoes && !(node == own && pid == (uint32_t)getpid())) {
		unsigned char *answer = malloc(len ? len : 1);
		for (size_t i = 0; i < len; i++)
			answer[i] = bytes[i] + 1;
		send_all(handle, answer, len);
		free(answer);
	}
}

static void changed(cpg_handle_t handle, const struct cpg_name *group,
		    const struct cpg_address *members, size_t member_count,
		    const struct cpg_address *left, size_t left_count,
		    const struct cpg_address *came, size_t came_count)
{
	(void)handle, (void)group, (void)members, (void)member_count, (void)left, (void)left_count;
	for (size_t i = 0; i < came_count; i++)
		if (came[i].pid == (uint32_t)getpid() && !joined) {
			joined = 1;
			puts("joined");
			fflush(stdout);
		}
}

int main(int argc, char **argv)
{
	cpg_callbacks_t callbacks = { .cpg_deliver_fn = deliver, .cpg_confchg_fn = changed };
	struct cpg_name name = { 0 };
	cpg_handle_t handle;
	if (argc != 3)
		return 2;
	name.length = strlen(argv[1]);
	memcpy(name.value, argv[1], name.length);
	echoes = strcmp(argv[2], "echo") == 0;
	if (cpg_initialize(&handle, &callbacks) != CS_OK || cpg_join(handle, &name) != CS_OK)
		return 1;
	while (!over)
		if (cpg_dispatch(handle, CS_DISPATCH_ONE) != CS_OK)
			return 1;
	printf("%llu\n", (unsigned long long)count);
	fflush(stdout);
	return cpg_leave(handle, &name) == CS_OK ? 0 : 1;
}
