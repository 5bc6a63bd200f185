package instance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// checkName carries out TaskCheckName. A leader keeps a slot for each of its members, also for one
// that is down, so the slots show their names.
func (i *Instance) checkName(ctx context.Context, t postgres.Task) (err error) {
	defer func() {
		if err != nil { // no rule waits for this task, so none reports it
			i.log.Warn("it is unknown whether the source cluster has a member with this member's name", "error", err)
		}
	}()
	u := t.Upstream
	if u == nil {
		return errors.New("no upstream is specified")
	}
	conn, err := i.openUpstreamForTask(ctx, u)
	if err != nil {
		return fmt.Errorf("connect to %s for replication: %w", u.Name, err)
	}
	defer sqlresult.Close(conn)
	names := slices.DeleteFunc(slices.Clone(t.Receivers), func(name string) bool {
		return postgres.SlotName(name) == u.Slot
	})
	taken, err := i.nameWithSlot(ctx, conn, u, names)
	if taken == "" {
		return errors.Join(err, i.warnIfAwaited(ctx, conn))
	}
	i.log.Warn("the source cluster has a member with the same name as one of this cluster: from now on this server "+
		"connects to it under another application_name", "name", taken)
	return i.data.NoteNameTaken()
}

// nameWithSlot returns one of names for which u has a physical slot, or "".
func (i *Instance) nameWithSlot(
	ctx context.Context, conn postgres.Conn, u *postgres.Upstream, names []string,
) (string, error) {
	query := `READ_REPLICATION_SLOT "%s"` // a slot's name has no quotation marks
	if i.data.Major() < 15 {
		var err error
		if conn, err = i.roles.OpenAsAnyRole(ctx, u); err != nil {
			return "", fmt.Errorf("connect to a database of %s to list its slots: %w", u.Name, err)
		}
		defer sqlresult.Close(conn)
		query = "SELECT slot_type FROM pg_catalog.pg_replication_slots WHERE slot_name = '%s'"
	}
	for _, name := range names {
		rows, err := conn.Query(ctx, fmt.Sprintf(query, postgres.SlotName(name)))
		switch {
		case sqlresult.Code(err) == codeFeatureNotSupported: // it is a logical slot
		case err != nil:
			return "", fmt.Errorf("look for the slot of %s: %w", name, err)
		case len(rows) == 1 && (&sqlresult.Row{Cols: rows[0]}).Text() == "physical":
			return name, nil
		}
	}
	return "", nil
}

const codeFeatureNotSupported = "0A000"

// warnIfAwaited warns once if the source's commits wait for our name, and no slot tells whether
// that means this server. A source may list it on purpose.
func (i *Instance) warnIfAwaited(ctx context.Context, conn postgres.Conn) error {
	rows, err := conn.Query(ctx, "SHOW synchronous_standby_names")
	if err == nil && len(rows) != 1 {
		err = errors.New("unexpected result format")
	}
	if err != nil {
		return fmt.Errorf("read synchronous_standby_names of the source: %w", err)
	}
	list, _ := postgres.ParseSyncNames((&sqlresult.Row{Cols: rows[0]}).Text()) // the server accepted it
	own := postgres.ApplicationName(i.cfg.Name, i.data.Major()*10000)
	awaited := slices.ContainsFunc(list.Names, func(name string) bool { return strings.EqualFold(name, own) })
	if awaited && !i.isAwaitedBySource {
		i.log.Warn("the source cluster counts this server as a synchronous standby "+
			"(hint: if it means a member of its own with this name, give this member another name)", "name", own)
	}
	i.isAwaitedBySource = awaited
	return nil
}
