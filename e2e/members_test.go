//go:build linux

package e2e

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMembersPageRunningServer(t *testing.T) {
	t.Run("plain", func(t *testing.T) {
		p := newMembersPage(t, testcluster.EmbedEtcdStore, 3)
		first, data := p.Nodes[0], p.home+"/data"
		p.replace = append(p.replace, "/usr/pgsql-17/bin", p.PGBin, "/var/lib/pgsql/17", p.home)
		p.shell(first, "initdb --no-sync -A peer -D "+data+" && pg_ctl start -l "+p.home+"/log -D "+data)
		p.stopUnit = func() { p.shell(first, "pg_ctl stop -D "+data) }
		p.convertServer(data, "Other systems")
	})
	t.Run("debian", func(t *testing.T) {
		p := newMembersPage(t, testcluster.EmbedEtcdStore, 3)
		major := p.major()
		if _, err := exec.LookPath("pg_createcluster"); err != nil {
			pgtest.Missing(t, "pg_createcluster: install the package postgresql-common")
		}
		etc := p.home + "/etc"
		p.env = append(p.env, "PG_CLUSTER_CONF_ROOT="+etc)
		p.replace = append(p.replace, "/etc/postgresql/17", etc+"/"+major, "17 main", major+" main")
		for _, n := range p.Nodes { // as the package does
			p.shell(n, "mkdir "+etc)
			p.shell(n, "pg_createcluster -p 5432 -d "+p.home+"/data -l "+p.home+"/log 17 main -- --no-sync")
		}
		p.shell(p.Nodes[0], "pg_ctlcluster 17 main start")
		p.stopUnit = func() { p.shell(p.Nodes[0], "pg_ctlcluster 17 main stop") }
		p.convertServer(etc+"/"+major+"/main", "Debian and Ubuntu")
	})
}

// convertServer turns the server of node1 into a cluster, and checks that nothing of it is lost.
func (p *membersPage) convertServer(configDir, system string) {
	first := p.Nodes[0]
	p.shell(first, "echo 'host all postgres "+p.Address+"/32 scram-sha-256' >>"+configDir+"/pg_hba.conf")
	p.shell(first, "echo 'work_mem = 7MB' >>"+configDir+"/postgresql.conf")
	p.shell(first, `psql -v ON_ERROR_STOP=1 -c "alter role postgres password '`+p.Password+`'" `+
		`-c "alter system set max_connections = 123" -c "alter system set maintenance_work_mem = '33MB'" `+
		`-c "create table kept as select 1 as n" -c "create unlogged table unlogged as select 1" `+
		`-c "select pg_create_physical_replication_slot('archiver', true)"`)
	p.shell(first, "psql -c 'select pg_reload_conf()'")
	p.play("Generate the file")
	p.play(system)
	pidFile := p.hostPath(first, "data/postmaster.pid")
	before, err := os.ReadFile(pidFile)
	p.must(err)
	start := p.blocks("Start the agent")
	p.playBlocks(start[0])
	if leader := p.awaitNewLeader(nil); leader != first {
		p.t.Fatalf("%s leads", leader.Name)
	}
	if after, err := os.ReadFile(pidFile); err != nil || string(after) != string(before) {
		p.t.Errorf("the agent has not taken over the running server: %q became %q, %v", before, after, err)
	}
	p.playBlocks(start[1])
	standbys := p.blocks("Add the standbys")
	if system == "Debian and Ubuntu" {
		p.playBlocks(standbys[0])
	}
	p.playBlocks(standbys[1])
	p.awaitEtcdMembers(3)
	if leader := p.awaitHealthy(); leader != first {
		p.t.Fatalf("%s leads after the restart", leader.Name)
	}
	p.awaitQuery(first, "select count(*) from unlogged", "1")
	p.awaitQuery(first, "select count(*) from pg_replication_slots where slot_name = 'archiver'", "1")
	for _, n := range p.Nodes {
		p.awaitQuery(n, `select concat_ws(' ', (select count(*) from kept), current_setting('work_mem'),
			current_setting('maintenance_work_mem'), current_setting('max_connections'))`, "1 7MB 33MB 123")
	}
	p.checkHealsItself(first)
}

// checkHealsItself loses a leader that has a row which nobody else has. It must be rewound.
func (p *membersPage) checkHealsItself(old *testcluster.Node) {
	p.must(old.Partition())
	p.shell(old, "psql -c 'insert into kept values (2)'")
	leader := p.awaitNewLeader(old)
	p.query(leader, "insert into kept values (3)")
	p.must(old.Heal())
	p.awaitHealthy()
	p.awaitQuery(old, "select string_agg(n::text, ' ' order by n) from kept", "1 3")
	if log := old.Log(); !strings.Contains(log, "rule=follow.rewind") || strings.Contains(log, "rule=empty.clone") {
		p.t.Error("the former leader was not rewound")
	}
}

//evidence:wrong-setting may-skip
func TestMembersPageAddAndRemove(t *testing.T) {
	t.Run("external etcd", func(t *testing.T) {
		p := newMembersPage(t, testcluster.EtcdStore, 4)
		p.useExternalStore()
		leader := p.createCluster()
		p.addMember(leader)
		p.removeMember(leader)
		p.checkHealsItself(leader)
	})
	t.Run("embedded etcd in synchronous mode", func(t *testing.T) {
		p := newMembersPage(t, testcluster.EmbedEtcdStore, 4)
		leader := p.createCluster()
		const synchronous = `select count(*) || ' ' || bool_or(application_name = 'node4')
			from pg_stat_replication where sync_state = 'sync'`
		p.shell(leader, "tanistctl edit-config -s synchronous_mode=on -s synchronous_mode_strict=true --force")
		p.awaitQuery(leader, synchronous, "1 false")
		p.addMember(leader)
		p.awaitEtcdMembers(4)
		p.shell(leader, "tanistctl edit-config -s synchronous_node_count=3 --force")
		p.awaitQuery(leader, synchronous, "3 true")
		p.removeMember(leader) // even without a lower count, commits must go on
		p.awaitQuery(leader, synchronous, "2 false")
		p.awaitEtcdMembers(3)
		p.shell(leader, "tanistctl switchover --force --candidate "+p.standby(leader).Name)
		p.awaitQuery(p.awaitNewLeader(leader), "select count(*) from kept", "1")
	})
}

// An external store is there before the first member, so only its file holds a derived one back.
func TestMembersPageDerivedMemberWaits(t *testing.T) {
	p := newMembersPage(t, testcluster.EtcdStore, 3)
	p.useExternalStore()
	p.env = append(p.env, "PATRONI_POSTGRESQL_DATA_DIR="+p.home+"/data", "PATRONI_POSTGRESQL_BIN_DIR="+p.PGBin)
	p.playBlocks(p.blocks(generatorHeading)[0])
	first, derived := p.Nodes[0], p.Nodes[1]
	p.must(derived.Start())
	p.mustDo(func(ctx context.Context) error { return derived.WaitLog(ctx, "rule=empty.waiting") })
	p.must(first.Start())
	if leader := p.awaitNewLeader(nil); leader != first {
		t.Fatalf("%s has created the cluster", leader.Name)
	}
	p.mustDo(func(ctx context.Context) error { return derived.WaitLog(ctx, "rule=empty.clone") })
}

// useExternalStore changes the page's commands as its text says.
func (p *membersPage) useExternalStore() {
	p.isExternal = true
	members := regexp.MustCompile(`--members \S+`)
	p.text = members.ReplaceAllString(p.text, "--address 10.0.0.1 --store etcd3://"+p.Store.Addresses()[0])
	p.text = regexp.MustCompile(`--name node([23])`).ReplaceAllString(p.text, "$0 --address 10.0.0.$1")
}

// createCluster follows the manual, and returns the leader. It has a table with one row.
func (p *membersPage) createCluster() *testcluster.Node {
	p.env = append(p.env, "PATRONI_POSTGRESQL_DATA_DIR="+p.home+"/data", "PATRONI_POSTGRESQL_BIN_DIR="+p.PGBin)
	if p.isExternal {
		p.play(generatorHeading)
	} else {
		p.play(initHeading)
		p.awaitEtcdMembers(3)
	}
	cfg, _, err := config.Load(config.Options{Path: p.Nodes[0].ConfigFile})
	p.must(err)
	p.Password = string(cfg.PostgreSQL.Authentication.Superuser.Password)
	leader := p.awaitHealthy()
	leader.Scheme = "http"
	p.checkRefused(leader, "/restart", nil, http.StatusForbidden, "needs https")
	leader.Scheme = "https"
	p.query(leader, "create table kept as select 1 as n")
	return leader
}

func (p *membersPage) addMember(leader *testcluster.Node) {
	if p.isExternal {
		p.shell(leader, "tanist --generate-config --from /etc/patroni/patroni.yml --name node4 --address 10.0.0.4 "+
			p.Nodes[3].ConfigFile)
		p.must(p.Nodes[3].Start())
	} else {
		p.play("Add a member")
	}
	if now := p.awaitHealthy(); now != leader {
		p.t.Fatalf("%s leads instead of %s", now.Name, leader.Name)
	}
	for _, n := range p.Nodes {
		if !n.Running() {
			p.t.Fatalf("the agent of %s has ended", n.Name)
		}
		p.awaitQuery(n, "select count(*) from kept", "1")
	}
}

func (p *membersPage) removeMember(leader *testcluster.Node) {
	steps := p.blocks("Remove a member")
	if out, ok := p.try(leader, steps[1][1]); ok || !strings.Contains(out, "still a member") {
		p.t.Fatalf("the removal of a member that runs:\n%s", out)
	}
	settings := p.shell(leader, "tanistctl show-config")
	p.playBlocks(steps[0])
	const slots = "select count(*) from pg_replication_slots where slot_name = 'node4'"
	p.awaitQuery(leader, slots, "1")
	for range 2 {
		p.playBlocks(steps[1])
		p.query(leader, "update kept set n = n")
		for _, n := range p.Nodes[:3] {
			if p.query(n, slots) != "0" {
				p.t.Errorf("%s still has the slot", n.Name)
			}
		}
		if out := p.shell(leader, "tanistctl list"); strings.Contains(out, "node4") {
			p.t.Errorf("the member is still listed:\n%s", out)
		}
	}
	if now := p.shell(leader, "tanistctl show-config"); now != settings {
		p.t.Errorf("the settings were\n%s\nand are\n%s", settings, now)
	}
}

func (p *membersPage) awaitEtcdMembers(want int) {
	voter := regexp.MustCompile(`(?m)(leader|follower) .* healthy$`)
	eventually(p.t, "the members of etcd", func() (bool, string) {
		out, _ := p.try(p.Nodes[0], "tanistctl etcd members")
		return len(voter.FindAllString(out, -1)) == want && strings.Count(out, "\n") == 1+want, out
	})
}
