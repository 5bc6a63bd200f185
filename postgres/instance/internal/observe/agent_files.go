package observe

import (
	"context"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// Files that the agent wrote once may be deleted or changed later, by an operator or a cleaner of
// temporary files. So each observation checks them.

// ensureAgentFiles restores the agent's files outside the data directory. It runs as part of the
// disk read.
func (e *Observer) ensureAgentFiles() {
	if e.Server.Running() == nil { // a server stays in the folder that it was started in
		e.Data.Resolve()
	}
	for _, file := range []struct {
		name string
		keep func() (lost bool, err error)
	}{
		{"lock file", e.Data.EnsureLock},
		{"password file", e.LocalConn.Roles.EnsurePassFile},
		{"record of replication slots", e.Slots.EnsureFile},
	} {
		lost, err := file.keep()
		switch {
		case err != nil && !e.restoreFailed[file.name]:
			e.Log.Warn("the "+file.name+" was deleted or changed, and cannot be restored", "error", err)
		case err == nil && lost:
			e.Log.Warn("the " + file.name + " was deleted or changed, and is restored")
		}
		e.restoreFailed[file.name] = err != nil
	}
}

// upstreamChanged reports whether a standby without a WAL receiver uses another primary_conninfo or
// slot than it was given. e.mu is held, and the facts query has just succeeded.
func (e *Observer) upstreamChanged(ctx context.Context, f *postgres.SQLFacts) bool {
	_, want := e.Conf.Current()
	if f.Receiver != nil || want.Conninfo == "" {
		return false
	}
	rows, err := e.conn.Query(ctx, "SELECT current_setting('primary_conninfo'), current_setting('primary_slot_name')")
	if err != nil || len(rows) != 1 {
		e.Log.Debug("could not query the standby's upstream", "error", err)
		return false
	}
	got := &sqlresult.Row{Cols: rows[0]}
	return got.Text() != want.Conninfo || got.Text() != want.Slot
}
