package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// year is the hosts of an operator, who types commands and opens no editor.
type year struct {
	t        *testing.T
	members  []*host
	proxy    *host // runs HAProxy, Prometheus and the application
	commands int
}

// TestFirstYear creates a cluster, connects an application and monitoring, and adds, replaces and
// removes members. It logs the number of commands for each task, without the installation of
// packages. Only pgBackRest's file is written by hand, and no member's file ever changes.
func TestFirstYear(t *testing.T) {
	all := newMachines(t, "node1", "node2", "node3", "node4", "spare", "proxy", "tiny")
	y := &year{t: t, members: all[:3:3], proxy: all[5]}
	node1, node3, node4, spare, tiny := all[0], all[2], all[3], all[4], all[6]
	var file string
	for _, task := range []struct {
		name string
		do   func()
	}{
		{"three hosts", func() { y.create(); file = node1.run("cat " + memberFile) }},
		{"backups", y.backUp},
		{"an access rule", y.allowApplication},
		{"TLS through HAProxy", y.connectApplication},
		{"monitoring", y.monitor},
		{"a fourth member", func() { y.add(node4) }},
		{"a lost host replaced", func() { y.replace(node3, spare) }},
		{"a member removed", func() { y.remove(node4) }},
	} {
		before := y.commands
		task.do()
		t.Logf("%s: %d commands", task.name, y.commands-before)
	}
	t.Logf("the first year: %d commands", y.commands)
	if now := node1.run("cat " + memberFile); now != file {
		t.Errorf("the first member's file was\n%s\nand is\n%s", file, now)
	}
	for _, h := range y.members {
		h.wantNoTokenInLogs()
	}
	y.failOverWithWitness(tiny)
}

const (
	memberFile  = "/etc/patroni/patroni.yml"
	joinCommand = "sudo tanist join 10.0.0.1"
)

// newMachines returns hosts with systemd that share pgBackRest's repository. None runs yet.
func newMachines(t *testing.T, names ...string) []*host {
	distDir(t)
	hosts := newHosts(t, names...)
	repository := hosts[0].dir + "-backups"
	shell(t, `mkdir "$1"; chown --reference "$2/var/lib/postgresql" "$1"`, repository, hosts[0].root)
	for _, h := range hosts {
		h.useSystemd()
		h.process.mounts = append(h.process.mounts, mount{"/var/lib/pgbackrest", "bind", repository, []string{"bind"}})
		shell(t, `chroot "$1" systemctl --quiet disable etcd patroni`, h.root)
	}
	return hosts
}

// provision boots a new host, and installs the package.
func (h *host) provision() {
	h.boot()
	h.download(distDir(h.t), nativeDeb)
	h.run("dpkg --install *.deb")
}

func (h *host) wantNoTokenInLogs() {
	if log := h.run("journalctl --output cat"); printedToken.MatchString(log) || !strings.Contains(log, "tanist") {
		h.t.Errorf("the journal of %s:\n%s", h.name, log)
	}
}

// typeIn runs and counts one command. input is what the operator pastes, or pipes in through SSH.
func (y *year) typeIn(h *host, command, input string) string {
	y.t.Helper()
	y.commands++
	cmd := h.command(command)
	cmd.Stdin = strings.NewReader(input + "\n")
	said := mustRun(y.t, cmd)
	y.t.Logf("%s: %s\n%s", h.name, command, said)
	return said
}

func (y *year) ctl(command string) string {
	y.t.Helper()
	return y.typeIn(y.members[0], "sudo tanistctl "+command, "")
}

func (y *year) create() {
	for _, h := range y.members {
		h.provision()
	}
	// The hosts share one machine.
	tokens := printedToken.FindAllString(y.typeIn(y.members[0], initCommand+" --memory 2GB", ""), -1)
	wantIn(y.t, y.typeIn(y.members[1], joinCommand, tokens[0]), "streaming standby", "no automatic failover")
	if said := y.typeIn(y.members[2], joinCommand, tokens[1]); strings.Contains(said, "no automatic failover") {
		y.t.Error("the third host has not brought automatic failover")
	}
	addRow(y.members[0], 1, y.members...)
}

func (h *host) configureBackupTool() {
	page := readFile(h.t, "../docs/backups.md")
	h.write("/etc/pgbackrest.conf", regexp.MustCompile("(?s)```ini\n(.*?)```").FindStringSubmatch(page)[1])
}

func (y *year) backUp() {
	for _, h := range y.members {
		h.configureBackupTool()
	}
	y.ctl("backup --setup --force")
}

func (y *year) allowApplication() {
	y.typeIn(awaitCluster(y.t, y.members...), `sudo -u postgres psql -c "create user app password 'app'"`, "")
	y.ctl("hba add host all app all reject")
	y.ctl("hba add hostssl all app " + y.proxy.address + "/32 scram-sha-256")
	if out, err := y.members[1].command("psql 'host=node1 user=app password=app dbname=postgres' -c ''").
		CombinedOutput(); err == nil || !strings.Contains(string(out), "pg_hba.conf rejects") {
		y.t.Errorf("from another host: %v, %s", err, out)
	}
}

func (y *year) connectApplication() {
	// The test's hosts may not create user namespaces.
	y.proxy.write("/etc/systemd/system/prometheus.service.d/test.conf", "[Service]\nPrivateUsers=no\n")
	y.proxy.boot()
	y.ctl("edit-config --force -s 'tls.extra_names=[proxy]'")
	y.ctl("certificate /srv/client")
	y.typeIn(y.proxy, "tee ca.crt", y.members[0].run("cat client/ca.crt"))
	y.typeIn(y.proxy, "sudo systemctl enable haproxy", "")
	y.updateProxy()
}

// updateProxy installs HAProxy's configuration, and checks that the application gets through.
func (y *year) updateProxy() {
	y.typeIn(y.proxy, "sudo tee /etc/haproxy/haproxy.cfg >/dev/null", y.members[0].run("sudo tanistctl haproxy"))
	y.typeIn(y.proxy, "sudo systemctl restart haproxy", "")
	servers := y.proxy.run("cat /etc/haproxy/haproxy.cfg")
	for _, h := range y.members {
		wantIn(y.t, servers, h.address+":5432")
	}
	y.awaitApplicationAt(awaitCluster(y.t, y.members...))
}

func (y *year) awaitApplicationAt(primary *host) {
	const connect = "psql -XAt 'host=proxy port=5000 user=app password=app dbname=postgres sslmode=verify-full " +
		"sslrootcert=ca.crt' -c 'select inet_server_addr()' | grep -x "
	eventually(y.t, "the application reaches the primary", func() error {
		_, err := output(y.proxy.command(connect + primary.address))
		return err
	})
}

func (y *year) monitor() {
	const job = "  - {job_name: tanist, scrape_interval: 2s, " +
		"http_sd_configs: [{url: 'http://proxy:5002/targets', refresh_interval: 2s}]}"
	y.typeIn(y.proxy, `echo "`+job+`" | sudo tee -a /etc/prometheus/prometheus.yml`, "")
	y.typeIn(y.proxy, "sudo systemctl enable --now prometheus", "")
	y.awaitTargets()
}

// awaitTargets waits until Prometheus scrapes exactly the members.
func (y *year) awaitTargets() {
	const query = `import json, urllib.request as r
targets = json.load(r.urlopen("http://127.0.0.1:9090/api/v1/targets"))["data"]["activeTargets"]
print(*sorted(t["scrapeUrl"].split("/")[2] + "=" + t["health"] for t in targets if t["scrapePool"] == "tanist"))`
	var want []string
	for _, h := range y.members {
		want = append(want, h.address+":8008=up")
	}
	slices.Sort(want)
	eventually(y.t, "Prometheus scrapes the members", func() error {
		out, err := output(y.proxy.command("python3 -c '" + query + "'"))
		if err == nil && !slices.Equal(strings.Fields(string(out)), want) {
			return fmt.Errorf("its targets are %s", out)
		}
		return err
	})
}

// add forgets the backup tool's file at first.
func (y *year) add(h *host) {
	h.provision()
	wantIn(y.t, y.typeIn(h, joinCommand, printedToken.FindString(y.ctl("token create"))), "archive-unreachable")
	h.configureBackupTool()
	y.members = append(y.members, h)
	y.updateProxy()
	y.awaitTargets()
}

func (y *year) replace(lost, next *host) {
	lost.powerOff()
	next.provision()
	next.configureBackupTool()
	y.members = without(y.members, lost)
	y.members[0].awaitGone(lost)
	y.typeIn(next, joinCommand, printedToken.FindString(y.ctl("token create --replace "+lost.name)))
	next.name, y.members = lost.name, append(y.members, next)
	y.updateProxy()
	y.awaitTargets()
}

// awaitGone waits until the member key of a lost host has expired.
func (h *host) awaitGone(lost *host) {
	eventually(h.t, lost.name+" is gone", func() error {
		out, err := output(h.command("tanistctl list --format json"))
		if err == nil && strings.Contains(string(out), `"`+lost.address+`"`) {
			return fmt.Errorf("the members are %s", out)
		}
		return err
	})
}

func (y *year) remove(h *host) {
	if awaitCluster(y.t, y.members...) == h {
		y.ctl("switchover --force")
	}
	y.typeIn(h, "sudo systemctl disable --now tanist", "")
	y.ctl("remove-member --force " + h.name)
	y.members = without(y.members, h)
	h.powerOff()
	y.updateProxy()
	y.awaitTargets()
}

// failOverWithWitness exchanges a standby for a witness that has never had PostgreSQL's user, and
// then loses the primary.
func (y *year) failOverWithWitness(witness *host) {
	shell(y.t, `chroot "$1" sh -c 'rm -r /etc/postgresql /var/lib/postgresql; userdel postgres'`, witness.root)
	witness.provision()
	token := printedToken.FindString(y.ctl("token create"))
	wantIn(y.t, y.typeIn(witness, joinCommand+" --witness", token), "created the user postgres", "tiny is a witness")
	primary := awaitCluster(y.t, y.members...)
	y.remove(without(y.members[1:], primary)[0])
	primary.powerOff()
	survivor := awaitCluster(y.t, without(y.members, primary)...)
	y.awaitApplicationAt(survivor)
	must(y.t, survivor.answers("select count(*) from rows", "1"))
}
