/*
 * A libqb server that sends N events as fast as its client's channel takes them:
 * flood votequorum|cpg|cmap shm|socket N. It ends at the end of its input.
 *
 * A client subscribes, and starts the flood with GETINFO, a multicast or DELETE. Every field is
 * aligned to 8 bytes, so messages are arrays of little-endian words here.
 */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#include <qb/qbipcs.h>
#include <qb/qbloop.h>

enum { ID, SIZE, STATUS, BODY, OK = 1, NAME_WORDS = 17, KEY_WORDS = 33 };

/* Events sent in one turn of the loop. */
#define BURST 64

static qb_loop_t *loop;
static qb_ipcs_connection_t *target;
static uint64_t event[64], total, left;

/* Always readable, so that the loop does not sleep while events are left. */
static int busy;

static size_t header(uint64_t *message, uint64_t id, size_t size) {
    message[ID] = id, message[SIZE] = size, message[STATUS] = OK;
    return size;
}

/* A reply whose body is `word` and zeros. */
static void reply(qb_ipcs_connection_t *client, uint64_t id, size_t size, uint64_t word) {
    uint64_t message[64] = {[BODY] = word};
    qb_ipcs_response_send(client, message, header(message, id, size));
}

static int32_t pump(int32_t fd, int32_t revents, void *data) {
    (void)revents, (void)data;
    for (int i = 0; i < BURST && left > 0; i++, left--) {
        if (qb_ipcs_event_send(target, event, event[SIZE]) < 0) {
            break;
        }
    }
    if (left == 0) {
        qb_loop_poll_del(loop, fd);
    }
    return 0;
}

static void start(qb_ipcs_connection_t *client) {
    target = client, left = total;
    qb_loop_poll_add(loop, QB_LOOP_HIGH, busy, POLLIN, NULL, pump);
}

/* Quorum notifications of three nodes. */
static int32_t votequorum(qb_ipcs_connection_t *client, void *data, size_t size) {
    (void)size;
    const uint64_t *request = data, member = 1ull << 32;
    switch ((uint32_t)request[ID]) {
    case 0: /* GETINFO */
        reply(client, 1, 320, member | 1);
        start(client);
        break;
    case 3: { /* TRACKSTART: the current state precedes the reply */
        uint64_t nodes[] = {[BODY] = request[2], 1, 4, 1, 1};
        uint64_t quorum[] = {[BODY] = 1, request[2], 3, member | 1, member | 2, member | 3};
        qb_ipcs_event_send(client, nodes, header(nodes, 5, sizeof nodes - 4));
        qb_ipcs_event_send(client, quorum, header(quorum, 3, sizeof quorum));
        memcpy(event, quorum, sizeof quorum);
    } /* fall through */
    default:
        reply(client, 0, 24, 0);
    }
    return 0;
}

/* Messages of 64 bytes. */
static int32_t cpg(qb_ipcs_connection_t *client, void *data, size_t size) {
    (void)size;
    const uint64_t *request = data;
    switch ((uint32_t)request[ID]) {
    case 0: { /* JOIN */
        uint64_t pid = (uint32_t)request[2 + NAME_WORDS];
        uint64_t joined[] = {[BODY + NAME_WORDS] = 1, 1, 0, 1, pid, 0, 1, pid, 1};
        uint64_t message[BODY + NAME_WORDS + 3 + 8] = {[BODY + NAME_WORDS] = 64, 2, 1};
        memcpy(joined + BODY, request + 2, 8 * NAME_WORDS);
        memcpy(message + BODY, request + 2, 8 * NAME_WORDS);
        reply(client, 0, 24, 0);
        qb_ipcs_event_send(client, joined, header(joined, 4, sizeof joined));
        header(message, 5, sizeof message);
        memcpy(event, message, sizeof message);
        break;
    }
    case 2: /* MCAST */
        start(client);
        break;
    case 4: /* LOCAL_GET */
        reply(client, 7, 32, 1);
        break;
    default: /* FINALIZE */
        reply(client, 12, 24, 0);
    }
    return 0;
}

/* Changes of a 32-bit value. */
static int32_t cmap(qb_ipcs_connection_t *client, void *data, size_t size) {
    (void)size;
    const uint64_t *request = data;
    uint32_t id = (uint32_t)request[ID];
    if (id == 7) { /* TRACK_ADD */
        uint64_t change[] = {[BODY] = request[3 + KEY_WORDS], [BODY + 1 + KEY_WORDS] = 2, 6, 6, 4, 4, 1};
        memcpy(change + BODY + 1, request + 2, 8 * KEY_WORDS);
        header(change, 9, sizeof change);
        memcpy(event, change, sizeof change);
    }
    /* The replies to TRACK_ADD and TRACK_DELETE carry a handle. */
    reply(client, id, id == 7 || id == 8 ? 32 : 24, event[BODY]);
    if (id == 1) { /* DELETE */
        start(client);
    }
    return 0;
}

static int32_t closed(qb_ipcs_connection_t *client) {
    left = client == target ? 0 : left;
    return 0;
}

static int32_t stop(int32_t fd, int32_t revents, void *data) {
    (void)fd, (void)revents, (void)data;
    qb_loop_stop(loop);
    return 0;
}

static int32_t job_add(enum qb_loop_priority priority, void *data, qb_loop_job_dispatch_fn run) {
    return qb_loop_job_add(loop, priority, data, run);
}

static int32_t poll_add(enum qb_loop_priority priority, int32_t fd, int32_t events, void *data,
                        qb_ipcs_dispatch_fn_t run) {
    return qb_loop_poll_add(loop, priority, fd, events, data, run);
}

static int32_t poll_mod(enum qb_loop_priority priority, int32_t fd, int32_t events, void *data,
                        qb_ipcs_dispatch_fn_t run) {
    return qb_loop_poll_mod(loop, priority, fd, events, data, run);
}

static int32_t poll_del(int32_t fd) {
    return qb_loop_poll_del(loop, fd);
}

int main(int argc, char **argv) {
    const char *name = argc == 4 ? argv[1] : "";
    struct qb_ipcs_service_handlers handlers = {.connection_closed = closed};
    handlers.msg_process = strcmp(name, "votequorum") == 0 ? votequorum
                           : strcmp(name, "cpg") == 0      ? cpg
                           : strcmp(name, "cmap") == 0     ? cmap
                                                           : NULL;
    if (handlers.msg_process == NULL) {
        fprintf(stderr, "usage: flood votequorum|cpg|cmap shm|socket N\n");
        return 2;
    }
    enum qb_ipc_type type = strcmp(argv[2], "socket") == 0 ? QB_IPC_SOCKET : QB_IPC_SHM;
    total = strtoull(argv[3], NULL, 10);
    loop = qb_loop_create();
    busy = eventfd(1, EFD_NONBLOCK);
    qb_ipcs_service_t *service = qb_ipcs_create(name, 0, type, &handlers);
    qb_ipcs_poll_handlers_set(service, &(struct qb_ipcs_poll_handlers){job_add, poll_add, poll_mod, poll_del});
    if (qb_ipcs_run(service) != 0) {
        fprintf(stderr, "cannot listen as %s\n", name);
        return 1;
    }
    qb_loop_poll_add(loop, QB_LOOP_HIGH, 0, POLLIN, NULL, stop);
    puts("listening");
    fflush(stdout);
    qb_loop_run(loop);
    qb_ipcs_destroy(service);
    return 0;
}
