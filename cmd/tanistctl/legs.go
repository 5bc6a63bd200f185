package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby must not have less room in shared memory than the primary whose log it replays. So it
// starts with the old value of a setting that was lowered until its primary runs with the new one;
// and one that was raised it needs before its primary has it, or its replay stops.

// leg is a part of a rolling restart.
type leg struct {
	members []dcs.Member // one after the other, who leads last
	inPlace bool         // the leader does not hand over
}

// legsOf says in which order the members are restarted, and why it is not the usual one.
func legsOf(c dcs.Cluster, members []dcs.Member) (legs []leg, why string) {
	leader := leaderOf(c)
	lowered, raised := roomChanges(c, leader)
	// there all of them are standbys of another cluster
	if len(lowered) == 0 || overview.ModeOf(c.Config).StandbyCluster {
		return []leg{{members: members}}, ""
	}
	why = strings.Join(lowered, ", ") + ": lowered, which standbys apply only after their leader"
	others := slices.DeleteFunc(slices.Clone(members), func(m dcs.Member) bool { return m.Name == leader })
	if len(others) == len(members) {
		return []leg{{members: members}}, fmt.Sprintf("%s. Their restart changes nothing there until %s is restarted, too", why, leader)
	}
	why += fmt.Sprintf(". So %s is restarted before them and stays the leader: writes are unavailable meanwhile", leader)
	if len(others) > 0 && len(raised) > 0 {
		legs = append(legs, leg{members: others})
		why += fmt.Sprintf(". %s: raised, which standbys need before their leader: they are restarted twice", strings.Join(raised, ", "))
	}
	first := slices.DeleteFunc(slices.Clone(members), func(m dcs.Member) bool { return m.Name != leader })
	legs = append(legs, leg{members: first, inPlace: true})
	if len(others) > 0 {
		legs = append(legs, leg{members: others})
	}
	return legs, why
}

// roomChanges lists the settings for the size of shared memory that a restart of the member would
// lower, and those that it would raise.
func roomChanges(c dcs.Cluster, name string) (lowered, raised []string) {
	at := slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })
	if at < 0 {
		return nil, nil
	}
	sizes := (&postgres.Control{}).SharedMemory()
	for setting, change := range c.Members[at].Data.PendingRestartReason {
		old, err1 := strconv.Atoi(change.OldValue)
		next, err2 := strconv.Atoi(change.NewValue)
		switch _, sized := sizes[setting]; {
		case !sized || err1 != nil || err2 != nil:
		case next < old:
			lowered = append(lowered, setting)
		default:
			raised = append(raised, setting)
		}
	}
	slices.Sort(lowered)
	slices.Sort(raised)
	return lowered, raised
}

// membersOf lists who is still to be restarted, each once.
func membersOf(legs []leg) (all []dcs.Member) {
	for _, l := range legs {
		for _, m := range l.members {
			if !slices.ContainsFunc(all, func(o dcs.Member) bool { return o.Name == m.Name }) {
				all = append(all, m)
			}
		}
	}
	return all
}
