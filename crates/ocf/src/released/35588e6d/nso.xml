<?xml version="1.0"?>
<resource-agent name="nso" version="0.3.0">
<version>1.1</version>
<longdesc lang="en">Makes one NSO (by Tail-f, now Cisco) of a cluster the primary and the others its secondaries, by NSO's HA control. A promotable clone: set promotable=true, notify=true and interleave=true. Pacemaker decides who is primary; the agent allows only an in-sync node, and blocks client access to a daemon whose writes would be lost. It needs fencing, and corosync.</longdesc>
<shortdesc lang="en">primary and secondary NSO with replicated data</shortdesc>
<parameters>
<parameter name="mode" reloadable="0">
<longdesc lang="en">managed: the agent starts and stops the daemon. Disable its systemd unit. roles: systemd or a container engine does, and the agent only assigns the role.</longdesc>
<shortdesc lang="en">who starts the daemon</shortdesc>
<content type="select" default="managed">
<option value="managed"/>
<option value="roles"/>
</content>
</parameter>
<parameter name="bootstrap" reloadable="1">
<longdesc lang="en">The node whose database the others copy when there is no in-sync record yet. Remove it after the first start.</longdesc>
<shortdesc lang="en">node that becomes the first primary</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="token_file" reloadable="1">
<longdesc lang="en">The shared secret, the same on every node and not accessible to other users. Required unless token is set.</longdesc>
<shortdesc lang="en">file with the HA token</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="token" reloadable="1">
<longdesc lang="en">Replaces token_file. Set it with cibsecret, which keeps the value out of the CIB.</longdesc>
<shortdesc lang="en">HA token, for cibsecret only</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="durability" reloadable="0">
<longdesc lang="en">strict: commits wait for a lost secondary until its removal is stored safely, and only the primary is open. Needs northbound_ports and a tick timeout of PT0S. normal: secondaries serve reads, and a failure can lose acknowledged writes.</longdesc>
<shortdesc lang="en">whether commits block rather than risk a loss</shortdesc>
<content type="select" default="strict">
<option value="strict"/>
<option value="normal"/>
</content>
</parameter>
<parameter name="northbound_ports" reloadable="0">
<longdesc lang="en">The ports that the agent closes with nftables, such as 2022 8080-8089 161/udp. Required unless durability is normal. Without this, north_down or read_only, the agent closes a node by suspending or restarting its daemon.</longdesc>
<shortdesc lang="en">ports of the northbound interfaces</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="north_down" reloadable="1">
<longdesc lang="en">It has to block both directions. Must be idempotent and finish within 10 seconds. Runs every 2 seconds while the node is closed. Needs north_up.</longdesc>
<shortdesc lang="en">command that blocks northbound access</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="north_up" reloadable="1">
<longdesc lang="en">Undoes north_down.</longdesc>
<shortdesc lang="en">command that allows northbound access</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="read_only" reloadable="0">
<longdesc lang="en">Keeps every node but the open primary in read-only mode, which also stops local writers. Not verified against a real daemon.</longdesc>
<shortdesc lang="en">keep all but the open primary read-only</shortdesc>
<content type="boolean" default="false">
</content>
</parameter>
<parameter name="on_no_primary" reloadable="1">
<longdesc lang="en">ignore: only a demotion closes a node, so writes to a node without a role or quorum are lost. Required with mode=roles if nothing can close the node.</longdesc>
<shortdesc lang="en">whether a node closes to protect writes</shortdesc>
<content type="select" default="close-north">
<option value="close-north"/>
<option value="ignore"/>
</content>
</parameter>
<parameter name="demote" reloadable="0">
<longdesc lang="en">none: the node is closed and drops its role. restart: the daemon is stopped, and started again in the background. auto: none if the node can be closed without a restart. With mode=roles it is always none.</longdesc>
<shortdesc lang="en">how a primary is demoted</shortdesc>
<content type="select" default="auto">
<option value="auto"/>
<option value="restart"/>
<option value="none"/>
</content>
</parameter>
<parameter name="join_wait" reloadable="1">
<longdesc lang="en">A new primary opens when all in-sync nodes follow it, or after this time.</longdesc>
<shortdesc lang="en">how long a new primary waits for its secondaries</shortdesc>
<content type="string" default="5s">
</content>
</parameter>
<parameter name="min_in_sync" reloadable="1">
<longdesc lang="en">A primary with fewer in-sync secondaries shows a warning.</longdesc>
<shortdesc lang="en">expected number of in-sync secondaries</shortdesc>
<content type="integer" default="0">
</content>
</parameter>
<parameter name="min_in_sync_action" reloadable="1">
<longdesc lang="en">close-north: the primary is closed until enough secondaries are in sync. Needs northbound_ports, north_down or read_only.</longdesc>
<shortdesc lang="en">what a primary does below min_in_sync</shortdesc>
<content type="select" default="report">
<option value="report"/>
<option value="close-north"/>
</content>
</parameter>
<parameter name="ha_address" reloadable="0">
<longdesc lang="en">Defaults to a specific ha/ip in the configuration, else to the node's first corosync link. A name is resolved. Set it per node with a rule: params rule #uname eq n1 ha_address=192.0.2.1.</longdesc>
<shortdesc lang="en">address of this node for replication</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="ha_port" reloadable="0">
<longdesc lang="en">Defaults to ha/port in the configuration, or to 4569 for ConfD and 4570 for NSO. It tells the agent and does not configure the daemon.</longdesc>
<shortdesc lang="en">port on which the daemons replicate</shortdesc>
<content type="integer">
</content>
</parameter>
<parameter name="order_timeout" reloadable="1">
<longdesc lang="en">A daemon that misses it twice in a row has failed.</longdesc>
<shortdesc lang="en">timeout for one answer of the daemon</shortdesc>
<content type="string" default="30s">
</content>
</parameter>
<parameter name="fast_fail" reloadable="1">
<longdesc lang="en">Reports a daemon that dies or hangs to Pacemaker without waiting for the next monitor.</longdesc>
<shortdesc lang="en">report failures at once</shortdesc>
<content type="boolean" default="true">
</content>
</parameter>
<parameter name="confd_dir" reloadable="0">
<longdesc lang="en">The directory that has bin/confd. Defaults to CONFD_DIR, or to /opt/confd.</longdesc>
<shortdesc lang="en">directory of ConfD</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="ncs_dir" reloadable="0">
<longdesc lang="en">The directory that has bin/ncs. Defaults to NCS_DIR, or to /opt/ncs/current.</longdesc>
<shortdesc lang="en">directory of NSO</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="conf" reloadable="0">
<longdesc lang="en">Defaults to etc/confd/confd.conf in confd_dir, or to ncs.conf in NCS_CONFIG_DIR or /etc/ncs.</longdesc>
<shortdesc lang="en">configuration file</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="env_file" reloadable="0">
<longdesc lang="en">NAME=VALUE lines, as for systemd. For NSO it is read after ncsrc, installdirs and ncs.systemd.conf.</longdesc>
<shortdesc lang="en">file with environment variables for the daemon</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="user" reloadable="0">
<longdesc lang="en">Defaults to the owner of the database, else to User in the systemd unit, else to the owner of ncs.systemd.conf. Required if they disagree. Unless it is set, commands that replace the vendor's run as root, and without the variables of a daemon that has another user.</longdesc>
<shortdesc lang="en">user that runs the daemon</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="work_dir" reloadable="0">
<longdesc lang="en">The base of relative paths in the configuration. Defaults to NCS_RUN_DIR, or to the directory of conf.</longdesc>
<shortdesc lang="en">working directory of the daemon</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="db_dir" reloadable="1">
<longdesc lang="en">Where the agent checks the database's identity. Defaults to the one that the daemon uses.</longdesc>
<shortdesc lang="en">database directory</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="max_files" reloadable="0">
<longdesc lang="en">Defaults to LimitNOFILE in the systemd unit, else to 65535 for NSO.</longdesc>
<shortdesc lang="en">limit of open files for the daemon</shortdesc>
<content type="integer">
</content>
</parameter>
<parameter name="addr" reloadable="0">
<longdesc lang="en">HOST:PORT. Defaults to that in the configuration, or to 127.0.0.1:4565 for ConfD and 127.0.0.1:4569 for NSO.</longdesc>
<shortdesc lang="en">address of the daemon's IPC port</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="unix" reloadable="0">
<longdesc lang="en">A path that is used in place of addr. Defaults to NSO's ncs-local-ipc.</longdesc>
<shortdesc lang="en">the daemon's local IPC socket</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="ipc_users" reloadable="1">
<longdesc lang="en">Names or uids, separated by spaces, such as that of a proxy. The token goes only to them, to root and to the daemon's user. The value any turns that check off at a TCP port, as DNAT needs: any local user who can listen there then gets the token.</longdesc>
<shortdesc lang="en">further users that may listen at the IPC endpoint</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="access_file" reloadable="1">
<longdesc lang="en">Defaults to that in the configuration, if the check is enabled.</longdesc>
<shortdesc lang="en">file with the secret of the IPC access check</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="start_command" reloadable="0">
<longdesc lang="en">Defaults to confd --start-phase0 -c CONF. In all commands, quotes group words, but there is no shell.</longdesc>
<shortdesc lang="en">command that starts the daemon in phase 0</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="after_phase0" reloadable="0">
<longdesc lang="en">Runs as root at every start of the daemon, for example to start validation callbacks. Its failure fails the start. What it leaves running is ended with the daemon.</longdesc>
<shortdesc lang="en">command to run between start phases 0 and 1</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="phase1_command" reloadable="0">
<longdesc lang="en">Defaults to confd --start-phase1.</longdesc>
<shortdesc lang="en">command for start phase 1</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="after_phase1" reloadable="0">
<longdesc lang="en">Like after_phase0, for subscribers and data providers. The node has no role yet.</longdesc>
<shortdesc lang="en">command to run after start phase 1</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="phase2_command" reloadable="0">
<longdesc lang="en">Starts the northbound interfaces. Defaults to confd --start-phase2.</longdesc>
<shortdesc lang="en">command for start phase 2</shortdesc>
<content type="string">
</content>
</parameter>
<parameter name="stop_command" reloadable="0">
<longdesc lang="en">Defaults to confd --stop. A daemon that still runs after two thirds of the action's timeout is killed.</longdesc>
<shortdesc lang="en">command that stops the daemon</shortdesc>
<content type="string">
</content>
</parameter>
</parameters>
<actions>
<action name="start" timeout="600s"/>
<action name="stop" timeout="180s"/>
<action name="monitor" timeout="20s" interval="10s" depth="0" role="Promoted"/>
<action name="monitor" timeout="20s" interval="11s" depth="0" role="Unpromoted"/>
<action name="promote" timeout="600s"/>
<action name="demote" timeout="180s"/>
<action name="notify" timeout="60s"/>
<action name="reload-agent" timeout="20s"/>
<action name="validate-all" timeout="10s"/>
<action name="meta-data" timeout="5s"/>
<action name="status" timeout="20s"/>
</actions>
</resource-agent>
