/*
 * The cpg workloads with libcpg. See main for the arguments.
 * Prints one line of JSON, with the same keys as our client prints.
 */
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include <corosync/cpg.h>

#include "meter.h"

/*
 * So many messages are sent before those that came are looked for, unless the daemon takes no more:
 * what was found to be fastest. More long ones than that overflow the ring of events.
 */
#define BATCH_SHORT 1000
#define BATCH_LONG 64
#define LONG 4096

static uint64_t came;
static size_t most_members;

/* If set, receives the time since each message was sent. */
static uint64_t *latencies;

static void deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node, uint32_t pid,
                    void *message, size_t len) {
    (void)handle, (void)group, (void)node, (void)pid, (void)len;
    if (latencies != NULL) {
        uint64_t sent;
        memcpy(&sent, message, sizeof sent);
        latencies[came] = now(CLOCK_MONOTONIC) - sent;
    }
    came++;
}

static void confchg(cpg_handle_t handle, const struct cpg_name *group,
                    const struct cpg_address *members, size_t members_len,
                    const struct cpg_address *left, size_t left_len,
                    const struct cpg_address *joining, size_t joining_len) {
    (void)handle, (void)group, (void)members;
    (void)left, (void)left_len, (void)joining, (void)joining_len;
    most_members = members_len > most_members ? members_len : most_members;
}

/* Joins, and waits until the group has that many members. */
static cpg_handle_t join(struct pollfd *fd, size_t members) {
    cpg_callbacks_t callbacks = {.cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg};
    struct cpg_name group = {.length = 5, .value = "bench"};
    cpg_handle_t handle;
    TRY(cpg_initialize(&handle, &callbacks));
    cs_error_t joined;
    while ((joined = cpg_join(handle, &group)) == CS_ERR_TRY_AGAIN) {
        poll(NULL, 0, 1);
    }
    TRY(joined);
    *fd = (struct pollfd){.events = POLLIN};
    TRY(cpg_fd_get(handle, &fd->fd));
    while (most_members < members) {
        poll(fd, 1, -1);
        TRY(cpg_dispatch(handle, CS_DISPATCH_ONE_NONBLOCKING));
    }
    return handle;
}

/* Sends; returns whether the daemon takes messages. */
static int send_one(cpg_handle_t handle, const struct iovec *message) {
    cs_error_t outcome = cpg_mcast_joined(handle, CPG_TYPE_AGREED, message, 1);
    if (outcome == CS_ERR_TRY_AGAIN) {
        return 0;
    }
    TRY(outcome);
    return 1;
}

/* Sends N messages as fast as the daemon takes them, until TOTAL have come from all members. */
static void flood(uint64_t n, const struct iovec *message, size_t members, uint64_t total) {
    struct pollfd fd;
    cpg_handle_t handle = join(&fd, members);
    uint64_t sent = 0, batch = message->iov_len < LONG ? BATCH_SHORT : BATCH_LONG;
    meter_start();
    while (came < total) {
        int taken = sent < n;
        for (uint64_t i = 0; taken && i < batch && sent < n; i++) {
            taken = send_one(handle, message);
            sent += taken;
        }
        /* Nothing says when the daemon takes messages again. */
        if (taken || poll(&fd, 1, 1) > 0) {
            TRY(cpg_dispatch(handle, CS_DISPATCH_ALL));
        }
    }
    meter_stop();
    print(total, "");
}

/* Sends N time-stamped messages to another member, one every INTERVAL nanoseconds on average. */
static void pace(uint64_t n, uint64_t interval) {
    struct pollfd fd;
    cpg_handle_t handle = join(&fd, 2);
    uint64_t payload[8] = {0}, sent = 0, start = now(CLOCK_MONOTONIC);
    struct iovec message = {.iov_base = payload, .iov_len = sizeof payload};
    while (came < n) {
        int taken = sent < n;
        for (uint64_t i = 0; taken && i < BATCH_SHORT && sent < n; i++) {
            payload[0] = now(CLOCK_MONOTONIC);
            uint64_t due = start + sent * interval;
            if (payload[0] < due) {
                struct timespec until = {.tv_sec = due / 1000000000u, .tv_nsec = due % 1000000000u};
                clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
                break;
            }
            taken = send_one(handle, &message);
            sent += taken;
        }
        if (taken || poll(&fd, 1, 1) > 0) {
            TRY(cpg_dispatch(handle, CS_DISPATCH_ALL));
        }
    }
    puts("{}");
}

static int ascending(const void *a, const void *b) {
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* Receives the N messages of pace. */
static void latency(uint64_t n) {
    struct pollfd fd;
    latencies = calloc(n, sizeof *latencies);
    cpg_handle_t handle = join(&fd, 2);
    meter_start();
    while (came < n) {
        poll(&fd, 1, -1);
        TRY(cpg_dispatch(handle, CS_DISPATCH_ALL));
    }
    meter_stop();
    qsort(latencies, n, sizeof *latencies, ascending);
    char more[80];
    snprintf(more, sizeof more, ",\"p50_ns\":%llu,\"p99_ns\":%llu",
             (unsigned long long)latencies[n / 2], (unsigned long long)latencies[n * 99 / 100]);
    print(n, more);
}

/* N messages, each when the one before has come back. */
static void echo(uint64_t n, const struct iovec *message) {
    struct pollfd fd;
    cpg_handle_t handle = join(&fd, 1);
    meter_start();
    for (uint64_t i = 1; i <= n; i++) {
        while (!send_one(handle, message)) {
            poll(NULL, 0, 1);
        }
        while (came < i) {
            poll(&fd, 1, -1);
            TRY(cpg_dispatch(handle, CS_DISPATCH_ALL));
        }
    }
    meter_stop();
    print(n, "");
}

/* N messages to our server, which drops them. */
static void send_only(uint64_t n, const struct iovec *message) {
    struct pollfd fd;
    cpg_handle_t handle = join(&fd, 1);
    meter_start();
    for (uint64_t i = 0; i < n;) {
        if (send_one(handle, message)) {
            i++;
        } else {
            sched_yield();
        }
    }
    meter_stop();
    print(n, "");
}

/* N messages that our server has queued, so many times. */
static void drain(uint64_t n, uint64_t rounds) {
    struct pollfd fd;
    cpg_handle_t handle = join(&fd, 1), trigger;
    cpg_callbacks_t callbacks = {0};
    TRY(cpg_initialize(&trigger, &callbacks));
    struct cpg_name count = {.length = 0};
    count.length = (uint32_t)snprintf(count.value, sizeof count.value, "%llu", (unsigned long long)n);
    for (uint64_t round = 0; round < rounds; round++) {
        struct cpg_address members[CPG_MEMBERS_MAX];
        int members_len;
        TRY(cpg_membership_get(trigger, &count, members, &members_len));
        came = 0;
        meter_start();
        while (came < n) {
            poll(&fd, 1, -1);
            TRY(cpg_dispatch(handle, CS_DISPATCH_ALL));
        }
        meter_stop();
    }
    print(n * rounds, "");
}

int main(int argc, char **argv) {
    const char *what = argc > 2 ? argv[1] : "";
    uint64_t numbers[4] = {1, 1, 1, 1};
    for (int i = 0; i < 4 && i + 2 < argc; i++) {
        numbers[i] = strtoull(argv[i + 2], NULL, 10);
    }
    uint64_t n = numbers[0];
    size_t size = numbers[1];
    struct iovec message = {.iov_base = calloc(1, size), .iov_len = size};
    if (strcmp(what, "flood") == 0) {
        flood(n, &message, numbers[2], numbers[3]);
    } else if (strcmp(what, "sustained") == 0) {
        flood(1, &message, 1, n);
    } else if (strcmp(what, "echo") == 0) {
        echo(n, &message);
    } else if (strcmp(what, "send") == 0) {
        send_only(n, &message);
    } else if (strcmp(what, "drain") == 0) {
        drain(n, numbers[1]);
    } else if (strcmp(what, "pace") == 0) {
        pace(n, numbers[1]);
    } else if (strcmp(what, "latency") == 0) {
        latency(n);
    } else {
        fprintf(stderr, "usage: group flood N SIZE MEMBERS TOTAL | echo N SIZE | send N SIZE\n"
                        "       group drain N ROUNDS | pace N INTERVAL | latency N | sustained N\n");
        return 2;
    }
    return 0;
}
