package state

import "github.com/tanist-ha/tanist/postgres"

// foldClusterRole notes that the cluster of this leader is demoted or promoted.
func foldClusterRole(v *View, standby bool) {
	switch {
	case !v.HoldsKey() || standby == v.Settings.StandbyCluster:
	case standby: // a rewind may take the server back to an older timeline
		v.Lease.Spent = max(v.Lease.Timeline, postgres.Timeline(v.Store.Cluster.Reserved.Timeline))
	default:
		v.Lease.Reserves = reserveTries
	}
}
