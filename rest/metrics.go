package rest

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
)

// getMetrics computes everything from the published status; nothing is counted anywhere else.
func (h *Handler) getMetrics(w http.ResponseWriter, _ *http.Request) {
	s := scrape{out: exposition{}, healthSnapshot: h.currentHealth(), now: h.Node.Now()}
	s.gauge("patroni_version",
		"Patroni version that the API is compatible with, two digits for each part.",
		versionNumber(h.Version))
	s.addServerMetrics()
	s.addClusterMetrics()
	s.addTanistMetrics(h.Release)
	s.addAlertMetrics()
	s.addFindings()
	s.addLeaderChange()
	s.addBackups()
	s.addVerifiedRestore()
	s.addCertificates(h.certificates())
	w.Header().Set("Content-Type", metricsContentType)
	_, _ = w.Write(s.out.text())
}

// scrape collects the metrics for one request.
type scrape struct {
	*healthSnapshot
	out exposition
	now time.Time
}

// The types of metrics.
const (
	gaugeType   = "gauge"
	counterType = "counter"
)

// addSample adds one sample. extra holds further labels, each as its name and its value.
func (s scrape) addSample(kind, name, help string, value float64, extra ...string) {
	labels := map[string]string{"scope": s.st.Scope, "name": s.st.Name}
	for pair := range slices.Chunk(extra, 2) {
		labels[pair[0]] = pair[1]
	}
	s.out.add(kind, name, help, value, labels)
}

func (s scrape) gauge(name, help string, value float64) {
	s.addSample(gaugeType, name, help, value)
}

func (s scrape) boolGauge(name, help string, value bool) {
	one := 0.0
	if value {
		one = 1
	}
	s.gauge(name, help, one)
}

// counter also serves for WAL positions. Patroni exports them as counters, and their names cannot
// change.
func (s scrape) counter(name, help string, value float64) {
	s.addSample(counterType, name, help, value)
}

// addServerMetrics adds the metrics about PostgreSQL.
func (s scrape) addServerMetrics() {
	sql := s.st.Observed.SQL
	var started, location, received, replayed, replayedAt, version, timeline float64
	var paused bool
	if sql != nil {
		started = epochSeconds(sql.StartedAt)
		version, timeline, paused = float64(sql.ServerVersion), float64(sql.Timeline), sql.ReplayPaused
		if x := walPositions(*sql); x.Location != nil {
			location = float64(*x.Location)
		} else {
			received, replayed = float64(x.Received), float64(x.Replayed)
		}
		if sql.ReplayedAt != nil {
			replayedAt = epochSeconds(*sql.ReplayedAt)
		}
	}
	s.boolGauge("patroni_postgres_running", "Value is 1 if PostgreSQL is running and answers, 0 otherwise.", s.running)
	s.gauge("patroni_postmaster_start_time", "Epoch seconds since PostgreSQL started.", started)
	s.boolGauge("patroni_primary",
		"Value is 1 if this node is the primary, 0 otherwise.",
		sql != nil && !sql.InRecovery)
	s.counter("patroni_xlog_location",
		"Current location of the PostgreSQL transaction log, 0 if this node is not the primary.",
		location)
	s.boolGauge("patroni_standby_leader",
		"Value is 1 if this node is the leader of a standby cluster, 0 otherwise.",
		s.standby && s.standbyLeader)
	s.boolGauge("patroni_replica", "Value is 1 if this node is a replica, 0 otherwise.", s.standby && !s.standbyLeader)
	s.boolGauge("patroni_sync_standby", "Value is 1 if this node is a synchronous standby, 0 otherwise.", s.sync)
	s.boolGauge("patroni_quorum_standby", "Value is 1 if this node is a quorum standby, 0 otherwise.", s.quorum)
	s.counter("patroni_xlog_received_location",
		"Received location of the PostgreSQL transaction log, 0 if this node is not a replica.",
		received)
	s.counter("patroni_xlog_replayed_location",
		"Replayed location of the PostgreSQL transaction log, 0 if this node is not a replica.",
		replayed)
	s.gauge("patroni_xlog_replayed_timestamp",
		"Commit time of the last replayed transaction in epoch seconds, 0 if there is none.",
		replayedAt)
	s.boolGauge("patroni_xlog_paused", "Value is 1 if replay is paused, 0 otherwise.", paused)
	s.boolGauge("patroni_postgres_streaming",
		"Value is 1 if PostgreSQL is streaming, 0 otherwise.",
		s.replication == "streaming")
	s.boolGauge("patroni_postgres_in_archive_recovery",
		"Value is 1 if PostgreSQL is replicating from the archive, 0 otherwise.",
		s.replication == "in archive recovery")
	s.gauge("patroni_postgres_server_version", "Version of PostgreSQL as a number, 0 if it does not answer.", version)
	s.gauge("patroni_postgres_timeline", "PostgreSQL timeline, 0 if it is not known.", timeline)
	s.boolGauge("patroni_pending_restart",
		"Value is 1 if a setting waits for a restart of PostgreSQL, 0 otherwise.",
		len(s.st.Observed.PendingRestart) > 0)
	s.gauge("patroni_postgres_state", "State of PostgreSQL. Values: "+stateHelp()+".", stateIndex(s.st.State))
}

// addClusterMetrics adds the metrics about the store and the modes of the cluster.
func (s scrape) addClusterMetrics() {
	st := s.st
	s.boolGauge("patroni_cluster_unlocked",
		"Value is 1 if nobody holds the leader key, 0 otherwise.",
		!st.ClusterAt.IsZero() && st.Cluster.Leader == nil)
	s.boolGauge("patroni_failsafe_mode_is_active",
		"Value is 1 if failsafe mode is active, 0 otherwise.",
		st.FailsafeActive(s.now))
	s.boolGauge("patroni_failsafe_mode_enabled",
		"Value is 1 if failsafe_mode is on, 0 otherwise.",
		st.Settings.Failsafe)
	_, listed := st.Cluster.Failsafe[st.Name]
	s.boolGauge("patroni_failsafe_member", "Value is 1 if the key /failsafe lists this node, 0 otherwise.", listed)
	s.gauge("patroni_dcs_last_seen",
		"Epoch seconds of the last response from the DCS, 0 if there was none.",
		float64(int64(epochSeconds(st.StoreSeen))))
	s.boolGauge("patroni_is_paused", "Value is 1 if the cluster is paused, 0 otherwise.", st.Settings.Paused)
	s.gauge("patroni_failover_priority",
		"Failover priority of this node, 0 if it is tagged nofailover.",
		failoverPriority(st.Settings.Tags))
}

// addTanistMetrics adds the metrics that Patroni does not have.
func (s scrape) addTanistMetrics(release string) {
	st := s.st
	s.addSample(gaugeType, "tanist_info", "Release of tanist; the value is always 1.", 1, "release", release)
	s.gauge("tanist_authority_seconds",
		"Seconds until the leader lease of this node expires unless it is renewed, 0 if the node has no lease.",
		max(0, authorityLeft(st, s.now)))
	blocked := slices.ContainsFunc(st.Ails, func(a postgres.Ailment) bool { return a.Kind == postgres.CommitsBlocked })
	s.boolGauge("tanist_accepting", "Value is 1 if the server was last known to accept writes of clients, 0 otherwise.",
		st.Accepting && !blocked)
	s.boolGauge("tanist_member_paused",
		"Value is 1 if this member is paused by name, 0 otherwise.",
		slices.Contains(st.Settings.PausedMembers, st.Name))
	s.gauge("tanist_early_commits",
		"Number of roles, databases, sessions and subscriptions whose synchronous_commit is so low that their "+
			"commits do not wait for the synchronous standbys.",
		float64(len(st.EarlyCommits)))
	if !st.ObservedAt.IsZero() {
		s.gauge("tanist_observation_age_seconds",
			"Seconds since the server was last observed.",
			max(0, s.now.Sub(st.ObservedAt).Seconds()))
	}
	s.counter("tanist_fence_fired_total",
		"How often the guard has stopped the server, including under earlier runs of the agent.",
		float64(st.FenceFired))
	s.counter("tanist_demotions_total",
		"How often the server was stopped because it had no valid leader lease or no guard.",
		float64(st.Demotions))
	s.counter("tanist_rule_overruns_total",
		"How often the decision loop did not settle after an event, which indicates a bug.",
		float64(st.Overruns))
	for _, a := range st.Ails {
		s.addSample(gaugeType, "tanist_ailing",
			"Current problems of the server or its disks; the value is always 1.",
			1, "kind", string(a.Kind))
	}
	for rule, count := range st.RuleCounts {
		s.addSample(counterType, "tanist_rule_total",
			"How often a decision was made by each rule.",
			float64(count), "rule", string(rule))
	}
}

// addAlertMetrics adds what lets an alert tell a fault from what the settings intend.
func (s scrape) addAlertMetrics() {
	st := s.st
	blocked := 0.0
	if !st.CommitsBlockedSince.IsZero() {
		blocked = max(0, s.now.Sub(st.CommitsBlockedSince).Seconds())
	}
	s.gauge("tanist_commits_blocked_seconds",
		"Seconds for which this primary has had fewer synchronous standbys than its commits wait for, 0 otherwise.",
		blocked)
	s.boolGauge("tanist_store_failing",
		"Value is 1 if the DCS did not respond to the last request, 0 otherwise.",
		st.StoreProblem != "")
	s.boolGauge("tanist_replay_delayed",
		"Value is 1 if recovery_min_apply_delay holds back the replay, 0 otherwise.",
		st.Delayed)
	readsOnlyArchive := st.Settings.Tags.NoStream
	if s.standbyLeader {
		readsOnlyArchive = st.Settings.Standby.Host == ""
	}
	s.boolGauge("tanist_stream_expected",
		"Value is 1 on a standby, unless it is set to read only the archive or its replay is delayed, 0 otherwise.",
		s.standby && !readsOnlyArchive && !st.Delayed)
}

// addFindings counts the findings. Their messages are no labels, as each wording would be a series.
func (s scrape) addFindings() {
	type labels struct{ kind, severity, member string }
	counts := map[labels]int{}
	for _, f := range s.st.Findings {
		counts[labels{string(f.Kind), string(f.Severity), f.Member}]++
	}
	for l, count := range counts {
		s.addSample(gaugeType, "tanist_findings",
			"Number of current findings of this node. The label member is empty for one about the whole cluster.",
			float64(count), "kind", l.kind, "severity", l.severity, "member", l.member)
	}
}

// addLeaderChange describes the last change of leader that the store has recorded.
func (s scrape) addLeaderChange() {
	events := s.st.Cluster.Events
	if len(events) == 0 {
		return
	}
	last := events[len(events)-1]
	s.gauge("tanist_leader_change_timestamp_seconds",
		"Epoch seconds of the cluster's last change of leader.",
		epochSeconds(last.At))
	outage := overview.OutageOf(last)
	s.addSample(gaugeType, "tanist_leader_change_seconds",
		"Seconds without writes in the last change of leader. "+
			"The label precision says whether the value is measured, an upper bound or a lower bound.",
		outage.Length.Seconds(), "precision", string(outage.Precision))
	for phase, length := range map[string]time.Duration{"election": last.Vacant, "promotion": last.Promoted} {
		s.addSample(gaugeType, "tanist_leader_change_phase_seconds",
			"Seconds that the election and the promotion took in the last change of leader.",
			length.Seconds(), "phase", phase)
	}
}

// addBackups adds the backups that the agents have taken, and the due times of the schedule.
func (s scrape) addBackups() {
	b := s.st.Cluster.Backups
	if b == nil {
		return
	}
	for _, kind := range dcs.BackupKinds() {
		job := b.Job(kind)
		if due := job.FirstUnmet(); !due.IsZero() {
			s.addSample(gaugeType, "tanist_backup_due_timestamp_seconds",
				"Epoch seconds at which the oldest outstanding backup of the type full, incremental or verify was due. "+
					"If none is outstanding, it is the time of the next one.", epochSeconds(due), "type", string(kind))
		}
		if last := job.Success; last.ID != "" && kind != dcs.BackupVerify {
			s.addSample(gaugeType, "tanist_backup_success_timestamp_seconds",
				"Epoch seconds at which the last successful backup of that type ended.",
				epochSeconds(last.Ended), "type", string(kind))
			s.addSample(gaugeType, "tanist_backup_duration_seconds",
				"Seconds that the last successful backup of that type took.",
				last.Ended.Sub(last.Began).Seconds(), "type", string(kind))
		}
	}
}

// addVerifiedRestore adds the last test restore. There are no samples until one has succeeded.
func (s scrape) addVerifiedRestore() {
	if v := s.st.Cluster.CurrentVerified(); v != nil {
		s.gauge("tanist_restore_verified_timestamp_seconds",
			"Epoch seconds of the cluster's last successful tanistctl restore --verify.", epochSeconds(v.At))
		s.gauge("tanist_restore_verified_duration_seconds",
			"Seconds that the last successful test restore took.", v.Took.Seconds())
	}
}

// addCertificates names each certificate by its use, which is unique in a member.
func (s scrape) addCertificates(all []doctor.Certificate) {
	for _, c := range all {
		s.addSample(gaugeType, "tanist_certificate_expiry_timestamp_seconds",
			"Epoch seconds at which a certificate of this member expires.",
			float64(c.NotAfter.Unix()), "use", c.Use)
	}
}

func authorityLeft(st *ha.Status, now time.Time) float64 {
	if !st.Leads(now) {
		return 0
	}
	return st.Authority.End().Sub(now).Seconds()
}

func failoverPriority(t ha.Tags) float64 {
	if t.NoFailover {
		return 0
	}
	return float64(t.FailoverPriority)
}

func epochSeconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMicro()) / 1e6
}

// versionNumber turns "4.1.4" into 40104.
func versionNumber(v string) float64 {
	n := 0
	for part := range strings.SplitSeq(v, ".") {
		digits, _ := strconv.Atoi(part) // not a number: 0
		n = n*100 + digits
	}
	return float64(n)
}

// metricStates lists the values of patroni_postgres_state in order.
func metricStates() []dcs.State {
	return []dcs.State{
		dcs.StateInitializing, dcs.StateInitFailed,
		dcs.StateCustomBootstrap, "custom bootstrap failed",
		dcs.StateCreating, dcs.StateRunning,
		dcs.StateStarting, dcs.StateAfterCustomBootstrap, dcs.StateStartFailed,
		dcs.StateRestarting, dcs.StateRestartFailed,
		dcs.StateStopping, dcs.StateStopped, dcs.StateStopFailed,
		dcs.StateCrashed,
	}
}

func stateIndex(s dcs.State) float64 {
	for i, known := range metricStates() {
		if s == known {
			return float64(i)
		}
	}
	return -1
}

func stateHelp() string {
	var b strings.Builder
	for i, s := range metricStates() {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(strconv.Itoa(i) + "=" + string(s))
	}
	return b.String()
}
