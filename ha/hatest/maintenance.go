package hatest

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
)

// endMaintenance ends maintenance mode as soon as tanistctl resume would.
func (w *World) endMaintenance() {
	c, err := w.cluster()
	if err != nil || c.Config == nil || !w.configHasPause(c.Config.Raw) {
		return
	}
	if w.storeDown || w.storeRefuses || !w.mayResume(c) {
		w.clock.After(time.Second, w.endMaintenance)
		return
	}
	if !w.healedAt.IsZero() && w.clock.Now.Sub(w.healedAt) > forceResumeAfter {
		w.calmAt = laterOf(w.calmAt, w.clock.Now) // the election begins only now
	}
	if w.hasProfile(Combined) && w.rng.IntN(2) == 0 { // as Patroni's tools do: the end time stays
		w.patchConfig(func(doc map[string]any) { delete(doc, "pause") })
		return
	}
	w.patchConfig(removePause)
}

// forceResumeAfter is how long after the last fault the operator stops waiting for the check.
const forceResumeAfter = time.Minute

// mayResume is the check of tanistctl. The operator knows nothing else, and follows the hint of a
// refusal only when all is calm and no primary has the leader key.
func (w *World) mayResume(c dcs.Cluster) bool {
	// The change goes through the agent that is asked, and fails if that cannot write it.
	takesChange := func(m dcs.Member) bool {
		return w.reachesStore(w.node(hostOf(m))) || w.opts.defect == resumesByMemberKey
	}
	_, err := handover.CheckResume(c, takesChange)
	if err == nil || w.healedAt.IsZero() || w.clock.Now.Sub(w.healedAt) <= forceResumeAfter {
		return err == nil
	}
	switch l := w.writableNode(); {
	case l != nil && !w.followsSource() && c.Leader != nil && c.Leader.Name == l.memberName:
		w.violate("tanistctl resume refuses, although %s leads and its agent runs: %v", l.name, err)
	case !strings.Contains(handover.ResumeHint(err), "--force"):
		w.violate("tanistctl resume refuses, and names no way out: %v", err)
	}
	w.logf("operator: %v; runs: tanistctl resume --force", err)
	w.remedies++
	w.calmAt = laterOf(w.calmAt, w.clock.Now) // the cluster gets all its time from now
	return true
}

// checkGuardedAtEndOfPause checks that a primary's agent has its guard before it ends
// maintenance mode by itself: no operator would learn that it has died in between (safety 9.4). A
// guard needs a postmaster, so the backends that outlive one do not count.
func (w *World) checkGuardedAtEndOfPause(a *agent, action ha.Action) {
	write, ok := action.(ha.WriteConfig)
	v := a.machine.View()
	if !ok || v.Pause.Since.IsZero() || w.configHasPause(write.Raw) {
		return
	}
	isUnguarded := v.Self.Fenced && !v.Fence.Armed && v.Fence.Failures == 0
	if isUnguarded && v.Lease.State == ha.LeaseHeld && a.n.server.Writable() && !a.n.server.Orphaned() {
		w.violate("%s ends maintenance mode while its primary has no guard", a.n.name)
	}
}
