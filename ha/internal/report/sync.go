package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
)

// BlockedCommitsGrace is how long a primary may lack the standbys that its commits need before that
// is reported. Standbys need a moment to reconnect after a switchover or a restart.
const BlockedCommitsGrace = 5 * time.Second

// CommitsBlocked says why commits hang. It is empty if they do not.
func CommitsBlocked(v *state.View) string {
	seen := v.Local.Sent
	if !v.IsPrimary() {
		seen = v.Local.BeforeSent // a slow answer prolongs the report, but does not begin it
	}
	if v.CommitsBlocked.IsZero() || !v.IsRunning() || seen.Sub(v.CommitsBlocked) < BlockedCommitsGrace {
		return ""
	}
	if !v.IsPrimary() { // the cause is unknown, and the general hint below may be the wrong one
		return "commits are blocked, according to the last answer of the server, which is slow now " +
			"(hint: look again in a few seconds, to learn the cause)"
	}
	if names := v.AwaitedReplays(); len(names) > 0 {
		return "commits with remote_apply are waiting for WAL replay on " + strings.Join(names, ", ") +
			" (hint: look there for a long query, a paused replay or recovery_min_apply_delay)"
	}
	if s, isHung := v.HungSender(); isHung {
		return fmt.Sprintf("commits are blocked, because the WAL sender of %s hangs, and still counts as synchronous "+
			"(hint: find out what process %d on %s is waiting for, or run: tanistctl restart %s %[3]s)",
			s.Application, s.PID, v.Self.Name, v.Self.Scope)
	}
	hint := "start a standby, or fix its network connection"
	if sites := v.Settings.Sync.CrossSiteFor(v.Settings.Site); v.Settings.Sync.On() && sites.Restricts() {
		hint = "start a standby that meets synchronous_cross_site " + string(sites) + ", or fix its network connection"
		if v.Settings.Site == "" {
			hint = "set site in the configuration file of " + v.Self.Name
		}
	}
	switch {
	case !v.Settings.Sync.On():
		hint += ", or change synchronous_standby_names"
	case v.Settings.Sync.Strict:
		hint += ", or let commits complete without a standby: tanistctl edit-config " + v.Self.Scope +
			" -s synchronous_mode_strict=false"
	}
	return "commits are blocked, because too few synchronous standbys acknowledge them (hint: " + hint + ")"
}

// standbyFindings name the members that a synchronous primary does not choose, unless a tag
// explains that.
func standbyFindings(v *state.View) (all []finding.Finding) {
	if !v.Settings.Sync.On() || !v.IsPrimary() || v.Local.Obs.SQL == nil {
		return nil
	}
	for i := range v.Store.Cluster.Members {
		name := v.Store.Cluster.Members[i].Name
		switch problem := v.SyncNameProblem(name); {
		case name == v.Self.Name:
		case problem != "":
			all = append(all, finding.Newf(finding.StandbyNotSynchronous, name,
				"%s is never a synchronous standby: %s (hint: give it another name)", name, problem))
		case countSenders(v, name) > 1:
			all = append(all, finding.New(finding.StandbyNotSynchronous, name,
				name+" is not a synchronous standby: several replication connections use its name"))
		case !v.Standbys[name].Stalled.IsZero():
			all = append(all, finding.Newf(finding.StandbyStalled, name, "%s stopped acknowledging WAL while "+
				"commits were waiting: other standbys are preferred until it "+
				"has kept up for %s", name, state.StallProbation))
		}
	}
	return all
}

// countSenders is how many WAL senders the server would count under the name of a member.
func countSenders(v *state.View, member string) (n int) {
	for _, s := range v.Local.Obs.SQL.Senders {
		if s.Flush != 0 && v.MatchesApplicationName(member, s.Application) {
			n++
		}
	}
	return n
}

// EarlyCommitters says whose commits are acknowledged before a synchronous standby has them.
func EarlyCommitters(v *state.View) []string {
	if !v.Settings.Sync.On() || !v.IsPrimary() {
		return nil
	}
	return v.Local.Obs.EarlyCommits
}

// isSyncUnmanaged reports whether the primary has refused the agent for more than a moment, so that
// no synchronous standby is added or replaced.
func isSyncUnmanaged(v *state.View) bool {
	l := &v.Local
	return v.Settings.Sync.On() && v.HoldsKey() && v.IsPrimary() && !l.Silent.IsZero() &&
		l.Sent.Sub(l.Silent) >= BlockedCommitsGrace
}

// syncFindings report early commits, and a synchronous_standby_names that was overridden or cannot
// be managed.
func syncFindings(v *state.View) (all []finding.Finding) {
	sql := v.Local.Obs.SQL
	if isSyncUnmanaged(v) {
		all = append(all, finding.New(finding.SyncNotManaged, v.Self.Name,
			"synchronous standbys cannot be added or replaced, because the primary rejects its agent's connections"))
	}
	if sql != nil && v.SyncPhase().WasOverridden() && sql.SynchronousStandbyNames != v.Sync.Value {
		all = append(all, finding.Newf(finding.SyncNamesOverridden, v.Self.Name,
			"the server uses synchronous_standby_names = %q instead of the agent's %q: somebody has overridden it",
			sql.SynchronousStandbyNames, v.Sync.Value))
	}
	for _, who := range EarlyCommitters(v) {
		all = append(all, finding.New(finding.EarlyCommits, v.Self.Name, keyfindings.EarlyCommitsPrefix+who))
	}
	return all
}

// catchUpProblem is the notice about a server that is still closed after that deadline, or "".
func catchUpProblem(v *state.View) string {
	if v.Local.Held.IsZero() || v.Local.Sent.Before(v.CatchUpDeadline()) {
		return ""
	}
	return "it rejects client connections after a crash, and no synchronous standby has caught up (hint: " +
		ClosedServerHint(v) + ")"
}

// ClosedServerHint says how to open a server that is closed after a crash.
func ClosedServerHint(v *state.View) string {
	remedy := "start or reinitialize a standby, or fail over to a synchronous one"
	for _, name := range v.SyncKey().Voters {
		if a := v.Peers[name].Answer; a.ReplayHeld && a.NotStreaming {
			remedy = name + " streams only when it has replayed its WAL: " +
				"remove its recovery_min_apply_delay, or resume its replay"
			break
		}
	}
	return remedy + "; to accept clients anyway, run: tanistctl edit-config " + v.Self.Scope +
		" -s synchronous_mode=off; clients may then read rows that are lost if this server fails"
}
