package healthcheck

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A server may hang on storage that no probe writes to, such as the target of a COPY, or only in
// reads. It then cannot be stopped or restarted, and a leader must not keep its key meanwhile.

// DisksOfSilentServer is Disks for a server that is down or does not answer. It also looks for
// processes that outlive SIGKILL, and reports them as a disk that hangs.
func (c *Checkup) DisksOfSilentServer() []postgres.Ailment {
	c.killed.begin(c.Life, postmasterProbeInterval, c.awaitKilled)
	hang := c.killed.results(postgres.Ailment{
		Kind:  postgres.DiskHangs,
		Cause: "processes of the server hang in the kernel, and cannot be killed",
	})
	disks := c.Disks()
	if slices.ContainsFunc(disks, isHang) { // that one names the disk
		return disks
	}
	return slices.Concat(hang, disks) // the rules act on the first problem
}

func isHang(a postgres.Ailment) bool { return a.Kind == postgres.DiskHangs }

// awaitKilled returns when the server's processes that were killed have begun to exit.
func (c *Checkup) awaitKilled(ctx context.Context) []postgres.Ailment {
	pids, _ := proc.All() // the next probe tries again
	c.awaitKilledAmong(ctx, pids, c.Server.UnrelatedFilter(), func(pid int) bool {
		p, err := proc.Read(pid)
		return err != nil || !p.Killed || p.Exiting
	})
	return nil
}

// awaitKilledAmong restarts the probe's clock after each process that it scans. On a host that is
// short of CPU time, the whole scan may take longer than hangThreshold.
func (c *Checkup) awaitKilledAmong(ctx context.Context, pids []int, isUnrelated, isUnaffected func(pid int) bool) {
	pids = slices.DeleteFunc(pids, func(pid int) bool {
		defer c.killed.beginStep("")
		return isUnrelated(pid) || isUnaffected(pid)
	})
	for poll := (proc.Backoff{Next: 100 * time.Millisecond, Limit: 500 * time.Millisecond}); ; {
		if pids = slices.DeleteFunc(pids, isUnaffected); len(pids) == 0 || !poll.Wait(ctx, nil) {
			return
		}
	}
}
