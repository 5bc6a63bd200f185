package ha

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// Restart is the command to restart the server of this node, or to start it where it is down. It is answered when the server accepts
// connections again; a scheduled restart is answered at once.
type Restart struct {
	If      RestartIf     `json:",omitzero"`
	Timeout time.Duration `json:",omitempty"` // after which a leader that does not come back may be replaced; 0: primary_start_timeout
	At      time.Time     `json:",omitzero"`  // zero: now
}

// RestartIf is what has to be true of a server that is to be restarted; the zero value always is.
type RestartIf struct {
	Role    dcs.Role `json:",omitempty"`
	Below   int      `json:",omitempty"` // its version is older than this server_version_num: 170005
	Pending bool     `json:",omitempty"` // settings wait for a restart
}

// CancelRestart is the command to forget the restart that is scheduled here.
type CancelRestart struct{}

// Reinitialize is the command to discard this node's data and clone it again. It is answered when that work has begun,
// and refused if it cannot begin.
type Reinitialize struct {
	Force      bool `json:",omitempty"` // end what is in progress first
	FromLeader bool `json:",omitempty"` // and not from a member that is tagged clonefrom
}

func (Restart) command()       {}
func (CancelRestart) command() {}
func (Reinitialize) command()  {}

// ScheduledRestart is a restart for later. It is forgotten when the server is restarted before.
type ScheduledRestart struct {
	Restart
	Postmaster postgres.Postmaster // that is to be restarted
	Started    time.Time           // when PostgreSQL says that it started
}

// published is a scheduled restart as the member key has it; nil: there is none.
func (s *ScheduledRestart) published() json.RawMessage {
	if s == nil {
		return nil
	}
	doc := map[string]any{
		"schedule": isotime.Format(s.At), "postmaster_start_time": strings.Replace(isotime.Format(s.Started), "T", " ", 1),
	}
	if s.If.Role != "" {
		doc["role"] = s.If.Role
	}
	if s.If.Below != 0 {
		doc["postgres_version"] = postgres.Version(s.If.Below).String()
	}
	if s.If.Pending {
		doc["restart_pending"] = true
	}
	if s.Timeout != 0 {
		doc["timeout"] = int(s.Timeout.Seconds())
	}
	raw, _ := json.Marshal(doc) // plain values: cannot fail
	return raw
}

// Order is work on the server that an operator has asked for. The ordinary rules carry it out, task by task; it lasts until the server is again what it
// should be, and maintenance mode does not stand in its way.
type Order struct {
	What       OrderKind
	Since      time.Time
	Command    uint64              `json:",omitempty"` // the command that waits for its end; 0: none
	Before     postgres.Postmaster `json:",omitzero"`  // the server that it began with
	Timeout    time.Duration       `json:",omitempty"`
	FromLeader bool                `json:",omitempty"`
}

// OrderKind is what an operator has asked for.
type OrderKind string

// The orders.
const (
	OrderRestart      OrderKind = "restart"
	OrderReinitialize OrderKind = "reinitialize"
	OrderSwitchover   OrderKind = "switchover" // of a cluster in maintenance mode: the old leader comes back as a standby
	OrderTransition   OrderKind = "transition" // what was in progress when maintenance mode began
)

// doing reports whether an order of that kind is being carried out.
func (v *View) doing(what OrderKind) bool { return v.Order != nil && v.Order.What == what }

// wanted is the oldest command that concerns the server's life and was not taken up yet; nil: there is none.
func (v *View) wanted() *PendingCommand {
	for i := range v.Commands {
		c := &v.Commands[i]
		if v.Order != nil && v.Order.Command == c.ID {
			continue
		}
		switch c.Command.(type) {
		case Restart, CancelRestart, Reinitialize:
			return c
		}
	}
	return nil
}

// engaged names the work on the server that a new order would have to wait for; "": there is none, or only for a moment.
func (v *View) engaged() string {
	switch t := v.Task; {
	case v.Order != nil && v.Order.What != OrderTransition: // which ends by itself, or is replaced
		return string(v.Order.What)
	case v.Handover != nil:
		return string(v.Handover.Why)
	case t == nil || touchesOnlyConnections(t.Task.Kind):
		return ""
	case t.Task.Kind == postgres.TaskCheckpoint || t.Task.Kind == postgres.TaskLineage || t.Task.Kind == postgres.TaskFollow:
		return ""
	default:
		return string(t.Task.Kind)
	}
}

// meets reports whether the server is as a restart wants it to be.
func (v *View) meets(want RestartIf) bool {
	s := v.Local.Obs.SQL
	switch {
	case want.Role != "" && want.Role != v.role():
		return false
	case want.Below != 0 && (s == nil || s.ServerVersion >= want.Below):
		return false
	}
	return !want.Pending || len(v.Local.Obs.PendingRestart) > 0
}

// noRestart says why a restart is refused, in Patroni's words where it has some; "": it is not.
func (v *View) noRestart(now time.Time, r Restart) string {
	switch {
	case !r.At.IsZero() && v.Scheduled != nil:
		return "Another restart is already scheduled"
	case !r.At.IsZero() && v.Settings.Paused:
		return "Can't schedule restart in the paused state"
	case !r.At.IsZero() && !v.running():
		return "the server is down: there is nothing to restart later"
	case !r.At.IsZero():
		return ""
	case v.engaged() != "":
		return v.engaged() + " already in progress"
	case !v.hasData():
		return "there is no data here to start a server on"
	case !v.meets(r.If):
		return "restart conditions are not satisfied"
	case v.running() && v.Local.Obs.Accepting == postgres.AcceptingStarting:
		return "postgres is still starting"
	case v.mayWrite() && !v.leads():
		return "this server accepts writes without the leader key: it would not restart as a primary"
	case v.mayWrite() && !v.authority(now):
		return "DCS is not accessible: the server could not be started again as a primary"
	}
	return ""
}

// noReinitialize says why a new copy is refused; "": it is not. The leader has to be there to copy from before anything is thrown away.
func (v *View) noReinitialize(r Reinitialize) string {
	switch {
	case v.leads() || v.Lease.State == LeaseDoubt:
		return "I am the leader, can not reinitialize"
	case v.other() == nil:
		return "Cluster has no leader, can not reinitialize"
	case !feeds(v.leaderMember()) || v.leaderUpstream() == nil:
		return "the leader " + v.other().Name + " does not run: there would be nothing to copy"
	case v.engaged() != "" && !r.Force:
		return v.engaged() + " already in progress"
	case v.mayWrite():
		return "this server accepts writes"
	}
	return ""
}

// replies answers who waits for the present order, if somebody still does.
func (v *View) replies(refused string) []Action {
	if v.Order == nil || v.Order.Command == 0 {
		return nil
	}
	r := Reply{Command: v.Order.Command, Refused: refused}
	if v.unawaited(r) {
		return nil
	}
	return []Action{r}
}

// leaderAnswers asks the leader before data are thrown away that only it can give back: its member key says for a while that it runs after its host has gone.
// matched: that is under way.
func (v *View) leaderAnswers(now, since time.Time) (asking Verdict, why string) {
	m := v.leaderMember()
	p := v.Peers[m.Name]
	switch {
	case p.Asking != 0:
		return wait("a reinitialization is requested: does %s run?", m.Name), ""
	case p.AskedAt.Before(since) || !v.before(now, p.At.Add(answerAge)):
		return act("a reinitialization is requested: does "+m.Name+" run?", PollPeer{*m}), ""
	case !p.Answer.Reachable:
		return pass(""), "the leader " + m.Name + " does not answer: there may be nothing to copy"
	case !p.Answer.Writable && !v.Settings.StandbyCluster:
		return pass(""), "the leader " + m.Name + " does not accept writes: there may be nothing to copy"
	}
	return pass(m.Name + " runs"), ""
}

// copiesLeader reports whether a new copy has to come from the leader itself: somebody asked for that, or the leader counts on this member to have what others may lack.
func (v *View) copiesLeader() bool {
	return v.Order != nil && v.Order.FromLeader || v.syncKey().Voters.Has(v.Self.Name)
}

// beginMoment is how long the work of a reinitialization must go without a failure to count as begun.
// Missing permissions and refused connections show sooner.
const beginMoment = time.Second

// reinitializeBegan is when the work on the data directory began; zero: it has not.
func (v *View) reinitializeBegan() time.Time {
	switch t, l := v.Task, v.last(postgres.TaskWipe); {
	case t != nil && t.Task.Kind == postgres.TaskWipe:
		return t.Since
	case l != nil && l.At.After(v.Order.Since):
		return l.At
	case v.noData():
		return v.Order.Since
	}
	return time.Time{}
}
