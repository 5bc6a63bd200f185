package rest

import (
	"encoding/json"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
)

// healthSnapshot is one published status with the values that health checks derive from it. They
// are computed once, since many checks see the same status. Nothing in it depends on the time:
// methods that do take now as an argument.
type healthSnapshot struct {
	st            *ha.Status
	body          []byte // the document of GET, without the age
	running       bool   // the server runs and responded, even if with a refusal
	standby       bool   // it is in recovery
	sync, quorum  bool   // /sync lists this member as one that has every acknowledged commit
	replication   string // "streaming", "in archive recovery", ""
	standbyLeader bool   // this member streams from the remote primary of a standby cluster
}

// currentHealth returns the snapshot of the status that is published now.
func (h *Handler) currentHealth() *healthSnapshot {
	st := h.status()
	if v := h.cachedHealth.Load(); v != nil && v.st == st {
		return v
	}
	v := newHealth(st)
	v.body, _ = json.Marshal(h.statusDocument(v, st.Observed)) // plain values: cannot fail
	h.cachedHealth.Store(v)
	return v
}

func newHealth(st *ha.Status) *healthSnapshot {
	v := &healthSnapshot{st: st}
	sql := st.Observed.SQL
	v.running = st.State == dcs.StateRunning && (sql != nil || st.Observed.Refused) && !st.Observed.Closed
	v.standby = sql != nil && sql.InRecovery
	v.standbyLeader = st.Settings.StandbyCluster && st.Role == dcs.RoleStandbyLeader
	if sql != nil {
		v.replication = sql.Replication()
	}
	if v.standby && !st.Replaced {
		switch syncRole(st.Cluster, st.Name) {
		case "sync_standby":
			v.sync = true
		case "quorum_standby":
			v.quorum = true
		}
	}
	return v
}

// syncRole returns the role of the named member as GET /cluster shows it, or "" if it is not a
// member.
func syncRole(c dcs.Cluster, name string) string {
	for _, m := range overview.Of("", c).Members {
		if m.Name == name {
			return m.Role
		}
	}
	return ""
}

// isFresh reports whether the observation is recent enough to trust. The node observes its server
// at least once per loop, so a node that has not done so for a ttl is stuck.
func (v *healthSnapshot) isFresh(now time.Time) bool {
	ttl := v.st.Settings.TTL
	return ttl <= 0 || now.Sub(v.st.ObservedAt) < ttl
}

// isStoreFresh reports whether the last view of the store is recent enough to trust.
func (v *healthSnapshot) isStoreFresh(now time.Time) bool {
	seen := v.st.StoreSeen
	if v.st.ClusterAt.After(seen) {
		seen = v.st.ClusterAt
	}
	return !v.st.ClusterAt.IsZero() && now.Sub(seen) < v.st.Settings.TTL
}

// lag returns how far the server's replay position is behind the leader's highest known position.
// With written it uses the received position instead. known is false if the leader's position is
// unknown.
func (v *healthSnapshot) lag(written bool) (bytes uint64, known bool) {
	sql := v.st.Observed.SQL
	if sql == nil {
		return 0, false
	}
	leader := max(postgres.LSN(v.st.Cluster.Status.Optime), sql.LatestEnd)
	own := sql.Replayed
	if written {
		own = sql.Position().LSN
	}
	if leader == 0 {
		return 0, false
	}
	if own >= leader {
		return 0, true
	}
	return uint64(leader - own), true
}

// statusDocument builds the response of GET /patroni from obs, without its age.
func (h *Handler) statusDocument(v *healthSnapshot, obs postgres.Observation) restapi.Status {
	st := v.st
	doc := restapi.Status{
		State:                st.State,
		Role:                 st.Role,
		Pause:                st.Settings.Paused,
		ClusterUnlocked:      !st.ClusterAt.IsZero() && st.Cluster.Leader == nil,
		Tags:                 st.Settings.Tags.All,
		Site:                 st.Settings.Site,
		SystemID:             systemID(st, obs),
		PendingRestart:       len(obs.PendingRestart) > 0,
		Patroni:              restapi.Agent{Version: h.Version, Scope: st.Scope, Name: st.Name},
		WatchdogFailed:       st.NoWatchdog,
		TanistUnfit:          st.Unfit,
		FailsafeModeIsActive: st.FailsafeActive(h.Node.Now()),
		Tanist:               h.Release,
		TanistStart:          st.StartID,
		TanistWatchdog:       st.Watchdog,
		TanistLeads:          st.Leads(h.Node.Now()),
		TanistUnswept:        st.Unswept,
		TanistLeaving:        st.ShuttingDown,
		TanistNoStore:        st.StoreProblem != "",
		TanistReason:         statusReason(st),
		TanistCause:          st.GaveUp,
		TanistCauseKind:      string(st.GaveUpKind),
		TanistAwaits:         st.Awaits,
		TanistTask:           st.Task,
		TanistProgress:       st.Progress,
		ScheduledRestart:     scheduledRestart(st.Member.ScheduledRestart),
		TanistAils:           st.Ails,
		TanistLoginAge:       obs.LoginAge.Seconds(),
		TanistDiskProbeAge:   obs.DiskProbeAge.Seconds(),
		TanistFindings:       st.Findings,
		TanistDelayed:        st.Delayed,
		TanistCloneFailures:  st.CloneFailures,
		TanistCloneProblem:   st.CloneProblem,
	}
	if !st.StoreSeen.IsZero() {
		doc.DCSLastSeen = st.StoreSeen.Unix()
	}
	doc.PendingRestartReason = pendingChanges(obs)
	doc.TanistWAL = restapi.WALStateOf(obs)
	if st.Replaced {
		doc.TanistWAL, doc.TanistReplaced = restapi.WALNone, true
	}
	if obs.Closed {
		return doc // the cluster was never opened to clients: no writes, and no WAL to compare
	}
	if obs.SQL == nil {
		if doc.State == dcs.StateRunning && !obs.Refused {
			doc.State = "unknown" // it runs, and the query got no answer
		}
		return doc
	}
	describeServer(&doc, v, *obs.SQL)
	doc.TanistLogicalSlots = logicalSlots(st, obs.SQL)
	return doc
}

// statusReason returns the reason for the node's current decision, as clients see it.
func statusReason(st *ha.Status) string {
	if st.StoreProblem != "" {
		return "DCS is not accessible: " + st.StoreProblem
	}
	return st.Reason.Text
}

// scheduledRestart returns the scheduled restart from the member key, without the field by which
// the agent identifies the server process.
func scheduledRestart(published json.RawMessage) json.RawMessage {
	var doc map[string]json.RawMessage
	if len(published) == 0 || json.Unmarshal(published, &doc) != nil {
		return nil
	}
	delete(doc, "postmaster_start_time")
	raw, _ := json.Marshal(doc) // was JSON before
	return raw
}

// describeServer adds the results of one SQL observation to doc.
func describeServer(doc *restapi.Status, v *healthSnapshot, sql postgres.SQLFacts) {
	if !sql.StartedAt.IsZero() {
		doc.PostmasterStartTime = restapi.Timestamp(sql.StartedAt)
	}
	doc.ServerVersion = sql.ServerVersion
	doc.Timeline = uint32(sql.Timeline)
	if sql.LowerBound && v.st.Cluster.Sync != nil {
		// Release 0.2.0 counts every position as a vote, unless its timeline is missing.
		doc.Timeline, doc.TanistTimeline = 0, doc.Timeline
	}
	doc.Role = dcs.RolePrimary
	if sql.InRecovery {
		doc.Role = dcs.RoleReplica
		if v.standbyLeader {
			doc.Role = dcs.RoleStandbyLeader
		}
		doc.SyncStandby, doc.QuorumStandby = v.sync, v.quorum
		doc.ReplicationState = sql.Replication()
	}
	if !v.st.Replaced { // every release, and Patroni, would count a position as a vote
		doc.XLog = walPositions(sql)
	}
	for _, s := range sql.Senders {
		row := restapi.Replication{
			User:         s.User,
			Application:  s.Application,
			State:        s.State,
			SyncState:    s.SyncState,
			SyncPriority: s.SyncPriority,
		}
		if s.ClientAddr != "" {
			row.ClientAddr = &s.ClientAddr
		}
		doc.Replication = append(doc.Replication, row)
	}
}

func walPositions(sql postgres.SQLFacts) *restapi.XLog {
	if !sql.InRecovery {
		at := uint64(sql.Flush)
		return &restapi.XLog{Location: &at}
	}
	x := &restapi.XLog{Received: uint64(sql.Received), Replayed: uint64(sql.Replayed), Paused: sql.ReplayPaused}
	if x.Received == 0 {
		x.Received = uint64(sql.Position().LSN) // nothing was received since the start
	}
	if sql.ReplayedAt != nil {
		at := restapi.Timestamp(*sql.ReplayedAt)
		x.ReplayedTimestamp = &at
	}
	return x
}

func systemID(st *ha.Status, obs postgres.Observation) string {
	if obs.Control != nil {
		return obs.Control.SystemID
	}
	if init := st.Cluster.Initialize; init != nil {
		return init.SystemID
	}
	return ""
}
