# The groups and the clone of every cluster. The test replaces the names between @ signs.
groups:
  - name: g1 # is suspended when its node loses the lease
    state: online
    properties: &group {FailoverThreshold: 1000000}
    resources:
      - name: g1-app
        type: Generic Application
        properties:
          CommandLine: "@BEAT@ @DIR@/g1.beats @EVERY@"
          # A second failure within 5 s moves the group, and nothing stays Failed for longer.
          <<: &policy {RestartDelay: 100, RestartPeriod: 5000, RetryPeriodOnFailure: 5000, RepeatRetryOnFailure: 1}
  - name: g2 # is killed, and its process is a daemon that outlives the resource host
    state: online
    properties: *group
    resources:
      - name: g2-app
        type: Generic Script
        properties:
          ScriptFilepath: "@DIR@/script"
          LooksAlivePollInterval: 1000
          <<: *policy
  - name: g3 # stops cleanly, which takes longer than the rest of a short lease
    state: online
    properties:
      CleanStopTime: 2000
      <<: *group
    resources:
      - name: g3-app
        type: Generic Application
        properties:
          CommandLine: "@BEAT@ -linger 600ms @DIR@/g3.beats @EVERY@"
          <<: *policy
  - name: primary
    state: online
    properties: *group
    resources:
      - name: role
        type: OCF Promotion
        properties:
          Clone: instance
          <<: *policy
clones:
  - name: instance
    type: ocf:test:beat
    promotable: true
    state: online
    properties: *policy
