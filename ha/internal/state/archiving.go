package state

import "github.com/tanist-ha/tanist/postgres"

// What is known of WAL files that a former primary has left unarchived. The rule follow.archive
// archives them.

// ArchiveTooSlow is the cause with which archiving is cancelled for good.
const ArchiveTooSlow = "five minutes were not enough to archive what is left"

// StandbysArchive reports whether our server archives as a standby, too.
func (v *View) StandbysArchive() bool {
	return v.Settings.Postgres.Parameter(postgres.RoleReplica, "archive_mode") == "always"
}

// TriedArchiving reports whether archiving was tried since the server last ran or, if it runs,
// under this leader.
func (v *View) TriedArchiving() bool {
	l := v.LastResult(postgres.TaskArchive)
	return v.Local.Archived || v.IsRunning() && l != nil && l.At.After(v.Rejoin.Since)
}

// RejoinsWithoutRestart reports whether a standby that was started without an upstream is about to
// follow the leader. Of an adopted server we know only that it has received nothing since its
// start.
func (v *View) RejoinsWithoutRestart() bool {
	l := &v.Local
	if l.NotStreaming.IsZero() || !v.NeedsNewUpstream() || v.LineageVerdict().Divergence != postgres.DivergenceNone {
		return false
	}
	if l.UpstreamSet {
		return l.Upstream == nil
	}
	return l.Obs.SQL.Received == 0 && !v.Settings.Tags.NoStream
}
