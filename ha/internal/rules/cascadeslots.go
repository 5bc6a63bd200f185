package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// followsMemberKeys reports whether an unused slot here advances by the position in a member key.
func followsMemberKeys(v *state.View) bool {
	sql := v.Local.Obs.SQL
	return sql != nil &&
		slices.ContainsFunc(sql.Slots, func(s postgres.Slot) bool { return v.FollowedMember(s) != nil })
}

// slotShortage names the members for which this server has no slot, and no room for one.
func slotShortage(v *state.View) string {
	sql, limit := v.Local.Obs.SQL, v.SlotLimit()
	if !v.KeepsAllSlots() || limit == 0 || len(sql.Slots)+1 < limit {
		return ""
	}
	var names []string
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !state.NeverStreams(m) && sql.Slot(postgres.SlotName(m.Name)) == nil {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s keeps no WAL for %s: raise max_replication_slots from %d to %d at least",
		v.Self.Name, strings.Join(names, ", "), limit, len(sql.Slots)+len(names)+1)
}
