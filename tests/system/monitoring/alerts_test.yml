# For `promtool test rules`. In each case the input is just on the good side of an alert's threshold for half an hour,
# and just on the bad side after that. check_rules.py fails for an alert without such a case.
rule_files: [../../../deploy/prometheus/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="mesh"}', values: '1x29 0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 31m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 32m
        exp_samples: [{labels: '{alertname="MeshNodeDown"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_node_state{state="serving"}', values: '1x29 0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 44m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="MeshNodeNotServing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_node_state{state="no_majority"}', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples: [{labels: '{alertname="MeshNoMajority"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_node_state{state="refused"}', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 31m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 32m
        exp_samples: [{labels: '{alertname="MeshNodeRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_node_state{state="excluded"}', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 31m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 32m
        exp_samples: [{labels: '{alertname="MeshNodeExcluded"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_node_state{state="lease_expired"}', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples: [{labels: '{alertname="MeshLeaseExpired"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_node_state{state="stalled"}', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples: [{labels: '{alertname="MeshNodeStalled"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_node_state{state="store_unreachable"}', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples: [{labels: '{alertname="MeshStoreUnreachable"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_cluster_nodes{job="mesh",instance="a"}', values: '2x60'}
      - {series: 'mesh_cluster_nodes{job="mesh",instance="b"}', values: '2x29 1x30'}
      - {series: 'mesh_cluster_nodes{job="mesh",instance="c"}', values: '2x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 34m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="MeshClusterSplit"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_cluster_differing_views', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 34m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="MeshViewsDiffer"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_call_timeouts_total', values: '0+995x30 30855+1005x29'}
      - {series: 'mesh_busy_total', values: '0x60'}
      - {series: 'mesh_refused_total', values: '0x60'}
      - {series: 'mesh_casts_total', values: '0x60'}
      - {series: 'mesh_calls_total', values: '0+100000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshCallsFailing"}', value: 1}]

  # Refused messages are not among the delivered ones.
  - interval: 1m
    input_series:
      - {series: 'mesh_call_timeouts_total', values: '0x60'}
      - {series: 'mesh_busy_total', values: '0+995x30 30855+1005x29'}
      - {series: 'mesh_refused_total', values: '0x60'}
      - {series: 'mesh_casts_total', values: '0x60'}
      - {series: 'mesh_calls_total', values: '0+99000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshCallsFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_call_timeouts_total', values: '0x60'}
      - {series: 'mesh_busy_total', values: '0x60'}
      - {series: 'mesh_refused_total', values: '0+995x30 30855+1005x29'}
      - {series: 'mesh_casts_total', values: '0x60'}
      - {series: 'mesh_calls_total', values: '0+99000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshCallsFailing"}', value: 1}]

  # A node that only forwards.
  - interval: 1m
    input_series:
      - {series: 'mesh_call_timeouts_total', values: '0x60'}
      - {series: 'mesh_busy_total', values: '0x60'}
      - {series: 'mesh_refused_total', values: '0x60'}
      - {series: 'mesh_casts_total', values: '0x60'}
      - {series: 'mesh_cluster_lost_calls_total', values: '0+995x30 30855+1005x29'}
      - {series: 'mesh_cluster_requests_sent_total', values: '0+100000x60'}
      - {series: 'mesh_calls_total', values: '0+0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshCallsFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_call_timeouts_total', values: '0x60'}
      - {series: 'mesh_busy_total', values: '0x60'}
      - {series: 'mesh_refused_total', values: '0x60'}
      - {series: 'mesh_casts_total', values: '0x60'}
      - {series: 'mesh_cluster_dropped_casts_total', values: '0+995x30 30855+1005x29'}
      - {series: 'mesh_cluster_requests_sent_total', values: '0+100000x60'}
      - {series: 'mesh_calls_total', values: '0+0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshCallsFailing"}', value: 1}]

  # Every call takes over 0.27 s; 0.99 % take over 1.07 s, and then 1.01 %.
  - interval: 1m
    input_series:
      - {series: 'mesh_capability_call_seconds_bucket{capability="a",le="0.268435456"}', values: '0x60'}
      - series: 'mesh_capability_call_seconds_bucket{capability="a",le="1.07374182"}'
        values: '0+9901x30 306929+9899x29'
      - {series: 'mesh_capability_call_seconds_bucket{capability="a",le="4.2949673"}', values: '0+10000x60'}
      - {series: 'mesh_capability_call_seconds_bucket{capability="a",le="+Inf"}', values: '0+10000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshCallsSlow"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_capability_crashes_total{capability="a"}', values: '0+1.19x30 36.91+1.21x29'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshProcessesCrashing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_stuck_total', values: '0x54 1x5'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshHandlerStuck"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_store_oldest_unsaved_seconds', values: '9.9x29 10.1x30'}
      - {series: 'mesh_store_oldest_load_seconds', values: '0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshStoreStalled"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_store_oldest_unsaved_seconds', values: '0x60'}
      - {series: 'mesh_store_oldest_load_seconds', values: '4.9x29 5.1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshStoreStalled"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_store_oldest_unsaved_seconds', values: '0x29 20x30'}
      - {series: 'mesh_store_oldest_load_seconds', values: '0x29 20x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshStoreStalled"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_store_failing_since_seconds', values: '0x29 1800x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples: [{labels: '{alertname="MeshStoreFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_save_failures_total', values: '0x54 1x5'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshStateLost"}', value: 1}]

  # Some causes are no losses. A single loss alerts for 15 minutes.
  - interval: 1m
    input_series:
      - {series: 'mesh_discarded_total{kind="info",cause="no_process"}', values: '0+9x80'}
      - {series: 'mesh_discarded_total{kind="state",cause="crash"}', values: '0+9x80'}
      - {series: 'mesh_discarded_total{kind="info",cause="limit"}', values: '0x54 1x25'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshDataLost"}', value: 1}]
      - {expr: ALERTS, eval_time: 71m, exp_samples: []}

  # A failed last save raises one alert, and hides no failed save of another node.
  - interval: 1m
    input_series:
      - {series: 'mesh_save_failures_total{instance="a"}', values: '0x54 1x5'}
      - {series: 'mesh_discarded_total{instance="a",kind="state",cause="not_saved"}', values: '0x54 1x5'}
      - {series: 'mesh_save_failures_total{instance="b"}', values: '0x54 1x5'}
      - {series: 'mesh_discarded_total{instance="b",kind="state",cause="not_saved"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="MeshDataLost",instance="a"}', value: 1}
          - {labels: '{alertname="MeshStateLost",instance="b"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'mesh_schema_refusals_total', values: '0x54 1x5'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshTypesRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_trace_spans_dropped_total', values: '0+99x30 3071+101x29'}
      - {series: 'mesh_trace_spans_sent_total', values: '0+900x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshSpansDropped"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'process_open_fds{job="mesh"}', values: '80x29 81x30'}
      - {series: 'process_max_fds{job="mesh"}', values: '100x60'}
      - {series: 'mesh_node_info{job="mesh",node="a"}', values: '1x60'}
      - {series: 'process_open_fds{job="other"}', values: '99x60'}
      - {series: 'process_max_fds{job="other"}', values: '100x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 34m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="MeshFilesRunningOut"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_letters_oldest_seconds{instance="a",store="1",kind="post"}', values: '300x29 301x30'}
      - {series: 'mesh_letters_oldest_seconds{instance="b",store="1",kind="post"}', values: '300x29 301x30'}
      - {series: 'mesh_letters_oldest_seconds{instance="a",store="1",kind="dead"}', values: '900x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshLettersStuck"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_letters{instance="a",store="1",kind="dead"}', values: '0x29 1x30'}
      - {series: 'mesh_letters{instance="b",store="1",kind="dead"}', values: '0x29 1x30'}
      - {series: 'mesh_letters{instance="c",store="2",kind="dead"}', values: '0x29 1x30'}
      - {series: 'mesh_letters{instance="a",store="1",kind="post"}', values: '5x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshDeadLetters"}', value: 1}]

  # The time starts at 0, so these expire after 28 days and 30 minutes, and after 30 minutes.
  - interval: 1m
    input_series:
      - {series: 'mesh_tls_expiry_timestamp_seconds{part="ca"}', values: '2421000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples: [{labels: '{alertname="MeshCertificateExpiring"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_tls_expiry_timestamp_seconds{part="certificate"}', values: '1800x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 29m
        exp_samples: [{labels: '{alertname="MeshCertificateExpiring"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="MeshCertificateExpired"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: mesh_tls_files_refused, values: '0x29 1x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 39m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{alertname="MeshCertificateRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_quarantined_ids{instance="a"}', values: '0x54 1 0x4'}
      - {series: 'mesh_quarantined_ids{instance="b"}', values: '0x54 1 0x4'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshIdQuarantined"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'process_start_time_seconds', values: '1x9 2x9 3x14 4x9 5x4 6x10'}
      - {series: 'mesh_memory_limit_bytes', values: '1000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshNodeRestarting"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_old_code_processes{reason="refused"}', values: '0x29 1x30'}
      - {series: 'mesh_old_code_processes{reason="waiting"}', values: '1x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshReloadRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_module_file_info{instance="a",file="f",build="1"}', values: '1x60'}
      - {series: 'mesh_module_file_info{instance="b",file="f",build="1"}', values: '1x29 stale'}
      - {series: 'mesh_module_file_info{instance="b",file="f",build="2"}', values: '_x30 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshBuildsDiffer"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_fetch_errors_total', values: '0+99x30 3071+101x29'}
      - {series: 'mesh_fetch_attempts_total', values: '0+1000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshFetchesFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_public_refused_total{reason="signature"}', values: '0+249x30 7721+251x29'}
      - {series: 'mesh_public_identified_total', values: '0+1000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshClientsRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_public_refused_total{reason="expired"}', values: '0+59x30 1831+61x29'}
      - {series: 'mesh_public_identified_total', values: '40x60'}
      - {series: 'mesh_sockets', values: '0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshClientsRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_public_refused_total{reason="expired"}', values: '0+120x60'}
      - {series: 'mesh_public_identified_total', values: '40x60'}
      - {series: 'mesh_sockets', values: '41x29 39x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshClientsRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_public_refused_total{reason="signature"}', values: '0+14x30 436+16x29'}
      - {series: 'mesh_public_identified_total', values: '40x60'}
      - {series: 'mesh_sockets', values: '0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshClientsRefused"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_public_keys_failing', values: '0x29 1x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshTokenKeysFailing"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_sockets_opened_total', values: '0+299x30 9271+301x29'}
      - {series: 'mesh_sockets', values: '100x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshReconnectStorm"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_socket_limit_reached_total{limit="socket_rate"}', values: '0+1x30 33+3x29'}
      - {series: 'mesh_socket_limit_reached_total{limit="socket_calls"}', values: '0+100x60'}
      - {series: 'mesh_sockets', values: '1000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshSocketLimitReached"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'process_resident_memory_bytes', values: '799x29 801x30'}
      - {series: 'mesh_memory_limit_bytes', values: '1000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshMemoryRunningOut"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_limit_reached_total{limit="max_processes"}', values: '0x9 1x20 2+1x29'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshLimitReached"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'mesh_largest_table_bytes{store="s"}', values: '70000000x29 70000000+1000000x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshTableGrowing"}', value: 1}]

  # The alert lasts as long as the handler is stuck.
  - interval: 1m
    input_series:
      - {series: 'mesh_stuck_total', values: '0x9 1x80'}
      - {series: 'mesh_stuck_handlers', values: '0x9 1x59 0x20'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{alertname="MeshHandlerStuck"}', value: 1}]
      - {expr: ALERTS, eval_time: 80m, exp_samples: []}
