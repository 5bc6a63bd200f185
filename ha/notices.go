package ha

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// memberPauseNotices remind of a pause of this member that goes on. No rule depends on its age, so
// the node keeps it and not the view.
func (n *Node) memberPauseNotices() []string {
	v := &n.machine.view
	switch {
	case !slices.Contains(v.Settings.PausedMembers, v.Self.Name):
		n.pausedSince = time.Time{}
	case n.pausedSince.IsZero():
		n.pausedSince = n.Now()
	case n.Now().Sub(n.pausedSince) >= rules.PauseForgotten:
		return []string{fmt.Sprintf("this member has been paused since %s: it is not elected (hint: tanistctl resume %s --member %s)",
			isotime.Seconds(n.pausedSince.UTC()), v.Self.Scope, v.Self.Name)}
	}
	return nil
}

// logNotices tells each of these sentences once, when it becomes true.
func (n *Node) logNotices() {
	v := &n.machine.view
	now := append(rules.SettingsNotices(v), rules.AilNotices(v)...)
	now = append(now, rules.SlotFailures(v)...)
	if v.IsPrimary() { // one of the members is enough
		now = append(now, rules.PauseNotices(n.Now(), v)...)
	}
	now = append(now, n.memberPauseNotices()...)
	now = append(now, rules.StandbyNotices(v)...)
	for _, notice := range now {
		if !slices.Contains(n.noticed, notice) {
			n.cfg.Logger.Warn(notice, "event", "notice")
		}
	}
	n.noticed = now
}
