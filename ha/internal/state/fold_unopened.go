package state

import "time"

// foldUnopened lets the facts of a standby that admits nobody count as SQL facts while it has no
// server to stream from: no WAL will come that opens it, so it has to take part in the election
// (safety 3.10). They say nothing about a stream, so they must not count under another leader.
func foldUnopened(now time.Time, v *View) {
	switch o := &v.Local.Obs; {
	case o.Unopened == nil:
	case o.Postmaster == nil:
		o.Unopened = nil
	case v.OtherLeader() != nil || v.AcceptedLeader() != nil || v.IsStandbyLeader():
		o.SQL = nil
	case v.Settings.StandbyCluster && v.Before(now, v.Vacancy.Since.Add(2*v.LongestTTL(now))):
		o.SQL = nil // no promotion opens a standby leader, and nobody can stream from it
	default:
		o.SQL = o.Unopened
	}
}
