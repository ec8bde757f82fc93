# The groups and the clone of every cluster, with the default policies. The test replaces the names
# between @ signs. Only web depends on its address: an address does not start while another node has
# it, which would hide an application that runs twice.
groups:
  - name: g1 # is suspended when its node loses the lease
    state: online
    resources:
      - {name: g1-address, type: IP Address, properties: {Address: 10.79.0.101, SubnetMask: 255.255.255.0}}
      - name: g1-app
        type: Generic Application
        properties: {CommandLine: "@BEAT@ -port 8001 @DIR@/g1.beats @EVERY@"}
  - name: g2 # is killed, and its process is a daemon that outlives the resource host
    state: online
    resources:
      - {name: g2-address, type: IP Address, properties: {Address: 10.79.0.102, SubnetMask: 255.255.255.0}}
      - name: g2-app
        type: Generic Script
        properties: {ScriptFilepath: "@DIR@/script", LooksAlivePollInterval: 1000}
  - name: g3 # stops cleanly, which takes longer than the rest of a short lease
    state: online
    properties: {CleanStopTime: 2000}
    resources:
      - {name: g3-address, type: IP Address, properties: {Address: 10.79.0.103, SubnetMask: 255.255.255.0}}
      - name: g3-app
        type: Generic Application
        properties: {CommandLine: "@BEAT@ -port 8003 -linger 600ms @DIR@/g3.beats @EVERY@"}
  - name: web
    state: online
    resources:
      - {name: web-address, type: IP Address, properties: {Address: 10.79.0.104, SubnetMask: 255.255.255.0}}
      - name: web-app
        type: Generic Application
        properties: {CommandLine: "@BEAT@ -port 8004 @DIR@/web.beats @EVERY@"}
        dependsOn: web-address
  - name: primary
    state: online
    resources:
      - name: role
        type: OCF Promotion
        properties: {Clone: instance}
      - name: primary-address
        type: IP Address
        properties: {Address: 10.79.0.105, SubnetMask: 255.255.255.0}
        dependsOn: role
clones:
  - name: instance
    type: ocf:test:beat
    promotable: true
    state: online
