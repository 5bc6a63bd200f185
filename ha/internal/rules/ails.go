package rules

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// What a server suffers from is told by observations, and some of it only by their sequence. All
// who show it ask here.

// Ails is everything that our server suffers from.
func Ails(v *state.View) []postgres.Ailment {
	all := reported(v)
	if pausedByHand(v) {
		all = append(all, postgres.Ailment{Kind: postgres.ReplayPaused, Cause: "somebody has paused its replay"})
	}
	return all
}

// reported are those that no other notice tells of.
func reported(v *state.View) []postgres.Ailment {
	all := append([]postgres.Ailment(nil), v.Local.Obs.Ails...)
	if sql := v.Local.Obs.SQL; sql != nil {
		for _, s := range sql.Slots {
			if s.Lost() {
				all = append(all, postgres.Ailment{Kind: postgres.SlotLost, Cause: "the replication slot " + s.Name + " has lost WAL: its consumer must start over"})
			}
		}
	}
	if v.IsStandby() && logGone(v) {
		all = append(all, postgres.Ailment{Kind: postgres.LogGone, Cause: "the leader no longer has the WAL that it needs"})
	}
	if cause := CommitsBlocked(v); cause != "" {
		all = append(all, postgres.Ailment{Kind: postgres.CommitsBlocked, Cause: cause})
	}
	if cause := archiveForked(v); cause != "" {
		all = append(all, postgres.Ailment{Kind: postgres.ArchiveForked, Cause: cause})
	}
	return all
}

// ailing is what others read of it in our member key, in sentences; "": nothing.
func ailing(v *state.View) string {
	var causes []string
	for _, a := range reported(v) {
		causes = append(causes, a.Cause)
	}
	if closed := catchUpProblem(v); closed != "" {
		causes = append(causes, closed)
	}
	return strings.Join(causes, "; ")
}

// unfitDisk says why our server could not be promoted; "": it could, as far as its disks are
// concerned.
func unfitDisk(v *state.View) string {
	for _, a := range v.Local.Obs.Ails {
		if a.Kind.Disk() {
			return a.Cause
		}
	}
	return ""
}

// sickPatience is how long a leader may be incapable before something is done: what comes and goes,
// as a query that fills the disk and fails over it, ends no server. One that hangs gets as long as
// a host that is silent.
func sickPatience(v *state.View, a *postgres.Ailment) time.Duration {
	if a.Kind == postgres.DiskHangs || a.Kind == postgres.ServerHangs {
		return v.Settings.TTL
	}
	return v.Settings.LoopWait
}

// sick is the ailment over which a leader has lost patience; nil: none.
func sick(now time.Time, v *state.View) *postgres.Ailment {
	a := v.DisablingProblem()
	if a == nil || !v.Pause.Since.IsZero() || v.Local.Incapable.IsZero() || v.Before(now, v.Local.Incapable.Add(sickPatience(v, a))) {
		return nil
	}
	return a
}

// lapses reports whether the leader key is not renewed any more: the disk hangs, so that the server
// may be beyond the reach of every signal, and the key can be released over no server that lives.
// It expires, as that of a dead host does, and the fence ends what can be ended before.
func lapses(now time.Time, v *state.View) bool {
	a := sick(now, v)
	if a == nil || a.Kind != postgres.DiskHangs {
		return false
	}
	for _, m := range candidates(v, "") {
		p := v.Peers[m.Name]
		if p.AskedAt.After(v.Local.Incapable) && p.Answer.Reachable && p.Answer.InRecovery && v.ElectionCandidate(&m, &p.Answer).Barred() == "" {
			return true
		}
	}
	return false
}
