package rules

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/report"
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

// ChangesSync reports whether a leader changes its synchronous standbys, or /sync. That is logged.
func ChangesSync(v *state.View, do []state.Action) bool {
	return v.HoldsKey() && slices.ContainsFunc(do, func(a state.Action) bool {
		_, names := a.(state.SetSyncNames)
		_, key := a.(state.WriteSync)
		return names || key
	})
}

// isAsyncFallbackExpected reports whether it is normal that commits stop waiting in synchronous
// mode: after a promotion, when strict mode ends, and when a standby has asked to be released.
func isAsyncFallbackExpected(v *state.View) bool {
	promotion := v.LastResult(postgres.TaskPromote)
	expected := promotion != nil && v.Local.Sent.Sub(promotion.At) < report.BlockedCommitsGrace
	names, _ := postgres.ParseSyncNames(v.Sync.Value) // the server has accepted this value
	for _, name := range syncNamesToMembers(v, names, nil).Names {
		m := v.Store.Cluster.Member(name)
		expected = expected || name == synchronous.Nobody || m != nil && state.SyncMember(&v.Settings.Sync, m).Never
	}
	return expected
}
