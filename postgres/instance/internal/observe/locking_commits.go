package observe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// A commit keeps its locks while it waits for a synchronous standby. If it has locked a system
// catalog, the agent cannot see which standby could replace a lost one, and no standby can log in.
// No query works then, so such commits are found by the titles of the server's processes. A title
// does not say what is locked. The proof is that the agent itself is locked out (safety 15.4).

const (
	// lockingCommitLimit leaves time for a standby that is only slow.
	lockingCommitLimit = 10 * time.Second
	// lockTestInterval is the pause between two tests, if the server has answered the first.
	lockTestInterval = time.Second
)

var (
	// These commands lock catalogs exclusively, and change no rows that a client could read. One
	// that queues for the lock behind another session's commit blocks others just the same.
	waitingMaintenance = regexp.MustCompile(` (VACUUM|REINDEX|CLUSTER|REPACK) waiting(?: for ([0-9A-F/]+))?$`)
	waitingForStandby  = regexp.MustCompile(` waiting for [0-9A-F]+/[0-9A-F]+$`)
	blockedLogin       = regexp.MustCompile(` (initializing|authentication|startup) waiting$`)
)

// WaitingCommit is a backend whose commit waits for a standby, or that waits behind one.
type WaitingCommit struct {
	PID   int
	Title string // it has the position of a commit
}

// StillWaits reports whether the backend is in the same wait.
func (c WaitingCommit) StillWaits() bool { return titleOf(c.PID) == c.Title }

func titleOf(pid int) string { return strings.TrimRight(string(proc.CommandLine(pid)), "\x00 ") }

// maintenance returns the command, and the position of its commit unless it waits for a lock.
func (c WaitingCommit) maintenance() (command string, commit postgres.LSN) {
	m := waitingMaintenance.FindStringSubmatch(c.Title)
	if m == nil {
		return "", 0
	}
	commit, _ = postgres.ParseLSN(m[2])
	return m[1], commit
}

// lockingCommits follows the commits and the maintenance commands that wait.
type lockingCommits struct {
	mu             sync.Mutex
	since          map[WaitingCommit]time.Time
	isUnanswered   bool // the last observation had no answer
	isLoginBlocked bool // some login waited for a lock at that time
	// When the agent's query and its login last worked. A command that waited then blocks neither.
	queried, admitted time.Time

	test *lockTest // nil while no maintenance command waits beside a commit
}

// lockTest is what testLocks has found. lockingCommits.mu guards it.
type lockTest struct {
	stop context.CancelFunc
	// Since noLogin, none of the agent's logins has got a session.
	noLogin time.Time
	// From noQuery to lastTimeout, the server has cancelled each of the agent's queries. One that
	// hangs on a disk does not count, because it cannot be cancelled.
	noQuery, lastTimeout time.Time
}

// LockingCommit returns the session behind the last Observation.CatalogLocked.
func (e *Observer) LockingCommit() (c WaitingCommit, isProven bool) {
	suspects, isProven := e.commits.judge(time.Now())
	if isProven {
		c = suspects[0]
	}
	return c, isProven
}

// observeCatalogLock sets Observation.CatalogLocked, and returns a problem that names the suspects.
func (e *Observer) observeCatalogLock(r *process.Run, o *postgres.Observation) []postgres.Ailment {
	titles := map[int]string{}
	if !o.Standby && (o.SQL == nil || needsNewSender(o.SQL)) {
		for _, pid := range proc.Children(o.Postmaster.PID) {
			titles[pid] = titleOf(pid)
		}
	}
	e.commits.record(time.Now(), titles, o.SQL == nil && !o.Refused, e.LocalConn.LastLogin(r.ID))
	e.startOrStopLockTest(r)
	var suspects []WaitingCommit
	if suspects, o.CatalogLocked = e.commits.judge(time.Now()); len(suspects) == 0 {
		return nil
	}
	var names []string
	for _, c := range suspects[:min(len(suspects), 3)] {
		command, _ := c.maintenance()
		names = append(names, fmt.Sprintf("%s in process %d", command, c.PID))
	}
	return []postgres.Ailment{{
		Kind:  postgres.CatalogLock,
		Cause: strings.Join(names, " or ") + " may lock a system catalog while commits wait for a standby",
	}}
}

// needsNewSender reports whether commits wait, and no connected standby would confirm them.
func needsNewSender(f *postgres.SQLFacts) bool {
	return f.CommitsWait && !slices.ContainsFunc(f.Senders, func(s postgres.Sender) bool { return s.SyncPriority > 0 })
}

// record takes the titles of all processes.
func (l *lockingCommits) record(now time.Time, titles map[int]string, isUnanswered bool, last session.Login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.since, func(c WaitingCommit, _ time.Time) bool { return titles[c.PID] != c.Title })
	if l.since == nil {
		l.since = map[WaitingCommit]time.Time{}
	}
	if l.isUnanswered, l.isLoginBlocked = isUnanswered, false; !isUnanswered {
		l.queried = now
	}
	if last.Admitted {
		l.admitted = last.Began
	}
	for pid, title := range titles {
		switch c := (WaitingCommit{pid, title}); {
		case blockedLogin.MatchString(title):
			l.isLoginBlocked = true
		case (waitingMaintenance.MatchString(title) || waitingForStandby.MatchString(title)) && l.since[c].IsZero():
			l.since[c] = now
		}
	}
}

// suspects lists the maintenance commands that wait, if a commit has waited for a standby since
// that time. The likeliest holder of the lock comes first. l.mu is held.
func (l *lockingCommits) suspects(commitSince time.Time) (all []WaitingCommit) {
	lacksStandby := false
	for c, since := range l.since {
		lacksStandby = lacksStandby || waitingForStandby.MatchString(c.Title) && !since.After(commitSince)
		if waitingMaintenance.MatchString(c.Title) {
			all = append(all, c)
		}
	}
	if !lacksStandby {
		return nil
	}
	slices.SortFunc(all, func(a, b WaitingCommit) int { return slices.Compare(l.rank(a), l.rank(b)) })
	return all
}

// rank puts the command first that has begun to wait soonest after the agent's last answers. Of
// several, VACUUM goes first, because its transaction has no other work, and then the first commit.
func (l *lockingCommits) rank(c WaitingCommit) []int64 {
	since := l.since[c]
	command, commit := c.maintenance()
	later := func(condition bool) int64 {
		if condition {
			return 1
		}
		return 0
	}
	return []int64{
		later(!since.After(l.queried) && !since.After(l.admitted)), since.UnixNano(),
		later(command != "VACUUM"), later(commit == 0), int64(commit), int64(c.PID),
	}
}

// judge returns the suspects if anything seems to be blocked, and whether the first one is to be
// terminated. The others are spared if that ends the lock.
//
// The proof is that the agent is locked out itself, in one of two ways, for all of
// lockingCommitLimit. Either none of its logins has got a session, and a login is waiting for a
// lock. Or the server has cancelled each of its queries for statement_timeout.
func (l *lockingCommits) judge(now time.Time) (suspects []WaitingCommit, isProven bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := now.Add(-lockingCommitLimit)
	if suspects = l.suspects(limit); len(suspects) == 0 || !l.isUnanswered && !l.isLoginBlocked {
		return nil, false
	}
	t := l.test
	if t == nil || l.since[suspects[0]].After(limit) {
		return suspects, false
	}
	// A login is also slow on a disk that stalls, but then none waits for a lock.
	return suspects, l.isLoginBlocked && !t.noLogin.IsZero() && !t.noLogin.After(limit) ||
		l.isUnanswered && t.lastTimeout.Sub(t.noQuery) >= lockingCommitLimit
}

func (e *Observer) startOrStopLockTest(r *process.Run) {
	l := &e.commits
	l.mu.Lock()
	defer l.mu.Unlock()
	switch isNeeded := len(l.suspects(time.Now())) > 0; {
	case isNeeded && l.test == nil:
		ctx, stop := context.WithCancel(context.Background())
		t := &lockTest{stop: stop}
		l.test = t
		e.Life.Go(func(life context.Context) {
			defer context.AfterFunc(life, stop)()
			e.testLocks(ctx, r, t)
		})
	case !isNeeded && l.test != nil:
		l.test.stop()
		l.test = nil
	}
}

// testLocks logs in and sends the agent's query, again and again. Observations alone would leave
// gaps, in which the server might have answered.
func (e *Observer) testLocks(ctx context.Context, r *process.Run, t *lockTest) {
	update := func(change func()) {
		e.commits.mu.Lock()
		defer e.commits.mu.Unlock()
		change()
	}
	pause := proc.Backoff{Next: lockTestInterval, Limit: lockTestInterval}
	for goOn := true; goOn; goOn = pause.Wait(ctx, r.Ended) && !e.Server.IsStopping(r) {
		update(func() { t.noLogin = cmp.Or(t.noLogin, time.Now()) })
		if e.isLoginAnswered(ctx) {
			update(func() { t.noLogin = time.Time{} })
		}
		a := e.currentRequest(r)
		<-a.done
		update(func() {
			if sqlresult.Code(a.err) == postgres.CodeQueryCanceled {
				t.noQuery, t.lastTimeout = cmp.Or(t.noQuery, a.since), time.Now()
			} else {
				t.noQuery, t.lastTimeout = time.Time{}, time.Time{}
			}
		})
	}
}

// isLoginAnswered does not count "too many clients", because blocked logins use up all connections.
func (e *Observer) isLoginAnswered(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := e.LocalConn.Connect(ctx, session.ShortTimeout)
	if err == nil {
		sqlresult.Close(conn)
		return true
	}
	return session.Refused(session.WrapLoginError(err)) && sqlresult.Code(err) != postgres.CodeTooManyConnections
}
