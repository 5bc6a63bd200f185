# Prometheus alert rules for tanist. Name this file in rule_files, and scrape GET /metrics of each
# member. docs/monitoring.md has the set-up, and docs/reference/monitoring.md each alert.
groups:
  - name: tanist
    rules:
      # A member that is gone has no metrics. This rule remembers its cluster and its name for as
      # long as it is a target of Prometheus.
      - record: tanist:member:known
        expr: |
          group by (job, instance, scope, name) (patroni_version)
          or on (job, instance)
          (group by (job, instance, scope, name) (last_over_time(tanist:member:known[1h])) and on (job, instance) up)

      # Members that Patroni runs have no tanist_accepting. Commits that wait have their own alert.
      - alert: TanistNoWritablePrimary
        expr: |
          group by (scope) (tanist:member:known)
          unless on (scope) (
            (tanist_accepting == 1 unless on (job, instance) tanist_findings{kind="no-writes"})
            or (patroni_primary == 1 unless tanist_accepting)
            or patroni_standby_leader == 1
            or tanist_commits_blocked_seconds > 0
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.scope }} has no reachable primary that accepts writes from new clients, and no standby leader."
          remedy: "`tanistctl list` shows the finding `no-writes` and what the agents are waiting for. In maintenance mode no leader is elected: run `tanistctl failover --candidate NAME`, or `tanistctl resume`."

      - alert: TanistTwoPrimaries
        expr: count by (scope) (group by (scope, name) (patroni_primary == 1)) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "More than one server of {{ $labels.scope }} is a primary (split brain)."
          remedy: "In maintenance mode, a server was promoted manually: stop one of the primaries before `tanistctl resume`. Otherwise stop the one that `tanistctl list` does not show as the leader, and report a bug."

      - alert: TanistCommitsWait
        expr: tanist_commits_blocked_seconds > 30
        labels:
          severity: critical
        annotations:
          summary: "Commits on {{ $labels.name }} of {{ $labels.scope }} are waiting, because too few synchronous standbys confirm them."
          remedy: "Start a standby, or repair its connection. To continue without one, at the risk of losing commits, switch `synchronous_mode_strict` off."

      - alert: TanistStoreUnreachable
        expr: tanist_store_failing == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} cannot reach the DCS."
          remedy: "Repair the DCS or the network to it; the agent's log has the error. Without the DCS no leader can be elected, and the leader serves only reads unless failsafe mode is on."

      - alert: TanistFailsafeMode
        expr: group by (scope) (patroni_failsafe_mode_is_active == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The leader of {{ $labels.scope }} cannot reach the DCS, and keeps running in failsafe mode."
          remedy: "Repair the DCS. Do not stop any member until then: the leader would stop accepting writes."

      # The count outlasts the agent, so the next one reports a stop. The second line is for one that
      # comes after more than 15 minutes; until then TanistMemberMissing fires.
      - alert: TanistFenceFired
        expr: |
          tanist_fence_fired_total > min_over_time(tanist_fence_fired_total[15m])
          or tanist_fence_fired_total > last_over_time(tanist_fence_fired_total[1d] offset 15m)
        labels:
          severity: critical
        annotations:
          summary: "The guard has stopped the server of {{ $labels.name }} of {{ $labels.scope }}."
          remedy: "Its agent was dead, frozen or starved of CPU time, or the server was slow to stop in a network partition. Look for a network failure, a shortage of memory, a hung disk, or a paused virtual machine."

      # The kinds that are left out here and in TanistFinding have an alert of their own.
      - alert: TanistCriticalFinding
        expr: group by (scope, member, kind) (tanist_findings{severity="critical", kind!~"commits-blocked|no-writes"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.scope }} has the critical finding {{ $labels.kind }}{{ with $labels.member }} about {{ . }}{{ end }}."
          remedy: "`tanistctl list` shows the finding with its remedy."

      - alert: TanistFinding
        expr: |
          group by (scope, member, kind) (
            tanist_findings{
              severity="warning",
              kind!~"backup-failed|backup-overdue|certificate-expires|early-commits|member-paused|pause-forgotten"
            }
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.scope }} has the finding {{ $labels.kind }}{{ with $labels.member }} about {{ . }}{{ end }}."
          remedy: "`tanistctl list` shows the finding with its remedy."

      # The second line is for a target that has never answered.
      - alert: TanistMemberMissing
        expr: |
          (tanist:member:known and on (job, instance) up == 0)
          or on (job, instance) up{job="tanist"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The agent at {{ $labels.instance }} does not answer."
          remedy: "`tanistctl explain NAME` says what the other members know about it. If the host is lost, replace it as docs/members.md describes."

      - alert: TanistServerDown
        expr: |
          patroni_postgres_running == 0 unless tanist_member_paused == 1
          unless on (scope, name) tanist_findings{kind="upgrade-kept"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "PostgreSQL is not running on {{ $labels.name }} of {{ $labels.scope }}."
          remedy: "`tanistctl explain NAME` says why, or shows the progress of its clone."

      - alert: TanistStandbyNotStreaming
        expr: patroni_postgres_streaming == 0 and tanist_stream_expected == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The standby {{ $labels.name }} of {{ $labels.scope }} is not streaming."
          remedy: "`tanistctl explain NAME` says whether its connection is rejected, whether it is restoring from the archive, has diverged or is missing WAL, and whether it needs `tanistctl reinit`."

      # The difference of two positions would depend on the load, and on which was scraped first.
      - alert: TanistStandbyBehind
        expr: |
          (patroni_xlog_replayed_location and patroni_postgres_streaming == 1 unless tanist_replay_delayed == 1)
          < on (scope) group_left ()
          max by (scope) (
            patroni_xlog_location offset 2m > 0
            or (patroni_xlog_replayed_location offset 2m and patroni_standby_leader offset 2m == 1)
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The replay on {{ $labels.name }} of {{ $labels.scope }} is more than two minutes behind the leader."
          remedy: "Look for long queries on the standby, a slow disk or link, or a paused replay. A standby whose received WAL is more than `maximum_lag_on_failover` behind is not eligible for promotion."

      - alert: TanistServerDemoted
        expr: increase(tanist_demotions_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The server of {{ $labels.name }} of {{ $labels.scope }} was stopped, because it had no valid leader lease or no guard."
          remedy: "`tanistctl events` and the agent's log have the reason."

      - alert: TanistCertificateExpires
        expr: tanist_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate for {{ $labels.use }} on {{ $labels.name }} of {{ $labels.scope }} expires within 21 days, or has expired."
          remedy: "Renew it, and run `tanistctl reload`. `tanistctl doctor` lists all certificates."

      - alert: TanistCommitsDoNotWait
        expr: tanist_early_commits > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Some commits in {{ $labels.scope }} do not wait for the synchronous standbys, and a failover can lose them."
          remedy: "Raise `synchronous_commit` for the roles, databases, sessions and subscriptions that `tanistctl list` names."

      - alert: TanistRestartPending
        expr: patroni_pending_restart == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has a pending restart."
          remedy: "`tanistctl config diff` shows the old and new values. Then run `tanistctl restart --pending --rolling`."

      - alert: TanistBackupFailed
        expr: group by (scope) (tanist_findings{kind="backup-failed", severity="warning"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A scheduled backup or test restore of {{ $labels.scope }} has failed."
          remedy: "`tanistctl backup --status` shows the tool's error. Fix the cause, and run `tanistctl backup` or `tanistctl restore --verify`."

      - alert: TanistBackupOverdue
        expr: group by (scope) (tanist_findings{kind="backup-overdue"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A scheduled backup or test restore of {{ $labels.scope }} is overdue."
          remedy: "`tanistctl backup --status` shows what is running. Backups need the DCS and a primary."

      - alert: TanistMaintenanceForgotten
        expr: group by (scope) (patroni_is_paused == 1)
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.scope }} is still in maintenance mode, and does not fail over."
          remedy: "Run `tanistctl resume`. A pause with `tanistctl pause --for 2h` ends automatically."

      - alert: TanistMemberPauseForgotten
        expr: tanist_member_paused == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} is still paused, and is not eligible for promotion."
          remedy: "Run `tanistctl resume --member NAME`."

      - alert: TanistRuleOverrun
        expr: increase(tanist_rule_overruns_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The decision loop of {{ $labels.name }} of {{ $labels.scope }} did not settle after an event."
          remedy: "Please report a bug, with the agent's log."

      - alert: TanistLeaderChanged
        expr: time() - max by (scope) (tanist_leader_change_timestamp_seconds) < 15 * 60
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.scope }} has elected a leader in the last 15 minutes."
          remedy: "`tanistctl events` has the cause. `tanistctl doctor` says whether another failover would work."
