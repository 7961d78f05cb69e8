<?xml version="1.0"?>
<resource-agent name="confd" version="0.1.0">
<version>1.1</version>
<parameters>
<parameter name="mode" reloadable="0">
<content type="select" default="managed">
<option value="managed"/>
<option value="roles"/>
</content>
</parameter>
<parameter name="bootstrap" reloadable="1">
<content type="string">
</content>
</parameter>
<parameter name="token_file" reloadable="1">
<content type="string">
</content>
</parameter>
<parameter name="token" reloadable="1">
<content type="string">
</content>
</parameter>
<parameter name="durability" reloadable="0">
<content type="select" default="normal">
<option value="normal"/>
<option value="strict"/>
</content>
</parameter>
<parameter name="northbound_ports" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="north_down" reloadable="1">
<content type="string">
</content>
</parameter>
<parameter name="north_up" reloadable="1">
<content type="string">
</content>
</parameter>
<parameter name="read_only" reloadable="0">
<content type="boolean" default="false">
</content>
</parameter>
<parameter name="on_no_primary" reloadable="1">
<content type="select" default="close-north">
<option value="close-north"/>
<option value="ignore"/>
</content>
</parameter>
<parameter name="demote" reloadable="0">
<content type="select" default="auto">
<option value="auto"/>
<option value="restart"/>
<option value="none"/>
</content>
</parameter>
<parameter name="join_wait" reloadable="1">
<content type="string" default="5s">
</content>
</parameter>
<parameter name="min_in_sync" reloadable="1">
<content type="integer" default="0">
</content>
</parameter>
<parameter name="min_in_sync_action" reloadable="1">
<content type="select" default="report">
<option value="report"/>
<option value="close-north"/>
</content>
</parameter>
<parameter name="ha_address" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="ha_port" reloadable="0">
<content type="integer">
</content>
</parameter>
<parameter name="order_timeout" reloadable="1">
<content type="string" default="5s">
</content>
</parameter>
<parameter name="fast_fail" reloadable="1">
<content type="boolean" default="true">
</content>
</parameter>
<parameter name="confd_dir" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="ncs_dir" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="conf" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="env_file" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="user" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="work_dir" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="db_dir" reloadable="1">
<content type="string">
</content>
</parameter>
<parameter name="max_files" reloadable="0">
<content type="integer">
</content>
</parameter>
<parameter name="addr" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="unix" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="access_file" reloadable="1">
<content type="string">
</content>
</parameter>
<parameter name="start_command" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="after_phase0" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="phase1_command" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="after_phase1" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="phase2_command" reloadable="0">
<content type="string">
</content>
</parameter>
<parameter name="stop_command" reloadable="0">
<content type="string">
</content>
</parameter>
</parameters>
<actions>
<action name="start" timeout="120s"/>
<action name="stop" timeout="60s"/>
<action name="monitor" timeout="20s" interval="10s" depth="0" role="Promoted"/>
<action name="monitor" timeout="20s" interval="11s" depth="0" role="Unpromoted"/>
<action name="promote" timeout="120s"/>
<action name="demote" timeout="120s"/>
<action name="notify" timeout="60s"/>
<action name="reload-agent" timeout="20s"/>
<action name="validate-all" timeout="10s"/>
<action name="meta-data" timeout="5s"/>
<action name="status" timeout="20s"/>
</actions>
</resource-agent>
