package handover

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/slotloss"
)

// LacksSlots says why a switchover that must keep all logical slots cannot go to the member that
// gave this answer; "": it can.
func LacksSlots(c dcs.Cluster, answer ha.PeerAnswer) string {
	return slotloss.Refusal(ha.CandidateIn(&c, nil, &answer).MissingSlots())
}
