# Makes each alert fire and resolve with the metrics that nodes would report, and checks that no other alert fires.
# promtool test rules tests/scripts/monitoring/alerts.test.yml
rule_files: [../../../config/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - name: one node of three is down
    interval: 15s
    input_series:
      - { series: 'up{job="kvstore",instance="1"}', values: '1x8 0x16 1x20' }
      - { series: 'up{job="kvstore",instance="2"}', values: '1x50' }
      - { series: 'up{job="kvstore",instance="3"}', values: '1x50' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [{ labels: '{alertname="KvStoreNodeDown"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [] }
  - name: two nodes of three are down
    interval: 15s
    input_series:
      - { series: 'up{job="kvstore",instance="1"}', values: '1x6 0x16 1x20' }
      - { series: 'up{job="kvstore",instance="2"}', values: '1x6 0x16 1x20' }
      - { series: 'up{job="kvstore",instance="3"}', values: '1x50' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [{ labels: '{alertname="KvStoreMajorityDown"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [] }
  - name: a node is starved, and then a link is cut
    interval: 1m
    input_series:
      - { series: 'kvstore_problem{instance="1",kind="starved_cpu"}', values: '0x1 1x4 0x15' }
      - { series: 'kvstore_problem{instance="1",kind="cut_link"}', values: '0x9 1x4 0x7' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [{ labels: '{alertname="KvStoreNodeSick"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 13m, exp_samples: [{ labels: '{alertname="KvStoreLinkFaulty"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: [] }
  - name: a node is overloaded briefly, and then for long
    interval: 1m
    input_series:
      - { series: 'kvstore_overload_seconds{instance="1"}', values: '0x2 3 0x2 10x4 0x5' }
      - { series: 'kvstore_overload_source_ratio{instance="1",user="app",client="10.0.0.5"}', values: '_x3 1 stale _x2 1x4 stale' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [] }
      - { expr: 'count by (alertname, user) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{ labels: '{alertname="KvStoreOverloaded",user="app"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 14m, exp_samples: [] }
  - name: a request fails with an internal error
    interval: 15s
    input_series:
      - { series: 'kvstore_internal_errors_total{instance="1"}', values: '0x8 1x80' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [{ labels: '{alertname="KvStoreInternalError"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
  - name: a duplicate node is refused
    interval: 15s
    input_series:
      - { series: 'kvstore_duplicate_nodes_refused_total{instance="1"}', values: '0x8 1x80' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [{ labels: '{alertname="KvStoreDuplicateNode"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
  - name: a data directory is rolled back
    interval: 15s
    input_series:
      - { series: 'kvstore_rollbacks_detected_total{instance="1"}', values: '0x8 1x80' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [{ labels: '{alertname="KvStoreDirectoryRolledBack"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
  - name: a corrupt file waits for its repair
    interval: 1m
    input_series:
      - { series: 'kvstore_scrub_unrepaired{instance="1"}', values: '0x2 1x2 0x5' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [{ labels: '{alertname="KvStoreCorruptionFound"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [] }
  - name: a scrub is overdue
    interval: 1m
    input_series:
      - { series: 'kvstore_scrub_age_seconds{instance="1"}', values: '90000x33 60x5' }
      - { series: 'kvstore_scrub_interval_seconds{instance="1"}', values: '43200x40' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 32m, exp_samples: [{ labels: '{alertname="KvStoreScrubOverdue"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 36m, exp_samples: [] }
  - name: a node runs and does not serve
    interval: 15s
    input_series:
      - { series: 'kvstore_ready{instance="1"}', values: '0x30 1x10' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{ labels: '{alertname="KvStoreNotReady"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
  - name: one replica of a group hears no leader, then all
    interval: 15s
    input_series:
      - { series: 'kvstore_replica_has_leader{group="1",instance="1"}', values: '0x30 1x10' }
      - { series: 'kvstore_replica_has_leader{group="1",instance="2"}', values: '1x16 0x14 1x10' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{ labels: '{alertname="KvStoreNoLeader"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
  - name: operations fail
    interval: 15s
    input_series:
      - { series: 'kvstore_operation_errors_total{job="kvstore",operation="put",code="UNAVAILABLE"}', values: '0+30x60 1800x60' }
      - { series: 'kvstore_operation_errors_total{job="kvstore",operation="put",code="NOT_LEADER"}', values: '0+900x120' }
      - { series: 'kvstore_operation_seconds_count{job="kvstore",operation="put"}', values: '0+150x120' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [{ labels: '{alertname="KvStoreOperationsFail"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [] }
  - name: a disk is nearly full
    interval: 15s
    input_series:
      - { series: 'kvstore_disk_reserve_bytes{instance="1"}', values: '100x40' }
      - { series: 'kvstore_disk_free_bytes{instance="1"}', values: '900x8 150x12 900x20' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [{ labels: '{alertname="KvStoreDiskFull"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [] }
  - name: memory is full for some minutes, and then tight
    interval: 15s
    input_series:
      - { series: 'kvstore_memory_level{instance="1"}', values: '0x8 2x20 1x60 0x20' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{ labels: '{alertname="KvStoreMemoryFull"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{ labels: '{alertname="KvStoreMemoryTight"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 26m, exp_samples: [] }
  - name: a disk fills by a tenth an hour
    interval: 1m
    input_series:
      - { series: 'kvstore_disk_reserve_bytes{instance="1"}', values: '100x180' }
      - { series: 'kvstore_disk_free_bytes{instance="1"}', values: '2000-8x180' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 100m, exp_samples: [{ labels: '{alertname="KvStoreDiskFullSoon"}', value: 1 }] }
  - name: a replica has stopped
    interval: 15s
    input_series:
      - { series: 'kvstore_replica_stopped{group="1",instance="1"}', values: '0x8 1x8 0x8' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [{ labels: '{alertname="KvStoreReplicaStopped"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [] }
  - name: a follower is behind
    interval: 15s
    input_series:
      - { series: 'kvstore_follower_behind{group="1",node="2",instance="1"}', values: '0x8 1x30 0x8' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [{ labels: '{alertname="KvStoreReplicaBehind"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 11m, exp_samples: [] }
  - name: leaders change
    interval: 15s
    input_series:
      - { series: 'kvstore_elections_won_total{group="1",instance="1"}', values: '1x20 1+1x8 9x100' }
      - { series: 'kvstore_elections_won_total{group="2",instance="1"}', values: '1x20 2x100' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [{ labels: '{alertname="KvStoreLeadersChange"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [] }
  - name: the log is synced slowly
    interval: 15s
    input_series:
      - { series: 'kvstore_log_sync_seconds_bucket{instance="1",le="0.025"}', values: '0+97x60 5820+100x60' }
      - { series: 'kvstore_log_sync_seconds_bucket{instance="1",le="0.5"}', values: '0+100x120' }
      - { series: 'kvstore_log_sync_seconds_bucket{instance="1",le="+Inf"}', values: '0+100x120' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 14m, exp_samples: [{ labels: '{alertname="KvStoreLogSyncSlow"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [] }
  - name: what was committed is applied slowly
    interval: 15s
    input_series:
      - { series: 'kvstore_apply_seconds_bucket{instance="1",le="0.025"}', values: '0+97x60 5820+100x60' }
      - { series: 'kvstore_apply_seconds_bucket{instance="1",le="0.5"}', values: '0+100x120' }
      - { series: 'kvstore_apply_seconds_bucket{instance="1",le="+Inf"}', values: '0+100x120' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 14m, exp_samples: [{ labels: '{alertname="KvStoreApplySlow"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [] }
  - name: puts are slow, and scans as they are asked for
    interval: 15s
    input_series:
      - { series: 'kvstore_operation_seconds_bucket{operation="put",instance="1",le="0.025"}', values: '0+97x60 5820+100x60' }
      - { series: 'kvstore_operation_seconds_bucket{operation="put",instance="1",le="0.5"}', values: '0+100x120' }
      - { series: 'kvstore_operation_seconds_bucket{operation="put",instance="1",le="+Inf"}', values: '0+100x120' }
      - { series: 'kvstore_operation_seconds_bucket{operation="scan",instance="1",le="0.025"}', values: '0+1x120' }
      - { series: 'kvstore_operation_seconds_bucket{operation="scan",instance="1",le="0.5"}', values: '0+100x120' }
      - { series: 'kvstore_operation_seconds_bucket{operation="scan",instance="1",le="+Inf"}', values: '0+100x120' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 14m, exp_samples: [{ labels: '{alertname="KvStoreOperationsSlow"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [] }
  - name: connections near their limit
    interval: 15s
    input_series:
      - { series: 'kvstore_connections_max{port="clients",instance="1"}', values: '100x60' }
      - { series: 'kvstore_connections{port="clients",instance="1"}', values: '90x30 10x20' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{ labels: '{alertname="KvStoreConnectionsNearLimit"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
  - name: a clock is wrong
    interval: 15s
    input_series:
      - { series: 'kvstore_clock_wrong{instance="1"}', values: '0x8 1x8 0x8' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [{ labels: '{alertname="KvStoreClockWrong"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [] }
  - name: a certificate ends within two weeks and is replaced, another node has none
    interval: 1m
    input_series:
      - { series: 'kvstore_certificate_end_seconds{instance="1"}', values: '1209900x10 9000000x10' }
      - { series: 'kvstore_certificate_end_seconds{instance="2"}', values: '0x20' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 7m, exp_samples: [{ labels: '{alertname="KvStoreCertificateEnds"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 12m, exp_samples: [] }
  - name: a node is started again and again
    interval: 15s
    input_series:
      - { series: 'process_start_time_seconds{job="kvstore",instance="1"}', values: '1x8 2x8 3x8 4x100' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [{ labels: '{alertname="KvStoreRestarts"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [] }
  - name: a prepared transaction outlives its coordinator, while a replica of another group lags
    interval: 15s
    input_series:
      - { series: 'kvstore_transaction_oldest_prepared_seconds{group="1",instance="1"}', values: '0x8 1+15x16 0x20' }
      - { series: 'kvstore_transaction_oldest_prepared_seconds{group="1",instance="2"}', values: '0x8 1+15x16 0x20' }
      - { series: 'kvstore_transaction_oldest_prepared_seconds{group="2",instance="1"}', values: '0x46' }
      - { series: 'kvstore_transaction_oldest_prepared_seconds{group="2",instance="2"}', values: '0+15x46' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [{ labels: '{alertname="KvStoreTransactionStuck"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
  - name: a node of an encrypted cluster is replaced by one without a key
    interval: 1m
    input_series:
      - { series: 'kvstore_encryption_enabled{instance="1"}', values: '0x20 1x60' }
      - { series: 'kvstore_encryption_enabled{instance="2"}', values: '0x25 1x9 0x25 1x20' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 55m, exp_samples: [{ labels: '{alertname="KvStoreNodeUnencrypted"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 70m, exp_samples: [] }
  - name: an upgrade stops half way
    interval: 1m
    input_series:
      - { series: 'kvstore_build_info{version="1.0.0",instance="1"}', values: '1x300 _x60' }
      - { series: 'kvstore_build_info{version="1.1.0",instance="2"}', values: '1x360' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3h, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4h30m, exp_samples: [{ labels: '{alertname="KvStoreMixedVersions"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5h30m, exp_samples: [] }
  - name: a backup stops for one range, and goes on though a replica does not hear of it
    interval: 1m
    input_series:
      - { series: 'kvstore_backup_age_seconds{backup="b",range="1",instance="1"}', values: '5+60x40 5x10' }
      - { series: 'kvstore_backup_age_seconds{backup="b",range="1",instance="2"}', values: '5+60x50' }
      - { series: 'kvstore_backup_age_seconds{backup="b",range="2",instance="1"}', values: '5x50' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 12m, exp_samples: [{ labels: '{alertname="KvStoreBackupBehind"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 32m, exp_samples: [{ labels: '{alertname="KvStoreBackupBehind"}', value: 1 }, { labels: '{alertname="KvStoreBackupStopped"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 45m, exp_samples: [] }
  - name: the follower of a standby starts late
    interval: 1m
    input_series:
      - { series: 'kvstore_standby_lag_seconds{instance="1"}', values: '1800000000x10 2x10' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 7m, exp_samples: [{ labels: '{alertname="KvStoreStandbyBehind"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: [] }
  - name: a standby is first loaded, approaches the retention period, recovers, and is loaded again
    interval: 1m
    input_series:
      - { series: 'kvstore_standby_lag_seconds{instance="1"}', values: '1800000000x2 2x2 250x2 2x2 1800000000x2' }
      - { series: 'kvstore_standby_applied_timestamp_seconds{instance="1"}', values: '0x2 1800000000x8 0x2' }
      - { series: 'kvstore_standby_retention_seconds{instance="1"}', values: '300x14' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 7m, exp_samples: [{ labels: '{alertname="KvStoreStandbyLosesHistory"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 13m, exp_samples: [{ labels: '{alertname="KvStoreStandbyLosesHistory"}', value: 1 }] }
  - name: an expected backup starts late
    interval: 1m
    input_series:
      - { series: 'kvstore:backup_expected', values: '1x50' }
      - { series: 'kvstore_backup_age_seconds{backup="b",range="1",instance="1"}', values: '_x40 5x10' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 35m, exp_samples: [{ labels: '{alertname="KvStoreBackupMissing"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 45m, exp_samples: [] }
  - name: a prefix is too large until it is spread
    interval: 1m
    input_series:
      - { series: 'kvstore_large_prefix_bytes{keyspace="default",prefix="user/",command="kvctl range spread user/",instance="1"}', values: '100000000x20 stale' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: [{ labels: '{alertname="KvStorePrefixTooLarge"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [] }
  - name: a keyspace is unavailable until its group returns
    interval: 1m
    input_series:
      - { series: 'kvstore_keyspace_unavailable{keyspace="orders",instance="1"}', values: '1x5 0x10' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [{ labels: '{alertname="KvStoreKeyspaceUnavailable"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [] }
  - name: a placement policy is violated until the layout follows it
    interval: 1m
    input_series:
      - { series: 'kvstore_keyspace_placement_violated{keyspace="orders",instance="1"}', values: '1x20 0x20' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: [{ labels: '{alertname="KvStorePlacementViolated"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [] }
  - name: an index has failed until it is created again
    interval: 1m
    input_series:
      - { series: 'kvstore_index_failed{keyspace="default",prefix="users/",index="email",instance="1"}', values: '1x10 0x10' }
      - { series: 'kvstore_index_failed{keyspace="default",prefix="users/",index="email",instance="2"}', values: '1x10 0x10' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: [{ labels: '{alertname="KvStoreIndexFailed"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: [] }
  - name: history waits for a backup until it goes
    interval: 1m
    input_series:
      - { series: 'kvstore_backup_held_bytes_max{instance="1"}', values: '1000x30' }
      - { series: 'kvstore_backup_held_bytes{backup="b",range="1",instance="1"}', values: '0+100x10 0x20' }
      - { series: 'kvstore_backup_history_lost{backup="b",range="1",instance="1"}', values: '0x10 1x5 0x15' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [{ labels: '{alertname="KvStoreBackupHoldsHistory"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 13m, exp_samples: [{ labels: '{alertname="KvStoreBackupHistoryLost"}', value: 1 }] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
  - name: a backup's history fills the index memory long before its limit of bytes
    interval: 1m
    input_series:
      - { series: 'kvstore_backup_held_bytes_max{instance="1"}', values: '1000x10' }
      - { series: 'kvstore_backup_held_bytes{backup="b",range="1",instance="1"}', values: '0+10x10' }
      - { series: 'kvstore_backup_held_memory_ratio{backup="b",range="1",instance="1"}', values: '0+0.1x10' }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [] }
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [{ labels: '{alertname="KvStoreBackupHoldsHistory"}', value: 1 }] }

  - name: what a person reads
    interval: 15s
    input_series:
      - { series: 'kvstore_disk_reserve_bytes{instance="10.0.0.1:7301"}', values: '268435456x20' }
      - { series: 'kvstore_disk_free_bytes{instance="10.0.0.1:7301"}', values: '402653184x20' }
    alert_rule_test:
      - alertname: KvStoreDiskFull
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, instance: "10.0.0.1:7301" }
            exp_annotations:
              summary: "10.0.0.1:7301 has 384MiB of free disk space left and will soon refuse writes."
              runbook: docs/operating/monitoring.md#kvstorediskfull
