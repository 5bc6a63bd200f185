package instance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// PostgreSQL waits for restore_command without a timeout, and tries it before it streams and
// before it ends a promotion. So a hung archive, such as an NFS mount whose server is down, stops
// both. The rules say when the archive can be done without.

// restoreHangsAfter is how long one file may take before that is a health problem. A remote archive
// takes a second or two.
const restoreHangsAfter = 10 * time.Second

// cleanUpTime is how long the programs of a restore_command get to release their locks when the
// agent ends it.
const cleanUpTime = 250 * time.Millisecond

// restoredFile is how the path for %p begins.
const restoredFile = "pg_wal/RECOVERY"

// restoreCommand is the shell that the startup process waits for.
type restoreCommand struct{ shell proc.Process }

// runningRestoreCommand returns the restore_command that r runs, or nil.
func (i *Instance) runningRestoreCommand(r *process.Run) *restoreCommand {
	if startup := startupProcess(r, i.conf.ClusterName()); startup != 0 {
		for _, pid := range proc.Children(startup) {
			if shell, err := proc.Read(pid); err == nil && !shell.Zombie() {
				return &restoreCommand{shell}
			}
		}
	}
	return nil
}

// String names the program for people. If they kill it, PostgreSQL treats the file as missing.
func (c *restoreCommand) String() string {
	// The startup process runs only one other command, which may be a fence.
	restores := func(a string) bool { return strings.Contains(a, restoredFile) }
	if !slices.ContainsFunc(proc.Arguments(c.shell.PID), restores) {
		return fmt.Sprintf("recovery_end_command, process %d", c.shell.PID)
	}
	for _, program := range proc.Children(c.shell.PID) {
		return fmt.Sprintf("restore_command, process %d "+
			"(hint: does the archive answer? If it has nothing that this member lacks: kill -9 %[1]d)", program)
	}
	return fmt.Sprintf("restore_command, process %d (hint: does the archive answer?)", c.shell.PID)
}

// end makes the command report a missing file. It returns false if that cannot be done without
// ending the server: the shell lacks our trap, or has not set it yet.
func (c *restoreCommand) end() bool {
	h, err := proc.Open(c.shell.PID)
	if err != nil {
		return false
	}
	defer h.Close()
	isOurs := slices.ContainsFunc(proc.Arguments(h.PID), func(a string) bool {
		return strings.HasPrefix(a, conf.EndOnSignal)
	})
	// Read after the arguments: until it is a shell, it has the handlers of the startup process.
	now, err := proc.Read(h.PID)
	if !isOurs || err != nil || now.Start != c.shell.Start || now.Catches&(1<<(unix.SIGUSR1-1)) == 0 ||
		h.Signal(unix.SIGUSR1) != nil {
		return false
	}
	proc.TerminateDescendants(h.PID, cleanUpTime)
	for _, program := range proc.Children(h.PID) { // the trap runs when they have ended
		proc.KillTree(program)
		_ = unix.Kill(program, unix.SIGKILL) // it need not lead a process group
	}
	return true
}

// observeRestoreCommand adds what a running restore_command shows: that it takes too long, or that
// the standby has run out of WAL. A standby with a stream runs none.
func (i *Instance) observeRestoreCommand(o *postgres.Observation) {
	if !o.Standby || o.Postmaster == nil || o.SQL != nil && o.SQL.Receiver != nil {
		return
	}
	r := i.server.Running()
	if r == nil {
		return
	}
	c := i.runningRestoreCommand(r)
	if c == nil {
		return
	}
	if c.shell.Age() >= restoreHangsAfter {
		o.Ails = append(o.Ails, postgres.Ailment{Kind: postgres.RestoreHangs, Cause: "it waits for " + c.String()})
	}
	if o.SQL != nil && i.archiveRequests.areRepeated(c, *o.Postmaster, o.SQL.Replayed) {
		o.SQL.AwaitsWAL = true
	}
}

// archiveRequests are the calls of restore_command that were seen at one replay position. The wait
// event of a standby without WAL is that of its sleep between two attempts. If the archive is slow,
// it sleeps rarely or never, and only the repeated request for a file shows that it has none.
type archiveRequests struct {
	mu       sync.Mutex
	server   postgres.Postmaster
	position postgres.LSN
	shells   map[string]int // the process that was first seen with each command line
	repeated bool
}

// areRepeated records c, and reports whether any file has been requested twice at this position.
func (a *archiveRequests) areRepeated(c *restoreCommand, server postgres.Postmaster, position postgres.LSN) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.server != server || a.position != position {
		a.server, a.position, a.shells, a.repeated = server, position, map[string]int{}, false
	}
	line := strings.Join(proc.Arguments(c.shell.PID), " ")
	if first, isKnown := a.shells[line]; isKnown {
		a.repeated = a.repeated || first != c.shell.PID
	} else if strings.Contains(line, restoredFile) { // else it has ended, or is not a shell yet
		a.shells[line] = c.shell.PID
	}
	return a.repeated
}

// skipArchive carries out TaskSkipArchive. PostgreSQL asks the archive for several files before it
// connects, and again after a switch of timelines.
func (i *Instance) skipArchive(ctx context.Context, t postgres.Task) error {
	r := i.server.Running()
	if r == nil {
		return errors.New("the server is not running")
	}
	switch out, err := i.lineage(ctx, t); {
	case err != nil:
		return err
	case out.Lineage.Gone:
		return fmt.Errorf("%s %w from %s on, so the archive is needed", t.Upstream.Name, postgres.ErrWALGone, t.End)
	default:
		return i.endRestoresUntilStreaming(ctx, r, out.Lineage.Timeline)
	}
}

func (i *Instance) endRestoresUntilStreaming(ctx context.Context, r *process.Run, on postgres.Timeline) error {
	query := i.observer.Borrow(r)
	// A receiver for an earlier timeline ends at the switch.
	streams := fmt.Sprintf("SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' "+
		"AND receive_start_tli >= %d)", on)
	for poll := (proc.Backoff{Next: 20 * time.Millisecond, Limit: 20 * time.Millisecond}); poll.Wait(ctx, r.Ended); {
		if c := i.runningRestoreCommand(r); c != nil {
			if !c.end() && c.shell.Age() >= restoreHangsAfter {
				return fmt.Errorf("the agent cannot terminate %s", c)
			}
			continue
		}
		if i.answersNobody() {
			if i.isReceiving(ctx, r, on) {
				return nil
			}
			continue
		}
		rows, err := query(ctx, streams)
		if err != nil || (&sqlresult.Row{Cols: rows[0]}).Bool() {
			return err
		}
	}
	return errors.Join(errors.New("the standby does not stream yet"), context.Cause(ctx))
}

// isReceiving reports without a query whether a WAL receiver runs, and has reached a timeline.
func (i *Instance) isReceiving(ctx context.Context, r *process.Run, on postgres.Timeline) bool {
	c, err := i.data.ReadControl(ctx)
	if err != nil || r.ChildByTitle(i.conf.ClusterName(), "walreceiver") == 0 {
		return false
	}
	stored, err := i.data.Stored(c)
	return err == nil && stored.Timeline >= on
}
