package synchronous

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// InForce reports whether the WAL senders use a list that was set on the server. A standby that
// has left the list is counted by the others until its own sender knows. A sender without a flush
// position, as that of a base backup, does not matter: PostgreSQL does not count it.
//
// The senders of listed standbys must also know the new number. One proof is since, the position of
// a record that was written after a new session had shown the list: a sender whose standby has
// flushed that record has read the list. A caller that has the other proof,
// postgres.SQLFacts.SyncSettled, passes 0, and so waits for no standby that is slow or cut off.
//
// It says nothing of the checkpointer, which has to know that commits wait where there was no list
// before.
func InForce(names postgres.SyncNames, senders []postgres.Sender, since postgres.LSN) bool {
	listed, anybody := NamesOf(names.Names...), slices.Contains(names.Names, "*")
	for _, s := range senders {
		if s.Flush == 0 {
			continue
		}
		named := anybody || listed.Has(s.Application)
		if named != (s.SyncPriority > 0) || named && s.State == "streaming" && s.Flush < since {
			return false
		}
	}
	return true
}

// Confirmed are the standbys that have flushed the WAL up to some position, as [State] asks for.
func Confirmed(senders []postgres.Sender, upTo postgres.LSN) (n Names) {
	for _, s := range streamingSenders(senders) {
		if s.Flush >= upTo {
			n = n.With(s.Application)
		}
	}
	return n
}
