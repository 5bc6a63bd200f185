//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// findingStates are the causes of findings that can last. Each is left by the finding's remedy.
func findingStates() []state {
	everyEvent := func(d time.Duration) map[string]time.Duration {
		return map[string]time.Duration{lostPrimary: d, lostStandby: d, switchover: d, agentRestart: d, blackout: d}
	}
	return []state{
		{name: "ignores-reloads", hold: ignoreReloads,
			expectation: expectation{strictNeedsRepair: []string{lostStandby}}},
		{name: "standby-ignores-reloads", place: onStandby, hold: ignoreReloads,
			noticedAfter: replacementNotice, expectation: expectation{
				lacksStandby: []string{lostPrimary}, strictLosesTTL: []string{switchover}, mayRefuse: true,
			}},
		{name: "restart-pending", hold: raiseConnections},
		{name: "connections-full", hold: fillConnections},
		{name: "paused-member", place: onStandby, hold: pauseMember,
			expectation: expectation{lacksStandby: lostHosts, mayRefuse: true}},
		{name: "slow-logins", place: onStandby, expectation: expectation{delays: everyEvent(4 * loginDelay)},
			hold: func(c *cluster, m *member) held {
				return c.alterSystem(m, "pre_auth_delay", strconv.Itoa(int(loginDelay.Seconds())))
			}},
		{name: "archive-fails", hold: breakArchive(repositoryFails, "last_failed_time > last_archived_time")},
		// restore_command hangs too. The agent ends it only where that can lose no commit.
		{name: "archive-hangs", hold: breakArchive(named(repositoryFaults(), repositoryHangs).build, archiverIsStuck),
			noticedAfter: time.Minute + usualNotice, // until then the archive may only be slow
			expectation: expectation{
				needsRepair: []string{blackout}, asyncNeedsRepair: []string{lostPrimary},
				delays: everyEvent(15 * time.Second),
			}},
	}
}

const archiverIsStuck = `exists (select from pg_ls_archive_statusdir()
	where name like '%.ready' and now() - modification > '3 s')`

// loginDelay is below the connection timeout of the applications.
const loginDelay = 2 * time.Second

func (c *cluster) reloadFile(m *member) step { return c.ctlOnce("reload", c.Scope, m.Name, "--force") }

func (c *cluster) setInFile(m *member, path, value string) step {
	return sequence(editFile(m, func() error { m.Set(path, value); return nil }),
		c.awaiting("a reload of "+m.Name, c.reloadFile(m)))
}

// onAllMembers is for the repair of a file that a rewind may have copied.
func (c *cluster) onAllMembers(do func(*member) step) step {
	var steps []step
	for _, m := range c.Members {
		steps = append(steps, do(m))
	}
	return sequence(steps...)
}

func (c *cluster) alterSystem(m *member, parameter, value string) held {
	const reload = "select pg_reload_conf()"
	return held{
		enter: executing(m, "alter system set "+parameter+" = "+value, reload),
		holds: expecting(m, "select setting = '"+value+"' from pg_settings where name = '"+parameter+"'"),
		leave: c.onAllMembers(func(m *member) step { return executing(m, "alter system reset "+parameter, reload) }),
	}
}

// ignoreReloads mistypes a parameter in a file that the agent leaves to the DBA.
func ignoreReloads(c *cluster, m *member) held {
	edit := func(m *member, script string) step {
		const reload = `; sync -f .; kill -HUP "$(head -n 1 postmaster.pid)" || :` // a stopped server needs none
		return c.command(m, "sh", "-ec", `cd "$0"; `+script+" postgresql.base.conf"+reload, m.DataDir)
	}
	return held{
		enter: edit(m, "echo 'work_men = 1' >>"),
		holds: expecting(m, "select count(*) > 0 from pg_file_settings where name = 'work_men' and error is not null"),
		leave: c.onAllMembers(func(m *member) step { return edit(m, "sed -i /work_men/d") }),
	}
}

// raiseConnections leaves a change pending that a standby must have before its primary.
func raiseConnections(c *cluster, m *member) held {
	value := strconv.Itoa(200 + c.Turn.Number)
	return held{
		enter: c.editParameter("max_connections", value),
		holds: expecting(m, "select pending_restart from pg_settings where name = 'max_connections'"),
		leave: sequence(c.ctlOnce("restart", "--pending", "--rolling", "--force"),
			c.checkParameter("max_connections", value)),
	}
}

// pauseMember stops the server too, which is what the pause is for.
func pauseMember(c *cluster, m *member) held {
	isStopped := func(context.Context) error {
		if _, runs := m.Postmaster(); runs {
			return fmt.Errorf("the server of %s runs", m.Name)
		}
		return nil
	}
	return held{
		enter: sequence(c.ctlOnce("pause", "--member", m.Name, "--wait"),
			c.command(m, c.Postgres.BinDir+"/pg_ctl", "stop", "--mode=fast", "--pgdata", m.DataDir)),
		holds: isStopped, leave: c.ctlOnce("resume", "--member", m.Name),
	}
}

// breakArchive has a proof that reads pg_stat_archiver.
func breakArchive(build func(*cluster, *member) fault.Fault, proof string) func(*cluster, *member) held {
	return func(c *cluster, m *member) held {
		f := build(c, m)
		return held{
			enter: sequence(onNode(f.Begin, m), c.awaitApplications, c.sql("select pg_switch_wal()")),
			holds: c.awaiting("the archiver to notice", expecting(m, "select "+proof+" from pg_stat_archiver")),
			leave: onNode(f.End, m),
		}
	}
}

func onNode(do fault.Step, m *member) step {
	return func(ctx context.Context) error { return do(ctx, m.Node) }
}

// diskStates hold the soak's faults of disks on a standby. On a primary they end by themselves,
// because it hands over.
func diskStates() (all []state) {
	for i, name := range append([]string{"data"}, furtherVolumes...) {
		// The standby's replay fails or waits, or its WAL receiver does.
		x := expectation{lacksStandby: lostHosts, mayRefuse: true, disablesEtcd: name == "data"}
		all = append(all,
			state{name: name + "-full", place: onStandby, expectation: x, noticedAfter: replacementNotice,
				hold: func(_ *cluster, m *member) held { return fillDisk(m.Machine.Disks[i]) }},
			// The agent needs up to 10 s and a loop to notice.
			state{name: name + "-hung", place: onStandby, expectation: x, noticedAfter: 10*time.Second + usualNotice,
				hold: func(_ *cluster, m *member) held { return hangDisk(m.Machine.Disks[i]) }})
	}
	return all
}

func fillDisk(d *testcluster.Disk) held {
	// The server may free a little, but the agent's limit is one WAL segment.
	isFull := func(context.Context) error {
		var fs unix.Statfs_t
		if err := unix.Statfs(d.Dir, &fs); err != nil || fs.Bavail*uint64(fs.Bsize) >= 16<<20 {
			return errors.Join(fmt.Errorf("%s has room", d.Dir), err)
		}
		return nil
	}
	free := func(context.Context) error {
		if err := d.Free(); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}
	fill := func(context.Context) error { return errors.Join(d.Fill(), d.Sync()) }
	return held{enter: fill, holds: isFull, leave: free}
}

// hangDisk ends just before a power cut, because a process that waits for it cannot be killed.
func hangDisk(d *testcluster.Disk) held {
	isFrozen := func(context.Context) error {
		if err := d.Freeze(); !errors.Is(err, unix.EBUSY) {
			return errors.Join(fmt.Errorf("%s was not frozen", d.Dir), err)
		}
		return nil
	}
	thaw := func(context.Context) error {
		if err := d.Thaw(); !errors.Is(err, unix.EINVAL) { // it is not frozen
			return err
		}
		return nil
	}
	freeze := func(context.Context) error { return d.Freeze() }
	return held{enter: freeze, holds: isFrozen, leave: thaw, beforePowerCut: thaw}
}
