package process

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A clean shutdown waits for the WAL senders twice: before the checkpoint until each has noticed
// the shutdown, and before the exit until each client has all WAL. A sender whose client does not
// read blocks it until wal_sender_timeout, or forever. Only the receivers of members are worth that
// wait.

// nonMemberGrace is how long a replication client that is not a member may delay a stop. That is
// enough for a healthy one to get the remaining WAL.
const nonMemberGrace = 500 * time.Millisecond

// senderDrain tracks the WAL senders during a stop, and disconnects those that take too long.
type senderDrain struct {
	k          *Supervisor
	r          *Run
	task       postgres.Task
	clients    map[int]Client     // as queried before the stop, by the pid of their WAL sender
	lastScan   *shutdownscan.Scan // of the server's children; nil before the first
	since      time.Time          // since when only WAL senders block the stop; zero if they do not
	next       time.Time          // when to scan again
	lastReport string             // the text of the last progress phase
	ended      []int              // WAL senders that were told to end
	writes     uint64             // of the checkpointer, at the last look

	shutDown       bool                   // the last checkpoint is written
	lastDisconnect time.Time              // when a sender other than the preferred one was last told to end
	activity       map[int]senderActivity // by the pid of a WAL sender, from the last checkpoint on
}

// Client is one row of pg_stat_replication.
type Client struct {
	Application string
	Text        string // for people
	Silent      bool   // a member that made no progress before the stop, while a successor had all WAL
	IsPreferred bool   // the successor with the most WAL
}

// senderActivity records when a WAL sender last woke up. It sleeps until its client reads or
// replies, so this shows the client's progress, through any proxy, when SQL is no longer available.
type senderActivity struct {
	wakeups uint64
	at      time.Time
}

// checkpointed records that the shutdown checkpoint is written. There is more to send, so each
// receiver's grace period restarts.
func (f *senderDrain) checkpointed() {
	if !f.shutDown {
		f.shutDown, f.since, f.activity = true, time.Time{}, map[int]senderActivity{}
	}
}

// recordActivity records which senders have woken up since the last poll.
func (f *senderDrain) recordActivity(senders []int, now time.Time) {
	if !f.shutDown {
		return
	}
	for _, pid := range senders {
		if n := proc.Wakeups(pid); n != f.activity[pid].wakeups {
			f.activity[pid] = senderActivity{n, now}
		}
	}
}

// poll ends WAL senders that delay the stop beyond their grace period.
func (f *senderDrain) poll(now time.Time, overdue bool, phase func(postgres.Phase)) {
	if now.Before(f.next) || f.task.Patience == 0 && !overdue {
		return
	}
	f.next = now.Add(2 * shutdownscan.ScanInterval)
	senders := f.blockingSenders()
	switch {
	case len(senders) == 0:
		f.since = time.Time{}
	case f.since.IsZero():
		f.since = now
	}
	f.recordActivity(senders, now)
	if len(senders) == 0 || now.Sub(f.since) >= nonMemberGrace/2 {
		f.reportWaiting(senders, now, phase)
	}
	if at := slices.IndexFunc(senders, func(pid int) bool { return f.clients[pid].IsPreferred }); at >= 0 {
		last := len(senders) - 1
		senders[at], senders[last] = senders[last], senders[at] // its time depends on the others
	}
	for _, pid := range senders {
		if !overdue && now.Sub(f.since) < f.gracePeriod(pid) {
			continue
		}
		if !slices.Contains(f.ended, pid) {
			f.ended = append(f.ended, pid)
			if !f.clients[pid].IsPreferred {
				f.lastDisconnect = now
			}
			f.k.Log.Warn("disconnecting a replication client: it does not read and delays the server shutdown",
				"client", f.name(pid), "pid", pid, "waited", now.Sub(f.since).Round(time.Millisecond),
				"event", "consumer-ended")
		}
		f.k.endSender(f.r, pid)
	}
}

// blockingSenders lists the WAL senders if the server waits only for them.
func (f *senderDrain) blockingSenders() []int {
	before, now := f.lastScan, scanChildren(f.r.ID.PID)
	f.lastScan = now
	if before == nil {
		return nil
	}
	var pids []int
	for _, pid := range shutdownscan.BlockingSenders(before, now) {
		pids = append(pids, int(pid))
	}
	if len(pids) > 0 && (f.k.Data.WritesLastCheckpoint() || f.finishesEarlierCheckpoint()) {
		return nil // they have more to send after the last checkpoint
	}
	return pids
}

// finishesEarlierCheckpoint reports whether the checkpointer writes, or waits for its disk. It
// first completes a checkpoint that was in progress at the signal. That may take minutes, and shows
// in no title or file. While it waits for the WAL senders it does neither.
func (f *senderDrain) finishesEarlierCheckpoint() bool {
	for _, pid := range proc.Children(f.r.ID.PID) {
		if f.shutDown || !shutdownscan.IsCheckpointer(proc.CommandLine(pid)) {
			continue
		}
		before := f.writes
		f.writes = proc.Writes(pid)
		p, err := proc.Read(pid)
		return f.writes != before || err == nil && p.State == 'D'
	}
	return false
}

// reportWaiting reports which clients the stop waits for. While there are others, members are not
// named until their grace period is over.
func (f *senderDrain) reportWaiting(senders []int, now time.Time, phase func(postgres.Phase)) {
	var names, members []string
	for _, pid := range senders {
		if p := f.gracePeriod(pid); p == nonMemberGrace || now.Sub(f.since) >= p {
			names = append(names, f.name(pid))
		} else {
			members = append(members, f.name(pid))
		}
	}
	if len(names) == 0 {
		names = members
	}
	slices.Sort(names)
	text := ""
	if len(names) > 0 {
		text = "waiting for the replication client " + strings.Join(names, ", ")
	}
	if text != f.lastReport {
		f.lastReport = text
		phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
	}
}

// endSender signals a WAL sender of r to exit. After the first signal it sends a final message, and
// waits until its client reads it. The second signal ends that wait.
func (k *Supervisor) endSender(r *Run, pid int) {
	h, err := proc.Open(pid)
	if err != nil {
		return
	}
	defer h.Close()
	if p, err := proc.Read(pid); err == nil && p.Parent == r.ID.PID {
		_ = h.Signal(unix.SIGTERM)
	}
}

// gracePeriod is how long a WAL sender may delay the stop. An unknown client may be a member.
func (f *senderDrain) gracePeriod(pid int) time.Duration {
	c, known := f.clients[pid]
	isClient := func(member string) bool { return postgres.IsApplicationOf(c.Application, member) }
	switch {
	case known && !slices.ContainsFunc(f.task.Receivers, isClient):
		return nonMemberGrace
	case f.task.Patience == 0:
		return math.MaxInt64
	case c.Silent:
		return 0
	case f.activity[pid].at.After(f.since):
		return f.task.Patience + min(f.activity[pid].at.Sub(f.since), f.task.Grace)
	case c.IsPreferred && !f.shutDown && f.lastDisconnect.After(f.since):
		// Any one sender holds up the checkpoint, and this one may only have waited for it.
		return f.task.Patience + f.lastDisconnect.Sub(f.since)
	}
	return f.task.Patience
}

// name describes the client of a WAL sender, from pg_stat_replication or else from the title
// "walsender USER HOST(PORT) …".
func (f *senderDrain) name(pid int) string {
	if c, known := f.clients[pid]; known {
		return c.Text
	}
	words := strings.Fields(strings.Join(proc.Arguments(pid), " "))
	if at := slices.Index(words, "walsender"); at >= 0 && len(words) > at+2 {
		return fmt.Sprintf("of user %s, from %s", words[at+1], words[at+2])
	}
	return fmt.Sprintf("of WAL sender %d", pid)
}
