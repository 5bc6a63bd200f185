package hatest

import (
	"strings"
	"time"
)

// waitSlack is how much longer than it has said a wait may last: the node has to be woken, and a
// look or a poll may be under way. A rule that decides again within that time still waits for the
// same thing: polls come in between.
const waitSlack = 5 * time.Second

// waiting is until when a rule waits at the latest, as it said first, and when it decided last.
// Times are the node's.
type waiting struct {
	end, seen time.Time
	vacancy   time.Time // a new one begins new waits
}

// checkWait holds a node to the end of its waits (safety 15): with the faults over, and what was
// under way when they ended, none lasts longer than it has said when it began, whatever it says
// meanwhile.
func (w *World) checkWait(a *agent) {
	d, now := a.machine.Brief(), a.now()
	switch {
	case d.Reason.Rule == "leader.idle" || d.Reason.Rule == "follow.idle":
		a.idle, w.ran = w.eng.Now, true
	case d.Reason.Rule == "none" || d.Reason.Text == "":
		w.violate("%s waits, and does not say for what: %s", a.n.name, d.Reason.Rule)
	case !d.Until.IsZero() && len(d.Do) == 0 && now.After(d.Until.Add(waitSlack)):
		w.violate("%s waits %s beyond the end that it names: %s", a.n.name, now.Sub(d.Until), d.Reason.Rule)
	}
	if w.healed.IsZero() || d.Until.IsZero() {
		return
	}
	first, ok := a.waits[d.Reason.Rule]
	vacancy := a.machine.View().Vacancy.Since
	switch {
	case !ok || !first.vacancy.Equal(vacancy),
		now.After(first.seen.Add(waitSlack)) || w.eng.Now.Before(w.healed.Add(waitSlack)):
		first.end = d.Until
	case now.After(first.end.Add(waitSlack)):
		w.violate("%s waits longer than it has said, by %.1f s: %s: %s", a.n.name, now.Sub(first.end).Seconds(), d.Reason.Rule, d.Reason.Text)
	}
	first.seen, first.vacancy = now, vacancy
	a.waits[d.Reason.Rule] = first
}

// restTime is the last part of a history. A node that is never idle in it waits for good.
const restTime = time.Minute

// checkAtRest holds waits without a deadline to end with their cause (C12). With the faults over,
// the only cause left is a standby that cannot be served, and that one has to name the command.
func (w *World) checkAtRest() {
	for _, n := range w.nodes {
		a := n.agent
		if a == nil || w.eng.Now.Sub(a.idle) < restTime {
			continue
		}
		if d := a.machine.Brief().Reason; !strings.Contains(d.Text, "tanistctl reinit") {
			w.violate("%s still waits three minutes after the last fault: %s: %s", n.name, d.Rule, d.Text)
		}
	}
}
