package observe

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A commit keeps its locks while it waits for a synchronous standby. If it has locked a system
// catalog, the agent cannot see which standby could replace a lost one, and no standby can log in.
// No query works then, so such commits are found by the titles of the server's processes.

// lockingCommitLimit leaves time for a standby that is only slow.
const lockingCommitLimit = 10 * time.Second

var (
	// These commands lock catalogs exclusively, and change no rows that a client could read. One
	// that queues for the lock behind another session's commit blocks others just the same.
	waitingMaintenance = regexp.MustCompile(` (VACUUM|REINDEX|CLUSTER|REPACK) waiting( for [0-9A-F/]+)?$`)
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

// lockingCommits follows the commits and the maintenance commands that wait.
type lockingCommits struct {
	mu         sync.Mutex
	since      map[WaitingCommit]time.Time
	isBlocking bool // the agent's query got no answer, or a login waits for a lock
}

// LockingCommits returns the commits behind the last Observation.CatalogLocked.
func (e *Observer) LockingCommits() []WaitingCommit { return e.commits.overdue(time.Now()) }

// isCatalogLocked is postgres.Observation.CatalogLocked.
func (e *Observer) isCatalogLocked(o *postgres.Observation) bool {
	titles := map[int]string{}
	if !o.Standby && (o.SQL == nil || needsNewSender(o.SQL)) {
		for _, pid := range proc.Children(o.Postmaster.PID) {
			titles[pid] = titleOf(pid)
		}
	}
	e.commits.record(time.Now(), titles, o.SQL == nil && !o.Refused)
	return len(e.LockingCommits()) > 0
}

// needsNewSender reports whether commits wait, and no connected standby would confirm them.
func needsNewSender(f *postgres.SQLFacts) bool {
	return f.CommitsWait && !slices.ContainsFunc(f.Senders, func(s postgres.Sender) bool { return s.SyncPriority > 0 })
}

// record takes the titles of all processes.
func (l *lockingCommits) record(now time.Time, titles map[int]string, isUnanswered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.since, func(c WaitingCommit, _ time.Time) bool { return titles[c.PID] != c.Title })
	if l.since == nil {
		l.since = map[WaitingCommit]time.Time{}
	}
	l.isBlocking = isUnanswered
	for pid, title := range titles {
		switch c := (WaitingCommit{pid, title}); {
		case blockedLogin.MatchString(title):
			l.isBlocking = true
		case (waitingMaintenance.MatchString(title) || waitingForStandby.MatchString(title)) && l.since[c].IsZero():
			l.since[c] = now
		}
	}
}

func (l *lockingCommits) overdue(now time.Time) (commits []WaitingCommit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lacksStandby := false
	for c, since := range l.since {
		if now.Sub(since) < lockingCommitLimit {
			continue
		}
		lacksStandby = lacksStandby || waitingForStandby.MatchString(c.Title)
		if waitingMaintenance.MatchString(c.Title) {
			commits = append(commits, c)
		}
	}
	if !l.isBlocking || !lacksStandby {
		return nil
	}
	return commits
}
