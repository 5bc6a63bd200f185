package ha

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/isotime"
)

// settingsNotices are the sentences about the configuration: what of it is not in force, or cannot work.
func (v *View) settingsNotices() []string {
	n := slices.Clone(v.Settings.Notices)
	if v.ConfigRefused != "" {
		n = append(n, "the dynamic configuration cannot be used, and the last valid one stays in effect: "+v.ConfigRefused)
	}
	if v.Mixed && v.Asked.TTL != v.Settings.TTL {
		n = append(n, fmt.Sprintf("ttl is %s instead of %s, because a member does not say that it runs tanist",
			v.Settings.TTL, v.Asked.TTL))
	}
	if v.Settings.Sync.Demand {
		n = append(n, v.syncNotices()...)
	}
	if v.Settings.Postgres.UseSlots {
		n = append(n, SharedSlots(v.Store.Cluster.Members)...)
	}
	return n
}

// ailNotices say what the server suffers from, as tanistctl list says it.
func (v *View) ailNotices() []string {
	if text := v.ailing(); text != "" {
		return []string{"the server of " + v.Self.Name + " is unhealthy: " + text}
	}
	return nil
}

// pauseForgotten is how long a cluster or a member is in maintenance mode before somebody is reminded of it.
const pauseForgotten = time.Hour

// pauseNotices remind of a maintenance mode that goes on, and has no end of its own.
func (v *View) pauseNotices(now time.Time) []string {
	since := v.Pause.Since
	if since.IsZero() || !v.Settings.PausedUntil.IsZero() || v.before(now, since.Add(pauseForgotten)) {
		return nil
	}
	return []string{fmt.Sprintf("maintenance mode has been on since %s: no member takes over if the primary fails (hint: tanistctl resume %s)",
		isotime.Seconds(since.UTC()), v.Self.Scope)}
}

// memberPauseNotices remind of a pause of this member that goes on. No rule depends on its age, so the node keeps it and not the view.
func (n *Node) memberPauseNotices() []string {
	v := n.machine.View()
	switch {
	case !slices.Contains(v.Settings.PausedMembers, v.Self.Name):
		n.pausedSince = time.Time{}
	case n.pausedSince.IsZero():
		n.pausedSince = n.Now()
	case n.Now().Sub(n.pausedSince) >= pauseForgotten:
		return []string{fmt.Sprintf("this member has been paused since %s: it is not elected (hint: tanistctl resume %s --member %s)",
			isotime.Seconds(n.pausedSince.UTC()), v.Self.Scope, v.Self.Name)}
	}
	return nil
}

// logNotices tells each of these sentences once, when it becomes true.
func (n *Node) logNotices() {
	v := n.machine.View()
	now := append(v.settingsNotices(), v.ailNotices()...)
	now = append(now, v.slotFailures()...)
	if v.primary() { // one of the members is enough
		now = append(now, v.pauseNotices(n.Now())...)
	}
	now = append(now, n.memberPauseNotices()...)
	now = append(now, v.standbyNotices()...)
	for _, notice := range now {
		if !slices.Contains(n.noticed, notice) {
			n.cfg.Logger.Warn(notice, "event", "notice")
		}
	}
	n.noticed = now
}
