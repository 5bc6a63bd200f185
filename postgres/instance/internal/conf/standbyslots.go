package conf

import "github.com/tanist-ha/tanist/postgres"

// standbySlots is the setting that says for which standbys logical failover slots wait.
const standbySlots = "synchronized_standby_slots"

// defaults are the settings that stand before the include line of postgresql.conf. A later line
// overrules an earlier one, so a user's own value wins wherever it is set.
func (cf *Files) defaults(s postgres.Settings, isStandby bool) map[string]string {
	all := map[string]string{}
	if cf.Data.Major() >= 17 && s.StandbySlots != "" {
		all[standbySlots] = s.StandbySlots
	}
	// Removing this line needs a restart, although it has the default value. Until then, each
	// reload of a promoted server would log that the file contains errors.
	if written, _ := cf.readConf(); !isStandby && written[targetTimeline] == "latest" && cf.Running() {
		all[targetTimeline] = "latest"
	}
	return all
}

const targetTimeline = "recovery_target_timeline"
