package instance

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/observe"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// A standby that loses its stream tries again at once, is refused by a primary that restarts, and
// then sleeps for wal_retrieve_retry_interval. Synchronous commits wait for that sleep. A shorter
// interval would run restore_command more often, as each attempt begins with the archive. So the
// agent waits for the upstream itself, and ends the sleep once, when the attempt can succeed (see
// "How soon does a standby stream again" in docs/internals/decisions/rules.md).

const (
	// The pause between two probes of the upstream is an eighth of the time waited so far, within
	// these limits: the upstream forks a process for each refusal, and logs it. The lower limit is
	// urgent for a synchronous standby, as commits wait for it, and relaxed for the others.
	urgentProbePause  = 10 * time.Millisecond
	relaxedProbePause = 250 * time.Millisecond
	longestProbePause = 2 * time.Second
	// lostStreamPatience is how long the agent helps. PostgreSQL keeps trying by itself.
	lostStreamPatience = time.Minute
)

// watchStream starts to watch the WAL receiver, if o shows one and none is watched.
func (i *Instance) watchStream(o postgres.Observation) {
	if o.SQL == nil || o.SQL.Receiver == nil {
		return
	}
	r := i.server.Running()
	if r == nil || !i.watchesStream.CompareAndSwap(false, true) {
		return
	}
	i.life.Go(func(ctx context.Context) {
		defer i.watchesStream.Store(false)
		receiver := r.ChildByTitle(i.conf.ClusterName(), "walreceiver")
		for {
			err := i.awaitChildExit(ctx, receiver)
			if err == nil {
				receiver, err = i.resumeStream(ctx, r)
			}
			if err != nil { // the rules report a standby that does not stream
				i.log.Debug("the standby is left to connect by itself", "reason", err)
				return
			}
		}
	})
}

// awaitChildExit returns when a process of the server has ended. A pid of 0 counts as ended.
func (i *Instance) awaitChildExit(ctx context.Context, pid int) error {
	if pid == 0 {
		return nil
	}
	h, err := i.openChild(pid)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Close()
	return h.Wait(ctx)
}

// resumeStream helps a standby that has lost its WAL receiver. It returns the pid of the next one.
func (i *Instance) resumeStream(ctx context.Context, r *process.Run) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, lostStreamPatience)
	defer cancel()
	for lost := time.Now(); ; {
		pause := proc.Backoff{Next: i.probePause(time.Since(lost))}
		if !pause.Wait(ctx, r.Ended) {
			return 0, errors.New("the server has ended, or its upstream has not returned")
		}
		ready, err := i.probeUpstream(ctx)
		if err != nil {
			return 0, err
		}
		if ready {
			return i.wakeOnce(ctx, r)
		}
	}
}

// probePause is the time until the next probe of an upstream that was lost so long ago.
func (i *Instance) probePause(waited time.Duration) time.Duration {
	least := relaxedProbePause
	if i.cfg.IsSynchronous == nil || i.cfg.IsSynchronous() {
		least = urgentProbePause
	}
	return min(max(waited/8, least), longestProbePause)
}

// probeUpstream logs in as the WAL receiver does. An error means that waiting does not help. It
// reads the settings each time, as the upstream may change meanwhile.
func (i *Instance) probeUpstream(ctx context.Context) (ready bool, err error) {
	_, stream := i.conf.Current()
	to, err := postgres.ParseConninfo(stream.Conninfo)
	if err != nil {
		return false, fmt.Errorf("read primary_conninfo: %w", err)
	}
	u := postgres.Upstream{Host: to["host"], Primary: to["target_session_attrs"] == "primary"}
	if u.Port, err = strconv.Atoi(to["port"]); err != nil || u.Host == "" {
		return false, errors.New("the server has no upstream")
	}
	conn, err := i.openUpstream(ctx, &u)
	switch {
	case err == nil:
	case sqlresult.Code(err) == "" || isServerRestarting(err):
		return false, nil
	default:
		return false, fmt.Errorf("connect to the upstream: %w", err)
	}
	defer sqlresult.Close(conn)
	if !u.Primary {
		return true, nil
	}
	standby, err := inHotStandby(ctx, conn)
	return err == nil && !standby, nil
}

// receiverQuery selects the startup process if it sleeps before its next attempt, the WAL receiver,
// whether that has lasted for a second, and the end of the received WAL.
const receiverQuery = `SELECT (SELECT pid FROM pg_stat_activity
  WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'),
 r.pid, (SELECT backend_start < now() - interval '1 s' FROM pg_stat_activity a WHERE a.pid = r.pid),
 pg_last_wal_receive_lsn()
FROM (SELECT) one LEFT JOIN pg_stat_wal_receiver r ON ` + observe.ReceiverIsConnected

// wakeOnce ends the sleep of the startup process, and returns the pid of a WAL receiver that works.
// A signal before the sleep would be used up by the wait for the refused receiver. A receiver that
// fails at once does not count, or each failure would lead to the next attempt.
func (i *Instance) wakeOnce(ctx context.Context, r *process.Run) (int, error) {
	var first postgres.LSN
	var woken time.Time
	query := i.observer.Borrow(r)
	for poll := (proc.Backoff{Next: urgentProbePause, Limit: 500 * time.Millisecond}); ; {
		rows, err := query(ctx, receiverQuery)
		if err != nil {
			return 0, fmt.Errorf("query the WAL receiver: %w", err)
		}
		row := &sqlresult.Row{Cols: rows[0]}
		sleeper, receiver, lasted, received := row.Int(), row.Int(), row.Bool(), row.LSN()
		if first == 0 {
			first = received
		}
		switch {
		case row.Err != nil:
			return 0, row.Err
		case lasted || received > first:
			// If it has ended again, the pid is 0.
			return receiver, nil
		case sleeper != 0 && woken.IsZero():
			if err := i.wakeStartup(sleeper); err != nil {
				return 0, err
			}
			woken = time.Now()
		case sleeper != 0 && time.Since(woken) > wakeDuration:
			return 0, errors.New("the attempt to stream has failed")
		}
		if !poll.Wait(ctx, r.Ended) {
			return 0, errors.New("the server has ended, or has not tried to stream")
		}
	}
}

// isServerRestarting reports whether a request failed because the server currently accepts none. A
// request in progress is cut off without an error message.
func isServerRestarting(err error) bool {
	switch sqlresult.Code(err) {
	case postgres.CodeCannotConnectNow, postgres.CodeCrashShutdown:
		return true
	case "":
		return err != nil && sqlresult.IsConnectionLost(err)
	}
	return false
}
