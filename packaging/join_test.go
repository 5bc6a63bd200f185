package main

import (
	"bufio"
	"os/exec"
	"strings"
	"testing"
)

func (h *host) newToken(options string) string {
	return printedToken.FindString(h.run("tanistctl token create " + options))
}

// join returns the command of the manual, with the token on its standard input.
func (h *host) join(token, options string) *exec.Cmd {
	cmd := h.command(joinCommand + " " + options + " 2>&1")
	cmd.Stdin = strings.NewReader(token + "\n")
	return cmd
}

// wantRefusal checks that the command fails for that reason, and has written no configuration.
func (h *host) wantRefusal(cmd *exec.Cmd, reason string) {
	h.t.Helper()
	out, err := cmd.CombinedOutput()
	h.t.Logf("%s", out)
	if err == nil || !strings.Contains(string(out), reason) || printedToken.Match(out) {
		h.t.Errorf("want %q, got %v:\n%s", reason, err, out)
	}
	h.run("test ! -e " + memberFile)
}

// TestJoinRefusals ends with two hosts that join at once, one of them with a token that was refused
// several times.
func TestJoinRefusals(t *testing.T) {
	all := newMachines(t, "node1", "node2", "node3", "other")
	for _, h := range all {
		h.provision()
	}
	first, h, other := all[0], all[1], all[3]
	foreign := printedToken.FindString(other.run("tanist init --scope batman"))
	other.powerOff()
	tokens := printedToken.FindAllString(first.run("tanist init --scope batman"), -1)
	expired, revoked := first.newToken("--ttl 1s"), first.newToken("")
	first.run(`tanistctl token revoke "$(tanistctl token list | awk 'END {print $1}')"`)

	h.wantRefusal(h.join(foreign, ""), "the token was not sent")
	h.wantRefusal(h.join(tokens[0][:60]+tokens[0][61:], ""), "mistyped")
	h.wantRefusal(h.join("", ""), "the token is empty")
	h.wantRefusal(h.command("tanist join 10.0.0.1 "+revoked), "must not be an argument")
	h.wantRefusal(h.join(revoked, ""), "unknown")
	h.wantRefusal(h.join(tokens[0], "--name node1"), "the name node1 is taken")

	eventually(t, "the distribution's server runs", func() error { return h.answers("select 1", "1") })
	h.sql("create table precious as select 1")
	h.wantRefusal(h.join(tokens[0], ""), "has databases or tables")
	must(t, h.answers("select * from precious", "1"))
	h.run("systemctl disable --now postgresql@15-main; echo manual >/etc/postgresql/15/main/start.conf")

	h.run("mv /usr/lib/postgresql/15 /usr/lib/postgresql/14")
	h.wantRefusal(h.join(tokens[0], ""), "the cluster runs PostgreSQL 15")
	h.run("mv /usr/lib/postgresql/14 /usr/lib/postgresql/15")

	all[2].wantRefusal(all[2].join(tokens[0], ""), "already used, by node2")
	h.wantRefusal(h.join(expired, ""), "expired")

	second := all[2].join(tokens[1], "")
	second.Stdout = t.Output()
	must(t, second.Start())
	t.Log(mustRun(t, h.join(tokens[0], "")))
	must(t, second.Wait())
	first.powerOff()
	addRow(awaitCluster(t, all[1:3]...), 1, all[1:3]...)
	h.wantNoTokenInLogs()
}

// heldSystemctl keeps a command from getting past a step, before the power is cut.
const heldSystemctl = `#!/bin/sh
while grep -qsx "$1" /run/hold; do sleep 0.2; done
exec /usr/bin/systemctl "$@"
`

// heldBaseBackup keeps a clone from ending. join polls for progress, and can miss a short one.
const heldBaseBackup = `#!/bin/sh
"$0.real" "$@" || exit
while [ "$1" != --version ] && grep -qsx clone /run/hold; do sleep 0.2; done
`

func (h *host) holdClones() {
	const program = "/usr/lib/postgresql/15/bin/pg_basebackup"
	h.run("mv " + program + " " + program + ".real")
	h.write(program, heldBaseBackup)
	h.run("chmod +x " + program)
}

// cutPowerAt switches victim off as soon as cmd has printed text on h, and waits for its end.
func (h *host) cutPowerAt(cmd *exec.Cmd, text string, victim *host) {
	t := h.t
	h.write("/usr/local/bin/systemctl", heldSystemctl)
	h.run("chmod +x /usr/local/bin/systemctl; echo >/run/hold " +
		map[string]string{"disabling ": "disable", "wrote ": "enable", "clone in progress": "clone"}[text])
	victim.run("sync --file-system /") // what the test itself has prepared
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	isCut := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if t.Log(lines.Text()); !isCut && strings.Contains(lines.Text(), text) {
			isCut = true
			victim.cutPower()
			victim.boot()
			h.run("rm -f /run/hold")
		}
	}
	if err := cmd.Wait(); !isCut {
		t.Fatalf("the command has not printed %q: %v", text, err)
	}
}

// TestJoinPowerCuts interrupts the second host's join after each of its steps, on either host.
// Repeating the command must finish it.
func TestJoinPowerCuts(t *testing.T) {
	steps := []string{"disabling ", "wrote ", "started ", "clone in progress"}
	all := newMachines(t, "node1", "node2")
	first, h := all[0], all[1]
	for _, h := range all {
		h.useDisk()
		h.provision()
	}
	for _, step := range steps[:3] {
		first.cutPowerAt(first.command("tanist init --scope batman 2>&1"), step, first)
		first.run("tanist init --scope batman")
		if step != steps[2] {
			first.forgetCluster()
		}
	}
	addRow(first, 1, first)
	h.holdClones()
	for _, step := range steps {
		for _, victim := range all {
			t.Logf("%s loses power after %q", victim.name, step)
			token := first.newToken("")
			first.sql("create table if not exists ballast as select generate_series(1, 1000000)") // slows the clone
			h.cutPowerAt(h.join(token, ""), step, victim)
			awaitPrimary(first)
			t.Log(mustRun(t, h.join(token, "")))
			must(t, h.answers("select count(*) from rows", "1"))
			h.forgetCluster()
			first.await("node2 is removed", "tanistctl remove-member --force node2")
		}
	}
}

func awaitPrimary(h *host) {
	eventually(h.t, h.name+" is the primary", func() error { return h.answers("select pg_is_in_recovery()", "f") })
}

// forgetCluster returns a host to the state after its installation.
func (h *host) forgetCluster() {
	h.run("systemctl disable --now tanist; rm -r " + memberFile + ` /var/lib/postgresql/batman*
		echo auto >/etc/postgresql/15/main/start.conf; systemctl daemon-reload`)
}
