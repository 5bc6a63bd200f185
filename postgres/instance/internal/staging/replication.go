package staging

import (
	"context"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
)

// replicationQuery leaves out base backups, and the temporary slots of them and of table copies.
const replicationQuery = `SELECT coalesce(slot_type, 'physical'), coalesce(slot_name::text, ''),
		coalesce(application_name, ''), coalesce(pg_catalog.host(client_addr), '')
	FROM pg_catalog.pg_replication_slots FULL JOIN pg_catalog.pg_stat_replication ON pid = active_pid
	WHERE temporary IS NOT TRUE AND state IS DISTINCT FROM 'backup'
	UNION ALL SELECT 'subscription', subname::text, '', '' FROM pg_catalog.pg_subscription ORDER BY 1, 2, 3`

// Replication implements restore.Service.
func (s *Stager) Replication(ctx context.Context) *restore.Replication {
	return replicationOf(s.LocalConn.Query(ctx, replicationQuery))
}

// replicationOf reads the result of replicationQuery.
func replicationOf(rows [][]*string, err error) *restore.Replication {
	var r restore.Replication
	if err != nil {
		r.Problem = redact.Text(err.Error())
	}
	for _, row := range rows {
		if kind, name := *row[0], *row[1]; kind == "subscription" {
			r.Subscriptions = append(r.Subscriptions, name)
		} else {
			r.Consumers = append(r.Consumers,
				restore.Consumer{Slot: name, IsLogical: kind == "logical", Application: *row[2], Address: *row[3]})
		}
	}
	return &r
}
