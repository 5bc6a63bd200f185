//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// callOperation is an operation whose calls are counted. It must make the same calls each time, so
// it does not draw whether it acts on the primary or on a standby. The soak's other operations make
// their calls in the same situations as these.
type callOperation struct {
	soakOperation
	callOutage
	// archiveUse are the beginnings of the kinds of archive calls on which its result depends.
	archiveUse []string
	// beginsAs names an operation whose calls it makes first. They get no second set of cells.
	beginsAs     string
	surroundings []string
	endsCluster  bool
}

// callOutage is what the manual lets an operation cost the applications.
type callOutage struct {
	outageTTLs int
	// waitsFor are the beginnings of the kinds of calls for which commits may wait, while those
	// hang or keep failing.
	waitsFor []string
}

var (
	// Work beside the primary interrupts nothing. The limit leaves room for a slow machine.
	noOutage = callOutage{1, nil}
	// A switchover is a shutdown and a promotion, which wait for no archive and no other server.
	handover = callOutage{2, nil}
	// A primary has primary_start_timeout for its start, and a planned stop waits for the archive.
	primaryRestart = callOutage{3, []string{serverStart, archiveCalls}}
	// A lost primary costs a ttl and a promotion, which waits for the archive in asynchronous mode.
	hostLoss = callOutage{3, []string{segmentFetch}}
	// A switch to other data restarts the primary, and a rollback does so once more.
	dataSwitch = callOutage{6, []string{serverStart, segmentFetch}}
	// The primary is also down while pg_upgrade runs, and nothing stands in for any program then.
	conversion = callOutage{9, []string{"postgres", "pg_", "initdb"}}
	// No server is left, and a new one needs each call. It also waits for the keys of the old ones.
	rebuilding = callOutage{18, []string{""}}
)

func callOperations() []callOperation {
	own := func(name string, play action, outage callOutage) callOperation {
		return callOperation{soakOperation: operation(name, "", 1, play), callOutage: outage}
	}
	ofSoak := func(name string, outage callOutage) callOperation {
		return callOperation{soakOperation: *named(soakOperations(), name), callOutage: outage}
	}
	restoring := func(name string, outage callOutage) callOperation {
		o := ofSoak(name, outage)
		o.archiveUse = []string{segmentFetch}
		return o
	}
	upgrade, rollback := ofSoak("major-upgrade", conversion), ofSoak("upgrade-rollback", conversion)
	oldest := []string{"postgres14"} // each pgBackRest knows the version after it
	upgrade.surroundings, upgrade.endsCluster = oldest, true
	rollback.surroundings, rollback.beginsAs = oldest, upgrade.name
	backup := own("backup", (*cluster).takeFullBackup, noOutage)
	backup.archiveUse = []string{"pgbackrest-archive-push"}
	return []callOperation{
		own("mistyped-setting", (*cluster).mistypeBeforeSwitchover, handover),
		own("scheduled-backup", (*cluster).awaitScheduledBackup, noOutage),
		// The first operation that calls repo-get gets its cells, and this one is certain to.
		restoring("lost-data", rebuilding),
		restoring("lost-hosts-by-hand", rebuilding),
		ofSoak("switchover", handover),
		own("restart-standby", (*cluster).restartStandby, noOutage),
		ofSoak("minor-upgrade", primaryRestart),
		own("crash", (*cluster).crashPrimary, primaryRestart),
		own("rewind", (*cluster).rewindPrimary, hostLoss),
		ofSoak("reinit", noOutage),
		ofSoak("access", noOutage),
		backup,
		restoring("verify", noOutage),
		restoring("restore-rollback", dataSwitch),
		ofSoak("add-member", noOutage),
		ofSoak("reboot-all", callOutage{6, []string{serverStart, "postgres-version", archiveCalls}}),
		restoring("lost-hosts", rebuilding),
		restoring("staging-copy", noOutage),
		ofSoak("standby-cluster", handover),
		upgrade,
		rollback,
	}
}

func (c *cluster) restartStandby(ctx context.Context) error {
	return c.tanistctl("restart", c.Scope, c.anyStandby().Name, "--force")(ctx)
}

func (c *cluster) crashPrimary(ctx context.Context) error {
	c.round.isDisturbed = true
	return errors.Join(fault.PostmasterKilled.Begin(ctx, c.Turn.Leader.Node), c.awaitApplications(ctx))
}

func (c *cluster) rewindPrimary(ctx context.Context) error { return c.diverge(c.Turn.Leader)(ctx) }

// mistypeBeforeSwitchover lets each member start or reload its server while the mistake is in the
// dynamic configuration.
func (c *cluster) mistypeBeforeSwitchover(ctx context.Context) error {
	value := fmt.Sprintf("%dMB", 4+c.Turn.Number)
	return runSteps(ctx, c.editParameter("work_men", value), c.switchToStandby, c.catchUp,
		c.tanistctl("edit-config", "--force", "-p", "work_men=null", "-p", "work_mem="+value),
		c.awaiting("the setting", c.checkParameter("work_mem", value)))
}

func (c *cluster) takeFullBackup(ctx context.Context) error {
	_, err := c.withNewBackup(ctx, c.tanistctl("backup", "--type", "full"))
	return err
}

// awaitScheduledBackup leaves a failed job to the agent, which retries after a minute. One due time
// must not expire the last full backup, however many attempts it takes.
func (c *cluster) awaitScheduledBackup(ctx context.Context) error {
	successes := func() int { return strings.Count(c.Turn.Leader.Log(), "full backup has succeeded") }
	before, due := successes(), time.Now().UTC().Add(70*time.Second).Truncate(time.Minute)
	isDue := func(ctx context.Context) error { return harness.Sleep(ctx, time.Until(due)) }
	schedule := func(when string) step {
		return c.tanistctl("edit-config", "--force", "-s", "tanist.backups.full="+when)
	}
	hasSucceeded := c.awaiting("the scheduled backup", func(context.Context) error {
		if successes() == before {
			return errors.New("the agent has logged no success")
		}
		return nil
	})
	c.restorePoints.requests++
	gone, err := c.withNewBackup(ctx, sequence(schedule(due.Format("4 15 * * *")), isDue, hasSucceeded))
	if err == nil && gone != "" {
		err = fmt.Errorf("one scheduled backup has expired the last full backup, %s", gone)
	}
	if err == nil && c.awaitCallRepair() { // the finding about a failed tool lasts until the next backup
		err = c.takeFullBackup(ctx)
	}
	return errors.Join(err, schedule(distantSchedule())(ctx))
}

// withNewBackup requires that take adds a full backup. It returns the one that was the last until
// then, if that has expired.
func (c *cluster) withNewBackup(ctx context.Context, take step) (gone string, err error) {
	before, err := c.backups(ctx)
	if err != nil {
		return "", err
	}
	if err := take(ctx); err != nil {
		return "", err
	}
	after, err := c.backups(ctx)
	if err != nil {
		return "", err
	}
	last := fullBackupOf(before[len(before)-1])
	if fullBackupOf(after[len(after)-1]) == last {
		return "", fmt.Errorf("a full backup has succeeded, but %s is still the last one", last)
	}
	if slices.Contains(after, last) {
		return "", nil
	}
	return last, nil
}
