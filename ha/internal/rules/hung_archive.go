package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// The archive is often lost together with the leader's host, and restore_command then hangs. A
// member does without it only if another source is proven to have what it needs.

// HasAllCommits reports whether this node, which is about to request the leader key, is proven to
// have every acknowledged commit: the last leader has handed over to it, or the rollback of an
// upgrade or the election by /sync has chosen it. That says nothing of the source of a standby
// cluster, and a /sync that a backup has brought back proves nothing.
func HasAllCommits(now time.Time, v *state.View) bool {
	f := v.Store.Cluster.Failover
	isForced, key := f != nil && f.Leader == "" && f.Candidate == v.Self.Name, v.SyncKey()
	isVoter := key.Voters.Has(v.Self.Name) && (key.Quorum == 0 || !isForced) // nobody counts votes then
	return isHeir(now, v) || leadsFirstAfterUpgradeRollback(v) ||
		!v.Settings.StandbyCluster && isVoter && v.Internal.Data.Replaced == "" && !v.StoreChanged()
}

// isHeir reports whether the last primary has handed over to this node, which has all its WAL.
func isHeir(now time.Time, v *state.View) bool {
	last := v.Vacancy.Last
	return !v.Settings.StandbyCluster && last != nil && last.Data.TanistHeir == v.Self.Name &&
		isHandoverComplete(now, v)
}

// hasAllWAL reports whether the archive can have no WAL that our promotion needs.
func hasAllWAL(v *state.View) bool {
	return v.Succession.Internal.IsHeir && v.Succession.Internal.HasAllCommits
}

// skipArchiveAfter is how long a promotion waits for one file of the archive; 0 for ever.
func skipArchiveAfter(v *state.View) time.Duration {
	if v.Succession.Internal.HasAllCommits {
		return v.Settings.HandoverTimeout
	}
	return 0
}
