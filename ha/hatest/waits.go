package hatest

import "time"

// waitSlack is how far a wait may exceed its announced deadline: the node has to wake up, and an
// observation or a poll may be in progress. A rule that decides again within that time still waits
// for the same thing, because polls come in between.
const waitSlack = 5 * time.Second

// ruleWait is the deadline that a waiting rule first announced, and when the rule last decided.
// Both are on the node's clock.
type ruleWait struct {
	deadline, lastDecidedAt time.Time
	vacancy                 time.Time // a new one begins new waits
	memberKeys              int       // how many the node had read
}

// checkWait checks that a node's waits end (safety 15). Once the faults and their effects are over,
// no wait outlasts the deadline that it first announced, whatever it announces later.
func (w *World) checkWait(a *agent) {
	d, now := a.machine.Brief(), a.now()
	switch {
	case d.Reason.Rule == "leader.idle" || d.Reason.Rule == "follow.idle":
		a.lastIdleAt, w.isEstablished = w.clock.Now, true
	case d.Reason.Rule == "none" || d.Reason.Text == "":
		w.violate("%s waits, and does not say for what: %s", a.n.name, d.Reason.Rule)
	case !d.Until.IsZero() && len(d.Do) == 0 && now.After(d.Until.Add(waitSlack)):
		w.violate("%s waits %s beyond the end that it names: %s", a.n.name, now.Sub(d.Until), d.Reason.Rule)
	}
	if w.healedAt.IsZero() || d.Until.IsZero() {
		return
	}
	first, ok := a.waits[d.Reason.Rule]
	vacancy, memberKeys := a.machine.View().Vacancy.Since, len(a.machine.View().Store.Cluster.Members)
	yields := d.Reason.Rule == "vacant.priority" || d.Reason.Rule == "vacant.behind"
	switch {
	case !ok || !first.vacancy.Equal(vacancy),
		now.After(first.lastDecidedAt.Add(waitSlack)) || w.clock.Now.Before(w.healedAt.Add(waitSlack)):
		first.deadline = d.Until
	case yields && memberKeys > first.memberKeys && d.Until.After(first.deadline) && w.exempt(exemptRegisteredRival):
		first.deadline = d.Until
	case now.After(first.deadline.Add(waitSlack)):
		w.violate("%s waits longer than it has said, by %.1f s: %s: %s",
			a.n.name, now.Sub(first.deadline).Seconds(), d.Reason.Rule, d.Reason.Text)
	}
	first.lastDecidedAt, first.vacancy, first.memberKeys = now, vacancy, memberKeys
	a.waits[d.Reason.Rule] = first
}

// finalIdleWindow is the last part of a history. A node that is never idle in it waits forever.
const finalIdleWindow = time.Minute

// checkAllIdle checks that waits without a deadline end with their cause (C12).
func (w *World) checkAllIdle() {
	for _, n := range w.nodes {
		if a := n.agent; a != nil && w.clock.Now.Sub(a.lastIdleAt) >= finalIdleWindow {
			d := a.machine.Brief().Reason
			w.violate("%s still waits three minutes after the last fault: %s: %s", n.name, d.Rule, d.Text)
		}
	}
}
