package rules

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// formatSyncNames turns a list of members into a value of synchronous_standby_names.
func formatSyncNames(v *state.View, list postgres.SyncNames) string {
	list.Names = slices.Clone(list.Names)
	for i, member := range list.Names {
		list.Names[i] = v.ApplicationName(member)
	}
	return list.String()
}

// syncNamesToMembers is the reverse of formatSyncNames. An entry that matches no member or voter,
// or several, gets a name that no voter can have: /sync must not rely on what is acknowledged under
// it.
func syncNamesToMembers(v *state.View, list postgres.SyncNames, voters synchronous.Names) postgres.SyncNames {
	known := slices.Clone([]string(voters))
	for i := range v.Store.Cluster.Members {
		known = append(known, v.Store.Cluster.Members[i].Name)
	}
	list.Names = slices.Clone(list.Names)
	for i, entry := range list.Names {
		matches := slices.Compact(slices.DeleteFunc(slices.Clone(known), func(member string) bool {
			return !strings.EqualFold(v.ApplicationName(member), entry)
		}))
		switch {
		case entry == "*" || entry == synchronous.Nobody:
		case len(matches) == 1:
			list.Names[i] = matches[0]
		default:
			list.Names[i] = entry + ",unknown"
		}
	}
	return list
}
