// Package slots manages the replication slots of a server.
package slots

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Manager creates and drops the slots of one server. It records the ones that it created in a file
// next to the data directory, because PostgreSQL does not record a slot's creator. A member may
// leave the cluster while this server is down, and its slot would then fill the disk.
type Manager struct {
	File      string // records which slots were created here
	LocalConn *session.LocalConn
	Server    *process.Supervisor
	Life      *background.Group
	Log       *slog.Logger

	mu          sync.Mutex
	createdHere map[string]bool // replaced, never changed
	jobs        jobs
}

var errNotRunning = errors.New("the server is not running")

// createPhysical returns the statement that creates a physical slot and reserves WAL immediately.
func createPhysical(name string) string {
	return "SELECT pg_catalog.pg_create_physical_replication_slot(" + postgres.QuoteLiteral(name) + ", true)"
}

// createSlot makes a physical slot. One that exists is fine.
func createSlot(ctx context.Context, conn postgres.Conn, name string) error {
	err := conn.Exec(ctx, createPhysical(name))
	if sqlresult.Code(err) == postgres.CodeDuplicateObject {
		return nil
	}
	return err
}

// Create creates the slots in names that are missing.
func (k *Manager) Create(ctx context.Context, names []string) error {
	missing := func(name string) bool {
		return !disk.SurelyExists(filepath.Join(k.Server.Data.Path, "pg_replslot", name))
	}
	if !slices.ContainsFunc(names, missing) { // the usual case, and clients may be waiting: no connection
		return k.remember(nil, names)
	}
	conn, err := k.LocalConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	errs := []error{k.remember(nil, names)}
	for _, n := range names {
		if err := createSlot(ctx, conn, n); err != nil {
			errs = append(errs, fmt.Errorf("slot %s: %w", n, err))
		}
	}
	return errors.Join(errs...)
}

// changeBatch is a list of slot changes in progress. A failed change does not stop the others.
type changeBatch struct {
	*Manager
	ctx       context.Context
	conn      postgres.Conn
	existing  map[string]bool   // the slots that exist
	databases map[string]string // the databases of the logical ones
	errs      []error
}

func (o *changeBatch) addError(what string, err error) {
	if err != nil {
		o.errs = append(o.errs, fmt.Errorf("%s: %w", what, err))
	}
}

// Change carries out w, with unwanted in place of w.Drop. Work on logical slots continues after ctx
// ends.
func (k *Manager) Change(
	ctx context.Context, w postgres.SlotOrder, unwanted func(name string, physical bool) bool,
) error {
	if k.Server.Running() == nil {
		return errNotRunning
	}
	conn, err := k.LocalConn.Connect(ctx, session.NoTimeout)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer sqlresult.Close(conn)
	o := &changeBatch{Manager: k, ctx: ctx, conn: conn, existing: map[string]bool{}, databases: map[string]string{}}
	if err := o.drop(unwanted); err != nil {
		return fmt.Errorf("list the slots: %w", err)
	}
	o.addError("record which slots were created here", k.remember(o.existing, w.Members))
	o.adopt(w.Adopt)
	for _, name := range w.Members {
		if !o.existing[name] {
			o.addError("create slot "+name, createSlot(ctx, conn, name))
		}
	}
	o.create(w.Named, true)
	o.advance(w.Advance, true)
	for _, name := range w.Free {
		o.addError("free slot "+name, o.clearXmin(name))
	}
	o.advance(w.Advance, false) // logical slots come last: they may use up the time
	o.create(w.Named, false)
	return errors.Join(o.errs...)
}

// adopt records configured slots as ours, although the agent did not create them.
func (o *changeBatch) adopt(names []string) {
	for _, name := range names {
		if _, ours := o.CreatedHere(name); ours || !o.existing[name] {
			continue
		}
		err := o.remember(nil, []string{configuredPrefix + name})
		if o.addError("adopt slot "+name, err); err == nil {
			o.Log.Info("adopted a configured replication slot", "slot", name)
		}
	}
}

// create makes the slots of one kind that the configuration names and that are missing.
func (o *changeBatch) create(slots []postgres.NamedSlot, physical bool) {
	for _, s := range slots {
		switch {
		case s.Physical() != physical || o.existing[s.Name]:
		case physical:
			o.addError("create slot "+s.Name, o.recordIfCreated(s.Name, o.conn.Exec(o.ctx, createPhysical(s.Name))))
		default:
			o.addError("create slot "+s.Name, o.inBackground(o.ctx, s.Name, func(ctx context.Context) error {
				return o.recordIfCreated(s.Name, o.execIn(ctx, s.Database, createLogical(s, o.Server.Data.Major())))
			}))
		}
	}
}

// recordIfCreated records a configured slot if err shows that its creation succeeded. A slot that
// another client created at the same moment may be of another kind, and is not ours yet.
func (k *Manager) recordIfCreated(name string, err error) error {
	switch {
	case sqlresult.Code(err) == postgres.CodeDuplicateObject:
		return nil
	case err != nil:
		return err
	}
	k.Log.Info("created a configured replication slot", "slot", name)
	return k.remember(nil, []string{configuredPrefix + name})
}

// createLogical returns the statement that creates a logical slot, with failover where supported.
func createLogical(s postgres.NamedSlot, major int) string {
	failover := ""
	if major >= 17 {
		failover = ", failover => true"
	}
	return "SELECT pg_catalog.pg_create_logical_replication_slot(" +
		postgres.QuoteLiteral(s.Name) + ", " + postgres.QuoteLiteral(s.Plugin) + failover + ")"
}

// drop drops the inactive slots for which unwanted is true, and records which others exist.
func (o *changeBatch) drop(unwanted func(name string, physical bool) bool) error {
	rows, err := o.conn.Query(o.ctx, "SELECT slot_name, active, wal_status, slot_type = 'physical',"+
		" database FROM pg_replication_slots WHERE NOT temporary")
	if err != nil {
		return err
	}
	for _, cols := range rows {
		r := &sqlresult.Row{Cols: cols}
		name, active, status, physical := r.Text(), r.Bool(), r.Text(), r.Bool()
		o.existing[name] = true
		if !physical {
			o.databases[name] = r.Text()
		}
		if active || !unwanted(name, physical) {
			continue
		}
		err := dropSlot(o.ctx, o.conn, name)
		switch code := sqlresult.Code(err); {
		case code == postgres.CodeObjectInUse: // it has just become active
		case err != nil && code != postgres.CodeUndefinedObject:
			o.addError("drop slot "+name, err)
		default:
			delete(o.existing, name)
			o.Log.Info("dropped an unused replication slot", "slot", name, "wal_status", status)
		}
	}
	return nil
}

func dropSlot(ctx context.Context, conn postgres.Conn, name string) error {
	return conn.Exec(ctx, "SELECT pg_catalog.pg_drop_replication_slot("+postgres.QuoteLiteral(name)+")")
}

// advance moves the inactive slots of one kind to their positions. A slot never moves back.
func (o *changeBatch) advance(to map[string]postgres.LSN, physical bool) {
	for _, name := range slices.Sorted(maps.Keys(to)) {
		switch database, logical := o.databases[name]; {
		case logical == physical:
		case physical:
			err := o.conn.Exec(o.ctx, advanceSlot(name, "restart_lsn", to[name]))
			o.addError("advance slot "+name, unlessInUse(err))
		default:
			o.addError("advance slot "+name, o.inBackground(o.ctx, name, func(ctx context.Context) error {
				return o.advanceLogical(ctx, name, database, to[name])
			}))
		}
	}
}

// advanceSlot is the statement that moves a slot whose position is in that column. An advance to
// the slot's own position counts as a use of it, for idle_replication_slot_timeout.
func advanceSlot(name, column string, to postgres.LSN) string {
	lsn := postgres.QuoteLiteral(to.String())
	return "SELECT pg_catalog.pg_replication_slot_advance(slot_name, " + lsn + ") FROM pg_replication_slots" +
		" WHERE slot_name = " + postgres.QuoteLiteral(name) + " AND NOT active AND " + column + " <= " + lsn
}

// unlessInUse returns err, or nil if it says that the slot has become active.
func unlessInUse(err error) error {
	if sqlresult.Code(err) == postgres.CodeObjectInUse {
		return nil
	}
	return err
}

// spareSlot is a temporary slot that keeps the WAL while another one is replaced.
const spareSlot = "tanist_spare"

// clearXmin replaces a slot by one that keeps the same WAL and has no xmin. A copy would inherit
// the xmin, so it takes a new slot, and that begins at the last restartpoint. A slot that needs
// older WAL stays as it is until its consumer has caught up.
func (o *changeBatch) clearXmin(name string) error {
	createSpare := "SELECT pg_catalog.pg_create_physical_replication_slot('" + spareSlot + "', true, true)"
	if err := o.conn.Exec(o.ctx, createSpare); err != nil {
		return err
	}
	slot := postgres.QuoteLiteral(name)
	reached, err := o.conn.Query(o.ctx, "SELECT pg_catalog.pg_replication_slot_advance(n.slot_name, s.restart_lsn)"+
		" FROM pg_replication_slots n, pg_replication_slots s"+
		" WHERE n.slot_name = '"+spareSlot+"' AND s.slot_name = "+slot+" AND n.restart_lsn <= s.restart_lsn")
	if err == nil && len(reached) > 0 {
		if err = dropSlot(o.ctx, o.conn, name); err == nil {
			err = o.conn.Exec(o.ctx,
				"SELECT pg_catalog.pg_copy_physical_replication_slot('"+spareSlot+"', "+slot+", false)")
		}
	}
	return errors.Join(unlessInUse(err), dropSlot(o.ctx, o.conn, spareSlot))
}
