<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.7">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <!-- How long the first election waits for other nodes: 20 s if unset. -->
        <nvpair id="dc-deadtime" name="dc-deadtime" value="2s"/>
        <!-- Of two nodes that shoot at each other, the primary wins. -->
        <nvpair id="priority-fencing-delay" name="priority-fencing-delay" value="2s"/>
        <nvpair id="stonith-timeout" name="stonith-timeout" value="60s"/>
      </cluster_property_set>
    </crm_config>
    <nodes/>
    <resources>
      <primitive id="fencing" class="stonith" type="fence_lab">
        <instance_attributes id="fencing-parameters">
          <nvpair id="fencing-nodes" name="pcmk_host_list" value="n1 n2 n3"/>
        </instance_attributes>
      </primitive>
      <!-- application -->
    </resources>
    <constraints/>
    <rsc_defaults>
      <meta_attributes id="resource-defaults">
        <nvpair id="stickiness" name="resource-stickiness" value="1"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status/>
</cib>
