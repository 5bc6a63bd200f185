package operate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby's shared memory settings must not be lower than those of the primary whose WAL it
// replays. So if a setting is lowered, a standby keeps starting with the old value until the
// primary runs with the new one. If a setting is raised, the standby needs it before the primary
// does, or its replay stops.

// restartPhase is one part of a rolling restart.
type restartPhase struct {
	members []dcs.Member // restarted one after the other, the leader last
	inPlace bool         // the leader does not hand over
}

// planPhases returns the order in which the members are restarted, and the reason if it is not the
// usual one.
func planPhases(c dcs.Cluster, members []dcs.Member) (phases []restartPhase, why string) {
	leader := c.LeaderName()
	lowered, raised := sharedMemoryChanges(c, leader)
	// In a standby cluster every member is a standby.
	if len(lowered) == 0 || overview.SettingsOf(c.Config).StandbyCluster {
		return []restartPhase{{members: members}}, ""
	}
	why = strings.Join(lowered, ", ") + ": lowered, and a standby can apply a lower value only after its leader has"
	others := slices.DeleteFunc(slices.Clone(members), func(m dcs.Member) bool { return m.Name == leader })
	if len(others) == len(members) {
		why = fmt.Sprintf("%s. Their restart does not apply these settings until %s is restarted, too", why, leader)
		return []restartPhase{{members: members}}, why
	}
	why += fmt.Sprintf(". So %s is restarted before them and stays the leader: writes are unavailable meanwhile",
		leader)
	if len(others) > 0 && len(raised) > 0 {
		phases = append(phases, restartPhase{members: others})
		why += fmt.Sprintf(
			". %s: raised, and a standby needs a higher value before its leader, so the standbys are restarted twice",
			strings.Join(raised, ", "))
	}
	first := slices.DeleteFunc(slices.Clone(members), func(m dcs.Member) bool { return m.Name != leader })
	phases = append(phases, restartPhase{members: first, inPlace: true})
	if len(others) > 0 {
		phases = append(phases, restartPhase{members: others})
	}
	return phases, why
}

// sharedMemoryChanges lists the shared memory settings that a restart of the member would lower,
// and those that it would raise.
func sharedMemoryChanges(c dcs.Cluster, name string) (lowered, raised []string) {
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

// remainingMembers lists the members that are still to be restarted, each once.
func remainingMembers(phases []restartPhase) (all []dcs.Member) {
	for _, p := range phases {
		for _, m := range p.members {
			if !slices.ContainsFunc(all, func(o dcs.Member) bool { return o.Name == m.Name }) {
				all = append(all, m)
			}
		}
	}
	return all
}
