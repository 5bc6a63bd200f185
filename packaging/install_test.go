package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestInstall follows the README on three new machines, loses the leader, upgrades the package
// under a writing client, and removes it.
func TestInstall(t *testing.T) {
	dir := distDir(t)
	t.Run("embedded etcd", func(t *testing.T) {
		hosts := bootMachines(t, "node1", "node2", "node3")
		followReadme(t, hosts)
		operate(t, dir, hosts)
	})
	t.Run("external etcd", func(t *testing.T) {
		all := bootMachines(t, "node1", "node2", "node3", "store")
		hosts, store := all[:3], all[3]
		url := "http://" + store.address + ":2379"
		store.write("/etc/default/etcd", "ETCD_LISTEN_CLIENT_URLS="+url+"\nETCD_ADVERTISE_CLIENT_URLS="+url+"\n")
		store.run("systemctl start etcd")
		followGenerator(t, hosts, func(command string) string {
			command = regexp.MustCompile(`--members \S+`).ReplaceAllString(command, "--store etcd3://"+store.address)
			return regexp.MustCompile(`--name node(\d)`).ReplaceAllString(command, "$0 --address 10.0.0.$1")
		})
		operate(t, dir, hosts)
	})
}

// TestOtherService adopts the server of Debian's package, and leaves it in its service.
func TestOtherService(t *testing.T) {
	dir := distDir(t)
	h := bootMachines(t, "node1")[0]
	h.download(dir, nativeDeb)
	h.run("dpkg --install *.deb")
	eventually(t, "the package's server runs", func() error { return h.answers("select 1", "1") })
	h.run(`sudo -u postgres tanist --generate-config /tmp/node1.yml --create-roles --scope batman \
			--members node1=10.0.0.1
		install -D -o postgres -m 600 /tmp/node1.yml /etc/patroni/patroni.yml; systemctl start tanist`)
	awaitCluster(t, h)
	const doctor = "sudo -u postgres tanistctl doctor --all || true" // a single member has other findings too
	wantIn(t, h.run(doctor), "warning: other-service", "at the next boot of node1, postgresql@15-main.service",
		"write manual into /etc/postgresql/15/main/start.conf")
	if !h.bootStartsServer() {
		t.Error("doctor has warned of a start that does not happen")
	}

	h.run("echo manual >/etc/postgresql/15/main/start.conf")
	if h.bootStartsServer() {
		t.Error("the hint does not help")
	}
	h.run("systemctl start tanist")
	awaitCluster(t, h)
	if said := h.run(doctor); !strings.Contains(said, "cluster batman") || strings.Contains(said, "other-service") {
		t.Errorf("after its hint was followed, doctor says:\n%s", said)
	}
}

// TestLateVolume boots a machine whose data volume is mounted only when the test allows it. The
// unit waits for the default directory, and the agent for any other.
func TestLateVolume(t *testing.T) {
	dir := distDir(t)
	for volume, isWaiting := range map[string]string{
		"/var/lib/postgresql": "systemctl list-jobs | grep 'tanist.service.*waiting'",
		"/srv/database":       "journalctl -b -u tanist | grep 'waiting for the volume.*/srv/database'",
	} {
		t.Run(volume[1:], func(t *testing.T) {
			h := bootMachines(t, "node1")[0]
			h.download(dir, nativeDeb)
			h.write("/etc/systemd/system/disk.service", "[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\n"+
				"RemainAfterExit=yes\nExecStart=/bin/sh -c 'until test -e /run/attached; do sleep 0.2; done'\n")
			h.write("/etc/fstab", "/disk "+volume+" none bind,nofail,x-systemd.requires=disk.service\n")
			h.run("volume=" + volume + `
				systemctl disable --now postgresql; systemctl stop 'postgresql@*'; dpkg --install *.deb
				install -d -o postgres /disk $volume; touch /run/attached
				systemctl start "$(systemd-escape --path --suffix=mount $volume)"
				PATRONI_POSTGRESQL_DATA_DIR=$volume/batman tanist --generate-sample-config /etc/patroni/patroni.yml \
					--scope batman --members node1=10.0.0.1
				systemctl enable --now tanist`)
			addRow(awaitCluster(t, h), 1, h)
			h.run("test -s /disk/batman/PG_VERSION")

			h.powerOff()
			h.boot()
			h.await("the agent waits for the volume", isWaiting)
			if written := h.run("find " + volume + " -name 'batman*'"); written != "" {
				t.Errorf("below the mount point, the root disk has:\n%s", written)
			}
			h.run("touch /run/attached")
			addRow(awaitCluster(t, h), 2, h)
		})
	}
}

// bootStartsServer boots a machine whose agent is not enabled, and reports whether a server runs.
func (h *host) bootStartsServer() bool {
	h.powerOff()
	h.boot()
	h.run("systemctl is-system-running --wait || true") // some units cannot work in a container
	return h.answers("select 1", "1") == nil
}

// bootMachines starts Debian under systemd. Only node3 has Patroni's package.
func bootMachines(t *testing.T, names ...string) []*host {
	hosts := bootWithPatroni(newHosts(t, names...))
	for _, h := range hosts {
		if h.name != "node3" {
			h.run("dpkg --purge patroni")
		}
		h.run("if command -v go; then exit 1; fi")
	}
	return hosts
}

// bootWithPatroni starts the hosts under systemd, with all packages of their root.
func bootWithPatroni(hosts []*host) []*host {
	for _, h := range hosts {
		h.useSystemd()
		h.write("/etc/needrestart/conf.d/automatic.conf", "$nrconf{restart} = 'a';\n") // as on Ubuntu
		shell(h.t, `chroot "$1" systemctl --quiet disable etcd`, h.root)
		h.boot()
	}
	return hosts
}

func (h *host) useSystemd() {
	h.process = process{
		args: []string{"/sbin/init"},
		env: []string{
			"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "container=runc", "DEBIAN_FRONTEND=noninteractive",
		},
		// None of them changes the kernel's clock, modules or devices.
		capabilities: strings.Fields("CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_SETGID " +
			"CAP_SETUID CAP_SETPCAP CAP_SYS_ADMIN CAP_SYS_CHROOT CAP_SYS_PTRACE CAP_AUDIT_WRITE"),
		mounts: []mount{
			{"/run", "tmpfs", "tmpfs", []string{"mode=755"}}, {"/sys/fs/cgroup", "cgroup", "cgroup", nil},
		},
	}
	h.write("/etc/machine-id", fmt.Sprintf("%x\n", rand.Text()[:16]))
}

// useNewSystemd is for Debian 13, whose systemd refuses version 1 of cgroups.
func (h *host) useNewSystemd() {
	h.useSystemd()
	h.process.mounts = []mount{
		{"/run", "tmpfs", "tmpfs", []string{"mode=755"}}, {"/sys/fs/cgroup", "cgroup2", "cgroup2", nil},
	}
}

func (h *host) boot() {
	h.start()
	h.await(h.name+" has booted", "systemctl is-active basic.target")
}

// confirm runs a command of the manual, and answers its questions with yes.
func (h *host) confirm(command string) string {
	h.t.Helper()
	return h.run("exec < <(yes)\n" + command)
}

// download puts files of a release into the folder in which commands run, in place of any others.
func (h *host) download(dir string, patterns ...string) {
	shell(h.t, `rm -f "$1"/tanist[_-]*`, h.root+"/srv")
	for _, pattern := range patterns {
		shell(h.t, `cp "$1" "$2"`, find(h.t, dir, pattern), h.root+"/srv")
	}
}

// commandsOf returns the commands in a section of a page.
func commandsOf(t *testing.T, page, heading string) []string {
	section := regexp.MustCompile("(?s)```.*?```").ReplaceAllString(sectionOf(t, page, heading), "")
	section = strings.NewReplacer("\\\n", "", " |\n", " |").Replace(section) // continued lines
	section = strings.ReplaceAll(section, " &&\n", "\n")                     // each command must succeed
	var commands []string
	for _, m := range regexp.MustCompile(`(?m)^    (\S.*)$`).FindAllStringSubmatch(section, -1) {
		commands = append(commands, m[1])
	}
	if len(commands) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return commands
}

func sectionOf(t *testing.T, page, heading string) string {
	_, section, _ := strings.Cut(readFile(t, "../"+page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

var overSSH = regexp.MustCompile(`^(.*)\| +ssh node(\d) (.*)$`)

// installCommand is the README's, for a package that was copied to the host.
func installCommand(t *testing.T) string {
	commands := commandsOf(t, "README.md", "Install")
	return strings.Replace(commands[len(commands)-1], "out/dist/", "", 1)
}

// installAsReadmeSays installs the package of the earlier version.
func installAsReadmeSays(t *testing.T, hosts []*host) {
	for _, h := range hosts {
		h.download(earlierDir(t), nativeDeb)
		h.confirm(installCommand(t))
		state := h.run("systemctl show -P ActiveState -P UnitFileState tanist | xargs")
		if state != "inactive disabled" {
			t.Errorf("after the installation the service is %s", state)
		}
		h.run("systemd-analyze verify --man=no tanist.service tanist-pgbouncer.service")
	}
	hosts[2].run("dpkg --verify patroni && test -e /etc/patroni/dcs.yml")
}

var (
	printedToken = regexp.MustCompile(`tanist1_\w+`)
	nodeNumber   = regexp.MustCompile(`node(\d)`)
)

// followReadme installs the package and runs the commands of "Three nodes".
func followReadme(t *testing.T, hosts []*host) {
	installAsReadmeSays(t, hosts)
	follow(t, hosts, commandsOf(t, "README.md", "Three nodes"), func(command string) string { return command })
}

// followGenerator is followReadme for a cluster whose files are generated in advance.
func followGenerator(t *testing.T, hosts []*host, adapt func(string) string) {
	installAsReadmeSays(t, hosts)
	follow(t, hosts, commandsOf(t, "docs/reference/members.md", "Generate the files"), adapt)
}

// follow runs each command on the hosts that the comment above it names.
func follow(t *testing.T, hosts []*host, commands []string, adapt func(string) string) {
	var where []*host
	var tokens []string
	for _, command := range commands {
		switch {
		case strings.HasPrefix(command, "# on node"):
			where = nil
			for _, m := range nodeNumber.FindAllStringSubmatch(command, -1) {
				where = append(where, hosts[m[1][0]-'1'])
			}
		case strings.HasPrefix(command, "#"):
			t.Fatalf("the test does not know where %q is", command)
		case overSSH.MatchString(command): // the machines have no keys for each other
			m := overSSH.FindStringSubmatch(command)
			text, err := output(where[0].command(adapt(m[1])))
			must(t, err)
			remote := hosts[m[2][0]-'1'].command("cat | " + m[3])
			remote.Stdin = bytes.NewReader(text)
			mustRun(t, remote)
		default:
			for _, h := range where {
				cmd := h.command(adapt(command))
				if strings.Contains(command, "tanist join") {
					cmd.Stdin, tokens = strings.NewReader(tokens[0]+"\n"), tokens[1:]
				}
				said := mustRun(t, cmd)
				tokens = append(tokens, printedToken.FindAllString(said, -1)...)
				t.Logf("%s: %s\n%s", h.name, command, said)
			}
		}
	}
}

// operate takes a running cluster through a failover, an upgrade and a removal.
func operate(t *testing.T, dir string, hosts []*host) {
	lost := awaitCluster(t, hosts...)
	addRow(lost, 1, hosts...)
	lost.powerOff()
	rest := without(hosts, lost)
	leader := awaitCluster(t, rest...)
	addRow(leader, 2, rest...)
	lost.boot()
	awaitCluster(t, hosts...)
	addRow(leader, 3, hosts...)
	t.Logf("%s was lost, %s took over, and %[1]s streams again after its boot", lost.name, leader.name)

	upgrade(t, dir, leader, hosts)

	const kept = "md5sum /etc/patroni/patroni.yml /var/lib/postgresql/batman/PG_VERSION"
	before := leader.run(kept)
	leader.run("apt-get -y purge tanist; test ! -e /usr/bin/tanist")
	if after := leader.run(kept); after != before {
		t.Errorf("the purge changed\n%s\nto\n%s", before, after)
	}
	wantIn(t, leader.run("/usr/lib/postgresql/*/bin/pg_controldata /var/lib/postgresql/batman"), " shut down")
	rest = without(hosts, leader)
	addRow(awaitCluster(t, rest...), 4, rest...)
}

// identity tells a host's agent and server from those after a restart.
func (h *host) identity() string {
	return "agent " + h.run("systemctl show -P MainPID tanist") + ", postmaster " +
		h.sql("select split_part(pg_read_file('postmaster.pid'), E'\\n', 1), pg_postmaster_start_time()")
}

func (h *host) runningVersion() string {
	return h.run("/proc/$(systemctl show -P MainPID tanist)/exe --version")
}

// upgrade follows the manual, while a client commits on one connection.
func upgrade(t *testing.T, dir string, leader *host, hosts []*host) {
	commands := commandsOf(t, "docs/upgrades.md", "Upgrade tanist")
	before := map[*host]string{}
	stopWriting := startWriter(leader)
	for _, h := range hosts {
		before[h] = h.identity()
		h.download(dir, nativeDeb)
		said := h.confirm(commands[0])
		// needrestart has seen the old program, and only suggests the restart.
		wantIn(t, said, "tanistctl reexec", "being deferred", "systemctl restart tanist.service")
		wantIn(t, h.runningVersion(), versionIn(t, earlierDir(t)))
	}
	for _, h := range hosts {
		leader.await("list says that the program was replaced",
			"tanistctl list 2>&1 | grep program-replaced | grep "+h.name)
	}
	for _, command := range commands[1:] {
		t.Logf("%s\n%s", command, leader.confirm(command))
	}
	// Outlast the old program's authority: a guard that was not taken over stops the server then.
	leader.sql("select pg_sleep(31)")
	commits, longest := stopWriting()
	if now := awaitCluster(t, hosts...); now != leader {
		t.Fatalf("%s led, and now %s does", leader.name, now.name)
	}
	must(t, leader.answers("select count(*) from written", fmt.Sprint(commits)))
	for _, h := range hosts {
		if after := h.identity(); after != before[h] {
			t.Errorf("%s had %s, and has %s", h.name, before[h], after)
		}
		if running, installed := h.runningVersion(), h.run("tanist --version"); running != installed {
			t.Errorf("%s runs %s, and has %s", h.name, running, installed)
		}
		wantIn(t, h.runningVersion(), versionIn(t, dir))
	}
	t.Logf("upgrade: %d commits, none failed, the slowest took %v; %s", commits, longest, before[leader])
}

// startWriter commits 20 rows a second in one session. The first error fails the test.
func startWriter(h *host) (stop func() (commits int, longest time.Duration)) {
	h.sql("create table written (n int)")
	psql := h.command(h.psql() + " 2>&1")
	in, err := psql.StdinPipe()
	must(h.t, err)
	out, err := psql.StdoutPipe()
	must(h.t, err)
	must(h.t, psql.Start())
	ctx, cancel := context.WithCancel(h.t.Context())
	var commits int
	var longest time.Duration
	done := make(chan error, 1)
	go func() {
		defer close(done)
		answers := bufio.NewReader(out)
		for ticks := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-ticks {
			began := time.Now()
			_, _ = io.WriteString(in, "insert into written values (1) returning n;\n") // the answer shows a failure
			if answer, err := answers.ReadString('\n'); answer != "1\n" {
				done <- fmt.Errorf("after %d commits: %q, %v", commits, answer, err)
				return
			}
			commits, longest = commits+1, max(longest, time.Since(began))
		}
	}()
	return func() (int, time.Duration) {
		cancel()
		must(h.t, <-done)
		must(h.t, in.Close())
		must(h.t, psql.Wait())
		return commits, longest.Round(time.Millisecond)
	}
}

// The rpm's scripts get other arguments than the deb's, and run in another order.
func TestRPM(t *testing.T) {
	dir := distDir(t)
	h := bootMachines(t, "node1")[0]
	const rpm = "rpm --force-debian --nodeps " // Debian's packages are not in rpm's database
	h.download(earlierDir(t), nativeRPM)
	h.run(rpm + "--install *.rpm; rpm --verify --nodeps tanist; if systemctl is-active tanist; then exit 1; fi")
	h.startAlone()
	before := h.identity()
	h.download(dir, nativeRPM)
	wantIn(t, h.run(rpm+"--upgrade *.rpm"), "tanistctl reexec")
	h.run("tanistctl reexec --force")
	wantIn(t, h.runningVersion(), versionIn(t, dir))
	if after := h.identity(); after != before {
		t.Errorf("it had %s, and has %s", before, after)
	}
	h.run(rpm + "--erase tanist; test ! -e /usr/bin/tanist; test -s /etc/patroni/patroni.yml")
	wantIn(t, h.run("/usr/lib/postgresql/*/bin/pg_controldata /var/lib/postgresql/batman"), " shut down")
}

// An agent from the archive runs as a service. The package warns of it, and does not stop it.
func TestArchiveBesideThePackage(t *testing.T) {
	dir := distDir(t)
	h := bootMachines(t, "node1")[0]
	h.download(dir, nativeTar)
	for _, command := range commandsOf(t, "docs/install.md", "From an archive") {
		h.run(command)
	}
	h.startAlone()
	before := h.identity()
	h.run("echo 'tags: {reloaded: true}' >>/etc/patroni/patroni.yml; systemctl reload tanist")
	h.await("the agent has read its file", "tanistctl list | grep reloaded")
	h.download(dir, nativeDeb)
	wantIn(t, h.run("dpkg --install *.deb; dpkg --purge tanist"), "/usr/local/bin/tanist hides")
	if after := h.identity(); after != before {
		t.Errorf("it had %s, and has %s", before, after)
	}
}

// startAlone starts a cluster of one.
func (h *host) startAlone() {
	h.run("tanist init --scope batman")
	awaitCluster(h.t, h)
}
