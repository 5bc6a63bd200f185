//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// Histories of rare rules in which one standby, or the spare host, is in trouble.

func playing(play action) history {
	return func(c *cluster, ctx context.Context, _ step) error { return play(c, ctx) }
}

func just(do func() error) step { return func(context.Context) error { return do() } }

// during keeps f on m while the steps run.
func during(f fault.Fault, m *member, steps ...step) step {
	meanwhile := func(ctx context.Context, _ *testcluster.Node) error { return runSteps(ctx, steps...) }
	return func(ctx context.Context) error { return f.During(ctx, m.Node, meanwhile) }
}

func renaming(from, to string) step { return just(func() error { return os.Rename(from, to) }) }

func (c *cluster) awaitFile(path string) step {
	return c.awaiting(path, just(func() error { _, err := os.Stat(path); return err }))
}

// asNewMember starts the agent of m without its data, after prepare. When the rule has fired, the
// member gets its data and its file back.
func (c *cluster) asNewMember(ctx context.Context, m *member, prepare, fired step) error {
	file, err := os.ReadFile(m.ConfigFile)
	if err != nil {
		return err
	}
	own, members := m.DataDir+"-own", m.DataDir+".members"
	return runSteps(ctx, stopService(m), renaming(m.DataDir, own), renaming(members, own+".members"), prepare,
		startService(m), fired, stopService(m), just(func() error { return os.RemoveAll(m.DataDir) }),
		renaming(own, m.DataDir), renaming(own+".members", members),
		just(func() error { return m.WriteConfigText(string(file)) }), startService(m))
}

// nameMemberLikeAnother gives a new member the leader's name, in capitals.
func (c *cluster) nameMemberLikeAnother(ctx context.Context, fired step) error {
	m := c.leafStandby()
	return c.asNewMember(ctx, m, editFile(m, func() error {
		m.Set("name", strings.ToUpper(c.Turn.Leader.Name))
		m.Set("embedetcd.name", m.Name)
		return nil
	}), fired)
}

// giveDataToRoot is what a copy by root leaves.
func (c *cluster) giveDataToRoot(ctx context.Context, fired step) error {
	m := c.leafStandby()
	var was syscall.Stat_t
	return runSteps(ctx, stopService(m), just(func() error { return syscall.Stat(m.DataDir, &was) }),
		just(func() error { return os.Chown(m.DataDir, 0, 0) }), startService(m), fired,
		just(func() error { return os.Chown(m.DataDir, int(was.Uid), int(was.Gid)) }))
}

func (c *cluster) loseTablespace(ctx context.Context, fired step) error {
	dir := filepath.Join(c.leafStandby().Dir, volumesDir, "tablespaces", tablespaces[0])
	return runSteps(ctx, renaming(dir, dir+".unmounted"), fired, renaming(dir+".unmounted", dir))
}

// withForeignData gives a new member the empty database that a distribution's package creates.
func withForeignData(mayCreateCluster bool) history {
	return func(c *cluster, ctx context.Context, fired step) error {
		m := c.leafStandby()
		return c.asNewMember(ctx, m, sequence(c.command(m, c.Postgres.BinDir+"/initdb", "--no-sync", m.DataDir),
			editFile(m, func() error { m.Set("bootstrap.create_cluster", mayCreateCluster); return nil })), fired)
	}
}

// stopByHandInVain is pg_ctl stop on a standby, one of whose backends does not end.
func (c *cluster) stopByHandInVain(ctx context.Context, fired step) error {
	m := c.leafStandby()
	conn, err := c.connectTo(ctx, m, 0)
	if err != nil {
		return err
	}
	defer conn.PgConn().Conn().Close() // its server has gone by then
	backend, ofServer := []int{int(conn.PgConn().PID())}, procs.InDir(m.DataDir)
	if procs.Signal(backend, ofServer, syscall.SIGSTOP) == 0 {
		return errors.New("the backend has ended")
	}
	defer procs.Signal(backend, ofServer, syscall.SIGCONT)
	return runSteps(ctx, just(func() error { return m.SignalServer(syscall.SIGINT) }), fired)
}

// foundOnSpare runs the steps while the spare host creates a cluster from an edited file.
func (c *cluster) foundOnSpare(ctx context.Context, edit func() error, steps ...step) error {
	m := c.spare
	err := runSteps(ctx, c.command(m, c.initCommand(ctx, m, "robin")...), c.adaptFile(m), editFile(m, edit),
		startService(m), sequence(steps...))
	return errors.Join(err, replaceHosts(ctx, m))
}

func (c *cluster) mistypeInitdb(ctx context.Context, fired step) error {
	return c.foundOnSpare(ctx, func() error { c.spare.Add("bootstrap", "initdb", "data-cheksums"); return nil }, fired)
}

// killFounder kills the agent while post_bootstrap runs.
func (c *cluster) killFounder(ctx context.Context, fired step) error {
	m := c.spare
	script, began, err := c.hook(m, "sleep 600")
	if err != nil {
		return err
	}
	return c.foundOnSpare(ctx, func() error { m.Set("bootstrap.post_bootstrap", script); return nil },
		began, m.KillAgent, fired)
}

// hook returns a command that runs the body at its first call, and a step that waits for that call.
func (c *cluster) hook(m *member, body string) (command string, called step, err error) {
	const once = `[ ! -e "$0.called" ] || exit 0; : >"$0.called"; `
	script, err := m.WriteFile(fmt.Sprint("hook", c.Turn.Number), once+body)
	return "sh " + script, c.awaitFile(script + ".called"), err
}

// slowArchive delays each start and each change of the upstream, which ask the archive first.
func (c *cluster) slowArchive() fault.Fault {
	return beforePgBackRest(`case "$*" in *archive-get*) sleep 2 ;; esac`)(c, nil)
}

func (c *cluster) restartImpatiently(ctx context.Context, _ step) error {
	m := c.leafStandby()
	err := during(c.slowArchive(), m, c.ctlOnce("restart", c.Scope, m.Name, "--timeout", "1", "--force"))(ctx)
	if err != nil && strings.Contains(err.Error(), "still starting") {
		return nil
	}
	return errors.Join(errors.New("the command does not say that the server is still starting"), err)
}

// reinitTwice loses patience with a clone over a slow link.
func (c *cluster) reinitTwice(ctx context.Context, fired step) error {
	m := c.leafStandby()
	throttle := func(mbit int) fault.Step { return fault.Do(func() error { return m.Throttle(mbit) }) }
	reinit := c.ctlOnce("reinit", c.Scope, m.Name, "--force")
	copies := c.awaiting("the clone", func(ctx context.Context) error {
		return c.Primary().ExpectValue(ctx, "1", "select count(*) from pg_stat_progress_basebackup")
	})
	return during(fault.Fault{Begin: throttle(10), End: throttle(0)}, m, reinit, copies, reinit, fired)(ctx)
}

// powerCycleStandby keeps the host off until the primary's retransmissions have become rare.
func (c *cluster) powerCycleStandby(ctx context.Context, _ step) error {
	return fault.PowerCut.During(ctx, c.leafStandby().Node, fault.Wait(betweenRetransmissions))
}
