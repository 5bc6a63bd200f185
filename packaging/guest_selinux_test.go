package main

import (
	"regexp"
	"testing"
)

// TestGuestSELinux installs the package and runs a member under Debian's policy, in enforcing mode.
func TestGuestSELinux(t *testing.T) {
	c := newMixedCluster(t)
	c.security = "security=selinux enforcing=1 sysctl.kernel.printk_ratelimit=0"
	c.create()
	c.run("modprobe softdog; udevadm settle; chown postgres /dev/watchdog")
	c.awaitWatchdog()
	t.Log(c.run("ps -u postgres -o label=,comm= | sort -u"))
	c.play(
		step{"reexec", 0, c.reexec},
		step{"a mistyped parameter", 0, c.mistypeParameter},
		step{"a restart", 2, c.restart},
		step{"a frozen agent", 2, c.freezeAgent},
		step{"a power cut", 2, func() { c.wantNoDenial(); c.failOver() }},
	)
	c.wantNoDenial()
}

// mistypeParameter checks that the policy lets PostgreSQL read the file that it has to validate.
func (c *mixedCluster) mistypeParameter() {
	c.ctl("edit-config --force -p wrok_mem=8MB || true") // it may report the mistake
	c.await("the agent has refused it", "journalctl -u tanist -o cat | grep 'rejects wrok_mem'")
}

// freezeAgent checks that the policy lets the guard stop the server. Without the watchdog, nothing
// else would.
func (c *mixedCluster) freezeAgent() {
	c.run(`echo 'watchdog: {mode: "off"}' >>` + memberFile + "; sync; systemctl reload tanist")
	c.await("the watchdog is stopped", "grep -x inactive "+watchdogSysfs+"/state")
	c.run("systemctl kill --kill-whom=main --signal STOP tanist")
	awaitCluster(c.t, c.others...)
	if running := c.run("pgrep --exact --list-full --runstates D,R,S postgres || [ $? = 1 ]"); running != "" {
		c.t.Errorf("after the failover, these still run:\n%s", running)
	}
	c.run("systemctl kill --kill-whom=main --signal CONT tanist")
}

var ourDenial = regexp.MustCompile(`avc: +denied.*(tanist|postgres|patroni|pg_|initdb).*`)

func (g *guest) wantNoDenial() {
	wantIn(g.t, g.run("getenforce"), "Enforcing")
	for _, line := range ourDenial.FindAllString(g.run("dmesg; journalctl -b -o cat _TRANSPORT=audit"), -1) {
		g.t.Error(line)
	}
}
