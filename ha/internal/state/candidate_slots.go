package state

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
)

// A logical slot that the next leader lacks is lost, and its consumer must start over. So each
// hand-over prefers a standby that has the slots. A switchover demands one, unless the operator
// insists.

// MissingSlots lists the logical slots that would be lost if the member led, by what the leader has
// last published. It is empty if the member has not reported its slots.
func (c Candidate) MissingSlots() []string {
	if c.Cluster == nil || c.Answer == nil {
		return nil
	}
	return SlotsMissingOn(c.Answer, markedSlots(c.Cluster.Status))
}

// SlotsMissingOn lists those of the slots that the member is known not to have.
func SlotsMissingOn(a *PeerAnswer, slots []string) []string {
	if a.LogicalSlots == nil {
		return nil
	}
	return slices.DeleteFunc(slots, func(name string) bool { return slices.Contains(a.LogicalSlots, name) })
}

// SurvivingSlotNames are the names of [View.SurvivingSlots], as last published if the server does
// not respond.
func (v *View) SurvivingSlotNames() []string {
	if v.Local.Obs.SQL == nil {
		return markedSlots(v.Store.Cluster.Status)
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
	return len(SlotsMissingOn(&answer, strings.Split(h.Slots, ",")))
}

// successorHasSlots reports whether the responding member has the slots that the hand-over needs.
func successorHasSlots(v *View, a *PeerAnswer) bool {
	h := v.Handover
	return h == nil || !h.NeedsSlots || len(SlotsMissingOn(a, strings.Split(h.Slots, ","))) == 0
}
