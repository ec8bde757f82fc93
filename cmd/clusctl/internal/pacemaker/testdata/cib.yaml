# line 66: bundle "box" is left out: it has no counterpart
# line 83: rsc_order "cycle" is left out: "cache" after "web" closes a cycle
# line 52: primitive "reports": "reports" cannot start until you remove import-incomplete from its needsAttributes, because the parameters that depend on a rule are left out
# line 74: rsc_location "connected": "shop" keeps running if all nodes fail the connectivity check "ping"
# line 78: rsc_colocation "apart": its groups share a node if no other is left, unless you set ClusterEnforcedAntiAffinity=1; then the one that runs first stays
# line 80: rsc_order "chain": "shop" waits for the group of "db-address" only when it starts, for at most GroupDependencyTimeout (10 minutes), and does not stop before it
# line 80: rsc_order "chain": "reports" waits for the group of "shop" only when it starts, for at most GroupDependencyTimeout (10 minutes), and does not stop before it
# line 80: rsc_order "chain": "reports" cannot start until you remove import-incomplete from its needsAttributes, because it needs "shop", which cannot start
# line 83: rsc_order "cycle": "shop" cannot start until you remove import-incomplete from its needsAttributes, because this constraint is left out
# line 6: stonith-enabled="true" of crm_config: no device switches NODE3 off: without a watchdog, groups with waitForPowerOff wait for such a node when it is lost
# line 7: no-quorum-policy="ignore" of crm_config is left out: a node without quorum always stops its resources, so two nodes need a witness
# line 14: utilization "u" is left out: it has no counterpart
# line 17: resources: clusd checks every resource, also one without a monitor operation. Unless migration-threshold is 1 to 1000, a group moves at the second failure in 15 minutes; Pacemaker restarts it without limit, and moves it after a failed start
# line 27: op "cache-m": on-fail=block: after any failure "cache" is stopped with its dependents, and stays Failed
# line 53: instance_attributes "night" is left out: it has no counterpart
# line 88: alerts is left out: it has no counterpart
# line 69: rsc_location "shop-1": "shop" may also fail back from NODE3 to NODE1, although its stickiness outweighs the difference
# line 70: rsc_location "shop-2": "shop" may also fail back from NODE3 to NODE1, although its stickiness outweighs the difference
# line 13: node "node3.example.com": the manifest calls it NODE3, and agents see that name: it has up to 15 letters, digits and hyphens
# line 62: left out: pcmk_delay_max
groups:
- name: shop
  properties:
    AutoFailbackType: "1"
  preferredOwners:
  - NODE2
  - NODE1
  dependsOn:
  - db-primary
  needsAttributes:
  - pingd>=1 or !pingd
  - import-incomplete
  waitForPowerOff: true
  resources:
  - name: cache
    type: ocf:heartbeat:Dummy
    properties:
      Description: "a: \"b\""
      IsAlivePollInterval: "300000"
      LooksAlivePollInterval: "10000"
      OCF_CHECK_LEVEL: "10"
      OCF_MONITOR_TIMEOUT: "25000"
      OCF_START_TIMEOUT: "120000"
      RestartAction: "0"
      RestartThreshold: "2"
      RetryPeriodOnFailure: never
      fake: "010"
  - name: web
    type: Generic Service
    properties:
      PendingTimeout: "100000"
      RestartThreshold: "2"
      ServiceName: nginx
    dependsOn:
    - cache
- name: db-primary
  waitForPowerOff: true
  resources:
  - name: db-primary
    type: OCF Promotion
    properties:
      Clone: db
    possibleOwners:
    - NODE1
    - NODE2
  - name: db-address
    type: ocf:heartbeat:Dummy
    properties:
      OCF_START_TIMEOUT: "120000"
      fake: template
    possibleOwners:
    - NODE1
    - NODE2
    dependsOn:
    - db-primary
- name: reports
  dependsOn:
  - shop
  needsAttributes:
  - import-incomplete
  waitForPowerOff: true
  resources:
  - name: reports
    type: ocf:heartbeat:Dummy
    properties:
      OCF_START_TIMEOUT: "120000"
      fake: template
- name: power
  resources:
  - name: power
    type: stonith:fence_ipmilan
    properties:
      FenceAlways: "1"
      Plugs:
      - NODE1=1
      - NODE2=2
      ip: 192.0.2.9
clones:
- name: db
  type: ocf:heartbeat:Stateful
  promotable: true
  notify: true
  nodes:
  - NODE1
  - NODE2
  properties:
    LooksAlivePollInterval: "3000"
    OCF_PROMOTE_TIMEOUT: "60000"
- name: ping
  type: Connectivity Check
  notify: false
  properties:
    Attribute: pingd
    Hosts:
    - 192.0.2.1
affinityRules:
- name: apart
  type: DifferentNode
  groups:
  - reports
  - shop
