package ha

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// logStep logs the begun requests, each changed decision, and new notices.
func (n *Node) logStep(requests []Request) {
	for _, r := range requests {
		n.cfg.Logger.Debug("begin", "action", r.Action.Name())
	}
	for _, line := range n.patroniLog.Next(&n.machine.view, n.machine.Chain()) {
		n.cfg.Logger.LogAttrs(context.Background(), line.Level, line.Text, line.Attrs(&n.machine.view)...)
	}
	h := n.machine.History()
	for fresh := min(n.machine.historyTotal-n.loggedDecisions, len(h)); fresh > 0; fresh-- {
		n.decisionLog.write(h[len(h)-fresh])
	}
	n.loggedDecisions = n.machine.historyTotal
	n.logNotices()
}

// logOverrun reports an endless chain of decisions. It is a bug in the rules, and this line is its
// only trace.
func (n *Node) logOverrun(e Event, pause time.Duration) {
	rules := make([]string, 0, MaxSteps)
	for _, id := range n.machine.Chain() {
		rules = append(rules, string(id))
	}
	n.cfg.Logger.Error(
		"one event caused an endless chain of decisions: please report it as a BUG; continuing after a pause",
		"event", "ha."+typeName(e), "pause", pause, "rules", strings.Join(rules, " "))
}

// memberPauseNotices warn that this member has been paused for long. No rule depends on the age of
// the pause, so the node tracks it, not the view.
func (n *Node) memberPauseNotices() []string {
	v := &n.machine.view
	switch {
	case !slices.Contains(v.Settings.PausedMembers, v.Self.Name):
		n.pausedSince = time.Time{}
	case n.pausedSince.IsZero():
		n.pausedSince = n.Now()
	case n.Now().Sub(n.pausedSince) >= rules.PauseReminderAfter:
		return []string{fmt.Sprintf(
			"this member has been paused since %s: it is not elected (hint: tanistctl resume %s --member %s)",
			isotime.Seconds(n.pausedSince.UTC()), v.Self.Scope, v.Self.Name)}
	}
	return nil
}

// logNotices logs each notice once, when it appears.
func (n *Node) logNotices() {
	v := &n.machine.view
	now := rules.SettingsNotices(v)
	now = append(now, rules.SlotFailures(v)...)
	if v.IsPrimary() { // one of the members is enough
		now = append(now, rules.PauseNotices(n.Now(), v)...)
	}
	now = append(now, n.memberPauseNotices()...)
	now = append(now, rules.StandbyNotices(v)...)
	for _, notice := range now {
		if !slices.Contains(n.loggedNotices, notice) {
			n.cfg.Logger.Warn(notice, "event", "notice")
		}
	}
	n.loggedNotices = now
}
