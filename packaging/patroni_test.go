package main

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

const (
	patroniDeb = "tanist-patroni_*_all.deb"
	patroniRPM = "tanist-patroni-*.noarch.rpm"
)

// A setting that is added to tanist.service must also reach the units of deployers.
func TestDropInHasTheProtections(t *testing.T) {
	dropIn := readFile(t, "patroni/10-tanist.conf")
	for line := range strings.Lines(readFile(t, "../systemd/tanist.service")) {
		switch key, _, isSetting := strings.Cut(line, "="); key {
		case "Description", "Documentation", "Wants", "After", "Type", "User", "ExecStart", "ExecReload", "WantedBy":
		case "LimitMEMLOCK":
			wantIn(t, dropIn, "\nLimitMEMLOCK=infinity\n")
		default:
			if isSetting {
				wantIn(t, dropIn, "\n"+line)
			}
		}
	}
}

// TestReplacePatroni follows the guide on a cluster that Debian's Patroni runs, there and back,
// under a writing client. Each member has another kind of unit.
func TestReplacePatroni(t *testing.T) {
	dir := distDir(t)
	members := startPatroni(t)
	first, second, third := members[0], members[1], members[2]
	checkCommits := startClient(first.host, first.host, second.host, third.host)

	for _, m := range members {
		m.download(dir, nativeDeb, patroniDeb)
		wantIn(t, m.keepsRunning(commandsOf(t, "docs/patroni.md", "Install the package")[0]), "Patroni keeps running")
	}
	refusal := second.run("sudo -u postgres timeout 60 tanist " + second.file + " 2>&1 || true")
	wantIn(t, refusal, "is managed by Patroni, process "+second.run("systemctl show -P MainPID patroni"))
	second.run("grep -m1 'shadow: no action' <(sudo -u postgres timeout 20 tanist --shadow " + second.file + " 2>&1)")

	moveMembers("/usr/bin/tanist", first, second, third)
	for _, m := range members {
		m.checkProtections()
	}
	const doctor = "sudo -u postgres patronictl doctor || true"
	if said := second.run(doctor); !strings.Contains(said, "cluster batman") || strings.Contains(said, "second agent") {
		t.Errorf("with one enabled service, doctor says:\n%s", said)
	}
	wantIn(t, second.run("systemctl enable tanist; "+doctor+"; systemctl disable tanist"),
		"warning: other-service", "tanist.service would start a second agent")

	for _, m := range members {
		m.keepsRunning(commandsOf(t, "docs/patroni.md", "Go back to Patroni")[0])
		if changed := m.run("dpkg --verify patroni; dpkg-divert --list '*patroni*'"); changed != "" {
			t.Errorf("after the removal, %s has:\n%s", m.name, changed)
		}
	}
	moveMembers("python3", second, first, third)
	checkCommits(first.host)
}

// member is a host, with the unit and the configuration file of its agent.
type member struct {
	*host
	unit, file string
}

// carelessUnit has none of the protections.
const carelessUnit = `[Service]
User=postgres
ExecStart=/usr/bin/patroni %s
Restart=no
TimeoutSec=30
KillMode=%s
[Install]
WantedBy=multi-user.target
`

const patroniConfig = `scope: batman
name: %s
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
etcd3: {hosts: "10.0.0.1:2379"}
bootstrap:
  dcs: {loop_wait: 2, postgresql: {use_pg_rewind: true}}
  initdb: [data-checksums]
postgresql:
  listen: 0.0.0.0:5432
  connect_address: %[2]s:5432
  data_dir: /var/lib/postgresql/batman
  bin_dir: /usr/lib/postgresql/15/bin
  pg_hba: [local all all trust, host all all all trust, host replication all all trust]
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: secret}}
`

// startPatroni starts a cluster whose first member is the primary, and also runs etcd.
func startPatroni(t *testing.T) []member {
	hosts := bootWithPatroni(newHosts(t, "node1", "node2", "node3"))
	members := []member{
		{hosts[0], "patroni", "/etc/patroni/config.yml"}, // Debian's unit
		{hosts[1], "patroni", "/etc/patroni/patroni.yml"},
		{hosts[2], "patroni@main", "/etc/patroni/main.yml"},
	}
	hosts[1].write("/etc/systemd/system/patroni.service", fmt.Sprintf(carelessUnit, members[1].file, "process"))
	hosts[2].write("/etc/systemd/system/patroni@.service", fmt.Sprintf(carelessUnit, "/etc/patroni/%i.yml", "mixed"))
	const url = "http://10.0.0.1:2379\n"
	hosts[0].write("/etc/default/etcd", "ETCD_LISTEN_CLIENT_URLS="+url+"ETCD_ADVERTISE_CLIENT_URLS="+url)
	hosts[0].run("systemctl start etcd")
	for i, m := range members {
		m.write(m.file, fmt.Sprintf(patroniConfig, m.name, m.address))
		m.run(`systemctl start postgresql; pg_dropcluster --stop 15 main
			systemctl daemon-reload; systemctl enable --now ` + m.unit)
		hosts[0].awaitStandbys(i)
	}
	return members
}

// awaitStandbys waits until the host is a primary from which that many standbys stream.
func (h *host) awaitStandbys(n int) {
	h.t.Helper()
	const query = `select pg_is_in_recovery(), count(*) from pg_stat_replication
		where state = 'streaming' and application_name != 'pg_basebackup'`
	eventually(h.t, "the standbys stream", func() error { return h.answers(query, fmt.Sprint("f|", n)) })
}

func (m member) agentPID() string { return m.run("systemctl show -P MainPID " + m.unit) }

func (m member) postmaster() string { return m.sql("select pg_postmaster_start_time()") }

// keepsRunning runs a command that must restart neither the agent nor the server.
func (m member) keepsRunning(command string) (said string) {
	m.t.Helper()
	before := m.agentPID() + ", " + m.postmaster()
	said = m.confirm(command)
	if after := m.agentPID() + ", " + m.postmaster(); after != before {
		m.t.Fatalf("%s: %s had %s, and has %s\n%s", command, m.name, before, after, said)
	}
	return said
}

// wantAgent checks a part of the path of the binary that runs as the agent.
func (m member) wantAgent(binary string) {
	m.t.Helper()
	wantIn(m.t, m.run("readlink /proc/"+m.agentPID()+"/exe"), binary)
}

// moveMembers restarts the standbys' services, switches over to the first, and restarts the old
// primary's. Each then runs the binary.
func moveMembers(binary string, leader member, standbys ...member) {
	t, next := leader.t, standbys[0]
	t.Helper()
	for _, m := range standbys {
		m.run("systemctl restart " + m.unit)
		leader.awaitStandbys(len(standbys))
		m.wantAgent(binary)
	}
	agent := leader.agentPID()
	switchover := "sudo -u postgres tanistctl -c " + next.file + " switchover --force --candidate " + next.name
	next.await("the leader accepts the candidate", switchover)
	next.awaitStandbys(len(standbys))
	if leader.agentPID() != agent {
		t.Errorf("the agent that ran on %s before the package has not started its server again", leader.name)
	}
	leader.run("systemctl restart " + leader.unit)
	next.awaitStandbys(len(standbys))
	leader.wantAgent(binary)
}

// checkProtections asks systemd, and then kills the agent. The hosts lack the capability to apply
// the OOM score and the priority.
func (m member) checkProtections() {
	wantIn(m.t, m.run("systemctl show "+m.unit), "\nRestart=always\n", "\nKillMode=process\n",
		"\nTimeoutStopUSec=infinity\n", "\nOOMPolicy=continue\n", "\nOOMScoreAdjust=-900\n", "\nLimitRTPRIO=1\n")
	agent, postmaster := m.agentPID(), m.postmaster()
	wantIn(m.t, m.run("tr '\\0' ' ' </proc/"+agent+"/environ"), "PG_OOM_ADJUST_FILE=")
	m.run("kill -KILL " + agent)
	eventually(m.t, "a new agent serves the REST API", func() error {
		_, err := output(m.command("systemctl show -P MainPID " + m.unit + " | grep -vx -e 0 -e " + agent +
			"; exec 3<>/dev/tcp/" + m.address + "/8008"))
		return err
	})
	if now := m.postmaster(); now != postmaster {
		m.t.Errorf("the server of %s started at %s, and again at %s", m.name, postmaster, now)
	}
}

// client commits until its input ends, and prints each acknowledged row.
const client = `import itertools, psycopg2, select, sys
session = None
for n in itertools.count():
    if select.select([sys.stdin], [], [], 0.1)[0]:
        break
    try:
        session = session or psycopg2.connect(sys.argv[1])
        with session:
            session.cursor().execute("insert into commits values (%s)", [n])
        print(n)
    except psycopg2.Error:
        session = None
`

// startClient writes from the primary's host to whichever server is the primary. check stops the
// client, and looks for its commits on the last primary.
func startClient(primary *host, servers ...*host) (check func(last *host)) {
	t := primary.t
	primary.sql("create table commits (n int, wal text default pg_walfile_name(pg_current_wal_lsn()))")
	primary.write("/srv/client.py", client)
	var names []string
	for _, h := range servers {
		names = append(names, h.address)
	}
	cmd := primary.command("python3 client.py 'user=postgres password=secret target_session_attrs=read-write " +
		"connect_timeout=3 host=" + strings.Join(names, ",") + "'")
	var acknowledged bytes.Buffer
	cmd.Stdout = &acknowledged
	in, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	return func(last *host) {
		t.Helper()
		const timelines = "select count(distinct left(wal, 8)) from commits"
		eventually(t, "the client has written before, between and after two switchovers", func() error {
			return last.answers(timelines, "3")
		})
		must(t, in.Close())
		must(t, cmd.Wait())
		rows := strings.Fields(acknowledged.String())
		query := "select count(*) from commits where n in (" + strings.Join(rows, ",") + ")"
		must(t, last.answers(query, fmt.Sprint(len(rows))))
		t.Logf("%d acknowledged commits on three timelines, none lost", len(rows))
	}
}

// The package has the units if Patroni's package is absent, or is removed later.
func TestPatroniAbsent(t *testing.T) {
	dir := distDir(t)
	h := bootWithPatroni(newHosts(t, "node1"))[0]
	h.download(dir, nativeDeb, patroniDeb)
	h.run(`dpkg --install *.deb; dpkg --purge patroni; systemctl start postgresql; pg_dropcluster --stop 15 main
		systemd-analyze verify --man=no patroni.service patroni@main.service
		dpkg --purge tanist-patroni; test ! -e /usr/bin/patroni; test ! -e /usr/lib/systemd/system/patroni.service
		dpkg --install tanist-patroni*.deb
		patroni --generate-sample-config /etc/patroni/patroni.yml --scope batman --members node1=10.0.0.1
		systemctl start patroni; if systemctl is-active patroni; then exit 1; fi
		mv /etc/patroni/{patroni,config}.yml; systemctl enable --now patroni`)
	wantIn(t, h.run("dpkg-query --show --showformat='${Provides}' tanist-patroni"), "patroni (= 4.")
	awaitCluster(t, h)
	m := member{host: h, unit: "patroni"}
	m.keepsRunning("dpkg --install tanist-patroni*.deb; systemctl reload patroni; patronictl list")
	h.run("dpkg --purge tanist-patroni")
	wantIn(t, h.run("/usr/lib/postgresql/*/bin/pg_controldata /var/lib/postgresql/batman"), " shut down")
}

// otherRPM stands in for Patroni's rpm, which Debian does not have.
const otherRPM = `{name: patroni, version: 4.0.0, arch: all, contents: [
  {src: /etc/hostname, dst: /usr/bin/patroni}, {src: /etc/hostname, dst: /usr/bin/patronictl},
  {src: unit, dst: /usr/lib/systemd/system/patroni.service}]}`

func TestPatroniRPM(t *testing.T) {
	dir := distDir(t)
	h := bootMachines(t, "node1")[0]
	h.download(dir, nativeRPM, patroniRPM)
	h.write("/srv/unit", fmt.Sprintf(carelessUnit, "/etc/patroni/patroni.yml", "mixed"))
	h.write("/srv/nfpm.yaml", otherRPM)
	nfpm := exec.Command("sh", "-c", `nfpm=$PWD/../bin/nfpm; cd "$0" && $nfpm package -t patroni.rpm`, h.root+"/srv")
	mustRun(t, nfpm)
	const rpm = "rpm --force-debian "
	const install = rpm + "--upgrade --replacepkgs tanist-*.rpm; patroni --version; patronictl --version; "
	h.run(rpm + "--install patroni.rpm; " + install + install + `
		patroni --generate-sample-config /etc/patroni/patroni.yml --scope batman --members node1=10.0.0.1
		systemctl start postgresql; pg_dropcluster --stop 15 main; systemctl start patroni`)
	awaitCluster(t, h)
	wantIn(t, h.run("systemctl show patroni; rpm --query --provides tanist-patroni"), "Restart=always", "patroni = 4.")
	m := member{host: h, unit: "patroni"}
	m.keepsRunning(rpm + "--erase tanist-patroni; rpm --verify patroni")
	m.keepsRunning(install + rpm + "--erase patroni; patronictl list; test -e /usr/lib/systemd/system/patroni.service")
}
