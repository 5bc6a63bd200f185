package state

import "github.com/tanist-ha/tanist/dcs"

// CurrentUpgrade is the record of the upgrade that gave the cluster its system identifier, or nil.
func (v *View) CurrentUpgrade() *dcs.Upgrade {
	if u := v.Store.Cluster.Upgrade; u != nil && u.SystemID == v.SystemID() {
		return u
	}
	return nil
}

// FormerDataOrigin says where our data directory is from, if the last upgrade has replaced it. It
// is empty otherwise.
func (v *View) FormerDataOrigin() string {
	switch u := v.CurrentUpgrade(); {
	case u == nil || !v.HasData() || v.LocalSystemID() != u.Former.SystemID:
		return ""
	case u.Rollback:
		return "of a major upgrade that was rolled back"
	}
	return "from before the major upgrade"
}
