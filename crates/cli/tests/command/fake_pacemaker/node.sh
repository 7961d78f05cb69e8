#!/bin/sh
# Runs Pacemaker as host $1 until standard input closes, and prints "ready" once its CIB is writable.
# Must be process 1 of new pid, mount and UTS namespaces, so that nothing outlives it.
set -eu
[ $$ = 1 ]
hostname "$1"
for dir in /run /var/log /var/lib/pacemaker; do
    mount -t tmpfs none "$dir"
done
install -d -o hacluster -g haclient /run/crm /var/log/pacemaker /var/lib/pacemaker/cib \
    /var/lib/pacemaker/pengine
# There is no fencing, and by default the first election waits for 20 s.
options='<cluster_property_set id="options">'
options=$options'<nvpair id="fencing" name="stonith-enabled" value="false"/>'
options=$options'<nvpair id="deadtime" name="dc-deadtime" value="2s"/></cluster_property_set>'
cibadmin --empty | sed "s|<crm_config/>|<crm_config>$options</crm_config>|" >/run/cib.xml
install -o hacluster -g haclient -m 600 /run/cib.xml /var/lib/pacemaker/cib
pacemakerd >/dev/null 2>&1 &
timeout 60 sh -c 'until cibadmin --bump --timeout 2; do sleep 0.05; done' >/dev/null 2>&1
echo ready
cat >/dev/null
