#!/bin/sh
# Runs a one-node Pacemaker until standard input closes, and prints "ready" once its CIB is writable.
# Must be process 1 of new pid, mount, network and UTS namespaces, so that nothing outlives it.
set -eu
[ $$ = 1 ]
hostname n1
ip link set lo up
for dir in /run /dev/shm /var/log /var/lib/corosync /var/lib/pacemaker; do
    mount -t tmpfs none "$dir"
done
install -d -o hacluster -g haclient /run/crm /var/log/pacemaker /var/lib/pacemaker/cib
cat >/run/corosync.conf <<CONF
totem {
  version: 2
  cluster_name: test
}
nodelist {
  node {
    name: n1
    nodeid: 1
    ring0_addr: 127.0.0.1
  }
}
quorum {
  provider: corosync_votequorum
}
system {
  sched_rr: no
  allow_knet_handle_fallback: yes
}
CONF
corosync -f -c /run/corosync.conf >/dev/null 2>&1 &
timeout 60 sh -c 'until corosync-quorumtool -s; do sleep 0.05; done' >/dev/null 2>&1
pacemakerd >/dev/null 2>&1 &
timeout 60 sh -c 'until cibadmin --bump --timeout 2; do sleep 0.05; done' >/dev/null 2>&1
echo ready
cat >/dev/null
