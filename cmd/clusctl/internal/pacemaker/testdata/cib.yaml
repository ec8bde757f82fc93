# line 7: no-quorum-policy="ignore" of crm_config is left out: it has no counterpart
# line 13: check node "3": the manifest calls it NODE3; the name of a node has up to 15 characters and no dot
# line 14: utilization "u" is left out: it has no counterpart
# line 22: an order of group "shop" is left out: it closes a cycle
# line 27: on-fail="block" of op "cache-m" is left out: it has no counterpart
# line 53: instance_attributes "night" is left out: it has no counterpart
# line 62: parameter "pcmk_delay_max" of primitive "power" is left out: it has no counterpart
# line 65: primitive "ping" is left out: the agent ocf:pacemaker:ping needs Pacemaker
# line 65: clone "ping-clone" is left out: its resource is left out
# line 66: bundle "box" is left out: it has no counterpart
# line 74: rsc_location "connected" is left out: a rule can only have a fixed score and compare #uname
# line 78: check rsc_colocation "apart": its groups share a node if no other is left, unless you set ClusterEnforcedAntiAffinity=1
# line 80: check rsc_order "chain": "shop" waits for "db-address" only when it starts, because they are in different groups
# line 80: check rsc_order "chain": "reports" waits for "shop" only when it starts, because they are in different groups
# line 88: alerts is left out: it has no counterpart
groups:
- name: shop
  properties:
    AutoFailbackType: "1"
  preferredOwners:
  - NODE2
  - NODE1
  dependsOn:
  - db-primary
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
      RestartThreshold: "2"
      fake: "010"
    dependsOn:
    - web
  - name: web
    type: Generic Service
    properties:
      PendingTimeout: "100000"
      RestartThreshold: "2"
      ServiceName: nginx
- name: db-primary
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
affinityRules:
- name: apart
  type: DifferentNode
  groups:
  - reports
  - shop
