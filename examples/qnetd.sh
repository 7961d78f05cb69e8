#!/bin/sh
# Gives two nodes of a fake corosync a real quorum device, and partitions them. Needs quorate,
# corosync-qnetd, corosync-qdevice, corosync-quorumtool and socat.
set -eu
dir=$(mktemp -d)
pids=
start() { "$@" >>"$dir/log" 2>&1 & pids="$! $pids"; }
stop_all() { for pid in $pids; do kill "$pid"; wait "$pid" || true; done; rm -r "$dir"; }
trap stop_all EXIT

cat >"$dir/corosync.conf" <<'END'
totem {
    version: 2
    cluster_name: test
    token: 1000
}
nodelist {
    node {
        nodeid: 1
        ring0_addr: 192.0.2.1
    }
    node {
        nodeid: 2
        ring0_addr: 192.0.2.2
    }
}
quorum {
    provider: corosync_votequorum
    device {
        model: net
        votes: 1
        net {
            host: 127.0.0.1
            tls: off
            algorithm: ffsplit
        }
    }
}
END

start quorate fake corosync --config "$dir/corosync.conf" --socket-dir "$dir"
start corosync-qnetd -f -s off -l 127.0.0.1 -S "lock_file=$dir/qnetd.pid,local_socket_file=$dir/qnetd.ctl"
start socat "UNIX-LISTEN:$dir/qnetd,fork" TCP:127.0.0.1:5403,retry=30
for node in 1 2; do
    start quorate fake exec --socket-dir "$dir" --node $node -- \
        socat TCP-LISTEN:5403,bind=127.0.0.1,fork "UNIX:$dir/qnetd,retry=30"
    start quorate fake exec --socket-dir "$dir" --node $node -- \
        corosync-qdevice -f -S "lock_file=$dir/$node.pid,local_socket_file=$dir/$node.ctl"
done

quorum() { quorate fake exec --socket-dir "$dir" --node "$1" -- corosync-quorumtool -s; }
for node in 1 2; do
    until quorum $node | grep -q 'Total votes: *3'; do sleep 0.2; done
done
quorate fake step --socket-dir "$dir" partition 1 / 2
quorum 1 | grep Quorate:
quorum 2 | grep Quorate:
