package main

import (
	"fmt"
	"testing"
)

// mixedCluster is a synchronous cluster from init and join. Only its last member is a guest. The
// others run under runc, which costs far less.
type mixedCluster struct {
	*guest
	others []*host
	ledger *ledger
}

// mixedTTL leaves an emulated agent time to start.
const mixedTTL = 25

// newMixedCluster returns the hosts, none of which runs yet.
func newMixedCluster(t *testing.T) *mixedCluster {
	hosts := newGuestHosts(t, "node1", "node2", "node3")
	return &mixedCluster{guest: newGuest(hosts[2], guestFiles+"/disk"), others: hosts[:2]}
}

func (c *mixedCluster) create() {
	t := c.t
	c.download(distDir(t), nativeDeb)
	c.powerOn()
	for _, h := range c.others {
		h.useNewSystemd()
		h.provision()
	}
	tokens := printedToken.FindAllString(c.others[0].run("tanist init --scope batman --memory 512MB"), -1)
	c.ctl(fmt.Sprintf("edit-config --force -s ttl=%d -s loop_wait=5 -s retry_timeout=10 -s synchronous_mode=true",
		mixedTTL))
	mustRun(t, c.others[1].join(tokens[0], ""))
	c.awaitBoot()
	c.run("dpkg --install *.deb")
	mustRun(t, c.join(tokens[1], ""))
	password := c.run(`awk '/superuser:/ { found = 1 } found && /password:/ { print $2; exit }' ` + memberFile)
	c.ledger = newLedger(t, "host=10.0.0.1,10.0.0.2,10.0.0.3", password)
	c.lead()
}

func (c *mixedCluster) play(steps ...step) {
	for _, s := range steps {
		c.ledger.play(s, c.lead)
	}
}

func (c *mixedCluster) ctl(command string) {
	c.t.Helper()
	c.others[0].run("tanistctl " + command)
}

func (c *mixedCluster) awaitLeader() *host {
	c.t.Helper()
	return awaitCluster(c.t, c.others[0], c.others[1], c.host)
}

// lead makes the guest the leader, with a synchronous standby.
func (c *mixedCluster) lead() {
	if c.awaitLeader() != c.host {
		c.ctl("switchover --force --candidate " + c.name)
	}
	c.ledger.awaitStandbys(true)
	c.others[0].await("the DCS has a synchronous standby", "tanistctl list | grep 'Sync Standby'")
}

func (c *mixedCluster) switchOver() { c.ctl("switchover --force") }

func (c *mixedCluster) restart() { c.run("systemctl restart tanist") }

// reexec replaces the binary first, because the command skips an agent that runs the installed one.
func (c *mixedCluster) reexec() {
	c.run("cp -a /usr/bin/tanist{,.new}; sync; mv /usr/bin/tanist{.new,}")
	c.others[0].await("the agent has seen its new binary", "tanistctl list 2>&1 | grep program-replaced")
	c.ctl("reexec --force")
	c.run("test /proc/$(systemctl show -P MainPID tanist)/exe -ef /usr/bin/tanist")
}

func (c *mixedCluster) killAgent() { c.run("systemctl kill --kill-whom=main --signal KILL tanist") }

// failOver cuts the guest's power, and boots it after another member has taken over.
func (c *mixedCluster) failOver() {
	c.cutPower()
	awaitCluster(c.t, c.others...)
	c.boot()
}
