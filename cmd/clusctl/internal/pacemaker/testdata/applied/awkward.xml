<cib><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-timeout" value="20min"/><nvpair id="o2" name="stonith-action" value="off"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="node1"><instance_attributes id="n"><nvpair id="n1" name="site" value="a"/></instance_attributes></node><node id="2" uname="node2"/><node id="3" uname="node3"/></nodes>
<resources>
 <group id="WEB">
  <primitive id="web" class="ocf" provider="heartbeat" type="IPaddr2">
   <instance_attributes id="a"><nvpair id="a1" name="ip" value="192.0.2.7"/><nvpair id="a2" name="netmask" value="24"/><nvpair id="a3" name="target-role" value="started"/>
    <nvpair id="a4" name="priority" value="1"/><nvpair id="a5" name="type" value="x"/><nvpair id="a6" name="arp_count" value="many"/><nvpair id="a7" name="flush_routes" value="Yes"/>
    <nvpair id="a8" name="name" value="x"/></instance_attributes>
   <operations><op id="a9" name="promote" interval="0" timeout="9"/><op id="a10" name="monitor" interval="1" timeout="20min" on-fail="block"/></operations>
  </primitive>
 </group>
 <primitive id="twin" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="b"><nvpair id="b1" name="ip" value="192.0.2.7"/></instance_attributes></primitive>
 <primitive id="server" class="systemd" type="nginx"><meta_attributes id="c"><nvpair id="c1" name="failure-timeout" value="2h"/><nvpair id="c2" name="migration-threshold" value="3"/></meta_attributes></primitive>
 <clone id="base"><meta_attributes id="d"><nvpair id="d1" name="notify" value="true"/><nvpair id="d2" name="clone-max" value="2"/></meta_attributes>
  <group id="parts">
   <primitive id="lower" class="ocf" provider="heartbeat" type="Dummy"><operations><op id="d3" name="notify" interval="0" timeout="9"/></operations></primitive>
   <primitive id="upper" class="systemd" type="haproxy"/>
  </group>
 </clone>
 <master id="unfit"><primitive id="plain" class="ocf" provider="heartbeat" type="Dummy"/></master>
 <master id="pair"><group id="both"><primitive id="one" class="ocf" provider="heartbeat" type="Stateful"/><primitive id="two" class="ocf" provider="heartbeat" type="Stateful"/></group></master>
 <clone id="gateway"><primitive id="ping" class="ocf" provider="heartbeat" type="pingd">
  <instance_attributes id="e"><nvpair id="e1" name="host_list" value="127.0.0.1"/><nvpair id="e2" name="multiplier" value="1000"/><nvpair id="e3" name="dampen" value="0"/></instance_attributes>
  <operations><op id="e4" name="monitor" interval="15s" timeout="60s"/></operations></primitive></clone>
 <primitive id="bmc" class="stonith" type="fence_ipmilan"><instance_attributes id="f"><nvpair id="f1" name="ipaddr" value="127.0.0.1"/><nvpair id="f2" name="timeout" value="20"/>
  <nvpair id="f3" name="pcmk_host_list" value="node1,node2"/><nvpair id="f4" name="missing_as_off" value="1"/><nvpair id="f5" name="method" value="hammer"/></instance_attributes></primitive>
 <primitive id="sbd" class="stonith" type="fence_sbd"/>
</resources>
<constraints>
 <rsc_location id="l1" rsc="server"><rule id="r1" score="-INFINITY" boolean-op="or"><expression id="x1" attribute="pingd" operation="not_defined"/><expression id="x2" attribute="pingd" operation="lte" value="0"/></rule></rsc_location>
 <rsc_location id="l2" rsc="WEB"><rule id="r2" score="50"><expression id="x3" attribute="site" operation="eq" value="a"/></rule></rsc_location>
 <rsc_colocation id="k1" rsc="server" with-rsc="one" with-rsc-role="Master" score="INFINITY"/>
 <rsc_order id="s1" first="server" then="base"/>
 <rsc_order id="s2" first="base" then="server"/>
 <rsc_order id="s3" first="gateway" then="base" kind="Optional"/>
 <rsc_colocation id="k2" rsc="WEB" with-rsc="server" score="-INFINITY"/>
</constraints>
<op_defaults><meta_attributes id="t"><nvpair id="t1" name="timeout" value="90"/></meta_attributes></op_defaults>
</configuration></cib>
