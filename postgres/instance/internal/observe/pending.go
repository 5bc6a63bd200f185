package observe

import (
	"context"
	"maps"
	"strconv"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// pendingSettings is a snapshot of what a restart of the server would change.
type pendingSettings struct {
	postmaster   postgres.Postmaster
	loaded       string // the server's configuration load time
	changeCount  uint64 // how often Configure had been called
	changes      map[string][2]string
	sharedMemory map[string]int // running values of the settings in Control.SharedMemory
}

// pendingRestart lists the settings that r runs with, and that a restart would change: running and
// wanted value.
func (e *Observer) pendingRestart(r *process.Run) map[string][2]string {
	p := e.pending.Load()
	if p == nil || p.postmaster != r.ID || len(p.changes) == 0 {
		return nil // there are none, or they were not queried yet
	}
	return maps.Clone(p.changes)
}

// isPendingCurrent reports whether the snapshot is of r, of the files that it has loaded, and of
// the wanted settings. e.mu is held.
func (e *Observer) isPendingCurrent(r *process.Run) bool {
	p := e.pending.Load()
	return p != nil && p.postmaster == r.ID && p.loaded == e.loaded && p.changeCount == e.Conf.Changes()
}

// settingsQuery lists the settings that a file or the command line may change at the next start:
// name, kind, unit, running value, built-in default, whether the two may differ, and the value in
// the files, if any. It omits recovery targets. A restore leaves them in the files, but the agent
// always overrides them (see conf.Files.Controlled).
const settingsQuery = `SELECT s.name, s.vartype, s.unit, s.setting, s.boot_val,
 s.pending_restart OR s.source = 'command line', f.setting IS NOT NULL, f.setting
FROM pg_settings s LEFT JOIN (
 SELECT DISTINCT ON (lower(name)) lower(name) AS name, setting FROM pg_file_settings ` +
	`WHERE name IS NOT NULL ORDER BY lower(name), seqno DESC
) f ON f.name = lower(s.name)
WHERE (s.pending_restart OR s.source = 'command line' OR s.context = 'postmaster')
 AND s.name NOT LIKE 'recovery_target%' AND s.name <> 'hot_standby'`

// refreshPendingRestart queries what a restart would change. It does so only if another server
// runs, the server has reloaded, or the wanted settings have changed. e.mu is held, and the facts
// query has just succeeded.
func (e *Observer) refreshPendingRestart(ctx context.Context, r *process.Run) {
	if e.isPendingCurrent(r) {
		return
	}
	now := &pendingSettings{postmaster: r.ID, loaded: e.loaded, changeCount: e.Conf.Changes()}
	rows, err := e.conn.Query(ctx, settingsQuery)
	if err != nil {
		e.Log.Debug("could not query the settings with a pending restart", "error", err)
		return
	}
	s, _ := e.Conf.Current()
	// Compare with a primary's values. A standby may run with more than is configured because its
	// primary did, and that difference must show.
	given := e.Conf.Controlled(s, nil, false)
	now.changes, now.sharedMemory = map[string][2]string{}, map[string]int{}
	for _, cols := range rows {
		name, change, differs := readPending(&sqlresult.Row{Cols: cols}, given)
		if differs {
			now.changes[name] = change
		}
		if n, err := strconv.Atoi(change[0]); err == nil {
			now.sharedMemory[name] = n
		}
	}
	e.pending.Store(now)
}

// readPending reads a row of settingsQuery. given are the settings that the command line of the
// next start has.
func readPending(r *sqlresult.Row, given map[string]string) (name string, change [2]string, differs bool) {
	name, kind, unit := r.Text(), r.Text(), r.Text()
	running, next := postgres.ShowGUC(kind, unit, r.Text()), r.Text()
	open, inFile, file := r.Bool(), r.Bool(), r.Text()
	if name == "config_file" || name == "data_directory" {
		return name, change, false
	}
	want, onCommandLine := given[name]
	switch {
	case onCommandLine:
		next = want
	case inFile:
		next = file
	}
	change = [2]string{running, postgres.ShowGUC(kind, unit, next)}
	if !onCommandLine && !open {
		// PostgreSQL has compared them, and knows more spellings and automatic values than we do
		return name, change, false
	}
	return name, change, change[0] != change[1]
}

// undersizedSettings returns a standby's shared memory settings that are below the values which
// pg_control has from the WAL.
func (e *Observer) undersizedSettings(r *process.Run, c *postgres.Control) map[string][2]int {
	p := e.pending.Load()
	if p == nil || p.postmaster != r.ID {
		return nil
	}
	var lacks map[string][2]int
	for name, least := range c.SharedMemory() {
		if have, known := p.sharedMemory[name]; known && have < least {
			if lacks == nil {
				lacks = map[string][2]int{}
			}
			lacks[name] = [2]int{have, least}
		}
	}
	return lacks
}

// NeedsRestart reports whether the standby r needs a restart to continue its replay.
func (e *Observer) NeedsRestart(ctx context.Context, r *process.Run) bool {
	c, err := e.Data.ReadControl(ctx)
	return err == nil && len(e.undersizedSettings(r, c)) > 0
}
