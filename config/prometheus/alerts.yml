# critical: writes fail or soon will, or data is not being backed up. Page the on-call engineer.
# warning: the cluster still serves requests. Investigate during working hours.
# Each alert has a runbook in docs/operating/monitoring.md, under a heading with the alert's name.
# The Helm chart has a copy of this file, because a chart cannot read files outside its directory.
groups:
  - name: kvstore
    rules:
      - alert: KvStoreMajorityDown
        expr: sum by (job) (up{job="kvstore"}) <= count by (job) (up{job="kvstore"}) / 2
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Only {{ $value }} nodes respond, which is not a majority."
          runbook: docs/operating/monitoring.md#kvstoremajoritydown
      - alert: KvStoreNoLeader
        expr: max by (group) (kvstore_replica_has_leader) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} has no leader, so its keys cannot be written."
          runbook: docs/operating/monitoring.md#kvstorenoleader
      - alert: KvStoreKeyspaceUnavailable
        # A group that has lost all its replicas has no series for KvStoreNoLeader.
        expr: max by (keyspace) (kvstore_keyspace_unavailable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A node cannot reach some keys of the keyspace {{ $labels.keyspace }}."
          runbook: docs/operating/monitoring.md#kvstorekeyspaceunavailable
      - alert: KvStoreOperationsFail
        expr: |
          sum by (job) (rate(kvstore_operation_errors_total{code=~"UNAVAILABLE|RESOURCE_EXHAUSTED|INTERNAL|DEADLINE_EXCEEDED"}[5m]))
            / sum by (job) (rate(kvstore_operation_seconds_count[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of all operations are failing."
          runbook: docs/operating/monitoring.md#kvstoreoperationsfail
      - alert: KvStoreDiskFull
        expr: kvstore_disk_free_bytes < 2 * kvstore_disk_reserve_bytes
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space left and will soon refuse writes."
          runbook: docs/operating/monitoring.md#kvstorediskfull
      - alert: KvStoreMemoryFull
        # A node at its limit alternates between refusing and admitting writes.
        expr: avg_over_time((kvstore_memory_level >= bool 2)[2m:15s]) > 0.5
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is short of memory, so its groups refuse writes."
          runbook: docs/operating/monitoring.md#kvstorememoryfull
      - alert: KvStoreTransactionStuck
        # Every replica of a group reports the age. A lagging replica overstates it, so the minimum is used.
        expr: min by (group) (kvstore_transaction_oldest_prepared_seconds) > 30
        labels: { severity: critical }
        annotations:
          summary: "A prepared transaction has locked keys of group {{ $labels.group }} for {{ $value | humanizeDuration }}."
          runbook: docs/operating/monitoring.md#kvstoretransactionstuck

      - alert: KvStoreNodeDown
        expr: up{job="kvstore"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not responding."
          runbook: docs/operating/monitoring.md#kvstorenodedown
      - alert: KvStoreNotReady
        expr: kvstore_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is running but is not ready to serve requests."
          runbook: docs/operating/monitoring.md#kvstorenotready
      - alert: KvStoreNodeSick
        expr: kvstore_problem{kind=~"hanging_disk|slow_disk|starved_cpu|long_gc"} == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has diagnosed {{ $labels.kind }}. Run kvctl doctor."
          runbook: docs/operating/monitoring.md#kvstorenodesick
      - alert: KvStoreOverloaded
        # The largest source can change, which would restart a "for" clause.
        expr: |
          kvstore_overload_source_ratio
            and ignoring (user, client) (min_over_time(kvstore_overload_seconds[2m]) > 0)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded, mostly by {{ with $labels.user }}{{ . }} at {{ end }}{{ $labels.client }}."
          runbook: docs/operating/monitoring.md#kvstoreoverloaded
      - alert: KvStoreLinkFaulty
        expr: kvstore_problem{kind=~"cut_link|one_way_link|packet_loss|slow_links"} == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has diagnosed {{ $labels.kind }}. Run kvctl doctor."
          runbook: docs/operating/monitoring.md#kvstorelinkfaulty
      - alert: KvStoreReplicaStopped
        expr: kvstore_replica_stopped == 1
        labels: { severity: warning }
        annotations:
          summary: "The replica of group {{ $labels.group }} on {{ $labels.instance }} has stopped because of corruption."
          runbook: docs/operating/monitoring.md#kvstorereplicastopped
      - alert: KvStoreCorruptionFound
        expr: kvstore_scrub_unrepaired > 0 or increase(kvstore_scrub_corruptions_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found a corrupt file on its disk."
          runbook: docs/operating/monitoring.md#kvstorecorruptionfound
      - alert: KvStoreScrubOverdue
        expr: kvstore_scrub_age_seconds > 2 * (kvstore_scrub_interval_seconds > 0)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not verified its data for {{ $value | humanizeDuration }}."
          runbook: docs/operating/monitoring.md#kvstorescruboverdue
      - alert: KvStoreInternalError
        expr: increase(kvstore_internal_errors_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has failed a request with an internal error."
          runbook: docs/operating/monitoring.md#kvstoreinternalerror
      - alert: KvStoreDuplicateNode
        expr: increase(kvstore_duplicate_nodes_refused_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refused a second process with the identity of a running node."
          runbook: docs/operating/monitoring.md#kvstoreduplicatenode
      - alert: KvStoreDirectoryRolledBack
        expr: increase(kvstore_rollbacks_detected_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} was started on an older copy of its data directory."
          runbook: docs/operating/monitoring.md#kvstoredirectoryrolledback
      - alert: KvStoreReplicaBehind
        expr: max by (group, node) (kvstore_follower_behind) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The replica of group {{ $labels.group }} on node {{ $labels.node }} is unresponsive or lagging."
          runbook: docs/operating/monitoring.md#kvstorereplicabehind
      - alert: KvStoreLeadersChange
        expr: sum by (group) (increase(kvstore_elections_won_total[15m])) > 4
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} changed its leader {{ $value | humanize }} times in 15 minutes."
          runbook: docs/operating/monitoring.md#kvstoreleaderschange
      - alert: KvStoreLogSyncSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(kvstore_log_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of WAL sync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/operating/monitoring.md#kvstorelogsyncslow
      - alert: KvStoreApplySlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(kvstore_apply_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of apply latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/operating/monitoring.md#kvstoreapplyslow
      - alert: KvStoreOperationsSlow
        # Scans, lock waits and similar operations are excluded, because their duration depends on the request.
        expr: |
          histogram_quantile(0.99, sum by (operation, le) (
            rate(kvstore_operation_seconds_bucket{operation=~"get|put|delete|compare_and_swap|increment"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of {{ $labels.operation }} latency is {{ $value | humanizeDuration }}."
          runbook: docs/operating/monitoring.md#kvstoreoperationsslow
      - alert: KvStoreDiskFullSoon
        expr: predict_linear(kvstore_disk_free_bytes[1h], 4 * 3600) < kvstore_disk_reserve_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "At the current rate, the disk of {{ $labels.instance }} will be full within four hours."
          runbook: docs/operating/monitoring.md#kvstorediskfullsoon
      - alert: KvStoreMemoryTight
        expr: kvstore_memory_level > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is short of memory, so its groups compact their history early."
          runbook: docs/operating/monitoring.md#kvstorememorytight
      - alert: KvStoreConnectionsNearLimit
        expr: kvstore_connections > 0.8 * kvstore_connections_max
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open connections on its {{ $labels.port }} port, which is close to the limit."
          runbook: docs/operating/monitoring.md#kvstoreconnectionsnearlimit
      - alert: KvStoreClockWrong
        expr: kvstore_clock_wrong == 1
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has detected a clock that runs too fast or has stalled."
          runbook: docs/operating/monitoring.md#kvstoreclockwrong
      - alert: KvStoreCertificateEnds
        expr: 0 < kvstore_certificate_end_seconds < time() + 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in less than two weeks."
          runbook: docs/operating/monitoring.md#kvstorecertificateends
      - alert: KvStoreNodeUnencrypted
        expr: kvstore_encryption_enabled == 0 and on () max(kvstore_encryption_enabled) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} stores plaintext, although other nodes encrypt their data."
          runbook: docs/operating/monitoring.md#kvstorenodeunencrypted
      - alert: KvStoreRestarts
        expr: changes(process_start_time_seconds{job="kvstore"}[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 15 minutes."
          runbook: docs/operating/monitoring.md#kvstorerestarts
      - alert: KvStoreMixedVersions
        expr: count(count by (version) (kvstore_build_info)) > 1
        for: 4h
        labels: { severity: warning }
        annotations:
          summary: "The nodes run {{ $value }} different versions, so a rolling upgrade is incomplete."
          runbook: docs/operating/monitoring.md#kvstoremixedversions

      - alert: KvStorePrefixTooLarge
        expr: max by (keyspace, prefix, command) (kvstore_large_prefix_bytes) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The prefix {{ $labels.prefix }} holds {{ $value | humanize1024 }}B in one group. Consider: {{ $labels.command }}"
          runbook: docs/operating/monitoring.md#kvstoreprefixtoolarge
      - alert: KvStorePlacementViolated
        expr: max by (keyspace) (kvstore_keyspace_placement_violated) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The placement policy of the keyspace {{ $labels.keyspace }} has not been met for 15 minutes."
          runbook: docs/operating/monitoring.md#kvstoreplacementviolated
      - alert: KvStoreIndexFailed
        expr: max by (keyspace, prefix, index) (kvstore_index_failed) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The build of the index {{ $labels.index }} on the prefix {{ $labels.prefix }} in the keyspace {{ $labels.keyspace }} has failed."
          runbook: docs/operating/monitoring.md#kvstoreindexfailed
      - alert: KvStoreBackupBehind
        # Every replica of a range reports the age. A lagging replica overstates it, so the minimum is used.
        expr: max by (backup) (min by (backup, range) (kvstore_backup_age_seconds)) > 10 * 60
        labels: { severity: warning }
        annotations:
          summary: "The newest recovery point of backup {{ $labels.backup }} is {{ $value | humanizeDuration }} old."
          runbook: docs/operating/monitoring.md#kvstorebackupbehind
      - alert: KvStoreBackupStopped
        expr: max by (backup) (min by (backup, range) (kvstore_backup_age_seconds)) > 30 * 60
        labels: { severity: critical }
        annotations:
          summary: "The newest recovery point of backup {{ $labels.backup }} is {{ $value | humanizeDuration }} old."
          runbook: docs/operating/monitoring.md#kvstorebackupstopped
      - alert: KvStoreBackupMissing
        # The nodes know only of backups that have started. The Helm chart records kvstore:backup_expected. Elsewhere,
        # add this rule if the cluster needs a continuous backup: { record: "kvstore:backup_expected", expr: vector(1) }
        expr: kvstore:backup_expected unless on () kvstore_backup_age_seconds
        for: 30m
        labels: { severity: critical }
        annotations:
          summary: "A continuous backup is configured, but none has started."
          runbook: docs/operating/monitoring.md#kvstorebackupmissing
      - alert: KvStoreStandbyBehind
        # A standby without a full backup has applied nothing, so this also fires if its follower never started. For a
        # standby with --delay, add the delay to the threshold.
        expr: min(kvstore_standby_lag_seconds) > 5 * 60
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The standby is more than five minutes behind, or has no full backup."
          runbook: docs/operating/monitoring.md#kvstorestandbybehind
      - alert: KvStoreStandbyLosesHistory
        # The first part fires before pruning can overtake the follower. The second fires while the standby loads
        # another full backup, which also happens after a gap, or after pruning without a retention period.
        expr: min(kvstore_standby_lag_seconds) > 0.8 * max(kvstore_standby_retention_seconds > 0) and min(kvstore_standby_applied_timestamp_seconds) > 0 or max(kvstore_standby_applied_timestamp_seconds) == 0 and max(max_over_time(kvstore_standby_applied_timestamp_seconds[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Writes that the standby still needs are about to be pruned from the backup, or are gone."
          runbook: docs/operating/monitoring.md#kvstorestandbyloseshistory
      - alert: KvStoreBackupHoldsHistory
        expr: max by (backup) (kvstore_backup_held_bytes / ignoring (backup, range) group_left kvstore_backup_held_bytes_max > 0.5 or kvstore_backup_held_memory_ratio > 0.5)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The history retained for backup {{ $labels.backup }} has reached {{ $value | humanizePercentage }} of its limit."
          runbook: docs/operating/monitoring.md#kvstorebackupholdshistory
      - alert: KvStoreBackupHistoryLost
        expr: max by (backup) (kvstore_backup_history_lost) == 1
        labels: { severity: critical }
        annotations:
          summary: "History was discarded before backup {{ $labels.backup }} stored it, so the backup has a gap."
          runbook: docs/operating/monitoring.md#kvstorebackuphistorylost
