# Alerts for Mesh nodes, to be named under rule_files in prometheus.yml. They expect one scrape job for each cluster;
# MeshNodeDown expects it to be called "mesh". Each runbook annotation names a section of the manual.
groups:
  - name: mesh
    rules:
      - alert: MeshNodeDown
        expr: up{job="mesh"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A node does not answer
          runbook: docs/runbook.md#meshnodedown

      # Other programs export the first metric too, so the second selects the nodes of Mesh.
      - alert: MeshNodeRestarting
        expr: changes(process_start_time_seconds[30m]) > 2 and on (job, instance) mesh_memory_limit_bytes
        labels: {severity: critical}
        annotations:
          summary: A node has started three times in 30 minutes
          runbook: docs/runbook.md#meshnoderestarting

      - alert: MeshNodeNotServing
        expr: mesh_node_state{state="serving"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A node runs but does not serve
          runbook: docs/runbook.md#meshnodenotserving

      - alert: MeshNoMajority
        expr: mesh_node_state{state="no_majority"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A node refuses all calls, because it is not connected to a majority
          runbook: docs/runbook.md#meshnomajority

      - alert: MeshNodeRefused
        expr: mesh_node_state{state="refused"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A node does not begin to serve, because its peers refuse it
          runbook: docs/runbook.md#meshnoderefused

      - alert: MeshNodeExcluded
        expr: mesh_node_state{state="excluded"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A node may not serve one of its capabilities
          runbook: docs/runbook.md#meshnodeexcluded

      - alert: MeshLeaseExpired
        expr: mesh_node_state{state="lease_expired"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A node runs no handlers, because it is paused or starved again and again
          runbook: docs/runbook.md#meshleaseexpired

      - alert: MeshNodeStalled
        expr: mesh_node_state{state="stalled"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A worker or a background activity of a node makes no progress
          runbook: docs/runbook.md#meshnodestalled

      - alert: MeshClusterSplit
        expr: min by (job) (mesh_cluster_nodes) + 1 < count by (job) (mesh_cluster_nodes)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Some nodes are not connected to each other
          runbook: docs/runbook.md#meshclustersplit

      - alert: MeshViewsDiffer
        expr: mesh_cluster_differing_views > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An Elixir node routes calls by another list of nodes than the C nodes
          runbook: docs/runbook.md#meshviewsdiffer

      - alert: MeshCallsFailing
        expr: |
          (rate(mesh_call_timeouts_total[5m]) + rate(mesh_busy_total[5m]) + rate(mesh_refused_total[5m])
            + (rate(mesh_cluster_lost_calls_total[5m]) or 0 * mesh_calls_total)
            + (rate(mesh_cluster_dropped_casts_total[5m]) or 0 * mesh_calls_total))
          > 0.01 * (rate(mesh_calls_total[5m]) + rate(mesh_casts_total[5m])
            + rate(mesh_busy_total[5m]) + rate(mesh_refused_total[5m])
            + (rate(mesh_cluster_requests_sent_total[5m]) or 0 * mesh_calls_total))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Over 1 % of the messages of a node fail
          runbook: docs/runbook.md#meshcallsfailing

      # The threshold must be a bucket's bound. A quantile would be interpolated between 0.27 and 1.07 s.
      - alert: MeshCallsSlow
        expr: |
          100 * sum by (job, capability) (rate(mesh_capability_call_seconds_bucket{le="1.07374182"}[5m]))
          < 99 * sum by (job, capability) (rate(mesh_capability_call_seconds_bucket{le="+Inf"}[5m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Over 1 % of the calls to a capability take more than 1.07 seconds
          runbook: docs/runbook.md#meshcallsslow

      - alert: MeshProcessesCrashing
        expr: sum by (job, capability) (rate(mesh_capability_crashes_total[5m])) > 0.02
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Processes of a capability crash more than 1.2 times a minute
          runbook: docs/runbook.md#meshprocessescrashing

      - alert: MeshHandlerStuck
        expr: mesh_stuck_handlers > 0 or increase(mesh_stuck_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: A handler keeps its thread for longer than stuck-ms
          runbook: docs/runbook.md#meshhandlerstuck

      - alert: MeshStoreStalled
        expr: mesh_store_oldest_unsaved_seconds > 10 or mesh_store_oldest_load_seconds > 5
        labels: {severity: warning}
        annotations:
          summary: A change has been unsaved for over 10 seconds, or a load has been running for over 5
          runbook: docs/runbook.md#meshstorestalled

      - alert: MeshStoreFailing
        expr: mesh_store_failing_since_seconds > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The store fails, is stalled, or is not proven to be that of the other nodes
          runbook: docs/runbook.md#meshstorefailing

      - alert: MeshStoreUnreachable
        expr: mesh_node_state{state="store_unreachable"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A node cannot reach or read its database
          runbook: docs/runbook.md#meshstoreunreachable

      # The selector lists the discards that are no losses, so that a cause of a later release alerts.
      - alert: MeshDataLost
        expr: |
          increase(mesh_discarded_total{
            cause!~"on_purpose|no_snapshots|last_node|crash|no_process|overdue|excused_error"
          }[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: A node has lost states or accepted messages
          runbook: docs/runbook.md#meshdatalost

      # A failed last save raises only MeshDataLost.
      - alert: MeshStateLost
        expr: |
          increase(mesh_save_failures_total[15m]) > 0 unless on (job, instance)
            increase(mesh_discarded_total{kind="state", cause=~"not_saved|not_handed_over|conflict"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Snapshots were not saved
          runbook: docs/runbook.md#meshstatelost

      - alert: MeshTypesRefused
        expr: increase(mesh_schema_refusals_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: A build's types would misread saved data
          runbook: docs/runbook.md#meshtypesrefused

      - alert: MeshReloadRefused
        expr: mesh_old_code_processes{reason="refused"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Processes have refused a reload, and may not start after the next restart
          runbook: docs/runbook.md#meshreloadrefused

      - alert: MeshBuildsDiffer
        expr: count by (job, file) (count by (job, file, build) (mesh_module_file_info)) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Nodes run different builds of a module file
          runbook: docs/runbook.md#meshbuildsdiffer

      - alert: MeshLettersStuck
        expr: max by (job, kind) (mesh_letters_oldest_seconds{kind!="dead"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A post or reminder has been waiting for over 5 minutes
          runbook: docs/runbook.md#meshlettersstuck

      - alert: MeshDeadLetters
        expr: sum by (job) (max by (job, store) (mesh_letters{kind="dead"})) > 0
        labels: {severity: warning}
        annotations:
          summary: Reminders, returned posts or outcomes of fetches were given up
          runbook: docs/runbook.md#meshdeadletters

      - alert: MeshFetchesFailing
        expr: rate(mesh_fetch_errors_total[5m]) > 0.1 * rate(mesh_fetch_attempts_total[5m])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Over 10 % of a node's attempts to call outside services fail
          runbook: docs/runbook.md#meshfetchesfailing

      - alert: MeshIdQuarantined
        expr: max by (job) (max_over_time(mesh_quarantined_ids[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: A handler has ended a node with a fatal signal
          runbook: docs/runbook.md#meshidquarantined

      - alert: MeshClientsRefused
        # A refused page retries every 5 s, while an accepted one keeps its socket. The reasons that point to a wrong
        # key or setting need only more than one such page.
        expr: |
          (sum by (job, instance) (rate(mesh_public_refused_total[5m])) > 1
           or sum by (job, instance) (rate(mesh_public_refused_total{
             reason=~"signature|unknown_key|algorithm|issuer|audience|origin"}[5m])) > 0.25)
          > sum by (job, instance) (rate(mesh_public_identified_total[5m])) / 4
          unless sum by (job, instance) (rate(mesh_public_refused_total[5m])) * 5
          <= sum by (job, instance) (mesh_sockets) / 4
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The public port of a node refuses over 20 % of its clients
          runbook: docs/runbook.md#meshclientsrefused

      - alert: MeshTokenKeysFailing
        expr: mesh_public_keys_failing > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: A node cannot read or fetch the keys that verify tokens
          runbook: docs/runbook.md#meshtokenkeysfailing

      - alert: MeshReconnectStorm
        expr: increase(mesh_sockets_opened_total[5m]) > 400 > 15 * max_over_time(mesh_sockets[5m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The sockets of a node last less than 20 seconds
          runbook: docs/runbook.md#meshreconnectstorm

      - alert: MeshSocketLimitReached
        expr: |
          increase(mesh_socket_limit_reached_total{limit!~"socket_calls|socket_heartbeat_ms|socket_handshake_ms"}[5m])
          > on (job, instance) group_left () mesh_sockets / 100
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Sockets keep reaching a limit
          runbook: docs/runbook.md#meshsocketlimitreached

      - alert: MeshCertificateExpiring
        expr: (mesh_tls_expiry_timestamp_seconds - time() > 0) < 28 * 86400
        labels: {severity: warning}
        annotations:
          summary: A TLS certificate, an intermediate or the CA expires within 28 days
          runbook: docs/runbook.md#meshcertificateexpiring

      - alert: MeshCertificateExpired
        expr: mesh_tls_expiry_timestamp_seconds <= time()
        labels: {severity: critical}
        annotations:
          summary: A TLS certificate, an intermediate or the CA has expired
          runbook: docs/runbook.md#meshcertificateexpired

      - alert: MeshCertificateRefused
        expr: mesh_tls_files_refused > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A node refuses its changed TLS files, and uses the old ones
          runbook: docs/runbook.md#meshcertificaterefused

      - alert: MeshSpansDropped
        expr: |
          rate(mesh_trace_spans_dropped_total[5m])
          > 0.1 * (rate(mesh_trace_spans_dropped_total[5m]) + rate(mesh_trace_spans_sent_total[5m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Over 10 % of the trace spans of a node are lost
          runbook: docs/runbook.md#meshspansdropped

      - alert: MeshMemoryRunningOut
        expr: process_resident_memory_bytes / mesh_memory_limit_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node uses over 80 % of the memory that it may use
          runbook: docs/runbook.md#meshmemoryrunningout

      - alert: MeshLimitReached
        expr: increase(mesh_limit_reached_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A node keeps reaching a limit
          runbook: docs/runbook.md#meshlimitreached

      - alert: MeshTableGrowing
        expr: |
          max by (job, store) (mesh_largest_table_bytes) > 64 * 1024 * 1024
          > 1.05 * max by (job, store) (mesh_largest_table_bytes offset 15m)
        labels: {severity: warning}
        annotations:
          summary: A table has over 64 MiB, and has grown by 5 % in 15 minutes
          runbook: docs/runbook.md#meshtablegrowing

      - alert: MeshFilesRunningOut
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) mesh_node_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node has over 80 % of its file descriptors open
          runbook: docs/runbook.md#meshfilesrunningout
