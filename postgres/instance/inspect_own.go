package instance

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// siblingTimeout keeps a member that is down from using up the time of the whole check.
const siblingTimeout = time.Second

// checkOtherCluster fails if conn leads to the local server, or to one of siblings. Two sites may
// have the same system identifier and scope, and a proxy hides the address. So the server is marked
// with a slot, which keeps no WAL and ends with conn, and ours are searched for that mark.
func (s inspector) checkOtherCluster(ctx context.Context, conn postgres.Conn, siblings []postgres.Upstream) error {
	rows, err := conn.Query(ctx, "SHOW cluster_name")
	if err != nil {
		return fmt.Errorf("read its cluster_name: %w", err)
	}
	if len(rows) == 1 && len(rows[0]) == 1 && rows[0][0] != nil && *rows[0][0] != s.i.conf.ClusterName() {
		return nil
	}
	mark := "tanist_mark_" + strings.ToLower(rand.Text())
	if err := createMark(ctx, conn, mark); err != nil {
		return fmt.Errorf("create a temporary slot, to tell it from the servers of this cluster: %w", err)
	}
	rows, err = s.Query(ctx, "SELECT 1 FROM pg_catalog.pg_replication_slots WHERE slot_name = '"+mark+"'")
	if err != nil {
		return fmt.Errorf("compare it with the local server: %w", err)
	}
	if len(rows) > 0 || s.anyHasMark(ctx, siblings, mark) {
		return inspection.ErrOwnServer
	}
	return nil
}

// anyHasMark tries to create the slot again: PostgreSQL 14 has no replication command that reads
// one. A server that takes no login is not the one that has just taken ours.
func (s inspector) anyHasMark(ctx context.Context, servers []postgres.Upstream, mark string) bool {
	ctx, cancel := context.WithTimeout(ctx, siblingTimeout)
	defer cancel()
	codes := make([]string, len(servers))
	var all sync.WaitGroup
	for i := range servers {
		all.Go(func() {
			if conn, err := s.i.openUpstream(ctx, &servers[i]); err == nil {
				defer sqlresult.Close(conn)
				codes[i] = sqlresult.Code(createMark(ctx, conn, mark))
			}
		})
	}
	all.Wait()
	return slices.Contains(codes, postgres.CodeDuplicateObject)
}

func createMark(ctx context.Context, conn postgres.Conn, mark string) error {
	_, err := conn.Query(ctx, "CREATE_REPLICATION_SLOT "+mark+" TEMPORARY PHYSICAL")
	return err
}
