<pacemaker-result api-version="2.25" request="crm_mon --one-shot --output-as=xml">
  <pacemakerd sys_from="pacemakerd" state="running" last_updated="2026-12-26 19:12:21Z"/>
  <summary>
    <stack type="corosync"/>
    <current_dc present="true" version="2.1.5-a3f44794f94" name="n1" id="1" with_quorum="true" mixed_version="false"/>
    <last_update time="Sat Dec 26 19:12:21 2026"/>
    <last_change time="Sat Dec 26 19:12:07 2026" user="root" client="crm_resource" origin="n1"/>
    <nodes_configured number="3"/>
    <resources_configured number="4" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="false" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="2000"/>
  </summary>
  <nodes>
    <node name="n1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="2" type="member"/>
    <node name="n2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="1" type="member"/>
    <node name="n3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="1" type="member"/>
  </nodes>
  <resources>
    <resource id="fencing" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="n1" id="1" cached="true"/>
    </resource>
    <clone id="app-clone" multi_state="true" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <resource id="app" resource_agent="ocf:quorate:confd" role="Unpromoted" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="n3" id="3" cached="true"/>
      </resource>
      <resource id="app" resource_agent="ocf:quorate:confd" role="Unpromoted" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="n2" id="2" cached="true"/>
      </resource>
      <resource id="app" resource_agent="ocf:quorate:confd" role="Unpromoted" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="n1" id="1" cached="true"/>
      </resource>
    </clone>
  </resources>
  <node_attributes>
    <node name="n1">
      <attribute name="app-warning" value="cannot promote: the daemon was restarted, and the database of n2 may be newer: let that node be promoted, or run force-primary"/>
      <attribute name="master-app" value="-INFINITY"/>
    </node>
    <node name="n2">
      <attribute name="master-app" value="100"/>
    </node>
    <node name="n3">
      <attribute name="master-app" value="100"/>
    </node>
  </node_attributes>
  <node_history>
    <node name="n3">
      <resource_history id="app" orphan="false" migration-threshold="1000000">
        <operation_history call="11" task="start" rc="0" rc_text="ok" last-rc-change="Sat Dec 26 19:12:04 2026" exec-time="569ms" queue-time="0ms"/>
        <operation_history call="15" task="monitor" rc="0" rc_text="ok" interval="11000ms" last-rc-change="Sat Dec 26 19:12:05 2026" exec-time="132ms" queue-time="19ms"/>
      </resource_history>
    </node>
    <node name="n2">
      <resource_history id="app" orphan="false" migration-threshold="1000000">
        <operation_history call="11" task="start" rc="0" rc_text="ok" last-rc-change="Sat Dec 26 19:12:04 2026" exec-time="500ms" queue-time="0ms"/>
        <operation_history call="15" task="monitor" rc="0" rc_text="ok" interval="11000ms" last-rc-change="Sat Dec 26 19:12:05 2026" exec-time="97ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="n1">
      <resource_history id="fencing" orphan="false" migration-threshold="1000000">
        <operation_history call="11" task="start" rc="0" rc_text="ok" last-rc-change="Sat Dec 26 19:12:04 2026" exec-time="136ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="app" orphan="false" migration-threshold="1000000" fail-count="1" last-failure="Sat Dec 26 19:12:12 2026">
        <operation_history call="20" task="demote" rc="1" rc_text="error" last-rc-change="Sat Dec 26 19:12:12 2026" exec-time="104ms" queue-time="0ms"/>
        <operation_history call="24" task="start" rc="0" rc_text="ok" last-rc-change="Sat Dec 26 19:12:12 2026" exec-time="395ms" queue-time="0ms"/>
        <operation_history call="26" task="monitor" rc="0" rc_text="ok" interval="11000ms" last-rc-change="Sat Dec 26 19:12:13 2026" exec-time="48ms" queue-time="0ms"/>
      </resource_history>
    </node>
  </node_history>
  <failures>
    <failure op_key="app_demote_0" node="n1" exitstatus="error" exitreason="the daemon has lost the primary role without a demotion: it was restarted, or another program has changed its role" exitcode="1" call="20" status="complete" last-rc-change="2026-12-26 19:12:12Z" queued="0" exec="104" interval="0" task="demote"/>
  </failures>
  <bans>
    <ban id="cli-ban-app-clone-on-n3" resource="app-clone" node="n3" weight="-1000000" promoted-only="true" master_only="true"/>
    <ban id="cli-ban-app-clone-on-n2" resource="app-clone" node="n2" weight="-1000000" promoted-only="true" master_only="true"/>
  </bans>
  <status code="0" message="OK"/>
</pacemaker-result>
