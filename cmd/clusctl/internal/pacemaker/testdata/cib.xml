<cib validate-with="pacemaker-3.9" epoch="41" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="o1" name="dc-version" value="2.1.5"/>
        <nvpair id="o2" name="stonith-enabled" value="true"/>
        <nvpair id="o3" name="no-quorum-policy" value="ignore"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
      <node id="3" uname="node3.example.com">
        <utilization id="u"><nvpair id="u1" name="cpu" value="2"/></utilization>
      </node>
    </nodes>
    <resources>
      <template id="dummy" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes id="dummy-i"><nvpair id="dummy-fake" name="fake" value="template"/></instance_attributes>
        <operations><op id="dummy-start" name="start" interval="0" timeout="2min"/></operations>
      </template>
      <group id="shop">
        <meta_attributes id="shop-m"><nvpair id="shop-t" name="migration-threshold" value="3"/></meta_attributes>
        <primitive id="cache" template="dummy" description="a: &quot;b&quot;">
          <instance_attributes id="cache-i"><nvpair id="cache-fake" name="fake" value="010"/></instance_attributes>
          <operations>
            <op id="cache-m" name="monitor" interval="10s" timeout="25" on-fail="block"/>
            <op id="cache-d" name="monitor" interval="PT5M">
              <instance_attributes id="cache-di"><nvpair id="depth" name="OCF_CHECK_LEVEL" value="10"/></instance_attributes>
            </op>
          </operations>
        </primitive>
        <primitive id="web" class="systemd" type="nginx">
          <operations><op id="web-stop" name="stop" interval="0s" timeout="100s"/></operations>
        </primitive>
      </group>
      <clone id="db-clone">
        <meta_attributes id="db-m">
          <nvpair id="db-p" name="promotable" value="true"/>
          <nvpair id="db-n" name="notify" value="true"/>
          <nvpair id="db-c" name="clone-max" value="2"/>
        </meta_attributes>
        <primitive id="db" class="ocf" provider="heartbeat" type="Stateful">
          <operations>
            <op id="db-promote" name="promote" interval="0s" timeout="60s"/>
            <op id="db-m1" name="monitor" interval="4s" role="Unpromoted"/>
            <op id="db-m2" name="monitor" interval="3s" role="Promoted"/>
          </operations>
        </primitive>
      </clone>
      <primitive id="db-address" template="dummy"/>
      <primitive id="reports" template="dummy">
        <instance_attributes id="night">
          <rule id="night-r" score="0"><date_expression id="night-d" operation="gt" start="2030-01-01"/></rule>
          <nvpair id="night-p" name="passwd" value="hunter2"/>
        </instance_attributes>
      </primitive>
      <primitive id="power" class="stonith" type="fence_ipmilan">
        <instance_attributes id="power-i">
          <nvpair id="power-ip" name="ip" value="192.0.2.9"/>
          <nvpair id="power-map" name="pcmk_host_map" value="node1:1;node2:2"/>
          <nvpair id="power-delay" name="pcmk_delay_max" value="10"/>
        </instance_attributes>
      </primitive>
      <clone id="ping-clone"><primitive id="ping" class="ocf" provider="pacemaker" type="ping"><instance_attributes id="ping-i"><nvpair id="ping-h" name="host_list" value="192.0.2.1"/></instance_attributes></primitive></clone>
      <bundle id="box"/>
    </resources>
    <constraints>
      <rsc_location id="shop-1" rsc="shop" node="node1" score="50"/>
      <rsc_location id="shop-2" rsc="web" node="node2" score="500"/>
      <rsc_location id="db-nodes" rsc="db-clone">
        <rule id="db-r" score="-INFINITY"><expression id="db-e" attribute="#uname" operation="eq" value="node3.example.com"/></rule>
      </rsc_location>
      <rsc_location id="connected" rsc="shop">
        <rule id="connected-r" score="-INFINITY"><expression id="connected-e" attribute="pingd" operation="lt" value="1"/></rule>
      </rsc_location>
      <rsc_colocation id="with-primary" rsc="db-address" with-rsc="db-clone" with-rsc-role="Promoted" score="INFINITY"/>
      <rsc_colocation id="apart" rsc="reports" with-rsc="shop" score="-INFINITY"/>
      <rsc_order id="after-promotion" first="db-clone" first-action="promote" then="db-address" then-action="start"/>
      <rsc_order id="chain">
        <resource_set id="chain-s"><resource_ref id="db-address"/><resource_ref id="shop"/><resource_ref id="reports"/></resource_set>
      </rsc_order>
      <rsc_order id="cycle" first="web" then="cache"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="defaults"><nvpair id="sticky" name="resource-stickiness" value="100"/></meta_attributes>
    </rsc_defaults>
    <alerts><alert id="mail" path="/usr/local/bin/mail.sh"/></alerts>
  </configuration>
  <status><node_state id="1"/></status>
</cib>
