package rest

import (
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// logicalSlots names the logical slots that a consumer could use here. An empty list says that
// there are none; nil leaves the field out in a cluster that cannot have any. A leader keeps
// its slots after wal_level is lowered.
func logicalSlots(st *ha.Status, sql *postgres.SQLFacts) []string {
	var names []string
	if st.Settings.Postgres.Controlled["wal_level"] == "logical" ||
		len(takeover.PublishedSlots(st.Cluster.Status)) > 0 {
		names = []string{}
	}
	for _, s := range sql.Slots {
		if !s.Physical && !s.Lost() && !(sql.InRecovery && takeover.DiffersInPhases(st.Cluster.Status, s)) {
			names = append(names, s.Name)
		}
	}
	return names
}
