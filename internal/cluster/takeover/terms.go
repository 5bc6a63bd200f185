package takeover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// Purpose is the way in which a member would take over.
type Purpose int

// The purposes.
const (
	Election   Purpose = iota // the leader is lost now
	Switchover                // the leader hands over, and nothing is lost
	Failover                  // an operator names the member, and accepts lag and a place outside /sync
)

// MaxObservationAge is the age above which an answer does not describe its server any more. Each
// poll asks for a new observation, and gets the last one if the server hangs.
const MaxObservationAge = 10 * time.Second

// Terms are what a member is measured against.
type Terms struct {
	Purpose  Purpose
	Settings *nodeapi.Settings
	Cluster  *dcs.Cluster
	SystemID string          // the cluster's; empty if unknown
	Sync     synchronous.Key // zero if /sync does not bind
	// Leader is the leader's position, from before the member's answer. Zero parts are unknown.
	Leader postgres.Position
	// Unattended says that no leader would carry out a failover, so it ends in an election.
	Unattended bool
	// Replayed demands at most [MaxBacklog]. Only a leader that serves meanwhile waits for that.
	Replayed bool
	// Named says that a switchover names the member. If that is outside /sync, it joins first.
	Named bool
	// SyncFixed says that the leader adds nobody to /sync for a request: it runs Patroni.
	SyncFixed bool
	// Slots are the logical slots that the member must have.
	Slots []string
}

// FromKeys returns the terms as the store shows them to a caller outside the leader.
func FromKeys(p Purpose, c *dcs.Cluster, s *nodeapi.Settings) Terms {
	t := Terms{Purpose: p, Settings: s, Cluster: c}
	t.Leader.LSN = postgres.LSN(c.Status.Optime)
	if c.Initialize != nil {
		t.SystemID = c.Initialize.SystemID
	}
	if p == Switchover {
		t.Slots = PublishedSlots(c.Status)
	}
	// A leader removes /sync as soon as the mode is off. If it is lost before, the key still binds.
	if p == Election || s.Sync.On() {
		t.Sync = synchronous.KeyOf(c.Sync)
	}
	if leader := c.Member(c.LeaderName()); leader != nil {
		t.Leader.Timeline, t.SyncFixed = postgres.Timeline(leader.Data.Timeline), leader.Data.Tanist == ""
	}
	return t
}

// Objection says why m may not take over. a is its answer to a poll; with nil, only its key counts.
func (t *Terms) Objection(m *dcs.Member, a *nodeapi.PeerAnswer) Objection {
	switch {
	case m.Name == t.Cluster.LeaderName():
		return final(Excluded, "is the leader")
	case slices.Contains(t.Settings.PausedMembers, m.Name):
		return final(Excluded, "is in maintenance")
	case a != nil && !a.Reachable:
		return final(Unreachable, "does not answer")
	}
	all := []Objection{FactsOf(m, a, t.SystemID, synchronous.Key{}).objection(), t.syncObjection(m, a)}
	if a != nil {
		all = append(all, t.serverObjection(a), t.walObjection(a), t.slotObjection(a), t.backlogObjection(a))
	}
	all = append(all, t.keyObjection(m))
	if i := slices.IndexFunc(all, Objection.IsFinal); i >= 0 {
		return all[i]
	}
	return cmp.Or(all...)
}

// isElected reports whether the member would have to win an election, and get no WAL any more.
func (t *Terms) isElected() bool { return t.Purpose == Election || t.Unattended }

func (t *Terms) syncObjection(m *dcs.Member, a *nodeapi.PeerAnswer) Objection {
	if t.Purpose == Failover {
		return Objection{}
	}
	f := FactsOf(m, a, "", t.Sync)
	o := Facts{isAsynchronous: f.isAsynchronous, isReplaced: f.isReplaced}.objection()
	never := tags.Sync(m.Data.Tags).Never
	switch {
	case t.Purpose == Switchover && LacksSite(&t.Settings.Sync, m):
		return final(Unfit, NoSite)
	case !f.isAsynchronous || t.Purpose == Election:
	case !t.Named: // a new leader has not chosen its synchronous standbys yet
		o.Transient = !never && !t.SyncFixed && (len(t.Sync.Voters) == 0 || t.Sync.Leader != t.Cluster.LeaderName())
	case t.SyncFixed:
		return final(NotSynchronous, "is asynchronous, and the leader runs Patroni")
	case never:
		return final(NotSynchronous, "is asynchronous, and tagged as nosync")
	case a != nil && a.NotStreaming:
		return transient(NotSynchronous, "is asynchronous, and does not stream")
	default:
		return Objection{}
	}
	return o
}

func (t *Terms) serverObjection(a *nodeapi.PeerAnswer) Objection {
	switch {
	case a.InRecovery && a.Replaced && t.Unattended: // only an operator can let such data lead
	case (!a.InRecovery || a.Position.LSN == 0) && mayBeRejoining(a):
		return transient(NotReady, "is "+string(a.State))
	case !a.InRecovery:
		return final(NotReady, "is not a standby")
	case a.Position.LSN == 0:
		return final(NotReady, "reports no WAL position")
	case a.Age > MaxObservationAge:
		return final(NotReady, "has a server that does not respond")
	}
	return Objection{}
}

// mayBeRejoining reports whether the member is in one of the states that a former leader passes on
// its way to a standby.
func mayBeRejoining(a *nodeapi.PeerAnswer) bool {
	states := []dcs.State{dcs.StateStopping, dcs.StateStopped, dcs.StateStarting, dcs.StateRestarting}
	return !a.NoData && !a.Replaced && slices.Contains(states, a.State)
}

func (t *Terms) walObjection(a *nodeapi.PeerAnswer) Objection {
	if !a.InRecovery || a.Position.LSN == 0 {
		return Objection{}
	}
	if o := t.timelineObjection(a.Position); o.Stands() {
		return o
	}
	lag := int64(t.Leader.LSN) - int64(a.Position.LSN)
	if t.Purpose != Failover && lag > t.Settings.MaximumLagOnFailover {
		return final(Lagging, fmt.Sprintf("is %d bytes behind, more than maximum_lag_on_failover", lag))
	}
	return Objection{}
}

// timelineObjection demands the leader's timeline, because the member must receive the end of the
// leader's WAL. An election accepts an earlier part of the leader's history, unless check_timeline
// is set.
func (t *Terms) timelineObjection(at postgres.Position) Objection {
	want := t.Leader.Timeline
	if at.Timeline == want || at.Timeline == 0 || want == 0 {
		return Objection{}
	}
	isOlder := at.Timeline < want
	switch {
	case !t.isElected():
	case t.Settings.StandbyCluster: // its timelines are those of another cluster
		return Objection{}
	case t.Unattended && !(isOlder && t.Settings.CheckTimeline):
		return Objection{}
	case isOlder && !t.Settings.CheckTimeline && !hasDiverged(at, t.Cluster.History):
		return Objection{}
	}
	text := fmt.Sprintf("is on timeline %d, not on %d", at.Timeline, want)
	return Objection{Kind: OtherTimeline, Text: text, Transient: isOlder && !t.isElected()}
}

// hasDiverged reports whether a position lies beyond the point at which its timeline was left.
func hasDiverged(at postgres.Position, history dcs.History) bool {
	return slices.ContainsFunc(history, func(l dcs.HistoryLine) bool {
		return postgres.Timeline(l.Timeline) == at.Timeline && postgres.LSN(l.LSN) < at.LSN
	})
}

func (t *Terms) slotObjection(a *nodeapi.PeerAnswer) Objection {
	if missing := MissingSlots(a, t.Slots); len(missing) > 0 && a.InRecovery && a.Position.LSN != 0 {
		return final(LacksSlots, SlotLossRefusal(missing))
	}
	return Objection{}
}

// keyObjection holds a hand-over back until the member's key says that it runs: the leader offers
// its key to no other member. A key lags behind its server, so it is no reason to refuse at once.
func (t *Terms) keyObjection(m *dcs.Member) Objection {
	switch {
	case t.isElected():
	case m.Data.APIURL == "":
		return final(Unreachable, "has no api_url")
	case !IsRunning(m):
		return transient(NotReady, "is not running")
	}
	return Objection{}
}

// IsRunning reports whether the key of m says that its server runs.
func IsRunning(m *dcs.Member) bool {
	return m.Data.State == dcs.StateRunning || m.Data.State == "streaming"
}
