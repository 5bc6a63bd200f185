package ha

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// starved says why PostgreSQL itself has paused the replay: settings of this standby are smaller than its primary's. Only a restart gives it what it
// needs, and only after one can it be promoted. "" if it has not; a pause that somebody asked for, a conflict and recovery_min_apply_delay are none.
func (v *View) starved() string {
	o := &v.Local.Obs
	if !v.standby() || !o.SQL.ReplayPaused || len(o.Lacks) == 0 {
		return ""
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(o.Lacks)) {
		parts = append(parts, fmt.Sprintf("%s is %d here and %d on the primary", name, o.Lacks[name][0], o.Lacks[name][1]))
	}
	return strings.Join(parts, ", ")
}

// pausedByHand reports whether somebody has paused the replay. It is left alone.
func (v *View) pausedByHand() bool {
	return v.standby() && v.Local.Obs.SQL.ReplayPaused && len(v.Local.Obs.Lacks) == 0
}

// outdated says why this standby does not show what the leader has, so that nobody is sent here to read. "" if it does, or if nobody has anything
// newer: without a leader that runs, standbys go on to serve.
func (v *View) outdated(now time.Time) string {
	if !v.standby() {
		return ""
	}
	if why := v.starved(); why != "" {
		return "its replay is paused until a restart: " + why
	}
	if v.Local.Obs.Held {
		return "it is closed to clients after a crash, until it follows a leader"
	}
	silent, m := v.Local.NotStreaming, v.leaderMember()
	switch {
	case silent.IsZero():
		return ""
	case v.Local.Astray != "":
		return "it has diverged from the leader: " + v.Local.Astray
	case v.other() == nil || !feeds(m) || m.Data.State != dcs.StateRunning:
		return ""
	case v.Local.Obs.SQL.Restores && (v.Settings.Tags.NoStream || !v.repointed()): // it reads the archive, and gets an upstream only if its WAL fits
		return ""
	case v.Local.UpstreamSet && v.Local.Upstream == nil:
		return "it runs without an upstream until its WAL is compared with the leader's"
	case !v.before(now, silent.Add(v.Settings.TTL)):
		return "it does not stream"
	}
	return ""
}

// restartPatience is how long a standby that needs a restart lets others go first. They may be down, or their agents may be.
func (v *View) restartPatience() time.Duration { return max(3*v.Settings.LoopWait, 10*time.Second) }

// restartSettle is given to other standbys to find out that they need a restart, too: they replay the same record at the same time.
const restartSettle = time.Second

// feed stops a starved standby; it is started with what it needs.
func (v *View) feed(now time.Time, why string) Verdict {
	return act("the replay is paused, and resumes after a restart: "+why,
		RunTask{Task: v.orderly(now, postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}), Why: WhySettings})
}

// restartsFirst names a standby that restarts now, or is to do so before us; "": nobody.
func (v *View) restartsFirst() string {
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name == v.Self.Name || runsAsPrimary(m) {
			continue
		}
		switch m.Data.State {
		case dcs.StateStopping, dcs.StateStopped, dcs.StateStarting, dcs.StateRestarting:
			return m.Name
		case dcs.StateRunning:
			if m.Data.TanistPaused && m.Data.TanistOutdated != "" && m.Name < v.Self.Name {
				return m.Name
			}
		}
	}
	return ""
}
