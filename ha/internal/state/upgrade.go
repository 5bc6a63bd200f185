package state

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// CurrentUpgrade is the record of the upgrade that gave the cluster its system identifier, or nil.
func (v *View) CurrentUpgrade() *dcs.Upgrade { return v.Store.Cluster.CurrentUpgrade() }

// ManagedUpgrade is CurrentUpgrade if the agents switch the data directories (safety 22), else nil.
func (v *View) ManagedUpgrade() *dcs.Upgrade {
	if u := v.CurrentUpgrade(); u != nil && u.ID != "" {
		return u
	}
	return nil
}

// Keeper names the member that stays on its data from before the upgrade, or is empty.
func (v *View) Keeper() string {
	if u := v.ManagedUpgrade(); u != nil && !u.Finished {
		return u.Keeper
	}
	return ""
}

// isAbsentKeepersSlot reports whether a slot would keep WAL for a Keeper whose member key is gone.
// One that is present publishes nostream for as long as it has its former data.
func (v *View) isAbsentKeepersSlot(slot string) bool {
	keeper := v.Keeper()
	return keeper != "" && slot == postgres.SlotName(keeper) && v.Store.Cluster.Member(keeper) == nil
}

// KeepsFormerData reports whether this member is the Keeper, and still has those data.
func (v *View) KeepsFormerData() bool { return v.Keeper() == v.Self.Name && v.FormerDataOrigin() != "" }

// IsStaged reports whether an upgrade may have disabled our data directory.
func (v *View) IsStaged() bool {
	s := v.Local.Obs.Upgrade
	return s != nil && s.Stage != postgres.UpgradeChecked
}

// HasBuilt reports whether the new directory of the upgrade with that ID waits for its switch.
func (v *View) HasBuilt(id string) bool {
	s := v.Local.Obs.Upgrade
	return s != nil && s.ID == id && s.Stage == postgres.UpgradeBuilt
}

// RunsUpgradeStep reports whether the task in progress is that step of an upgrade.
func (v *View) RunsUpgradeStep(step postgres.UpgradeStep) bool {
	return v.Task != nil && v.Task.Task.Upgrade != nil && v.Task.Task.Upgrade.Step == step
}

// MustSwitchVersion reports whether the data directory is not yet that of the last ManagedUpgrade.
func (v *View) MustSwitchVersion() bool {
	u := v.ManagedUpgrade()
	return u != nil && (v.HasBuilt(u.ID) || v.FormerDataOrigin() != "")
}

// isReplacedBy reports whether the cluster had that system identifier at some time before u, and
// has another one since.
func isReplacedBy(u *dcs.Upgrade, systemID string) bool {
	wasEarlier := systemID != "" && slices.Contains(strings.Split(u.Former.Earlier, ","), systemID)
	return systemID == u.Former.SystemID || wasEarlier && systemID != u.SystemID
}

// FormerDataOrigin says where our data directory is from, if the last upgrade has replaced it. It
// is empty otherwise.
func (v *View) FormerDataOrigin() string {
	switch u := v.CurrentUpgrade(); {
	case u == nil || !v.HasData() || !isReplacedBy(u, v.LocalSystemID()):
		return ""
	case u.Rollback:
		return "of a major upgrade that was rolled back"
	}
	return "from before the major upgrade"
}
