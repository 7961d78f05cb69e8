<pacemaker-result api-version="2.25" request="crm_mon --one-shot --output-as=xml">
  <pacemakerd sys_from="pacemakerd" state="running" last_updated="2026-12-29 11:59:40Z"/>
  <summary>
    <stack type="corosync"/>
    <current_dc present="true" version="2.1.5-a3f44794f94" name="n2" id="2" with_quorum="true" mixed_version="false"/>
    <last_update time="Tue Dec 29 11:59:40 2026"/>
    <last_change time="Tue Dec 29 11:59:38 2026" user="root" client="crm_attribute" origin="n1"/>
    <nodes_configured number="3"/>
    <resources_configured number="4" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="true" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="2000"/>
  </summary>
  <nodes>
    <node name="n1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="2" type="member"/>
    <node name="n2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="1" type="member"/>
    <node name="n3" id="3" online="true" standby="true" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="0" type="member"/>
  </nodes>
  <resources>
    <resource id="fencing" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" managed="false" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="n1" id="1" cached="true"/>
    </resource>
    <clone id="app-clone" multi_state="true" unique="false" managed="false" disabled="false" failed="false" failure_ignored="false">
      <resource id="app" resource_agent="ocf:quorate:confd" role="Unpromoted" active="true" orphaned="false" blocked="false" managed="false" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="n2" id="2" cached="true"/>
      </resource>
      <resource id="app" resource_agent="ocf:quorate:confd" role="Promoted" active="true" orphaned="false" blocked="false" managed="false" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="n1" id="1" cached="true"/>
      </resource>
      <resource id="app" resource_agent="ocf:quorate:confd" role="Stopped" active="false" orphaned="false" blocked="false" managed="false" failed="false" failure_ignored="false" nodes_running_on="0"/>
    </clone>
  </resources>
  <node_attributes>
    <node name="n1">
      <attribute name="master-app" value="100"/>
    </node>
    <node name="n2">
      <attribute name="master-app" value="100"/>
      <attribute name="quorate-app" value="n2 - none v1 epoch=1 seq=2 primary=n1 isr=n1,n2 origin=1a2c1ab7e46 {&quot;followed&quot;:{&quot;epoch&quot;:1,&quot;until&quot;:1798545580036}}"/>
    </node>
    <node name="n3">
      <attribute name="master-app" value="100"/>
      <attribute name="quorate-app" value="no-ledger"/>
    </node>
  </node_attributes>
  <node_history>
    <node name="n2">
      <resource_history id="app" orphan="false" migration-threshold="10">
        <operation_history call="11" task="start" rc="0" rc_text="ok" last-rc-change="Tue Dec 29 11:59:30 2026" exec-time="568ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="n1">
      <resource_history id="fencing" orphan="false" migration-threshold="1000000">
        <operation_history call="11" task="start" rc="0" rc_text="ok" last-rc-change="Tue Dec 29 11:59:30 2026" exec-time="106ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="app" orphan="false" migration-threshold="10">
        <operation_history call="15" task="promote" rc="0" rc_text="ok" last-rc-change="Tue Dec 29 11:59:31 2026" exec-time="203ms" queue-time="0ms"/>
      </resource_history>
    </node>
  </node_history>
  <status code="0" message="OK"/>
</pacemaker-result>
