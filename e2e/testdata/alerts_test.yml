# Cases for `promtool test rules`, with one sample in each minute. Each check lists all alerts that
# fire, so it also shows that no other does.
rule_files:
  - ../../contrib/monitoring/alerts.yml
evaluation_interval: 1m
tests:
  - name: a lost leader without a successor, and a second cluster that is sound
    interval: 1m
    input_series:
      - {series: 'patroni_version{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x4 stale}
      - {series: 'tanist_accepting{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x4 stale}
      - {series: 'patroni_primary{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x4 stale}
      - {series: 'up{job="tanist",instance="a:8008"}', values: 1x4 0x200}
      - {series: 'patroni_version{job="tanist",instance="c:8008",scope="other",name="c"}', values: 1x204}
      - {series: 'tanist_accepting{job="tanist",instance="c:8008",scope="other",name="c"}', values: 1x204}
    promql_expr_test:
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 6m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistNoWritablePrimary",alertstate="firing",severity="critical",scope="demo"}'}
      - eval_time: 3h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistNoWritablePrimary",alertstate="firing",severity="critical",scope="demo"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistMemberMissing",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}

  - name: a failover in time; the lost member is then taken out of Prometheus
    interval: 1m
    input_series:
      - {series: 'patroni_version{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x4 stale}
      - {series: 'tanist_accepting{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x4 stale}
      - {series: 'up{job="tanist",instance="a:8008"}', values: 1x4 0x9 stale}
      - {series: 'patroni_version{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 1x30}
      - {series: 'tanist_accepting{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 0x5 1x24}
      - {series: 'tanist_leader_change_timestamp_seconds{job="tanist",instance="b:8008",scope="demo",name="b"}', values: _x6 340x24}
    promql_expr_test:
      - eval_time: 6m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistLeaderChanged",alertstate="firing",severity="info",scope="demo"}'}
      - eval_time: 8m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistLeaderChanged",alertstate="firing",severity="info",scope="demo"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistMemberMissing",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
      - eval_time: 25m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []

  - name: a target that has never answered
    interval: 1m
    input_series:
      - {series: 'up{job="tanist",instance="a:8008"}', values: 0x5}
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistMemberMissing",alertstate="firing",severity="warning",job="tanist",instance="a:8008"}'}

  - name: a primary on which new sessions fail, and a member that is cut off from a sound one
    interval: 1m
    input_series:
      - {series: 'patroni_version{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'tanist_accepting{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'tanist_findings{job="tanist",instance="a:8008",scope="demo",name="a",member="a",kind="no-writes",severity="critical"}', values: 1x5}
      - {series: 'patroni_version{job="tanist",instance="b:8008",scope="other",name="b"}', values: 1x5}
      - {series: 'tanist_accepting{job="tanist",instance="b:8008",scope="other",name="b"}', values: 1x5}
      - {series: 'tanist_findings{job="tanist",instance="c:8008",scope="other",name="c",member="c",kind="no-writes",severity="critical"}', values: 1x5}
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistNoWritablePrimary",alertstate="firing",severity="critical",scope="demo"}'}

  - name: a primary that admits nobody
    interval: 1m
    input_series:
      - {series: 'patroni_version{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'patroni_primary{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'tanist_accepting{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0x5}
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistNoWritablePrimary",alertstate="firing",severity="critical",scope="demo"}'}

  - name: a leader that Patroni runs, and a standby cluster
    interval: 1m
    input_series:
      - {series: 'patroni_version{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'patroni_primary{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'patroni_version{job="tanist",instance="c:8008",scope="other",name="c"}', values: 1x5}
      - {series: 'patroni_standby_leader{job="tanist",instance="c:8008",scope="other",name="c"}', values: 1x5}
      - {series: 'tanist_accepting{job="tanist",instance="c:8008",scope="other",name="c"}', values: 0x5}
    promql_expr_test:
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []

  - name: strict mode without standbys is one alert
    interval: 1m
    input_series:
      - {series: 'patroni_version{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x6}
      - {series: 'patroni_primary{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x6}
      - {series: 'tanist_accepting{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1 0x4 1}
      - {series: 'tanist_commits_blocked_seconds{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0 10+60x4 0}
      - {series: 'tanist_findings{job="tanist",instance="a:8008",scope="demo",name="a",kind="commits-blocked",severity="critical",member="a"}', values: _ 1x4 stale}
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistCommitsWait",alertstate="firing",severity="critical",job="tanist",instance="a:8008",scope="demo",name="a"}'}
      - eval_time: 6m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []

  - name: two primaries
    interval: 1m
    input_series:
      - {series: 'patroni_primary{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'patroni_primary{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 0 1 0 1 1 1}
    promql_expr_test:
      - eval_time: 2m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 4m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistTwoPrimaries",alertstate="firing",severity="critical",scope="demo"}'}

  - name: one primary that two jobs scrape
    interval: 1m
    input_series:
      - {series: 'patroni_primary{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x5}
      - {series: 'patroni_primary{job="second",instance="a:8008",scope="demo",name="a"}', values: 1x5}
    promql_expr_test:
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []

  - name: the store fails for a moment, and then for long
    interval: 1m
    input_series:
      - {series: 'tanist_store_failing{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0 1 0 1 1}
      - {series: 'patroni_failsafe_mode_is_active{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0 0 0 1 1}
      - {series: 'patroni_failsafe_mode_is_active{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 0 0 0 1 1}
    promql_expr_test:
      - eval_time: 2m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 4m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistStoreUnreachable",alertstate="firing",severity="critical",job="tanist",instance="a:8008",scope="demo",name="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistFailsafeMode",alertstate="firing",severity="critical",scope="demo"}'}

  - name: counters that rise; an agent that restarts
    interval: 1m
    input_series:
      - {series: 'tanist_fence_fired_total{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0 0 1x90}
      - {series: 'tanist_demotions_total{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 3 3 4x90}
      - {series: 'tanist_rule_overruns_total{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0 0 1x90}
      - {series: 'tanist_demotions_total{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 3 3 0x90}
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 2m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistFenceFired",alertstate="firing",severity="critical",job="tanist",instance="a:8008",scope="demo",name="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistServerDemoted",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistRuleOverrun",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
      - eval_time: 90m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []

  - name: the guard of an agent that was dead for half an hour; an agent that restarts later
    interval: 1m
    input_series:
      - {series: 'tanist_fence_fired_total{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1 1 stale _x30 2x30 stale 2x30}
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 35m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistFenceFired",alertstate="firing",severity="critical",job="tanist",instance="a:8008",scope="demo",name="a"}'}
      - eval_time: 70m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []

  - name: findings; two members report the same one
    interval: 1m
    input_series:
      - {series: 'tanist_findings{job="tanist",instance="a:8008",scope="demo",name="a",kind="disk-full",severity="critical",member="a"}', values: 1x10}
      - {series: 'tanist_findings{job="tanist",instance="a:8008",scope="demo",name="a",kind="store-key-invalid",severity="warning"}', values: 1x10}
      - {series: 'tanist_findings{job="tanist",instance="b:8008",scope="demo",name="b",kind="store-key-invalid",severity="warning"}', values: 1x10}
      - {series: 'tanist_findings{job="tanist",instance="b:8008",scope="demo",name="b",kind="clock-jumped",severity="info",member="b"}', values: 1x10}
      - {series: 'tanist_findings{job="tanist",instance="b:8008",scope="demo",name="b",kind="certificate-expires",severity="warning",member="b"}', values: 1x10}
    promql_expr_test:
      - eval_time: 1m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistCriticalFinding",alertstate="firing",severity="critical",scope="demo",kind="disk-full",member="a"}'}
      - eval_time: 10m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistCriticalFinding",alertstate="firing",severity="critical",scope="demo",kind="disk-full",member="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistFinding",alertstate="firing",severity="warning",scope="demo",kind="store-key-invalid"}'}
    alert_rule_test:
      - eval_time: 1m
        alertname: TanistCriticalFinding
        exp_alerts:
          - exp_labels: {scope: demo, member: a, kind: disk-full, severity: critical}
            exp_annotations:
              summary: demo has the critical finding disk-full about a.
              remedy: "`tanistctl list` shows the finding with its remedy."

  - name: servers that are down, one of them on a paused member
    interval: 1m
    input_series:
      - {series: 'patroni_postgres_running{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0x120}
      - {series: 'patroni_postgres_running{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 0x120}
      - {series: 'tanist_member_paused{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 1x120}
    promql_expr_test:
      - eval_time: 4m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistServerDown",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
      - eval_time: 2h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistServerDown",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistMemberPauseForgotten",alertstate="firing",severity="warning",job="tanist",instance="b:8008",scope="demo",name="b"}'}

  - name: standbys without a stream, one of them on purpose
    interval: 1m
    input_series:
      - {series: 'patroni_postgres_streaming{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 0x5}
      - {series: 'patroni_postgres_streaming{job="tanist",instance="c:8008",scope="demo",name="c"}', values: 0x5}
      - {series: 'tanist_stream_expected{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 1x5}
      - {series: 'tanist_stream_expected{job="tanist",instance="c:8008",scope="demo",name="c"}', values: 0x5}
    promql_expr_test:
      - eval_time: 4m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistStandbyNotStreaming",alertstate="firing",severity="warning",job="tanist",instance="b:8008",scope="demo",name="b"}'}

  - name: under load b is stuck, c is one scrape behind, and d is delayed on purpose
    interval: 1m
    input_series:
      - {series: 'patroni_xlog_location{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 2e9+1e9x10}
      - {series: 'patroni_xlog_replayed_location{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 1e9x10}
      - {series: 'patroni_xlog_replayed_location{job="tanist",instance="c:8008",scope="demo",name="c"}', values: 1e9+1e9x10}
      - {series: 'patroni_xlog_replayed_location{job="tanist",instance="d:8008",scope="demo",name="d"}', values: 1e9x10}
      - {series: 'tanist_replay_delayed{job="tanist",instance="d:8008",scope="demo",name="d"}', values: 1x10}
      - {series: 'patroni_postgres_streaming{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 1x10}
      - {series: 'patroni_postgres_streaming{job="tanist",instance="c:8008",scope="demo",name="c"}', values: 1x10}
      - {series: 'patroni_postgres_streaming{job="tanist",instance="d:8008",scope="demo",name="d"}', values: 1x10}
    promql_expr_test:
      - eval_time: 6m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 7m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistStandbyBehind",alertstate="firing",severity="warning",job="tanist",instance="b:8008",scope="demo",name="b"}'}

  - name: a standby behind a standby leader
    interval: 1m
    input_series:
      - {series: 'patroni_xlog_location{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 0x10}
      - {series: 'patroni_standby_leader{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x10}
      - {series: 'patroni_xlog_replayed_location{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 200+100x10}
      - {series: 'patroni_xlog_replayed_location{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 100x10}
      - {series: 'patroni_postgres_streaming{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x10}
      - {series: 'patroni_postgres_streaming{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 1x10}
    promql_expr_test:
      - eval_time: 7m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistStandbyBehind",alertstate="firing",severity="warning",job="tanist",instance="b:8008",scope="demo",name="b"}'}

  - name: a certificate with 21 days and 5 minutes left
    interval: 1m
    input_series:
      - {series: 'tanist_certificate_expiry_timestamp_seconds{job="tanist",instance="a:8008",scope="demo",name="a",use="restapi"}', values: 1814700x6}
    promql_expr_test:
      - eval_time: 5m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 6m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistCertificateExpires",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a",use="restapi"}'}

  - name: a failed, an overdue and an interrupted backup
    interval: 1m
    input_series:
      - {series: 'tanist_findings{job="tanist",instance="a:8008",scope="one",name="a",kind="backup-failed",severity="warning",member=""}', values: 1x15}
      - {series: 'tanist_findings{job="tanist",instance="b:8008",scope="two",name="b",kind="backup-overdue",severity="warning",member=""}', values: 1x15}
      - {series: 'tanist_findings{job="tanist",instance="c:8008",scope="three",name="c",kind="backup-failed",severity="info",member=""}', values: 1x15}
    promql_expr_test:
      - eval_time: 4m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 15m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistBackupFailed",alertstate="firing",severity="warning",scope="one"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistBackupOverdue",alertstate="firing",severity="warning",scope="two"}'}

  - name: what is left as it is for too long
    interval: 1m
    input_series:
      - {series: 'tanist_early_commits{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 2x120}
      - {series: 'patroni_pending_restart{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x120}
      - {series: 'patroni_is_paused{job="tanist",instance="a:8008",scope="demo",name="a"}', values: 1x120}
      - {series: 'patroni_is_paused{job="tanist",instance="b:8008",scope="demo",name="b"}', values: 1x120}
    promql_expr_test:
      - eval_time: 9m
        expr: ALERTS{alertstate="firing"}
        exp_samples: []
      - eval_time: 1h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistCommitsDoNotWait",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistRestartPending",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
      - eval_time: 2h
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertname="TanistCommitsDoNotWait",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistRestartPending",alertstate="firing",severity="warning",job="tanist",instance="a:8008",scope="demo",name="a"}'}
          - {value: 1, labels: 'ALERTS{alertname="TanistMaintenanceForgotten",alertstate="firing",severity="warning",scope="demo"}'}
