package state

import (
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// A logical slot that the next leader lacks is lost, and its consumer must start over. So each
// hand-over prefers a standby that has the slots. A switchover demands one, unless the operator
// insists.

// SurvivingSlotNames are the names of [View.SurvivingSlots], as last published if the server does
// not respond.
func (v *View) SurvivingSlotNames() []string {
	if v.Local.Obs.SQL == nil {
		return takeover.PublishedSlots(v.Store.Cluster.Status)
	}
	var names []string
	for _, s := range v.SurvivingSlots() {
		names = append(names, s.Name)
	}
	return names
}

// SwitchoverNeedsSlots reports whether f is an operator's switchover that must keep all logical
// slots. A leader that hands over by its own decision is never refused.
func (v *View) SwitchoverNeedsSlots(f *dcs.Failover) bool {
	return f != nil && f == v.Store.Cluster.Failover && f.Leader != "" && !f.AllowSlotLoss
}

// recordHandoverSlots stores the slots when a hand-over begins: a stopped server cannot be queried.
func recordHandoverSlots(v *View, h *Handover) {
	h.Slots = JoinNames(v.SurvivingSlotNames())
	h.NeedsSlots = h.Slots != "" && h.Request != 0 && v.SwitchoverNeedsSlots(v.Store.Cluster.Failover)
}

// SlotsLostWith counts the slots that are lost if the hand-over goes to a member, by its last
// answer.
func (v *View) SlotsLostWith(member string) int {
	h := v.Handover
	if h == nil || h.Slots == "" {
		return 0
	}
	answer := v.Peers[member].Answer
	return len(takeover.MissingSlots(&answer, strings.Split(h.Slots, ",")))
}

// successorHasSlots reports whether the responding member has the slots that the hand-over needs.
func successorHasSlots(v *View, a *PeerAnswer) bool {
	h := v.Handover
	return h == nil || !h.NeedsSlots || len(takeover.MissingSlots(a, strings.Split(h.Slots, ","))) == 0
}
