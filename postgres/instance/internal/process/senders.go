package process

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/server/finishing"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A server that stops in order waits for its WAL senders: with its last checkpoint until each of
// them has noticed, and with its end until each client has everything. One whose client does not
// read notices nothing, for as long as wal_sender_timeout allows, or for ever. Only members'
// receivers are worth that wait.

// outsiderPatience is how long a replication client that is no member may hold up a stop: time for
// one that lives to get the rest of the log.
const outsiderPatience = 500 * time.Millisecond

// farewell is what a stop knows of the replication clients.
type farewell struct {
	k       *Keeper
	r       *Run
	task    postgres.Task
	clients map[int]Client  // as asked before the stop, by the pid of their WAL sender
	before  *finishing.Look // the last look at the server's children; nil: none yet
	since   time.Time       // since when WAL senders alone hold the server up; zero: they do not
	next    time.Time       // when to look again
	shown   string          // what phase has told last
	ended   []int           // WAL senders that were told to end

	shutDown  bool             // the last checkpoint is written
	gaveWay   time.Time        // when a sender other than the favourite was last told to end
	lifeSigns map[int]lifeSign // by the pid of a WAL sender, from the last checkpoint on
}

// Client is one row of pg_stat_replication.
type Client struct {
	Application string
	Text        string // for people
	Silent      bool   // a member that made no progress before the stop, while an heir had all WAL
	Favourite   bool   // the heir with the most WAL
}

// lifeSign is when a WAL sender was last seen to have worked. It sleeps until its client reads or
// replies, so that tells of the client's progress, through any proxy, when SQL no longer can.
type lifeSign struct {
	wakeups uint64
	at      time.Time
}

// checkpointed notes that the last checkpoint is written. There is more to send, so the time of
// each receiver begins anew.
func (f *farewell) checkpointed() {
	if !f.shutDown {
		f.shutDown, f.since, f.lifeSigns = true, time.Time{}, map[int]lifeSign{}
	}
}

// watch notes which of the senders have worked since the last look.
func (f *farewell) watch(senders []int, now time.Time) {
	if !f.shutDown {
		return
	}
	for _, pid := range senders {
		if n := proc.Wakeups(pid); n != f.lifeSigns[pid].wakeups {
			f.lifeSigns[pid] = lifeSign{n, now}
		}
	}
}

// look ends WAL senders that hold up the stop for longer than their clients are worth.
func (f *farewell) look(now time.Time, overdue bool, phase func(postgres.Phase)) {
	if now.Before(f.next) || f.task.Patience == 0 && !overdue {
		return
	}
	f.next = now.Add(2 * finishing.LookApart)
	senders := f.inTheWay()
	switch {
	case len(senders) == 0:
		f.since = time.Time{}
	case f.since.IsZero():
		f.since = now
	}
	f.watch(senders, now)
	if len(senders) == 0 || now.Sub(f.since) >= outsiderPatience/2 {
		f.show(senders, now, phase)
	}
	if at := slices.IndexFunc(senders, func(pid int) bool { return f.clients[pid].Favourite }); at >= 0 {
		last := len(senders) - 1
		senders[at], senders[last] = senders[last], senders[at] // its time depends on the others
	}
	for _, pid := range senders {
		if !overdue && now.Sub(f.since) < f.patience(pid) {
			continue
		}
		if !slices.Contains(f.ended, pid) {
			f.ended = append(f.ended, pid)
			if !f.clients[pid].Favourite {
				f.gaveWay = now
			}
			f.k.Log.Warn("disconnecting a replication client: it does not read and delays the server shutdown",
				"client", f.name(pid), "pid", pid, "waited", now.Sub(f.since).Round(time.Millisecond))
		}
		f.k.endSender(f.r, pid)
	}
}

// inTheWay lists the WAL senders of a server that waits for nobody else.
func (f *farewell) inTheWay() []int {
	before, now := f.before, lookAtChildren(f.r.ID.PID)
	f.before = now
	if before == nil {
		return nil
	}
	var pids []int
	for _, pid := range finishing.InTheWay(before, now) {
		pids = append(pids, int(pid))
	}
	if len(pids) > 0 && f.k.Data.WritesLastCheckpoint() { // they have more to send after it
		return nil
	}
	return pids
}

// show tells whom the stop waits for. While there are others, the receivers of members are not
// blamed before their time is over.
func (f *farewell) show(senders []int, now time.Time, phase func(postgres.Phase)) {
	var names, members []string
	for _, pid := range senders {
		if p := f.patience(pid); p == outsiderPatience || now.Sub(f.since) >= p {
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
	if text != f.shown {
		f.shown = text
		phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
	}
}

// endSender asks a WAL sender of r to end. The first signal lets it say goodbye, for which it waits
// until its client reads; the second cuts that short.
func (k *Keeper) endSender(r *Run, pid int) {
	h, err := proc.Open(pid)
	if err != nil {
		return
	}
	defer h.Close()
	if p, err := proc.Read(pid); err == nil && p.Parent == r.ID.PID {
		_ = h.Signal(unix.SIGTERM)
	}
}

// patience is how long a WAL sender may hold up the stop. One that nobody could be asked about may
// be a member's.
func (f *farewell) patience(pid int) time.Duration {
	c, known := f.clients[pid]
	isClient := func(member string) bool { return postgres.IsApplicationOf(c.Application, member) }
	switch {
	case known && !slices.ContainsFunc(f.task.Receivers, isClient):
		return outsiderPatience
	case f.task.Patience == 0:
		return math.MaxInt64
	case c.Silent:
		return 0
	case f.lifeSigns[pid].at.After(f.since):
		return f.task.Patience + min(f.lifeSigns[pid].at.Sub(f.since), f.task.Grace)
	case c.Favourite && !f.shutDown && f.gaveWay.After(f.since):
		// Any one sender holds up the checkpoint, and this one may only have waited for it.
		return f.task.Patience + f.gaveWay.Sub(f.since)
	}
	return f.task.Patience
}

// name is the client of a WAL sender for people: as asked, else from the title "walsender USER
// HOST(PORT) …".
func (f *farewell) name(pid int) string {
	if c, known := f.clients[pid]; known {
		return c.Text
	}
	words := strings.Fields(strings.Join(proc.Arguments(pid), " "))
	if at := slices.Index(words, "walsender"); at >= 0 && len(words) > at+2 {
		return fmt.Sprintf("of user %s, from %s", words[at+1], words[at+2])
	}
	return fmt.Sprintf("of WAL sender %d", pid)
}
