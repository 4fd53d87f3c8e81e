# Prometheus alert rules for Rookeeper. See docs/operations/monitoring.md.
#
# They select the jobs whose name starts with "rookeeper", and expect one job per ensemble. Each
# expression ends with its threshold.
#
# Some rules watch a fault that is also a `rookeeper_finding`. They are silent while the member has
# the finding, so that one fault fires one alert.
groups:
  - name: rookeeper
    rules:
      - alert: RookeeperNoLeader
        expr: |-
          (
            sum by (job) (rookeeper_server_state{job=~"rookeeper.*", state=~"leader|standalone"})
            or 0 * sum by (job) (up{job=~"rookeeper.*"})
          ) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has no leader that Prometheus can reach."
          description: "The ensemble accepts no writes. Run `rookeeper status`, and start members until a quorum is up."

      # `memory-low` fires RookeeperMemoryShort, which does not wait.
      - alert: RookeeperFindingError
        expr: rookeeper_finding{job=~"rookeeper.*", severity="error", id!="memory-low"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has a fault, or would fail at the next election, restart or write: {{ $labels.id }}."
          description: "Restart no member yet. `rookeeper status` has the problem and the remedy."

      - alert: RookeeperFindingNote
        expr: rookeeper_finding{job=~"rookeeper.*", severity="note"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} needs attention: {{ $labels.id }}."
          description: "`rookeeper status` has the problem and the remedy."

      - alert: RookeeperMemberDown
        expr: up{job=~"rookeeper.*"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
          description: "Check that the process runs, and read its log."

      - alert: RookeeperNotServing
        expr: |-
          (
            rookeeper_server_state{job=~"rookeeper.*", state=~"looking|read-only"}
            unless on (job, instance) rookeeper_finding{id="kept-out"} == 1
          ) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} runs, but has no leader."
          description: "Check that it reaches the quorum and election ports of the others, and that it is not quarantined."

      - alert: RookeeperVoterMissing
        expr: quorum_size{job=~"rookeeper.*"} - 1 - synced_followers{job=~"rookeeper.*"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} lacks {{ $value }} of its voters."
          description: "The ensemble tolerates fewer failures. `rookeeper status` names the member."

      - alert: RookeeperFollowerWithoutVote
        expr: synced_non_voting_followers{job=~"rookeeper.*"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} followers that are not members."
          description: "They serve clients, but protect against no failure. `rookeeper status` names them; add or stop them."

      - alert: RookeeperFrequentElections
        expr: increase(election_time_count{job=~"rookeeper.*"}[15m]) > 4
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has taken part in more than four elections in 15 minutes."
          description: "The log line `state changed to LOOKING` has the reason in `why`."

      - alert: RookeeperFollowerLag
        expr: rookeeper_follower_lag_seconds{job=~"rookeeper.*"} > 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Server {{ $labels.server }} of {{ $labels.job }} is more than a second behind the leader."
          description: "Check its disk, and its network path to the leader."

      - alert: RookeeperDigestMismatch
        expr: increase(digest_mismatches_count{job=~"rookeeper.*"}[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "The tree of {{ $labels.instance }} differs from the leader's."
          description: "Unless it has resynced by itself, stop it and run `rookeeper recover resync` there."

      - alert: RookeeperSlowFsync
        expr: histogram_quantile(0.99, rate(rookeeper_fsync_duration_seconds_bucket{job=~"rookeeper.*"}[5m])) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "1% of the fsyncs on {{ $labels.instance }} take more than {{ $value | humanizeDuration }}."
          description: "Give the transaction log a disk of its own with `dataLogDir`."

      - alert: RookeeperSlowRequests
        expr: |-
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(rookeeper_request_duration_seconds_bucket{job=~"rookeeper.*", op!="ping"}[5m])
          )) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "1% of the requests on {{ $labels.instance }} take more than {{ $value | humanizeDuration }}."
          description: "Check the fsync time, the follower lag and the admin command `busiest`."

      - alert: RookeeperSnapshotsFail
        expr: increase(snapshot_error_count{job=~"rookeeper.*"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has failed to write a snapshot."
          description: "Logs accumulate, and a restart takes longer. Check the free space in `dataDir`."

      - alert: RookeeperDiskLow
        expr: |-
          (
            rookeeper_disk_free_bytes{job=~"rookeeper.*"}
              / clamp_max(rookeeper_disk_size_bytes{job=~"rookeeper.*"}, 100 * 2^30)
            unless on (job, instance) rookeeper_finding{id=~"disk-low|disk-full"} == 1
          ) < 0.1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.dir }} disk of {{ $labels.instance }} is almost full."
          description: "The server stops once it is full. Run `rookeeper purge`, set `autopurge.purgeInterval`, or enlarge the disk."

      - alert: RookeeperMemoryHigh
        expr: rookeeper_memory_used_bytes{job=~"rookeeper.*"} / rookeeper_memory_limit_bytes{job=~"rookeeper.*"} > 0.7
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit."
          description: "Writes that grow the tree are refused at 80%. `rookeeper_memory_bytes` shows the uses."

      - alert: RookeeperMemoryShort
        expr: |-
          (
            rookeeper_finding{job=~"rookeeper.*", id="memory-low"}
            or on (job, instance) rookeeper_memory_short{job=~"rookeeper.*"}
          ) == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses writes that grow the tree."
          description: "Delete znodes, or restart the members with more memory."

      - alert: RookeeperRefusals
        expr: rate(rookeeper_refusals_total{job=~"rookeeper.*", cause!="not_serving"}[5m]) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps refusing clients: {{ $labels.cause }}."
          description: "The metrics reference explains the cause, and the log names most of the clients."

      - alert: RookeeperClientLimited
        expr: rookeeper_limited_client{job=~"rookeeper.*", mode="enforce"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps limiting {{ $labels.client }} by the rule {{ $labels.rule }}."
          description: "The log names the session and the limit. Fix the client, or raise the limit."

      - alert: RookeeperLimitsFileInvalid
        expr: |-
          (
            rookeeper_limits_file_valid{job=~"rookeeper.*"}
            unless on (job, instance) rookeeper_finding{id="limits-file-invalid"} == 1
          ) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The limits file of {{ $labels.instance }} has an error."
          description: "The last valid rules apply. The log names the line."

      - alert: RookeeperLargeChildList
        expr: increase(rookeeper_large_child_lists_total{job=~"rookeeper.*"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has sent a child list near or above the Java client's default limit of 1 MiB."
          description: "The log line `large child list` names the path and the client. Delete the children that are not needed."

      - alert: RookeeperSessionsExpire
        expr: increase(stale_sessions_expired{job=~"rookeeper.*"}[5m]) > 50
        labels:
          severity: warning
        annotations:
          summary: "More than 50 sessions of {{ $labels.job }} have expired in five minutes."
          description: "Their ephemeral znodes are gone. Check the network, and the clients for pauses."

      - alert: RookeeperFileDescriptorsLow
        expr: process_open_fds{job=~"rookeeper.*"} / process_max_fds{job=~"rookeeper.*"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          description: "New clients are refused near the limit. Raise `ulimit -n`."

      - alert: RookeeperCertificateExpires
        expr: |-
          (
            min by (job, instance) (
              {__name__=~"rookeeper_(client_port|quorum)_cert_expiry_seconds", job=~"rookeeper.*"}
            ) / 86400
            unless on (job, instance) rookeeper_finding{id=~"certificate-expire[sd]"} == 1
          ) < 14
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in less than 14 days."
          description: "Replace the key store."
