package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// site is the hosts on which a deployment tool's playbooks run.
type site struct {
	t          *testing.T
	agent      string // patroni or tanist
	control    *host  // runs Ansible
	nodes      []*host
	backups    string // the pgBackRest repository, which all nodes mount
	repository string // the signed apt repository
}

// savedSites has the logs, and each deployed cluster, with which a later run can continue.
const savedSites = "../out/_autobase"

// newSite makes the control host and three nodes, none of which runs yet. If saved is not empty,
// the first two nodes and the backups are those that save has put there.
func newSite(t *testing.T, agent, release, saved string) *site {
	hosts := newHostsFrom(t, "../out/_deployer-root", saved, "node1", "node2", "node3", "control")
	s := &site{t, agent, hosts[3], hosts[:3], hosts[3].dir + "/backups", release + "/repository"}
	shell(t, `mkdir "$1"; [ -z "$2" ] || cp -a "$2/backups/." "$1"`, s.backups, saved)
	s.control.process = process{
		args: []string{"sleep", "infinity"}, capabilities: []string{"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER"},
		env: []string{"PATH=/usr/bin", "HOME=/root", "LANG=C.UTF-8", "ANSIBLE_CONFIG=/srv/ansible.cfg"},
	}
	s.control.write("/srv/ansible.cfg", ansibleConfig)
	s.control.start()
	s.control.run("ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519")
	return s
}

// Mitogen runs the same modules in one Python process for each host, which needs far less CPU.
const ansibleConfig = `[defaults]
strategy_plugins = /usr/lib/python3/dist-packages/ansible_mitogen/plugins/strategy
strategy = mitogen_linear
interpreter_python = /usr/bin/python3
host_key_checking = false
deprecation_warnings = false
display_skipped_hosts = false
timeout = 120
`

// boot starts nodes. On new ones, the playbooks have to start etcd, PgBouncer and the agent.
func (s *site) boot(nodes ...*host) {
	for _, h := range nodes {
		h.useNewSystemd()
		h.process.capabilities = append(h.process.capabilities, "CAP_NET_BIND_SERVICE")
		h.process.mounts = append(h.process.mounts, mount{"/var/lib/pgbackrest", "bind", s.backups, []string{"bind"}})
		h.write("/root/.ssh/authorized_keys", readFile(s.t, s.control.root+"/root/.ssh/id_ed25519.pub"))
		h.write("/etc/ssh/sshd_config.d/test.conf", "UsePAM no\n")
		// A restore asks pip for this exact version, and pip has no network. The root has 0.17.21.
		h.write("/usr/local/lib/python3.13/dist-packages/ruamel.yaml-0.17.40.dist-info/METADATA",
			"Metadata-Version: 2.1\nName: ruamel.yaml\nVersion: 0.17.40\n")
		shell(s.t, `rm -rf "$2/srv/repository"; mkdir "$2/srv/repository"
			cp -r "$1"/{apt,tanist.asc} "$2/srv/repository"`,
			s.repository, h.root)
		_, err := os.Stat(h.root + "/etc/patroni/patroni.yml")
		isNew := err != nil
		if isNew {
			shell(s.t, `chroot "$1" systemctl --quiet disable etcd pgbouncer patroni`, h.root)
		}
		h.boot()
		s.t.Cleanup(func() {
			const logs = "tail -n 40 /var/log/postgresql/postgresql-*.log /pg/log/{patroni,postgres}/*"
			if text, _ := h.command(logs).Output(); s.t.Failed() { // a host has only one tool's files
				s.t.Logf("%s:\n%s", h.name, text)
			}
		})
		switch {
		case s.agent != "tanist":
		case isNew:
			h.run("dpkg --purge patroni")
		default: // the saved cluster has an earlier build
			h.run("dpkg --install repository/apt/pool/{" + nativeDeb + "," + patroniDeb + "}")
		}
		h.run("usermod --password '*' postgres; systemctl start ssh") // without PAM, sshd refuses a locked account
	}
}

// save shuts the cluster down, the primary last, and keeps the disks of its two nodes.
func (s *site) save(dir string) {
	s.nodes[1].run("systemctl disable --now patroni")
	s.nodes[0].run("systemctl disable --now patroni; systemctl stop etcd")
	shell(s.t, `rm -rf "$1" "$1.unfinished"; mkdir "$1.unfinished"; cp -a "$2" "$1.unfinished"`, dir, s.backups)
	for _, h := range s.nodes[:2] {
		h.powerOff()
		shell(s.t, `cp -a "$1/upper" "$2"`, h.dir, dir+".unfinished/"+h.name)
	}
	must(s.t, os.Rename(dir+".unfinished", dir))
}

// ansible runs ansible-playbook on the control host, and keeps its output. dir is below /srv.
func (s *site) ansible(dir, playbook, options string) {
	s.t.Helper()
	must(s.t, os.MkdirAll(savedSites, 0o755))
	name := filepath.Join(savedSites, strings.ReplaceAll(s.t.Name(), "/", "-")+"-"+playbook+".log")
	log, err := os.Create(name)
	must(s.t, err)
	defer log.Close()
	// Some tasks wait for hours, for what has failed long ago.
	cmd := s.control.command(fmt.Sprintf("cd %s; timeout 30m ansible-playbook %s %s", dir, playbook, options))
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Run(); err != nil {
		s.t.Fatalf("%s: %v; the end of %s:\n%s", playbook, err, name, shell(s.t, `tail -c 3000 "$1"`, name))
	}
	// The playbooks ignore some failures, such as that of a switchover.
	_, recap, _ := strings.Cut(readFile(s.t, name), "PLAY RECAP")
	s.t.Log(playbook, strings.TrimLeft(recap, " *"))
	if strings.Count(recap, "ignored=0") != strings.Count(recap, "ignored=") {
		s.t.Errorf("%s has ignored a failure: see %s", playbook, name)
	}
}

// wantCluster checks the roles, and that the site's agent runs on each member.
func (s *site) wantCluster(primary *host, standbys ...*host) {
	s.t.Helper()
	primary.awaitStandbys(len(standbys))
	binary := map[string]string{"patroni": "python3", "tanist": "/usr/bin/tanist"}[s.agent]
	for _, h := range append(standbys, primary) {
		member{host: h, unit: "patroni"}.wantAgent(binary)
	}
	s.t.Log("\n" + primary.run("patronictl -c /etc/patroni/patroni.yml list"))
}

// backUp takes a backup. The archive then has a row before the restore point "target", and one
// after it.
func (s *site) backUp() {
	primary := s.nodes[0]
	primary.run("sudo -u postgres pgbackrest --stanza=batman --type=full backup")
	addRow(primary, 1, s.nodes[:2]...)
	primary.sql("select pg_create_restore_point('target')")
	addRow(primary, 2, s.nodes[:2]...)
	primary.run("sudo -u postgres pgbackrest --stanza=batman check") // waits for the archive
}
