package instance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// follow carries out TaskFollow: a reload suffices from PostgreSQL 13 on. The reload also wakes a
// standby that waits before its next attempt to connect.
//
// The reload depends on no login or query: those may wait for a lock on a system catalog that only
// the WAL of the new upstream releases.
func (i *Instance) follow(ctx context.Context, t postgres.Task) error {
	r := i.server.Running()
	if r == nil {
		return errors.New("the server is not running")
	}
	control, err := i.openStandbyControlFile()
	if err != nil {
		return err
	}
	_ = control.Close() // it was only read
	if i.conf.Held() {  // its upstream has all that it has
		if err = i.open(ctx); err != nil {
			err = fmt.Errorf("open the standby: %w", err)
		}
	}
	return errors.Join(err, i.changeUpstream(ctx, r, t))
}

// changeUpstream writes the settings for the upstream of t, and reloads the server.
func (i *Instance) changeUpstream(ctx context.Context, r *process.Run, t postgres.Task) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if t.Upstream != nil {
		if err := i.roles.WritePassFile(t.Upstream.Host, t.Upstream.Port); err != nil {
			return err
		}
	}
	st := conf.Following(t.Upstream, i.roles.PrimaryConninfo(t.Upstream))
	if err := i.data.Touch("standby.signal"); err != nil {
		return err
	}
	i.conf.SetStream(st)
	i.conf.FollowArchive(t.Newest)
	if err := i.conf.NoteSource(t.Upstream); err != nil {
		return err
	}
	if err := i.conf.WriteRole(&st); err != nil {
		return err
	}
	if err := r.Signal(unix.SIGHUP); err != nil {
		return fmt.Errorf("reload: %w", err)
	}
	if i.answersNobody() {
		return nil
	}
	return i.awaitUpstreamSettings(ctx, r, st)
}

// answersNobody reports whether the standby needs more WAL before it can be queried (safety 3.10).
func (i *Instance) answersNobody() bool { return i.observer.IsLocked() || i.isStillStarting() }

// awaitUpstreamSettings returns when the server has loaded the settings for the new upstream.
func (i *Instance) awaitUpstreamSettings(ctx context.Context, r *process.Run, want conf.Stream) error {
	query := i.observer.Borrow(r)
	poll := proc.Backoff{Next: 2 * time.Millisecond, Limit: 50 * time.Millisecond, Yields: true}
	for poll.Wait(ctx, r.Ended) {
		rows, err := query(ctx, "SELECT current_setting('primary_conninfo'), current_setting('primary_slot_name')")
		if err != nil {
			return err
		}
		got := &sqlresult.Row{Cols: rows[0]}
		if got.Text() == want.Conninfo && got.Text() == want.Slot {
			return nil // even if replay is paused: it connects to the new upstream when replay resumes
		}
	}
	if !r.Alive() {
		return errors.New("the server exited")
	}
	return fmt.Errorf("the server has not switched to the new upstream: %w "+
		"(hint: check the server log for errors in postgresql.conf)", context.Cause(ctx))
}

// lineage carries out TaskLineage.
func (i *Instance) lineage(ctx context.Context, t postgres.Task) (postgres.Outcome, error) {
	if t.Upstream == nil {
		return postgres.Outcome{}, errors.New("no upstream is specified")
	}
	u := t.Upstream
	conn, err := i.openUpstreamForTask(ctx, u)
	if err != nil {
		return postgres.Outcome{}, fmt.Errorf("connect to %s for replication: %w", u.Name, err)
	}
	defer sqlresult.Close(conn)
	l, err := readLineage(ctx, conn)
	if err != nil {
		return postgres.Outcome{}, err
	}
	if err := i.ensureUpstreamSlot(ctx, conn, u, l.SystemID); err != nil {
		session.LogFailure(ctx, i.log, "the replication slot of this member could not be created on its upstream", err,
			"upstream", u.Name, "slot", u.Slot)
	}
	if l.RestartAt, err = i.noteSplitRecord(ctx, conn, *l); err != nil {
		return postgres.Outcome{}, err
	}
	l.Gone = t.End != 0 && (i.isHistoryMissing(ctx, conn, t.Timeline, l.Timeline) || isWALRemoved(ctx, conn, t))
	return postgres.Outcome{Lineage: l}, nil
}

// readLineage queries a server's timeline and history. It queries the role first. Otherwise a
// server that is promoted in between would look like a primary on its old timeline, and its
// standbys would look diverged.
func readLineage(ctx context.Context, conn postgres.Conn) (*postgres.Lineage, error) {
	inRecovery, err := inHotStandby(ctx, conn)
	if err != nil {
		return nil, err
	}
	id, err := sqlresult.Identify(ctx, conn)
	if err != nil {
		return nil, err
	}
	l := &postgres.Lineage{SystemID: id.SystemID, Timeline: id.Timeline, LSN: id.LSN, InRecovery: inRecovery}
	if id.Timeline > 1 {
		l.History, err = sqlresult.History(ctx, conn, id.Timeline)
	}
	return l, err
}

// openUpstream opens a replication connection to the server that a standby of u streams from. If u
// has several hosts, that is the primary. The driver's target_session_attrs cannot be used: it
// needs SQL, which a replication connection does not accept.
func (i *Instance) openUpstream(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	return i.openUpstreamWithin(ctx, u, session.QuickLogin)
}

// openUpstreamWithin is openUpstream with that timeout for each host.
func (i *Instance) openUpstreamWithin(
	ctx context.Context, u *postgres.Upstream, timeout session.LoginTimeout,
) (postgres.Conn, error) {
	role := i.roles.WithCurrentPassword(i.roles.Replication)
	open := func(host string) (postgres.Conn, error) {
		return i.roles.OpenReplication(ctx, timeout.Set(role.Conninfo(host, u.Port, "replication")))
	}
	if !u.Primary || !strings.Contains(u.Host, ",") {
		return open(u.Host)
	}
	failures := errors.New("found no primary")
	for host := range strings.SplitSeq(u.Host, ",") {
		conn, err := open(host)
		if err != nil {
			failures = fmt.Errorf("%w; %w", failures, err)
			continue
		}
		standby, err := inHotStandby(ctx, conn)
		if err == nil && !standby {
			return conn, nil
		}
		sqlresult.Close(conn)
		failures = fmt.Errorf("%w; %w", failures, cmp.Or(err, fmt.Errorf("%s is a standby", host)))
	}
	return nil, failures
}

// isHistoryMissing reports whether the upstream (on timeline to) lacks a history file that the
// standby (on timeline from) also lacks. The WAL receiver requests all of them before it streams.
func (i *Instance) isHistoryMissing(ctx context.Context, conn postgres.Conn, from, to postgres.Timeline) bool {
	for t := max(from, 2); t < to; t++ {
		if disk.SurelyExists(i.data.HistoryPath(t)) {
			continue
		}
		if _, err := sqlresult.History(ctx, conn, t); sqlresult.Code(err) == postgres.CodeUndefinedFile {
			return true
		}
	}
	return false
}

// walProbeTimeout is how long an upstream may take to report that it has removed the requested WAL.
// If it has the WAL, it starts sending, and the request is abandoned.
const walProbeTimeout = 500 * time.Millisecond

// isWALRemoved requests the WAL from t.End, as a WAL receiver does. conn cannot be used afterwards.
func isWALRemoved(ctx context.Context, conn postgres.Conn, t postgres.Task) bool {
	ctx, cancel := context.WithTimeout(ctx, walProbeTimeout)
	defer cancel()
	_, err := conn.Query(ctx, fmt.Sprintf("START_REPLICATION PHYSICAL %s TIMELINE %d", t.End, t.Timeline))
	return sqlresult.Code(err) == postgres.CodeUndefinedFile
}

// ensureUpstreamSlot creates the slot that this standby will stream through, if it is missing. The
// upstream's agent does that too, but it may have died during the promotion. The commits that its
// server acknowledges from then on must still reach a standby.
func (i *Instance) ensureUpstreamSlot(
	ctx context.Context, conn postgres.Conn, u *postgres.Upstream, systemID string,
) error {
	if u.Slot == "" {
		return nil
	}
	if c, err := i.data.ReadControl(ctx); err == nil && c.SystemID != systemID {
		return nil // another cluster would keep its WAL for a standby that never comes
	}
	// A refused creation is an error in the upstream's log. PostgreSQL 14 has no command to ask.
	if i.data.Major() >= 15 {
		if found, err := i.nameWithSlot(ctx, conn, u, []string{u.Slot}); err == nil && found != "" {
			return nil
		}
	}
	// a slot's name has no quotation marks
	_, err := conn.Query(ctx, `CREATE_REPLICATION_SLOT "`+u.Slot+`" PHYSICAL RESERVE_WAL`)
	if sqlresult.Code(err) == postgres.CodeDuplicateObject {
		return nil
	}
	return err
}

// inHotStandby checks over a replication connection whether the server is a standby. The
// replication role is enough for that, so no other role needs remote access.
func inHotStandby(ctx context.Context, conn postgres.Conn) (bool, error) {
	rows, err := conn.Query(ctx, "SHOW in_hot_standby")
	if err != nil {
		return false, err
	}
	if len(rows) != 1 || len(rows[0]) != 1 || rows[0][0] == nil {
		return false, errors.New("SHOW in_hot_standby: unexpected result format")
	}
	return *rows[0][0] == "on", nil
}
