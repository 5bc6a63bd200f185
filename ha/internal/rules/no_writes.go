package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// One clock measures how long clients have had no primary, whatever the cause. It keeps running
// through elections, failed promotions and restarts, so no wait needs a report of its own. No
// decision depends on it.

// UnwritableSince is the new value of [state.View.Unwritable] after a change of the view at now.
func UnwritableSince(now time.Time, v *state.View) time.Time {
	switch {
	case !expectsWrites(v) || knowsWritablePrimary(now, v):
		return time.Time{}
	case v.Unwritable.IsZero():
		return now
	}
	return v.Unwritable
}

// expectsWrites reports whether the agents have to provide a primary.
func expectsWrites(v *state.View) bool {
	isBootstrapped := v.SystemID() != "" || v.HasData() && !v.IsClosedToClients()
	return isBootstrapped && !v.Settings.Paused && !v.Settings.StandbyCluster
}

// knowsWritablePrimary reports whether, as far as this node knows, a new client could write
// somewhere.
func knowsWritablePrimary(now time.Time, v *state.View) bool {
	switch {
	case IsAcceptingWrites(v):
		return newSessionsProblem(v) == nil
	case v.Leads():
		return false
	case v.Before(now, v.Failsafe.Promise.Until):
		return true // a leader asks to be accepted only while it may write
	case !v.Store.Known || v.Store.Problem != "":
		// Our upstream is a primary, or a standby that keeps this clock too.
		return v.IsStandby() && v.Local.NotStreaming.IsZero()
	}
	m := v.LeaderMember()
	return state.RunsAsPrimary(m) && m.Data.State == dcs.StateRunning && m.Data.Role != dcs.RolePromoted
}

// newSessionsProblem returns the health problem that keeps all new clients out, or nil.
func newSessionsProblem(v *state.View) *postgres.Ailment {
	for i, a := range v.Local.Obs.Ails {
		if a.Kind == postgres.NoNewSessions || a.Kind == postgres.SessionsFail || a.Kind == postgres.ServerHangs {
			return &v.Local.Obs.Ails[i]
		}
	}
	return nil
}

// NoWrites returns the finding no-writes if this node has known no writable primary for a ttl. last
// is the node's last logged decision, which the finding quotes.
func NoWrites(now time.Time, v *state.View, last Reason) []finding.Finding {
	s, due := &v.Store, v.Unwritable.Add(v.Settings.TTL)
	if v.Unwritable.IsZero() || v.Before(now, due) || awaitsMemberKeys(v, due) {
		return nil
	}
	me, what := v.Self.Name, "no member takes writes"
	switch a := newSessionsProblem(v); {
	case a != nil && IsAcceptingWrites(v):
		what = "no new client can write: " + a.Cause
	case !s.Known || s.Problem != "":
		what = "no member that " + me + " can see takes writes"
	}
	f := finding.Newf(finding.NoWrites, me, `%s; %s says: "%s" (rule %s)%s`,
		what, me, last.Text, last.Rule, lastFailedTask(v))
	return []finding.Finding{datedFinding(v.Unwritable, f)}
}

// awaitsMemberKeys reports whether a standby has to read the store before it begins to report.
// It reads changed member keys late, and the leader's may have changed long ago.
func awaitsMemberKeys(v *state.View, due time.Time) bool {
	s := &v.Store
	reports := slices.ContainsFunc(v.Findings, func(f finding.Finding) bool { return f.Kind == finding.NoWrites })
	return !reports && !v.Leads() && v.OtherLeader() != nil && s.Problem == "" &&
		(s.Stale || s.Drifted) && s.Sent.Before(due)
}

// lastFailedTask ends the finding's sentence. Between two attempts that fail, the rule that waits
// does not name the cause.
func lastFailedTask(v *state.View) (text string) {
	at := v.Unwritable
	for _, kind := range []postgres.TaskKind{postgres.TaskStart, postgres.TaskPromote, postgres.TaskStop} {
		if l := v.LastResult(kind); l != nil && l.Fault != nil && !l.At.Before(at) {
			at, text = l.At, `; its last failure: "`+l.Fault.Text+`"`
		}
	}
	return text
}
