package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestAutobase runs the playbooks of the autobase checkout in AUTOBASE with tanist, and with
// Patroni as the control. Each scenario begins with a copy of the cluster that deploy has saved.
//
// The playbooks are unchanged. The hosts are Debian 13 roots with systemd and no route out, so the
// variables in testdata turn off downloads and kernel tuning. The logs are in out/_autobase.
func TestAutobase(t *testing.T) {
	if os.Getenv("AUTOBASE") == "" {
		t.Skip("needs a checkout of autobase: run make test-autobase AUTOBASE=DIR")
	}
	t.Parallel()
	release := signedCopy(t, distDir(t))
	for _, agent := range []string{"patroni", "tanist"} {
		t.Run(agent, func(t *testing.T) {
			t.Parallel()
			saved := savedSites + "/" + agent
			t.Run("deploy", func(t *testing.T) { newSite(t, agent, release, "").deploy(saved) })
			scenario := func(name string, run func(*site)) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					if _, err := os.Stat(saved); err != nil {
						t.Fatalf("deploy has not passed yet: %v", err)
					}
					run(newSite(t, agent, release, saved))
				})
			}
			scenario("restore", (*site).restore)
			scenario("recover", func(s *site) { newSite(s.t, agent, release, "").restoreOntoNewHosts(s.backups) })
			scenario("configure", (*site).configure)
			scenario("nodes", (*site).addAndRemove)
			scenario("update", (*site).update)
			scenario("upgrade", (*site).upgrade)
			if agent == "patroni" {
				scenario("move", (*site).moveAndReturn)
			}
		})
	}
}

// withTanist has the variables that the guide names.
const withTanist = `patroni_packages: [tanist-patroni]
patroni_ttl: 25
patroni_loop_wait: 5
apt_repository:
  - {name: tanist, repo: "deb file:///srv/repository/apt stable main", key: /srv/repository/tanist.asc}
`

const inventory = `[etcd_cluster]
node1
[master]
node1
[replica]
%s
[postgres_cluster:children]
master
replica
[consul_instances]
[balancers]
[pgbackrest]
`

// play runs a playbook on node1 and the given replicas, with more variables in YAML. A replica's
// name may be followed by its own variables.
func (s *site) play(playbook, variables string, replicas ...string) {
	s.t.Helper()
	if s.agent == "tanist" {
		variables = withTanist + variables
	}
	shell(s.t, `mkdir -p "$2/vitabaks"; cp -rT "$1/automation" "$2/vitabaks/autobase"`,
		os.Getenv("AUTOBASE"), s.control.root+"/root/.ansible/collections/ansible_collections")
	s.control.write("/srv/variables.yml", readFile(s.t, "testdata/autobase.yml")+variables)
	s.control.write("/srv/inventory", fmt.Sprintf(inventory, strings.Join(replicas, "\n")))
	// The limit leaves out the play on localhost, which would skip hundreds of tasks for clouds.
	s.ansible(".", "vitabaks.autobase."+playbook, "-i inventory --limit 'node*' -e @variables.yml")
}

// deploy makes a cluster of two, with a backup.
func (s *site) deploy(saved string) {
	s.boot(s.nodes[:2]...)
	s.play("deploy_pgcluster", "", "node2")
	s.wantCluster(s.nodes[0], s.nodes[1])
	s.backUp()
	s.save(saved)
}

// resume starts the saved cluster.
func (s *site) resume() {
	s.boot(s.nodes[:2]...)
	for standbys, h := range s.nodes[:2] {
		h.run("systemctl enable --now patroni")
		s.nodes[0].awaitStandbys(standbys)
	}
}

const fromBackup = `patroni_cluster_bootstrap_method: pgbackrest
patroni_create_replica_methods: [pgbackrest, basebackup]
postgresql_restore_command: pgbackrest --stanza=batman archive-get %f %p
`

// restore is a PITR of the running cluster.
func (s *site) restore() {
	s.resume()
	s.play("deploy_pgcluster", fromBackup+`
pgbackrest_patroni_cluster_restore_command: pgbackrest --stanza=batman --delta --type=name --target=target restore
`, "node2")
	s.wantCluster(s.nodes[0], s.nodes[1])
	addRow(s.nodes[0], 2, s.nodes[:2]...)
}

// restoreOntoNewHosts has only the backups. The new DCS does not know the cluster. Without a clean
// bootstrap, the playbook promotes each host to the same timeline, and neither agent repairs that.
func (s *site) restoreOntoNewHosts(backups string) {
	shell(s.t, `cp -a "$1/." "$2"`, backups, s.backups)
	s.boot(s.nodes[:2]...)
	s.play("deploy_pgcluster", fromBackup+"pgbackrest_patroni_cluster_clean_bootstrap: true\n", "node2")
	s.wantCluster(s.nodes[0], s.nodes[1])
	addRow(s.nodes[0], 3, s.nodes[:2]...)
}

// configure changes a parameter that needs a restart, for which the playbook switches over.
func (s *site) configure() {
	s.resume()
	s.play("config_pgcluster", `pending_restart: true
postgresql_parameters: [{option: max_locks_per_transaction, value: "600"}, {option: work_mem, value: 8MB}]
`, "node2")
	s.wantCluster(s.nodes[1], s.nodes[0])
	for _, h := range s.nodes[:2] {
		must(s.t, h.answers("show max_locks_per_transaction; show work_mem", "600\n8MB"))
	}
}

func (s *site) addAndRemove() {
	s.resume()
	s.boot(s.nodes[2])
	s.play("add_node", "", "node2", "node3 new_node=true")
	s.wantCluster(s.nodes[0], s.nodes[1:]...)
	addRow(s.nodes[0], 3, s.nodes...)
	s.play("remove_node", "node_to_remove: node2\n", "node2", "node3")
	s.wantCluster(s.nodes[0], s.nodes[2])
}

// update finds no newer package, but stops and starts each member, and switches over.
func (s *site) update() {
	s.resume()
	s.play("update_pgcluster", "target: patroni\n", "node2")
	s.wantCluster(s.nodes[1], s.nodes[0])
	addRow(s.nodes[1], 3, s.nodes[:2]...)
}

func (s *site) upgrade() {
	s.resume()
	s.play("pg_upgrade", "pg_old_version: 15\npg_new_version: 17\n", "node2")
	s.wantCluster(s.nodes[0], s.nodes[1])
	addRow(s.nodes[0], 3, s.nodes[:2]...)
	for _, h := range s.nodes[:2] {
		must(s.t, h.answers("select current_setting('server_version_num')::int / 10000", "17"))
	}
}

// moveAndReturn follows the guide under a writing client, and runs a playbook in between.
func (s *site) moveAndReturn() {
	s.resume()
	var members []member
	checkCommits := startClient(s.nodes[0], s.nodes[:2]...)
	for _, h := range s.nodes[:2] {
		m := member{h, "patroni", "/etc/patroni/patroni.yml"}
		m.keepsRunning(fmt.Sprintf("apt-get install ./repository/apt/pool/{%s,%s}", nativeDeb, patroniDeb))
		members = append(members, m)
	}
	moveMembers("/usr/bin/tanist", members[0], members[1])
	s.agent = "tanist"
	s.play("config_pgcluster", "postgresql_parameters: [{option: work_mem, value: 8MB}]\n", "node2")
	s.wantCluster(s.nodes[1], s.nodes[0])
	for _, m := range members {
		must(s.t, m.answers("show work_mem", "8MB"))
		m.checkProtections()
	}
	doctor := s.nodes[1].run("sudo -u postgres patronictl doctor || true")
	if s.t.Log(doctor); strings.Contains(doctor, "config-ignored") {
		s.t.Error("doctor warns of autobase's configuration")
	}
	for _, m := range members {
		m.keepsRunning(commandsOf(s.t, "docs/patroni.md", "Go back to Patroni")[0])
	}
	moveMembers("python3", members[1], members[0])
	checkCommits(s.nodes[0])
}
