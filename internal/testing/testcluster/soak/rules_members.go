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
	return func(ctx context.Context) error {
		return f.During(ctx, m.Node, func(ctx context.Context, _ *testcluster.Node) error { return runSteps(ctx, steps...) })
	}
}

func renaming(from, to string) step { return just(func() error { return os.Rename(from, to) }) }

func (c *cluster) awaitFile(path string) step {
	return c.awaiting(path, just(func() error { _, err := os.Stat(path); return err }))
}

// nameMemberLikeAnother changes the name in a standby's file to the leader's, in capitals.
func (c *cluster) nameMemberLikeAnother(ctx context.Context, fired step) error {
	m := c.leafStandby()
	name := func(name string) step {
		return sequence(stopService(m), editFile(m, func() error { m.Set("name", name); return nil }), startService(m))
	}
	return runSteps(ctx, name(strings.ToUpper(c.Turn.Leader.Name)), fired, name(m.Name))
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

// withForeignData gives a standby the empty database that a distribution's package creates.
func withForeignData(mayCreateCluster bool) history {
	return func(c *cluster, ctx context.Context, fired step) error {
		m := c.leafStandby()
		allow := func(may bool) step {
			return editFile(m, func() error { m.Set("bootstrap.create_cluster", may); return nil })
		}
		own := m.DataDir + "-own"
		return runSteps(ctx, stopService(m), renaming(m.DataDir, own),
			c.command(m, c.Postgres.BinDir+"/initdb", "--no-sync", m.DataDir), allow(mayCreateCluster),
			startService(m), fired, stopService(m),
			c.command(m, "rm", "-r", m.DataDir), renaming(own, m.DataDir), allow(false), startService(m))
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

// foundOnSpare runs the steps while the spare host creates a cluster of its own from an edited file.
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
	script, err := m.WriteFile(fmt.Sprint("hook", c.Turn.Number), `[ ! -e "$0.called" ] || exit 0; : >"$0.called"; `+body)
	return "sh " + script, c.awaitFile(script + ".called"), err
}

func (c *cluster) restartImpatiently(ctx context.Context, _ step) error {
	err := c.ctlOnce("restart", c.Scope, c.leafStandby().Name, "--timeout", "1ms", "--force")(ctx)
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
