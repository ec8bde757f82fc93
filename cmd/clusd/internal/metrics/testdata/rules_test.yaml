# Tests for promtool. Each alert fires in one test and is silent in another.
rule_files: [../../../../../packaging/monitoring/clusd.rules.yaml]
evaluation_interval: 5m
tests:
  - name: ClusterHasNoQuorum fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 0x15}
      - {series: 'clusd_quorum{job="c",instance="b"}', values: 0x15}
    alert_rule_test:
      - alertname: ClusterHasNoQuorum
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, severity: critical}
            exp_annotations:
              summary: Cluster c has no quorum.
              description: Start the nodes that are down. clusd status on a node shows the votes. See docs/guides/quorum-lost.md.
  - name: ClusterHasNoQuorum is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_quorum{job="c",instance="b"}', values: 0x15}
    alert_rule_test:
      - alertname: ClusterHasNoQuorum
        eval_time: 15m
        exp_alerts: []
  - name: NodeNotScraped fires
    interval: 1m
    input_series:
      - {series: 'up{job="c",instance="a"}', values: 1 0x14}
      - {series: 'clusd_serving{job="c",instance="a"}', values: 1}
    alert_rule_test:
      - alertname: NodeNotScraped
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: critical}
            exp_annotations:
              summary: a does not answer Prometheus.
              description: Check systemctl status clusd, and metrics.listen in clusd.yaml.
  - name: NodeNotScraped is silent
    interval: 1m
    input_series:
      - {series: 'up{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_serving{job="c",instance="a"}', values: 1x15}
      - {series: 'up{job="c",instance="other"}', values: 0x15}
    alert_rule_test:
      - alertname: NodeNotScraped
        eval_time: 15m
        exp_alerts: []
  - name: NodeDown fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_node_state{job="c",instance="a",node="N2",state="Down"}', values: 1x15}
    alert_rule_test:
      - alertname: NodeDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, node: N2, severity: warning}
            exp_annotations:
              summary: Node N2 is down.
              description: Start clusd on it, or evict it if it will not return. See docs/guides/node-lost.md.
  - name: NodeDown is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_node_state{job="c",instance="a",node="N2",state="Down"}', values: 0x15}
      - {series: 'clusd_quorum{job="c",instance="b"}', values: 0x15}
      - {series: 'clusd_node_state{job="c",instance="b",node="N2",state="Down"}', values: 1x15}
    alert_rule_test:
      - alertname: NodeDown
        eval_time: 15m
        exp_alerts: []
  - name: OneMoreLossStopsTheCluster fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_node_loss_keeps_quorum{job="c",instance="a",node="N1"}', values: 0x15}
    alert_rule_test:
      - alertname: OneMoreLossStopsTheCluster
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations:
              summary: Cluster c would lose quorum with one more node.
              description: Start the nodes that are down, or add a witness or a third node.
  - name: OneMoreLossStopsTheCluster is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_node_loss_keeps_quorum{job="c",instance="a",node="N1"}', values: 1x15}
    alert_rule_test:
      - alertname: OneMoreLossStopsTheCluster
        eval_time: 15m
        exp_alerts: []
  - name: WitnessFailed fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_witness_healthy{job="c",instance="a"}', values: 0x15}
    alert_rule_test:
      - alertname: WitnessFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations:
              summary: A node cannot use the witness of cluster c.
              description: clusctl quorum shows the cause.
  - name: WitnessFailed fires for a machine
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problems{job="c",instance="a",kind="witness-failed",severity="warning"}', values: 1x15}
    alert_rule_test:
      - alertname: WitnessFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations:
              summary: A node cannot use the witness of cluster c.
              description: clusctl quorum shows the cause.
  - name: WitnessFailed is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_witness_healthy{job="c",instance="a"}', values: 1x15}
    alert_rule_test:
      - alertname: WitnessFailed
        eval_time: 15m
        exp_alerts: []
  - name: WitnessCredentialsExpire fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_witness_credentials_expiry_timestamp_seconds{job="c",instance="a"}', values: 259500x15}
    alert_rule_test:
      - alertname: WitnessCredentialsExpire
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations:
              summary: The credentials of the witness of cluster c end within three days.
              description: Repeat clusctl quorum witness with a new shared access signature.
  - name: WitnessCredentialsExpire is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_witness_credentials_expiry_timestamp_seconds{job="c",instance="a"}', values: 261000x15}
    alert_rule_test:
      - alertname: WitnessCredentialsExpire
        eval_time: 15m
        exp_alerts: []
  - name: GroupFailed fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_group_state{job="c",instance="a",group="Shop",state="Failed"}', values: 1x15}
    alert_rule_test:
      - alertname: GroupFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, group: Shop, severity: critical}
            exp_annotations:
              summary: Group Shop has failed.
              description: clusctl why shows the cause. See docs/guides/group-stuck.md.
  - name: GroupFailed is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_group_state{job="c",instance="a",group="Shop",state="Failed"}', values: 0x15}
      - {series: 'clusd_quorum{job="c",instance="b"}', values: 0x15}
      - {series: 'clusd_group_state{job="c",instance="b",group="Shop",state="Failed"}', values: 1x15}
    alert_rule_test:
      - alertname: GroupFailed
        eval_time: 15m
        exp_alerts: []
  - name: GroupPendingTooLong fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_group_state{job="c",instance="a",group="Shop",state="Pending"}', values: 1x15}
    alert_rule_test:
      - alertname: GroupPendingTooLong
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, group: Shop, severity: warning}
            exp_annotations:
              summary: Group Shop has been starting, stopping or moving for 10 minutes.
              description: clusctl why shows what it waits for. See docs/guides/group-stuck.md.
  - name: GroupPendingTooLong is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_group_state{job="c",instance="a",group="Shop",state="Pending"}', values: 0x15}
      - {series: 'clusd_group_state{job="c",instance="a",group="Guest",state="Pending"}', values: 1x15}
      - {series: 'clusd_group_migrating{job="c",instance="a",group="Guest"}', values: 1x15}
      - {series: 'clusd_quorum{job="c",instance="b"}', values: 0x15}
      - {series: 'clusd_group_state{job="c",instance="b",group="Shop",state="Pending"}', values: 1x15}
    alert_rule_test:
      - alertname: GroupPendingTooLong
        eval_time: 15m
        exp_alerts: []
  - name: ResourceFailed fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_resource_state{job="c",instance="a",group="Shop",resource="db",state="Failed"}', values: 1x15}
    alert_rule_test:
      - alertname: ResourceFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, group: Shop, resource: db, severity: warning}
            exp_annotations:
              summary: Resource db has failed.
              description: clusctl why shows the cause, and clusctl resource logs its output. See docs/guides/group-stuck.md.
  - name: ResourceFailed is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_resource_state{job="c",instance="a",group="Shop",resource="db",state="Failed"}', values: 0x15}
      - {series: 'clusd_quorum{job="c",instance="b"}', values: 0x15}
      - {series: 'clusd_resource_state{job="c",instance="b",group="Shop",resource="db",state="Failed"}', values: 1x15}
    alert_rule_test:
      - alertname: ResourceFailed
        eval_time: 15m
        exp_alerts: []
  - name: GroupMovesOften fires
    interval: 1m
    input_series:
      - {series: 'clusd_group_moves_total{job="c",instance="a",group="Shop",reason="failover"}', values: 0x90 3x40}
      - {series: 'clusd_group_moves_total{job="c",instance="a",group="Shop",reason="node-loss"}', values: 0x90 2x40}
    alert_rule_test:
      - alertname: GroupMovesOften
        eval_time: 2h
        exp_alerts:
          - exp_labels: {job: c, group: Shop, severity: warning}
            exp_annotations:
              summary: Group Shop has failed over more than three times in an hour.
              description: clusctl history shows the reasons.
  - name: GroupMovesOften is silent
    interval: 1m
    input_series:
      - {series: 'clusd_group_moves_total{job="c",instance="a",group="Shop",reason="failover"}', values: 0x90 1x40}
      - {series: 'clusd_group_moves_total{job="c",instance="a",group="Shop",reason="move"}', values: 0+1x130}
    alert_rule_test:
      - alertname: GroupMovesOften
        eval_time: 2h
        exp_alerts: []
  - name: InterfaceFailed fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_interface_state{job="c",instance="a",interface="N2 - eth1",state="Unreachable"}', values: 1x15}
    alert_rule_test:
      - alertname: InterfaceFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, interface: N2 - eth1, severity: warning}
            exp_annotations:
              summary: Heartbeats do not pass on N2 - eth1.
              description: Check its cable and switch. clusctl validate tests every path.
  - name: InterfaceFailed is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_interface_state{job="c",instance="a",interface="N2 - eth1",state="Unreachable"}', values: 0x15}
      - {series: 'clusd_quorum{job="c",instance="b"}', values: 0x15}
      - {series: 'clusd_interface_state{job="c",instance="b",interface="N2 - eth1",state="Unreachable"}', values: 1x15}
    alert_rule_test:
      - alertname: InterfaceFailed
        eval_time: 15m
        exp_alerts: []
  - name: InterfaceFailed is silent for a network that is not used
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_interface_state{job="c",instance="a",interface="N2 - eth1",state="Failed"}', values: 1x15}
      - {series: 'clusd_problems{job="c",instance="a",kind="network-failed",severity="warning"}', values: 0x15}
    alert_rule_test:
      - alertname: InterfaceFailed
        eval_time: 15m
        exp_alerts: []
  - name: ResourcesSuspended fires
    interval: 1m
    input_series:
      - {series: 'clusd_suspensions_total{job="c",instance="a"}', values: 0x100 1x30}
    alert_rule_test:
      - alertname: ResourcesSuspended
        eval_time: 2h
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: warning}
            exp_annotations:
              summary: a has lost its lease and suspended its resources.
              description: Check the node's network and load, or choose a more tolerant timing profile.
  - name: ResourcesSuspended is silent
    interval: 1m
    input_series:
      - {series: 'clusd_suspensions_total{job="c",instance="a"}', values: 0x10 1x120}
    alert_rule_test:
      - alertname: ResourcesSuspended
        eval_time: 2h
        exp_alerts: []
  - name: DatabaseFull fires
    interval: 1m
    input_series:
      - {series: 'clusd_database_full{job="c",instance="a"}', values: 1x15}
    alert_rule_test:
      - alertname: DatabaseFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: critical}
            exp_annotations:
              summary: The database refuses changes on a.
              description: Free some space on the disks of this node and the leader.
  - name: DatabaseFull is silent
    interval: 1m
    input_series:
      - {series: 'clusd_database_full{job="c",instance="a"}', values: 0x15}
    alert_rule_test:
      - alertname: DatabaseFull
        eval_time: 15m
        exp_alerts: []
  - name: StoreDamaged fires
    interval: 1m
    input_series:
      - {series: 'clusd_store_damaged{job="c",instance="a"}', values: 0x130}
      - {series: 'clusd_store_repairs_total{job="c",instance="a"}', values: 0x100 1x30}
    alert_rule_test:
      - alertname: StoreDamaged
        eval_time: 2h
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: warning}
            exp_annotations:
              summary: The store of a is damaged, or was repaired.
              description: clusd status on the node shows the cause. Check the node's disk and memory. If it is the only node, see docs/guides/restore.md.
  - name: StoreDamaged is silent
    interval: 1m
    input_series:
      - {series: 'clusd_store_damaged{job="c",instance="a"}', values: 0x130}
      - {series: 'clusd_store_repairs_total{job="c",instance="a"}', values: 1x130}
    alert_rule_test:
      - alertname: StoreDamaged
        eval_time: 2h
        exp_alerts: []
  - name: BackupTooOld fires
    interval: 1m
    input_series:
      - {series: 'clusd_backup_interval_seconds{job="c",instance="a"}', values: 600x130}
      - {series: 'clusd_backup_last_success_timestamp_seconds{job="c",instance="a"}', values: 0x130}
    alert_rule_test:
      - alertname: BackupTooOld
        eval_time: 2h
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: warning}
            exp_annotations:
              summary: a has missed its scheduled backups.
              description: Its log has the cause. Check the space and permissions of backup.dir.
  - name: BackupTooOld is silent
    interval: 1m
    input_series:
      - {series: 'clusd_backup_interval_seconds{job="c",instance="a"}', values: 600x130}
      - {series: 'clusd_backup_last_success_timestamp_seconds{job="c",instance="a"}', values: 0+60x130}
      - {series: 'clusd_backup_interval_seconds{job="c",instance="b"}', values: 0x130}
      - {series: 'clusd_backup_last_success_timestamp_seconds{job="c",instance="b"}', values: 0x130}
    alert_rule_test:
      - alertname: BackupTooOld
        eval_time: 2h
        exp_alerts: []
  - name: MetricsIncomplete fires
    interval: 1m
    input_series:
      - {series: 'clusd_metrics_errors{job="c",instance="a"}', values: 1x15}
    alert_rule_test:
      - alertname: MetricsIncomplete
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: warning}
            exp_annotations:
              summary: a cannot read some of its metrics.
              description: Other alerts may be missing. Run clusd status on the node.
  - name: MetricsIncomplete is silent
    interval: 1m
    input_series:
      - {series: 'clusd_metrics_errors{job="c",instance="a"}', values: 0x15}
    alert_rule_test:
      - alertname: MetricsIncomplete
        eval_time: 15m
        exp_alerts: []
  - name: CloneHasNoPrimary fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="no-primary"}', values: 1x15}
    alert_rule_test:
      - alertname: CloneHasNoPrimary
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, name: pg, severity: critical}
            exp_annotations:
              summary: Clone pg lacks its primary.
              description: clusctl status names the cause. See docs/guides/no-primary.md.
  - name: CloneHasNoPrimary is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 0x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="no-primary"}', values: 1x15}
    alert_rule_test:
      - alertname: CloneHasNoPrimary
        eval_time: 15m
        exp_alerts: []
  - name: CloneHasNoReplica fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="no-replica"}', values: 1x15}
    alert_rule_test:
      - alertname: CloneHasNoReplica
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, name: pg, severity: warning}
            exp_annotations:
              summary: Clone pg has no replica that could take over.
              description: clusctl status names the cause.
  - name: CloneHasNoReplica is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 0x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="no-replica"}', values: 1x15}
    alert_rule_test:
      - alertname: CloneHasNoReplica
        eval_time: 15m
        exp_alerts: []
  - name: ReplicatedDiskDegraded lasts from a cut link to the end of the resync
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="data",kind="no-replica"}', values: 1x9 stale}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="data",kind="copy-behind"}', values: 1x6 stale}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="data",kind="copy-resyncing"}', values: _x7 1 1 1 stale}
    alert_rule_test:
      - alertname: ReplicatedDiskDegraded
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: c, name: data, severity: warning}
            exp_annotations:
              summary: Disk data does not have two current copies.
              description: clusctl status names the cause, and shows the progress of a resync.
      - alertname: CloneHasNoReplica
        eval_time: 8m
        exp_alerts: []
      - alertname: ReplicatedDiskDegraded
        eval_time: 15m
        exp_alerts: []
  - name: PostgreSQLCommitsWait fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="commits-wait"}', values: 1x15}
    alert_rule_test:
      - alertname: PostgreSQLCommitsWait
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, name: pg, severity: critical}
            exp_annotations:
              summary: Commits of pg wait for a standby.
              description: clusctl status names the cause, and how to accept commits without a standby.
  - name: PostgreSQLCommitsWait is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 0x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="commits-wait"}', values: 1x15}
    alert_rule_test:
      - alertname: PostgreSQLCommitsWait
        eval_time: 15m
        exp_alerts: []
  - name: PostgreSQLNotCommitting fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="database-not-committing"}', values: 1x15}
    alert_rule_test:
      - alertname: PostgreSQLNotCommitting
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, name: pg, severity: critical}
            exp_annotations:
              summary: Clients of pg cannot commit.
              description: clusctl status names the cause.
  - name: PostgreSQLNotCommitting is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 0x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="database-not-committing"}', values: 1x15}
    alert_rule_test:
      - alertname: PostgreSQLNotCommitting
        eval_time: 15m
        exp_alerts: []
  - name: PostgreSQLPrimaryAlone fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="primary-alone"}', values: 1x15}
    alert_rule_test:
      - alertname: PostgreSQLPrimaryAlone
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, name: pg, severity: warning}
            exp_annotations:
              summary: New commits of pg exist on one node only.
              description: clusctl status names the cause.
  - name: PostgreSQLPrimaryAlone is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 0x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="primary-alone"}', values: 1x15}
    alert_rule_test:
      - alertname: PostgreSQLPrimaryAlone
        eval_time: 15m
        exp_alerts: []
  - name: PostgreSQLInstanceBroken fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_postgresql_state{job="c",instance="a",clone="pg",node="N2",state="broken"}', values: 1x15}
    alert_rule_test:
      - alertname: PostgreSQLInstanceBroken
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, clone: pg, node: N2, severity: warning}
            exp_annotations:
              summary: The instance of pg on N2 is broken.
              description: clusctl clone show names the cause.
  - name: PostgreSQLInstanceBroken is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_postgresql_state{job="c",instance="a",clone="pg",node="N2",state="broken"}', values: 0x15}
    alert_rule_test:
      - alertname: PostgreSQLInstanceBroken
        eval_time: 15m
        exp_alerts: []
  - name: PostgreSQLStandbyLags fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_postgresql_lag_bytes{job="c",instance="a",clone="pg",node="N2"}', values: 2000000000x15}
    alert_rule_test:
      - alertname: PostgreSQLStandbyLags
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, clone: pg, node: N2, severity: warning}
            exp_annotations:
              summary: The standby of pg on N2 is more than 1 GiB behind.
              description: A failover to it would be slow. Check the node's disk, and long queries on the standby.
  - name: PostgreSQLStandbyLags is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_postgresql_lag_bytes{job="c",instance="a",clone="pg",node="N2"}', values: 1000000x15}
    alert_rule_test:
      - alertname: PostgreSQLStandbyLags
        eval_time: 15m
        exp_alerts: []
  - name: CloneHasNoReplica leaves a lone PostgreSQL primary to its own alert
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="no-replica"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="clone",name="pg",kind="primary-alone"}', values: 1x15}
    alert_rule_test:
      - alertname: CloneHasNoReplica
        eval_time: 15m
        exp_alerts: []
  - name: DatabaseDiskStalled fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="node",name="N2",kind="disk-stalled"}', values: 1x15}
    alert_rule_test:
      - alertname: DatabaseDiskStalled
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, name: N2, severity: critical}
            exp_annotations:
              summary: Writes to the database disk of N2 do not finish.
              description: Check that disk and the kernel log.
  - name: DatabaseDiskStalled is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problem{job="c",instance="a",class="node",name="N2",kind="disk-low"}', values: 1x15}
    alert_rule_test:
      - alertname: DatabaseDiskStalled
        eval_time: 15m
        exp_alerts: []
  - name: FencingFailed fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_fencing_total{job="c",instance="a",result="failed"}', values: 0x9 1x5}
    alert_rule_test:
      - alertname: FencingFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, severity: critical}
            exp_annotations:
              summary: A fencing device of cluster c has failed to switch a node off.
              description: Groups may wait for that node. clusctl status names them, and the log of the leader has the cause. See docs/guides/node-lost.md.
  - name: FencingFailed is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_fencing_total{job="c",instance="a",result="confirmed"}', values: 0x9 1x5}
    alert_rule_test:
      - alertname: FencingFailed
        eval_time: 15m
        exp_alerts: []
  - name: NodeLossStopsGroups fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_node_loss_groups{job="c",instance="a",node="N2",chosen="false"}', values: 2x15}
    alert_rule_test:
      - alertname: NodeLossStopsGroups
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, node: N2, severity: warning}
            exp_annotations:
              summary: Some groups would stay down without node N2.
              description: clusctl status names them and the cause.
  - name: NodeLossStopsGroups is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_node_loss_groups{job="c",instance="a",node="N2",chosen="true"}', values: 2x15}
    alert_rule_test:
      - alertname: NodeLossStopsGroups
        eval_time: 15m
        exp_alerts: []
  - name: ClusterHasProblem fires
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problems{job="c",instance="a",kind="repeated-failures",severity="critical"}', values: 1x15}
    alert_rule_test:
      - alertname: ClusterHasProblem
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, kind: repeated-failures, severity: critical}
            exp_annotations:
              summary: Cluster c has a problem of the kind repeated-failures.
              description: clusctl status describes it, and says what to do.
  - name: ClusterHasProblem is silent
    interval: 1m
    input_series:
      - {series: 'clusd_quorum{job="c",instance="a"}', values: 1x15}
      - {series: 'clusd_problems{job="c",instance="a",kind="node-down",severity="warning"}', values: 1x15}
    alert_rule_test:
      - alertname: ClusterHasProblem
        eval_time: 15m
        exp_alerts: []
