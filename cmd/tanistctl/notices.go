package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// notices are the sentences below a table: what an operator should know about the cluster and
// cannot see in the columns.
func (a *app) notices(c dcs.Cluster) []string {
	var out []string
	if c.Config != nil && a.cfg != nil {
		settings, err := a.cfg.Dynamic(c.Config.Raw)
		if err != nil {
			out = append(out, err.Error())
		}
		out = append(out, settings.Notices...)
		if settings.Postgres.UseSlots {
			out = append(out, ha.SharedSlots(c.Members)...)
		}
	}
	if l := c.Leader; l != nil && !isMember(c, l.Name) {
		out = append(out, fmt.Sprintf(
			"the leader key names %s, which is not a member: the others wait until the key expires", l.Name))
	}
	for _, m := range c.Members {
		if m.Data.TanistWatchdog == dcs.WatchdogFailed {
			out = append(out, m.Name+" must have a watchdog and cannot arm it: it does not lead (explain says why)")
		}
	}
	for _, m := range c.Members {
		switch {
		case m.Data.TanistOutdated != "":
			out = append(out, m.Name+" does not show what the leader has: "+m.Data.TanistOutdated)
		case m.Data.TanistPaused:
			out = append(out,
				"somebody has paused the replay on "+m.Name+"; resume it with SELECT pg_wal_replay_resume()")
		}
	}
	for _, m := range c.Members {
		out = append(out, memberNotices(m)...)
	}
	if slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Data.PendingRestart && m.Data.Tanist != "" }) {
		out = append(out, "a restart is pending: tanistctl config diff shows where each value is from")
	}
	out = append(out, omittedSettingNotices(c.Members)...)
	if others := patroniMembers(c); len(others) > 0 {
		out = append(out, "run by Patroni: "+strings.Join(others, ", ")+
			"; what tanist guarantees holds for the terms that tanist members lead")
	}
	return append(out, c.Problems...)
}

// memberNotices returns the problems that a member has published in its key.
func memberNotices(m dcs.Member) []string {
	var out []string
	if why := m.Data.TanistLockedOut; why != "" {
		out = append(out, "the server of "+m.Name+" rejects its agent's connections: "+why)
	}
	if m.Data.TanistCopy != "" {
		out = append(out, "copy of the data to "+m.Name+": "+m.Data.TanistCopy)
	}
	if m.Data.TanistAils != "" {
		out = append(out, "the server of "+m.Name+" is unhealthy: "+m.Data.TanistAils)
	}
	if m.Data.TanistUnarchived != "" {
		out = append(out, "WAL of "+m.Name+" was not archived: "+m.Data.TanistUnarchived)
	}
	if m.Data.TanistSlots != "" {
		out = append(out, strings.Split(m.Data.TanistSlots, "\n")...)
	}
	if m.Data.TanistStandbys != "" {
		out = append(out, m.Data.TanistStandbys)
	}
	if who := m.Data.TanistEarly; who != "" {
		out = append(out, ha.EarlyCommits+who)
	}
	if m.Data.TanistUnfenced {
		out = append(out,
			m.Name+" is unfenced: if its agent dies or hangs, its server stays writable after another one is promoted")
	}
	return out
}

// omittedSettingNotices returns the members' notices about settings that they left out. Members
// with the same notice share one line.
func omittedSettingNotices(members []dcs.Member) []string {
	names, order := map[string][]string{}, []string(nil)
	for _, m := range members {
		why := m.Data.TanistLeftOut
		if why != "" && names[why] == nil {
			order = append(order, why)
		}
		names[why] = append(names[why], m.Name)
	}
	var out []string
	for _, why := range order {
		out = append(out, strings.Join(names[why], ", ")+": "+why)
	}
	return out
}

func isMember(c dcs.Cluster, name string) bool {
	for _, m := range c.Members {
		if m.Name == name {
			return true
		}
	}
	return false
}

// patroniMembers lists the members that Patroni runs, if the cluster has other members too.
func patroniMembers(c dcs.Cluster) []string {
	var others []string
	for _, m := range c.Members {
		if m.Data.Tanist == "" && m.Data.Version != "" {
			others = append(others, m.Name)
		}
	}
	if len(others) == len(c.Members) {
		return nil // tanist's guarantees are not expected of a pure Patroni cluster
	}
	return others
}
