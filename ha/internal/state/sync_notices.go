package state

import "github.com/tanist-ha/tanist/postgres"

// missingStandbys is how many more working standbys synchronous_standby_names asks for.
func missingStandbys(v *View) int {
	names, _ := postgres.ParseSyncNames(v.Local.Obs.SQL.SynchronousStandbyNames) // the server has taken it
	if names.Num == 0 {
		return 0
	}
	for _, s := range v.MemberSenders() {
		if IsSynchronousSender(s) && !IsStalled(v.Standbys[s.Application], v.Local.Sent) {
			names.Num--
		}
	}
	return names.Num
}
