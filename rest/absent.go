package rest

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// absentTimeout bounds the poll of members that are gone. Usually none of them responds.
const absentTimeout = 1500 * time.Millisecond

// pollAbsent polls the agents of members whose keys are gone.
func (h *Handler) pollAbsent(ctx context.Context, gone []ha.Absent) []ha.Absent {
	if len(gone) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, absentTimeout)
	defer cancel()
	gone = slices.Clone(gone) // do not modify the node's own list
	members := make([]dcs.Member, len(gone))
	for i, g := range gone {
		members[i] = dcs.Member{Name: g.Name, Data: g.Last}
	}
	for i, a := range h.Peers.Poll(ctx, members) {
		gone[i].Answer, gone[i].Reachable = a.Account(), a.Reachable
	}
	return gone
}

// remembered returns the members of an earlier run of the agent.
func (h *Handler) remembered() map[string]string {
	if h.Remembered == nil {
		return nil
	}
	return h.Remembered()
}
