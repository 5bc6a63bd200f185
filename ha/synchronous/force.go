package synchronous

import "github.com/tanist-ha/tanist/postgres"

// InForce reports whether the senders of all standbys use a list that the server was told of. since is the position of a record that was
// written after a new session had shown the list: the postmaster had passed it on by then, and a sender that hears that its standby has
// flushed the record has read the list before. A standby that has left the list is counted by the others until its own sender knows.
//
// It says nothing of the checkpointer, which has to know that commits wait where there was no list before.
func InForce(names postgres.SyncNames, senders []postgres.Sender, since postgres.LSN) bool {
	listed := groupOf(names).names
	for _, s := range senders {
		named := listed.Has(s.Application)
		if named != (s.SyncPriority > 0) || named && s.State == "streaming" && s.Flush < since {
			return false
		}
	}
	return true
}

// Confirmed are the standbys that have flushed the WAL up to some position, as [State] asks for.
func Confirmed(senders []postgres.Sender, upTo postgres.LSN) (n Names) {
	for _, s := range rowsOf(senders) {
		if s.Flush >= upTo {
			n = n.With(s.Application)
		}
	}
	return n
}
