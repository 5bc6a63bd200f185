package rules

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// SettingsNotices are the sentences about the configuration: what of it is not in force, or cannot
// work.
func SettingsNotices(v *state.View) []string {
	n := slices.Clone(v.Settings.Notices)
	if v.ConfigRefused != "" {
		n = append(n, "the dynamic configuration cannot be used, and the last valid one stays in effect: "+v.ConfigRefused)
	}
	if v.Mixed && v.Asked.TTL != v.Settings.TTL {
		n = append(n, fmt.Sprintf("ttl is %s instead of %s, because a member does not say that it runs tanist",
			v.Settings.TTL, v.Asked.TTL))
	}
	if v.Settings.Sync.Demand {
		n = append(n, syncNotices(v)...)
	}
	if v.Settings.Postgres.UseSlots {
		n = append(n, SharedSlots(v.Store.Cluster.Members)...)
	}
	return n
}

// AilNotices say what the server suffers from, as tanistctl list says it.
func AilNotices(v *state.View) []string {
	if text := ailing(v); text != "" {
		return []string{"the server of " + v.Self.Name + " is unhealthy: " + text}
	}
	return nil
}

// PauseForgotten is how long a cluster or a member is in maintenance mode before somebody is
// reminded of it.
const PauseForgotten = time.Hour

// PauseNotices remind of a maintenance mode that goes on, and has no end of its own.
func PauseNotices(now time.Time, v *state.View) []string {
	since := v.Pause.Since
	if since.IsZero() || !v.Settings.PausedUntil.IsZero() || v.Before(now, since.Add(PauseForgotten)) {
		return nil
	}
	return []string{fmt.Sprintf("maintenance mode has been on since %s: no member takes over if the primary fails (hint: tanistctl resume %s)",
		isotime.Seconds(since.UTC()), v.Self.Scope)}
}
