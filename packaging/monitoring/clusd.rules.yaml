# Prometheus alert rules for clusd. Add this file to rule_files, and scrape all nodes of a cluster
# in one job of its own. A node without quorum reports outdated states, so the rules ignore those.
groups:
  - name: clusd
    rules:
      - alert: ClusterHasNoQuorum
        expr: max by (job) (clusd_quorum) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Cluster {{ $labels.job }} has no quorum.'
          description: Start the nodes that are down. clusd status on a node shows the votes. See docs/guides/quorum-lost.md.
      - alert: NodeNotScraped
        expr: up == 0 and on (job, instance) present_over_time(clusd_serving[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not answer Prometheus.'
          description: Check systemctl status clusd, and metrics.listen in clusd.yaml.
      - alert: NodeDown
        expr: max by (job, node) (clusd_node_state{state="Down"} and on (job, instance) clusd_quorum == 1) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node }} is down.'
          description: Start clusd on it, or evict it if it will not return. See docs/guides/node-lost.md.
      - alert: OneMoreLossStopsTheCluster
        expr: min by (job) (clusd_node_loss_keeps_quorum and on (job, instance) clusd_quorum == 1) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.job }} would lose quorum with one more node.'
          description: Start the nodes that are down, or add a witness or a third node.
      - alert: WitnessFailed
        expr: >-
          min by (job) (clusd_witness_healthy and on (job, instance) clusd_quorum == 1) == 0
          or max by (job) (clusd_problems{kind="witness-failed"} and on (job, instance) clusd_quorum == 1) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'A node cannot use the witness of cluster {{ $labels.job }}.'
          description: clusctl quorum shows the cause.
      - alert: WitnessCredentialsExpire
        expr: min by (job) (clusd_witness_credentials_expiry_timestamp_seconds and on (job, instance) clusd_quorum == 1) - time() < 3 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The credentials of the witness of cluster {{ $labels.job }} end within three days.'
          description: Repeat clusctl quorum witness with a new shared access signature.
      - alert: GroupFailed
        expr: max by (job, group) (clusd_group_state{state="Failed"} and on (job, instance) clusd_quorum == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Group {{ $labels.group }} has failed.'
          description: clusctl why shows the cause. See docs/guides/group-stuck.md.
      - alert: CloneHasNoPrimary
        expr: max by (job, name) (clusd_problem{kind="no-primary"} and on (job, instance) clusd_quorum == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Clone {{ $labels.name }} lacks its primary.'
          description: clusctl status names the cause. See docs/guides/no-primary.md.
      - alert: CloneHasNoReplica
        expr: max by (job, name) ((clusd_problem{kind="no-replica"} unless ignoring (kind) clusd_problem{kind=~"primary-alone|commits-wait|copy-.*|copies-not-connected"}) and on (job, instance) clusd_quorum == 1) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Clone {{ $labels.name }} has no replica that could take over.'
          description: clusctl status names the cause.
      - alert: ReplicatedDiskDegraded
        expr: max by (job, name) (clusd_problem{kind=~"copy-.*|copies-not-connected"} and on (job, instance) clusd_quorum == 1) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Disk {{ $labels.name }} does not have two current copies.'
          description: clusctl status names the cause, and shows the progress of a resync.
      - alert: PostgreSQLCommitsWait
        expr: max by (job, name) (clusd_problem{kind="commits-wait"} and on (job, instance) clusd_quorum == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Commits of {{ $labels.name }} wait for a standby.'
          description: clusctl status names the cause, and how to accept commits without a standby.
      - alert: PostgreSQLNotCommitting
        expr: max by (job, name) (clusd_problem{kind="database-not-committing"} and on (job, instance) clusd_quorum == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Clients of {{ $labels.name }} cannot commit.'
          description: clusctl status names the cause.
      - alert: PostgreSQLPrimaryAlone
        expr: max by (job, name) (clusd_problem{kind="primary-alone"} and on (job, instance) clusd_quorum == 1) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'New commits of {{ $labels.name }} exist on one node only.'
          description: clusctl status names the cause.
      - alert: PostgreSQLInstanceBroken
        expr: max by (job, clone, node) (clusd_postgresql_state{state="broken"} and on (job, instance) clusd_quorum == 1) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The instance of {{ $labels.clone }} on {{ $labels.node }} is broken.'
          description: clusctl clone show names the cause.
      - alert: PostgreSQLStandbyLags
        expr: max by (job, clone, node) (clusd_postgresql_lag_bytes and on (job, instance) clusd_quorum == 1) > 2^30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The standby of {{ $labels.clone }} on {{ $labels.node }} is more than 1 GiB behind.'
          description: A failover to it would be slow. Check the node's disk, and long queries on the standby.
      - alert: DatabaseDiskStalled
        expr: max by (job, name) (clusd_problem{kind="disk-stalled"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Writes to the database disk of {{ $labels.name }} do not finish.'
          description: Check that disk and the kernel log.
      - alert: FencingFailed
        expr: sum by (job) (increase(clusd_fencing_total{result="failed"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: 'A fencing device of cluster {{ $labels.job }} has failed to switch a node off.'
          description: Groups may wait for that node. clusctl status names them, and the log of the leader has the cause. See docs/guides/node-lost.md.
      - alert: NodeLossStopsGroups
        expr: max by (job, node) (clusd_node_loss_groups{chosen="false"} and on (job, instance) clusd_quorum == 1) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Some groups would stay down without node {{ $labels.node }}.'
          description: clusctl status names them and the cause.
      - alert: ClusterHasProblem
        expr: max by (job, kind, severity) (clusd_problems{severity!="note",kind!~"no-quorum|node-down|node-paused|maintenance|disk-(stalled|full)|store-.*|database-file-damaged|witness-failed|interface-failed|group-failed|no-primary|no-replica|primary-alone|commits-wait|instance-broken|database-not-committing|copy-.*|copies-not-connected"} and on (job, instance) clusd_quorum == 1) > 0
        for: 5m
        annotations:
          summary: 'Cluster {{ $labels.job }} has a problem of the kind {{ $labels.kind }}.'
          description: clusctl status describes it, and says what to do.
      - alert: GroupPendingTooLong
        expr: max by (job, group) ((clusd_group_state{state="Pending"} unless on (job, instance, group) clusd_group_migrating) and on (job, instance) clusd_quorum == 1) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Group {{ $labels.group }} has been starting, stopping or moving for 10 minutes.'
          description: clusctl why shows what it waits for. See docs/guides/group-stuck.md.
      - alert: ResourceFailed
        expr: max by (job, group, resource) (clusd_resource_state{state="Failed"} and on (job, instance) clusd_quorum == 1) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Resource {{ $labels.resource }} has failed.'
          description: clusctl why shows the cause, and clusctl resource logs its output. See docs/guides/group-stuck.md.
      - alert: GroupMovesOften
        expr: max by (job, group) (sum without (reason) (increase(clusd_group_moves_total{reason=~"failover|node-loss"}[1h]))) > 3
        labels: {severity: warning}
        annotations:
          summary: 'Group {{ $labels.group }} has failed over more than three times in an hour.'
          description: clusctl history shows the reasons.
      - alert: InterfaceFailed
        expr: >-
          max by (job, interface) (clusd_interface_state{state=~"Failed|Unreachable"} and on (job, instance) clusd_quorum == 1) == 1
          unless on (job) max by (job) (clusd_problems{kind=~"interface-failed|network-failed|udp-blocked"}) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Heartbeats do not pass on {{ $labels.interface }}.'
          description: Check its cable and switch. clusctl validate tests every path.
      - alert: ResourcesSuspended
        expr: increase(clusd_suspensions_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has lost its lease and suspended its resources.'
          description: Check the node's network and load, or choose a more tolerant timing profile.
      - alert: DatabaseFull
        expr: clusd_database_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The database refuses changes on {{ $labels.instance }}.'
          description: Free some space on the disks of this node and the leader.
      - alert: StoreDamaged
        expr: clusd_store_damaged == 1 or increase(clusd_store_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The store of {{ $labels.instance }} is damaged, or was repaired.'
          description: clusd status on the node shows the cause. Check the node's disk and memory. If it is the only node, see docs/guides/restore.md.
      - alert: BackupTooOld
        expr: clusd_backup_interval_seconds > 0 and time() - clusd_backup_last_success_timestamp_seconds > 2 * clusd_backup_interval_seconds
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has missed its scheduled backups.'
          description: Its log has the cause. Check the space and permissions of backup.dir.
      - alert: MetricsIncomplete
        expr: clusd_metrics_errors == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot read some of its metrics.'
          description: Other alerts may be missing. Run clusd status on the node.
