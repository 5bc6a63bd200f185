// Package slotroom checks that max_replication_slots has room for the slots of a cluster. Without
// room a standby cannot stream, and a server that has more slots than that does not start.
package slotroom

import (
	"fmt"
	"strconv"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

const limitParameter = "max_replication_slots"

// Need is what the leader of a cluster needs.
type Need struct {
	Permanent int // configured slots that no member streams through
	Standbys  int // one slot each; at least one standby is expected
	Limit     int // max_replication_slots
}

// Of counts the slots of a cluster with these members.
func Of(s ha.Settings, members []string) Need {
	limit, err := strconv.Atoi(s.Postgres.Controlled[limitParameter])
	if err != nil || !s.Postgres.UseSlots {
		return Need{}
	}
	ofMember := map[string]bool{}
	for _, name := range members {
		ofMember[postgres.SlotName(name)] = true
	}
	n := Need{Standbys: max(len(ofMember)-1, 1), Limit: limit}
	for _, p := range s.Slots.Permanent {
		here := p.ClusterType == "" || (p.ClusterType == "standby") == s.StandbyCluster
		if here && !ofMember[p.Name] && (p.Physical() || !s.StandbyCluster) {
			n.Permanent++
		}
	}
	return n
}

// Lack is the number of slots that do not fit. It is negative if some are free.
func (n Need) Lack() int { return n.Permanent + n.Standbys - n.Limit }

// String says what is needed.
func (n Need) String() string {
	return fmt.Sprintf("%d permanent slots and %d for standbys need %d replication slots, and %s is %d",
		n.Permanent, n.Standbys, n.Permanent+n.Standbys, limitParameter, n.Limit)
}

// Hint says how to make the slots fit.
func (n Need) Hint() string {
	return fmt.Sprintf("raise %s to %d at least, which includes one for a base backup",
		limitParameter, n.Permanent+n.Standbys+1)
}

// CheckChange refuses a change of the dynamic configuration after which the slots do not fit. A
// shortage that is already in old does not block other changes. inForce are the settings that
// result from old.
func CheckChange(old, next []byte, inForce ha.Settings, members []dcs.Member) error {
	base := ha.DefaultSettings()
	limit := inForce.Postgres.Controlled[limitParameter]
	if s, err := ha.Merge(base, old); err == nil && limit != "" && limit != s.Postgres.Controlled[limitParameter] {
		base = inForce // the settings come from an embedding program, not from the store
	}
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	s, err := ha.Merge(base, next)
	if after := Of(s, names); err == nil && after.Lack() > max(Of(inForce, names).Lack(), 0) {
		return fmt.Errorf("slots: %s; %s", after, after.Hint())
	}
	return nil // the caller's other checks refuse an invalid document
}
