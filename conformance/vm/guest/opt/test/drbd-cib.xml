<cib>
  <configuration>
    <crm_config>
      <cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set>
    </crm_config>
    <nodes><node id="1" uname="node1"/><node id="2" uname="node2"/></nodes>
    <resources>
      <clone id="old-clone">
        <meta_attributes id="m">
          <nvpair id="m1" name="promotable" value="true"/>
          <nvpair id="m2" name="notify" value="true"/>
        </meta_attributes>
        <primitive id="old" class="ocf" provider="linbit" type="drbd">
          <instance_attributes id="p"><nvpair id="p1" name="drbd_resource" value="adopted"/></instance_attributes>
        </primitive>
      </clone>
      <group id="Old">
        <primitive id="old-fs" class="ocf" provider="heartbeat" type="Filesystem">
          <instance_attributes id="f">
            <nvpair id="f1" name="device" value="/dev/drbd/by-res/adopted"/>
            <nvpair id="f2" name="directory" value="/srv/old"/>
            <nvpair id="f3" name="fstype" value="ext4"/>
          </instance_attributes>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_colocation id="c" rsc="Old" with-rsc="old-clone" with-rsc-role="Promoted" score="INFINITY"/>
      <rsc_order id="s" first="old-clone" first-action="promote" then="Old" then-action="start"/>
    </constraints>
  </configuration>
</cib>
