package observe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/healthcheck"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// factsQuery gets all facts in one round trip. Functions that fail on a primary or in recovery are
// guarded by CASE.
//
// The last column writes a small record while commits wait for a standby. A standby that has just
// become synchronous releases them only after it receives something, and waiting sessions write
// nothing.
//
// The WITH clause stands in for the view of the same name, which would be planned and read anew for
// each use. That is a third of what the first observation of a server costs.
const factsQuery = `WITH pg_stat_activity AS MATERIALIZED
 (SELECT pid, backend_type, wait_event, backend_xid, xact_start FROM pg_stat_get_activity(NULL))
SELECT rec.y,
 CASE WHEN NOT rec.y THEN ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::bigint END,
 CASE WHEN NOT rec.y THEN pg_current_wal_flush_lsn() END,
 pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn(),
 extract(epoch FROM pg_last_xact_replay_timestamp()),
 CASE WHEN rec.y THEN pg_is_wal_replay_paused() END,
 r.status, r.received_tli, r.sender_host, r.sender_port, r.slot_name, r.latest_end_lsn,
 (SELECT timeline_id FROM pg_control_checkpoint()),
 (SELECT min_recovery_end_timeline FROM pg_control_recovery()),
 current_setting('server_version_num'), extract(epoch FROM pg_postmaster_start_time()),
 current_setting('synchronous_standby_names'),
 (SELECT json_agg(json_build_object('User', usename, 'Application', application_name, 'ClientAddr', host(client_addr),
   'State', state, 'SyncState', sync_state, 'SyncPriority', sync_priority, 'Flush', flush_lsn, 'Replay', replay_lsn,
   'PID', pid))
  FROM pg_stat_replication),
 (SELECT json_agg(json_build_object('Name', slot_name, 'Physical', slot_type = 'physical', 'Active', active,
   'RestartLSN', restart_lsn, 'WALStatus', wal_status, 'Database', database, ` +
	`'Plugin', plugin, 'HoldsRows', xmin IS NOT NULL,
   'Confirmed', confirmed_flush_lsn, 'Synced', to_jsonb(s) -> 'synced', 'Failover', to_jsonb(s) -> 'failover',
   'TwoPhase', two_phase, 'Idle', (now() - (to_jsonb(s) ->> 'inactive_since')::timestamptz) * 4
    > nullif(current_setting('idle_replication_slot_timeout', true), '0')::interval,
   'Left', safe_wal_size)) FROM pg_replication_slots s WHERE NOT temporary),
 extract(epoch FROM pg_conf_load_time()), coalesce(current_setting('restore_command', true), '') <> '',
 (SELECT bool_and(coalesce(a.wait_event ~ ` + idleEvents + `, false)) FROM pg_stat_activity a
  WHERE a.backend_type = 'checkpointer' AND NOT (` + commitsWait +
	` AND current_setting('synchronous_standby_names') <> '')
   OR a.pid IN (SELECT pid FROM pg_stat_get_wal_senders() WHERE state = 'streaming' AND sync_priority > 0))
  IS NOT FALSE,
 (SELECT max(pid) FROM pg_stat_activity WHERE backend_type = 'checkpointer'),
 json_build_object('Clients', (SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'),
  'Room', current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
   - coalesce(current_setting('reserved_connections', true)::int, 0)` + statisticsFacts + `),
 rec.y AND ` + ReplayIsBlocked + `, rec.y AND ` + AwaitsWAL + `, ` + ReceiverIsSilent + `,
 NOT rec.y AND current_setting('synchronized_standby_slots', true) = '',
 (SELECT json_agg(slot_name) FROM pg_replication_slots s WHERE temporary AND to_jsonb(s) @> '{"synced": true}'),
 CASE WHEN NOT rec.y THEN ` + oldestCommit + ` END,
 CASE WHEN NOT rec.y AND ` + commitsWait + ` THEN txid_current() END, ` + healthcheck.LocalesInUse + `
FROM (SELECT pg_is_in_recovery() AS y) rec LEFT JOIN pg_stat_get_wal_receiver() r ON ` + ReceiverIsConnected

// ReceiverIsConnected is false for the row r of pg_stat_wal_receiver while that receiver connects.
// Before PostgreSQL 19 there is no row then, and the agent relies on that.
const ReceiverIsConnected = `r.status <> 'connecting'`

// AwaitsWAL is true while a standby has replayed all that it has, and asks for more.
const AwaitsWAL = `EXISTS (SELECT FROM pg_stat_activity
 WHERE backend_type = 'startup' AND wait_event IN ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval'))`

// ReplayIsBlocked is true while the replay waits for a lock, a buffer pin, a snapshot or temporary
// files of a query. PostgreSQL 19 has renamed BufferPin.
const ReplayIsBlocked = `EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event IN
 ('relation', 'BufferPin', 'BufferCleanup', 'RecoveryConflictSnapshot', 'RecoveryConflictTablespace'))`

// ReceiverIsSilent is postgres.Receiver.Silent for the row r of pg_stat_wal_receiver. A receiver
// that waits for its disk is not silent.
const ReceiverIsSilent = `(r.last_msg_receipt_time < now() - interval '2 s'
 AND EXISTS (SELECT FROM pg_stat_activity a WHERE a.pid = r.pid AND a.wait_event = 'WalReceiverMain'))`

// commitsWait is true while a commit waits for a standby. It also proves that the checkpointer
// knows that a list is set, which is all it needs to know. So a long checkpoint does not delay a
// change of the list.
const commitsWait = `EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')`

// oldestCommit is postgres.SQLFacts.OldestCommit. COMMIT PREPARED has no transaction id of its own,
// and without track_activities there is no time.
const oldestCommit = `(SELECT coalesce(backend_xid::text, extract(epoch FROM xact_start)::text) FROM pg_stat_activity
 WHERE wait_event = 'SyncRep' ORDER BY xact_start, age(backend_xid) DESC NULLS LAST LIMIT 1)`

// idleEvents matches the wait events after which the checkpointer or a WAL sender, physical or
// logical, reads a changed configuration before it does anything else.
const idleEvents = `'^(CheckpointerMain|CheckpointWriteDelay|WalSender.*|WaitForStandbyConfirmation)$'`

// queryFacts queries over the persistent connection, and retries once on a new one if it is broken.
func (e *Observer) queryFacts(ctx context.Context, r *process.Run) (*postgres.SQLFacts, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.postmaster != r.ID {
		e.closeConn()
		e.postmaster, e.statistics = r.ID, statistics{}
	}
	for again := e.conn != nil; ; again = false {
		if e.conn == nil {
			if err := e.connect(ctx, r); err != nil {
				return nil, err
			}
		}
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel() // the loop runs twice at most
		e.checkpointer.probe(r.ID)
		rows, err := e.query(ctx, again)
		if err == nil {
			facts, err := e.readFacts(ctx, r, rows)
			if err != nil {
				e.closeConn()
				return nil, err
			}
			if e.Conf.Held() {
				e.wasHeld = r.ID
			}
			// Skip these in the first second of a primary that started closed: clients are waiting.
			if facts.InRecovery || e.wasHeld != r.ID || !hasJustStarted(facts, time.Now()) {
				e.refreshPendingRestart(ctx, r)
				e.refreshEarlyCommits(ctx, r, facts)
				e.refreshArchiver(ctx)
			}
			e.pendingUnknown.Store(!e.isPendingCurrent(r))
			return facts, nil
		}
		e.statistics.noteFailure(e.Data.Major(), err)
		if sqlresult.Code(err) != postgres.CodeQueryCanceled {
			e.dropBroken(ctx, err)
		}
		if !again || ctx.Err() != nil {
			return nil, fmt.Errorf("query: %w", err)
		}
	}
}

// hasJustStarted reports whether the server is in its first second. A start that lies further in
// the future was before the clock was set back.
func hasJustStarted(f *postgres.SQLFacts, now time.Time) bool {
	return now.Sub(f.StartedAt).Abs() <= time.Second
}

// connect opens the persistent connection. e.mu is held.
func (e *Observer) connect(ctx context.Context, r *process.Run) error {
	if e.Server.IsStopping(r) { // the stop may have ended the last session during this observation
		if f, err := e.Server.ReadPidFile(); err == nil && f != nil {
			if err := e.shutdownRefusal(r, f.Status); err != nil {
				return err
			}
		}
	}
	conn, err := e.LocalConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return session.WrapLoginError(err)
	}
	notify, stopWatch, err := e.watchBackend(ctx, r, conn)
	if err != nil {
		sqlresult.Close(conn)
		return fmt.Errorf("connect: %w", err)
	}
	e.conn, e.notifySessionLost, e.stopWatch = conn, notify, stopWatch
	return nil
}

// dropBroken closes the persistent connection, on which a query has failed with err. e.mu is held.
func (e *Observer) dropBroken(ctx context.Context, err error) {
	if !wasGivenUp(err) && ctx.Err() == nil && session.EndedByServer(err) {
		// Notify now, and not after this observation: a server that reinitializes may be slow to
		// respond.
		e.notifySessionLost()
	}
	e.closeConn()
}

// wasGivenUp reports whether the agent has stopped waiting for a query.
func wasGivenUp(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// query runs factsQuery on the current connection. The first query on a new one may be slow.
func (e *Observer) query(ctx context.Context, kept bool) ([][]*string, error) {
	if kept {
		var cancel context.CancelFunc
		ctx, cancel = e.withKeptTimeout(ctx)
		defer cancel()
	}
	if query := e.statistics.query(); e.prepared != query { // planning costs several times as much as running
		e.prepared = ""
		if err := e.conn.Exec(ctx, "DEALLOCATE ALL; PREPARE tanist_facts AS "+query); err != nil {
			return nil, err
		}
		e.prepared = query
	}
	return e.conn.Query(ctx, "EXECUTE tanist_facts")
}

const factsColumns = 33

func (e *Observer) readFacts(ctx context.Context, of *process.Run, rows [][]*string) (*postgres.SQLFacts, error) {
	if len(rows) != 1 || len(rows[0]) != factsColumns {
		return nil, errors.New("read facts: unexpected result format")
	}
	r := &sqlresult.Row{Cols: rows[0]}
	f := &postgres.SQLFacts{
		InRecovery:   r.Bool(),
		Timeline:     postgres.Timeline(r.Int()),
		Flush:        r.LSN(),
		Received:     r.LSN(),
		Replayed:     r.LSN(),
		ReplayedAt:   r.Time(),
		ReplayPaused: r.Bool(),
	}
	rcv := postgres.Receiver{
		Status:   r.Text(),
		Timeline: postgres.Timeline(r.Int()),
		Host:     r.Text(),
		Port:     r.Int(),
		Slot:     r.Text(),
	}
	f.LatestEnd = r.LSN()
	known := max(postgres.Timeline(r.Int()), postgres.Timeline(r.Int()))
	f.ServerVersion = r.Int()
	if t := r.Time(); t != nil {
		f.StartedAt = *t
	}
	f.SynchronousStandbyNames = r.Text()
	readSenders(r, f)
	readSlots(r, f, e.Slots.CreatedHere)
	e.loaded, f.Restores = r.Text(), r.Bool()
	idle, checkpointer := r.Bool(), r.Int()
	r.JSON(&f.Health)
	f.ReplayBlocked, f.AwaitsWAL, rcv.Silent = r.Bool(), r.Bool(), r.Bool()
	f.NoStandbySlots = r.Bool()
	r.JSON(&f.PendingCopies)
	f.OldestCommit = r.Text()
	f.CommitsWait = r.Text() != ""
	locales := r.Text()
	if r.Err != nil {
		return nil, fmt.Errorf("read facts: %w", r.Err)
	}
	e.checkup.BeginLocales(of.ID, locales, f.InRecovery)
	e.statistics.complete(&f.Health, e.prepared)
	if e.crashes.record(time.Now(), of, checkpointer) && !f.InRecovery {
		e.Life.Go(e.Data.SearchAfterOwnRecovery)
	}
	slept := e.checkpointer.confirm(checkpointer)
	f.SyncSettled = idle && (slept || f.CommitsWait || f.SynchronousStandbyNames == "")
	if f.InRecovery {
		if rcv.Status != "" {
			f.Receiver = &rcv
		}
		f.Timeline = e.standbyTimeline(ctx, of.ID, f, known)
		f.UpstreamChanged = e.upstreamChanged(ctx, f)
		if f.Received == 0 {
			e.findWALEnd(ctx, of.ID, f)
		} else if f.Received > f.Replayed && rcv.Timeline != known { // else no switch is in progress
			e.checkReceived(ctx, of.ID, f)
		}
	} else {
		f.Received, f.Replayed, f.ReplayedAt = 0, 0, nil // left over from before the promotion
	}
	return f, nil
}

func readSenders(r *sqlresult.Row, f *postgres.SQLFacts) {
	var senders []struct {
		User, Application, ClientAddr, State, SyncState string
		SyncPriority, PID                               int
		Flush, Replay                                   string
	}
	r.JSON(&senders)
	for _, s := range senders {
		f.Senders = append(f.Senders, postgres.Sender{
			User: s.User, Application: s.Application, ClientAddr: s.ClientAddr, State: s.State, SyncState: s.SyncState,
			SyncPriority: s.SyncPriority, Flush: r.ParseLSN(s.Flush), Replay: r.ParseLSN(s.Replay), PID: s.PID,
		})
	}
}

// readSlots reads the slots. made reports which ones this agent created.
func readSlots(r *sqlresult.Row, f *postgres.SQLFacts, made func(slot string) (forMember, forName bool)) {
	var slots []struct {
		Name                                string
		Physical, Active, HoldsRows, Synced bool
		Failover, TwoPhase, Idle            bool
		RestartLSN, Confirmed, WALStatus    string
		Database, Plugin                    string
		Left                                *int64
	}
	r.JSON(&slots)
	for _, s := range slots {
		forMember, forName := made(s.Name)
		f.Slots = append(f.Slots, postgres.Slot{
			Name: s.Name, Physical: s.Physical, Active: s.Active,
			RestartLSN: r.ParseLSN(s.RestartLSN),
			WALStatus:  s.WALStatus, Ours: s.Physical && forMember, Named: forName,
			Database: s.Database, Plugin: s.Plugin, HoldsRows: s.HoldsRows,
			Confirmed: r.ParseLSN(s.Confirmed), Synced: s.Synced, Failover: s.Failover, Left: s.Left,
			TwoPhase: s.TwoPhase, Idle: s.Idle,
		})
	}
}

// timelineCache keeps a standby's timeline between observations. SQL shows that timeline only while
// the WAL receiver runs. Afterwards the receiver's last value is valid until replay passes upTo.
type timelineCache struct {
	of       postgres.Postmaster
	timeline postgres.Timeline
	upTo     postgres.LSN // timeline holds for positions up to here
}

// standbyTimeline returns the timeline of a standby's position.
func (e *Observer) standbyTimeline(
	ctx context.Context, of postgres.Postmaster, f *postgres.SQLFacts, known postgres.Timeline,
) postgres.Timeline {
	m := &e.timelineCache
	if m.of != of {
		*m = timelineCache{of: of}
	}
	position := f.Replayed // WAL that was received beyond it may yet be abandoned by a switch
	switch r := f.Receiver; {
	case r == nil || r.Timeline == 0:
	case r.Status == "streaming":
		*m = timelineCache{of: of, timeline: r.Timeline, upTo: position}
	case r.Timeline >= m.timeline: // it idles at the end of a timeline while the next comes from the archive
		*m = timelineCache{of: of, timeline: r.Timeline, upTo: min(f.Received, position)}
	}
	if m.timeline != 0 && position > m.upTo && e.newestTimeline(ctx) == m.timeline {
		m.upTo = position
	}
	if m.timeline == 0 && known != 0 && e.newestTimeline(ctx) == known {
		return known // a login could tell no more, and on a slow host each observation would repeat it
	}
	if m.timeline == 0 || position > m.upTo {
		if answer := e.askTimeline(of, position); answer.timeline >= max(m.timeline, 1) {
			*m = answer
		}
		if (m.timeline == 0 || position > m.upTo) && e.newestTimeline(ctx) != max(m.timeline, known) {
			f.LowerBound = true // pg_control follows a timeline switch late
		}
	}
	return max(m.timeline, known)
}

// newestTimeline returns the highest timeline of any file in pg_wal, or 0 if unknown. A standby has
// the history file of each timeline that it enters. This needs no new connection, which would delay
// a leader change.
func (e *Observer) newestTimeline(ctx context.Context) postgres.Timeline {
	rows, err := e.conn.Query(ctx,
		`SELECT max(('x' || left(f, 8))::bit(32)::bigint) FROM pg_ls_dir('pg_wal') f WHERE f ~ '^[0-9A-F]{8}'`)
	if err != nil || len(rows) != 1 {
		return 0
	}
	return postgres.Timeline((&sqlresult.Row{Cols: rows[0]}).Int())
}

// timelineLogin is a queryTimeline in the background. It may outlast several observations.
type timelineLogin struct {
	of     postgres.Postmaster
	result chan timelineCache
}

// timelineWait is how long an observation waits for it.
const timelineWait = 500 * time.Millisecond

// askTimeline returns the standby's timeline, or a zero value if that is not known yet. The answer
// may be for an earlier position.
func (e *Observer) askTimeline(of postgres.Postmaster, position postgres.LSN) timelineCache {
	if e.timelineLogin == nil || e.timelineLogin.of != of {
		result := make(chan timelineCache, 1)
		e.timelineLogin = &timelineLogin{of, result}
		e.Life.Go(func(ctx context.Context) {
			defer close(result)
			if t, err := e.queryTimeline(ctx); err == nil {
				result <- timelineCache{of: of, timeline: t, upTo: position}
			}
		})
	}
	select {
	case answer := <-e.timelineLogin.result:
		e.timelineLogin = nil
		return answer
	case <-time.After(timelineWait):
		return timelineCache{}
	}
}

// queryTimeline runs IDENTIFY_SYSTEM, which returns the timeline that a standby received or
// replayed last.
func (e *Observer) queryTimeline(ctx context.Context) (postgres.Timeline, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := e.LocalConn.ConnectReplication(ctx)
	if err != nil {
		return 0, err
	}
	defer sqlresult.Close(conn)
	id, err := sqlresult.Identify(ctx, conn)
	if own := e.Data.SystemID(); err == nil && id.SystemID != own {
		return 0, fmt.Errorf("another server answers there: its system identifier is %s, ours %s", id.SystemID, own)
	}
	return id.Timeline, err
}
