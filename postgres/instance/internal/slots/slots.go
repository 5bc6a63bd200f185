// Package slots manages the replication slots of a server.
package slots

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"

	"github.com/tanist-ha/tanist/internal/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Keeper makes and drops the slots of one server. It remembers, in a file beside the data directory, which ones were made here. Nothing in
// PostgreSQL tells who made a slot, and a member may have left the cluster for good while this server was down: what its slot keeps would fill the disk.
type Keeper struct {
	File   string // records which slots were created here
	Door   *session.Door
	Server *process.Keeper
	Log    *slog.Logger

	mu   sync.Mutex
	made map[string]bool // replaced, never changed
}

// createPhysical makes a physical slot that reserves the log from now on.
func createPhysical(name string) string {
	return "SELECT pg_catalog.pg_create_physical_replication_slot(" + postgres.QuoteLiteral(name) + ", true)"
}

// createSlot makes a physical slot. One that exists is fine.
func createSlot(ctx context.Context, conn postgres.Conn, name string) error {
	err := conn.Exec(ctx, createPhysical(name))
	if answer.Code(err) == postgres.CodeDuplicateObject {
		return nil
	}
	return err
}

// Create creates the slots in names that are missing.
func (k *Keeper) Create(ctx context.Context, names []string) error {
	missing := func(name string) bool { return !disk.Exists(filepath.Join(k.Server.Data.Path, "pg_replslot", name)) }
	if !slices.ContainsFunc(names, missing) { // the usual case, and clients may be waiting: no connection
		return k.remember(nil, names)
	}
	conn, err := k.Door.Connect(ctx, session.Short)
	if err != nil {
		return err
	}
	defer answer.Close(conn)
	errs := []error{k.remember(nil, names)}
	for _, n := range names {
		if err := createSlot(ctx, conn, n); err != nil {
			errs = append(errs, fmt.Errorf("slot %s: %w", n, err))
		}
	}
	return errors.Join(errs...)
}

// order is a list of changes that is being carried out. One that fails does not keep the others from being tried.
type order struct {
	*Keeper
	ctx    context.Context
	conn   postgres.Conn
	have   map[string]bool   // the slots that exist
	in     map[string]string // the databases of the logical ones
	synced map[string]bool   // those that PostgreSQL has copied from a primary
	errs   []error
}

func (o *order) failed(what string, err error) {
	if err != nil {
		o.errs = append(o.errs, fmt.Errorf("%s: %w", what, err))
	}
}

// Change does what w says; unwanted stands for w.Drop.
func (k *Keeper) Change(ctx context.Context, w postgres.SlotOrder, unwanted func(name string, physical bool) bool) error {
	if k.Server.Running() == nil {
		return errors.New("ensure slots: the server is not running")
	}
	conn, err := k.Door.Connect(ctx, session.Short)
	if err != nil {
		return fmt.Errorf("ensure slots: connect: %w", err)
	}
	defer answer.Close(conn)
	o := &order{Keeper: k, ctx: ctx, conn: conn, have: map[string]bool{}, in: map[string]string{}, synced: map[string]bool{}}
	if err := o.drop(unwanted); err != nil {
		return fmt.Errorf("ensure slots: %w", err)
	}
	o.failed("record which slots were created here", k.remember(o.have, w.Members))
	for _, name := range w.Members {
		if !o.have[name] {
			o.failed("create slot "+name, createSlot(ctx, conn, name))
		}
	}
	o.create(w.Named, true)
	for name, to := range w.Advance {
		o.failed("advance slot "+name, o.advance(name, to))
	}
	for _, name := range w.Free {
		o.failed("free slot "+name, o.free(name))
	}
	o.create(w.Named, false) // last: PostgreSQL waits for the transactions that run
	if err := errors.Join(o.errs...); err != nil {
		return fmt.Errorf("ensure slots: %w", err)
	}
	return nil
}

// create makes the slots of one kind that the configuration names and that are missing. One that PostgreSQL has copied from the
// former leader counts as made here.
func (o *order) create(slots []postgres.NamedSlot, physical bool) {
	for _, s := range slots {
		switch {
		case s.Physical() != physical:
		case !o.have[s.Name]:
			o.failed("create slot "+s.Name, o.createNamed(s))
		case !physical && o.synced[s.Name]:
			o.failed("take over slot "+s.Name, o.remember(nil, []string{named + s.Name}))
		}
	}
}

// createNamed makes a slot that the configuration names. It is noted afterwards: one that somebody else makes at the same moment is not ours.
func (o *order) createNamed(s postgres.NamedSlot) error {
	conn, query := o.conn, createPhysical(s.Name)
	if !s.Physical() {
		in, err := o.Door.ConnectTo(o.ctx, s.Database, session.Short)
		if err != nil {
			return err
		}
		defer answer.Close(in)
		conn, query = in, createLogical(s, o.Server.Data.Major)
	}
	err := conn.Exec(o.ctx, query)
	switch {
	case answer.Code(err) == postgres.CodeDuplicateObject:
		return nil
	case err != nil:
		return err
	}
	o.Log.Info("created a configured replication slot", "slot", s.Name)
	return o.remember(nil, []string{named + s.Name})
}

// createLogical makes a logical slot that standbys copy, where they can.
func createLogical(s postgres.NamedSlot, major int) string {
	failover := ""
	if major >= 17 {
		failover = ", failover => true"
	}
	return "SELECT pg_catalog.pg_create_logical_replication_slot(" + postgres.QuoteLiteral(s.Name) + ", " + postgres.QuoteLiteral(s.Plugin) + failover + ")"
}

// drop drops the slots for which unwanted is true and that nobody uses, and learns which others there are.
func (o *order) drop(unwanted func(name string, physical bool) bool) error {
	rows, err := o.conn.Query(o.ctx, "SELECT slot_name, active, wal_status, slot_type = 'physical',"+
		" to_jsonb(s) @> '{\"synced\": true}', database FROM pg_replication_slots s WHERE NOT temporary")
	if err != nil {
		return err
	}
	for _, cols := range rows {
		r := &answer.Row{Cols: cols}
		name, active, status, physical := r.Text(), r.Bool(), r.Text(), r.Bool()
		o.have[name], o.synced[name] = true, r.Bool()
		if !physical {
			o.in[name] = r.Text()
		}
		if active || !unwanted(name, physical) {
			continue
		}
		err := dropSlot(o.ctx, o.conn, name)
		switch code := answer.Code(err); {
		case code == postgres.CodeObjectInUse: // somebody has begun to use it
		case err != nil && code != postgres.CodeUndefinedObject:
			o.failed("drop slot "+name, err)
		default:
			delete(o.have, name)
			o.Log.Info("dropped an unused replication slot", "slot", name, "wal_status", status)
		}
	}
	return nil
}

func dropSlot(ctx context.Context, conn postgres.Conn, name string) error {
	return conn.Exec(ctx, "SELECT pg_catalog.pg_drop_replication_slot("+postgres.QuoteLiteral(name)+")")
}

// advance moves a slot that nobody uses to to. A slot never goes back.
func (o *order) advance(name string, to postgres.LSN) error {
	conn, column := o.conn, "restart_lsn"
	if database, logical := o.in[name]; logical {
		in, err := o.Door.ConnectTo(o.ctx, database, session.Short)
		if err != nil {
			return err
		}
		defer answer.Close(in)
		conn, column = in, "confirmed_flush_lsn"
	}
	slot, lsn := postgres.QuoteLiteral(name), postgres.QuoteLiteral(to.String())
	err := conn.Exec(o.ctx, "SELECT pg_catalog.pg_replication_slot_advance(slot_name, "+lsn+") FROM pg_replication_slots WHERE slot_name = "+slot+" AND NOT active AND "+column+" < "+lsn)
	if answer.Code(err) == postgres.CodeObjectInUse {
		return nil
	}
	return err
}

// spare is a temporary slot that keeps the WAL while another one is replaced.
const spare = "tanist_spare"

// free replaces a slot by one that keeps the same WAL and has no xmin. A copy would inherit the xmin, so it takes a new slot, and that
// begins at the last restartpoint. A slot that needs older WAL stays as it is until its consumer has caught up.
func (o *order) free(name string) error {
	if err := o.conn.Exec(o.ctx, "SELECT pg_catalog.pg_create_physical_replication_slot('"+spare+"', true, true)"); err != nil {
		return err
	}
	slot := postgres.QuoteLiteral(name)
	reached, err := o.conn.Query(o.ctx, "SELECT pg_catalog.pg_replication_slot_advance(n.slot_name, s.restart_lsn)"+
		" FROM pg_replication_slots n, pg_replication_slots s"+
		" WHERE n.slot_name = '"+spare+"' AND s.slot_name = "+slot+" AND n.restart_lsn <= s.restart_lsn")
	if err == nil && len(reached) > 0 {
		if err = dropSlot(o.ctx, o.conn, name); err == nil {
			err = o.conn.Exec(o.ctx, "SELECT pg_catalog.pg_copy_physical_replication_slot('"+spare+"', "+slot+", false)")
		}
	}
	if answer.Code(err) == postgres.CodeObjectInUse {
		err = nil
	}
	return errors.Join(err, dropSlot(o.ctx, o.conn, spare))
}
