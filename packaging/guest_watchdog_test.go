package main

import (
	"errors"
	"fmt"
	"testing"
)

const (
	watchdogSysfs = "/sys/class/watchdog/watchdog0"
	// The default safety_margin is 5 s.
	watchdogTimeout = mixedTTL - 5
	// agentAndGuards is a shell word for their process IDs.
	agentAndGuards = "$(pidof /usr/bin/tanist)"
)

// TestGuestWatchdog checks that a kernel's watchdog resets no host during ordinary operations, and
// still resets a leader afterwards. The kernel keeps state between two opens of the device.
func TestGuestWatchdog(t *testing.T) {
	c := newMixedCluster(t)
	c.create()
	for _, driver := range []struct {
		module string
		fault  step
	}{
		{"i6300esb nowayout=1", step{"a frozen agent and guard", 2, c.freezeAgentAndGuards}},
		{"softdog", step{"a killed agent and guard", 2, c.killAgentAndGuards}},
	} {
		t.Log("with", driver.module)
		c.run("modprobe " + driver.module + "; udevadm settle; chown postgres /dev/watchdog")
		c.play(
			c.withoutReset(step{"a restart", 2, c.restart}),
			c.withoutReset(step{"a pause", 0, c.pause}),
			c.withoutReset(step{"reexec", 0, c.reexec}),
			c.withoutReset(step{"a killed agent", 0, c.killAgent}),
			c.withoutReset(step{"a switchover there and back", 2, c.switchOver}),
			driver.fault,
		)
	}
}

func (c *mixedCluster) withoutReset(s step) step {
	return step{s.name, s.promotions, func() {
		c.awaitWatchdog()
		s.do()
		c.outlastWatchdog()
	}}
}

func (c *mixedCluster) awaitWatchdog() {
	c.await("the watchdog is armed",
		fmt.Sprintf("cd %s; grep -x active state; grep -x %d timeout; sync", watchdogSysfs, watchdogTimeout))
}

// outlastWatchdog waits until the watchdog is stopped, or would have fired without a keepalive.
func (c *mixedCluster) outlastWatchdog() {
	const uptime = "IFS=. read -r now _ </proc/uptime; "
	began := c.run(uptime + "echo $now")
	c.await("the watchdog's timeout has passed", fmt.Sprintf(`%s[ "$(<%s/state)" = inactive ] || ((now > %s + %d))`,
		uptime, watchdogSysfs, began, watchdogTimeout+2))
}

// pause also restarts the agent, which is what maintenance mode is often used for.
func (c *mixedCluster) pause() {
	c.ctl("pause --wait")
	c.restart()
	c.outlastWatchdog()
	c.ctl("resume --wait")
	c.awaitWatchdog()
}

func (c *mixedCluster) freezeAgentAndGuards() {
	c.awaitResetAfter("kill -STOP " + agentAndGuards)
	for _, h := range c.others { // the reset must precede the failover
		must(c.t, h.answers("select pg_is_in_recovery()", "t"))
	}
	c.failOver()
}

// The kernel restarts the countdown when the agent dies, so this reset can follow the failover.
func (c *mixedCluster) killAgentAndGuards() {
	c.run(`mkdir /run/systemd/system/tanist.service.d
		printf '[Service]\nRestart=no\n' >/run/systemd/system/tanist.service.d/test.conf; systemctl daemon-reload`)
	c.awaitResetAfter("all=" + agentAndGuards + "; kill -STOP $all; kill -KILL $all")
	c.failOver()
}

func (c *mixedCluster) awaitResetAfter(script string) {
	c.awaitWatchdog()
	c.run("journalctl --sync; " + script)
	eventually(c.t, "the watchdog resets "+c.name, func() error {
		if c.isOn() {
			return errors.New("it still runs")
		}
		return nil
	})
}
