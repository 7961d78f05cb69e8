<clone id="app-clone">
  <meta_attributes id="app-clone-options">
    <nvpair id="app-promotable" name="promotable" value="true"/>
    <nvpair id="app-notify" name="notify" value="true"/>
    <nvpair id="app-interleave" name="interleave" value="true"/>
  </meta_attributes>
  <primitive id="app" class="ocf" provider="pacemaker" type="Stateful">
    <meta_attributes id="app-options">
      <nvpair id="app-priority" name="priority" value="1"/>
    </meta_attributes>
    <instance_attributes id="app-parameters">
      <nvpair id="app-state" name="state" value="/run/stateful"/>
    </instance_attributes>
    <operations>
      <op id="app-monitor-promoted" name="monitor" role="Promoted" interval="10s" timeout="20s"/>
      <op id="app-monitor-unpromoted" name="monitor" role="Unpromoted" interval="11s" timeout="20s"/>
    </operations>
  </primitive>
</clone>
