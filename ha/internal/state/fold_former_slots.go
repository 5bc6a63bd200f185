package state

import "github.com/tanist-ha/tanist/dcs"

// FormerSlot is what /status said of a logical slot before the store was wiped or restored.
type FormerSlot struct {
	SystemID string // of the cluster that had the slot
	Position uint64
}

// foldFormerSlots remembers the logical slots that the store has forgotten, because a leader that
// lacks one would otherwise create it again. It forgets a slot when /status names it again, or the
// configuration does not. before is the previous read.
func foldFormerSlots(v *View, before *dcs.Cluster, isRestored bool) {
	var kept map[string]FormerSlot
	for _, s := range v.Settings.Slots.Permanent {
		f := v.Internal.FormerSlots[s.Name]
		if at := publishedSlotPosition(&before.Status, s.Name); isRestored && at != 0 && before.Initialize != nil {
			f = FormerSlot{SystemID: before.Initialize.SystemID, Position: at}
		}
		if f.Position == 0 || s.Physical() || publishedSlotPosition(&v.Store.Cluster.Status, s.Name) != 0 {
			continue
		}
		if kept == nil {
			kept = map[string]FormerSlot{}
		}
		kept[s.Name] = f
	}
	v.Internal.FormerSlots = kept
}
