package ha

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/nodeapi"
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
	n.logHarmlessNotices()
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

// harmlessNotices are about keys that have no effect and need none. They are no findings.
func harmlessNotices(s *Settings) []string {
	return slices.DeleteFunc(slices.Clone(s.Notices), func(notice string) bool {
		return s.NoticeKinds[notice] != nodeapi.NoticeHarmless
	})
}

// logHarmlessNotices logs each of them once, when it appears.
func (n *Node) logHarmlessNotices() {
	current := harmlessNotices(&n.machine.view.Settings)
	for _, notice := range current {
		if !slices.Contains(n.loggedHarmless, notice) {
			n.cfg.Logger.Info(notice, "event", "notice")
		}
	}
	n.loggedHarmless = current
}
