package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A hand-over ends the sessions that still work. So a primary on which new sessions fail hands over
// only to a standby that is known to admit them.

// admittingCandidate returns the best standby that could take over at once, and has admitted a
// session since ours began to fail. Patroni and releases before 0.4.0 report no login.
func admittingCandidate(now time.Time, v *state.View) (best string) {
	switchover := &dcs.Failover{Leader: v.Self.Name}
	for _, m := range handoverCandidates(v, "") {
		p := v.Peers[m.Name]
		admits := p.Answer.LoginAge > 0 && p.AskedAt.Add(-p.Answer.Age-p.Answer.LoginAge).After(v.Local.Incapable)
		if admits && !p.Answer.NotStreaming && whyCannotTakeOver(now, v, switchover, &m) == "" &&
			(best == "" || v.IsBetterSuccessor(m.Name, best)) {
			best = m.Name
		}
	}
	return best
}

// healthStopInterval is the minimum time between two stops for the same health problem: a server
// that is stopped again and again serves no clients. It does not apply to a disk with which the
// server serves none anyway.
const healthStopInterval = 10 * time.Minute

// mayStopAgain reports whether the server may be stopped for a health problem once more. A cause of
// failing sessions may follow the leader key, so they must have worked under it meanwhile.
func mayStopAgain(now time.Time, v *state.View, kind postgres.AilmentKind) bool {
	last := v.Local.StoppedFor[kind]
	switch {
	case kind == postgres.SessionsFail && v.Local.Internal.AdmittedAsLeader.Before(last):
		return false
	case kind.Disk() && v.NewSessionsProblem() != nil:
		return !v.Before(now, last.Add(v.Settings.TTL))
	}
	return !v.Before(now, last.Add(healthStopInterval))
}
