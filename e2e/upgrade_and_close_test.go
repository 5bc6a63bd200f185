//go:build linux

package e2e

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestUpgradeCloseAndChangeMembers takes a cluster that release 0.3.0 has generated through the
// manual, under a client that writes: it is upgraded and closed, its secret is rotated, a member is
// added, and one of the first three is removed.
//
//evidence:wrong-setting may-skip
func TestUpgradeCloseAndChangeMembers(t *testing.T) {
	dir := releaseDir(t, "858ce62f")
	p := newMembersPage(t, testcluster.EmbedEtcdStore, 4)
	leader := p.createReleasedCluster(dir)
	first := p.Nodes[:3]
	p.shell(leader, "tanistctl edit-config -s synchronous_mode=on -s failsafe_mode=true --force")
	p.awaitSynchronousStandby(leader)
	const servers = "select pg_postmaster_start_time() || left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	before, writer := p.query(leader, servers), p.startLedger(leader)

	p.installEverywhere()
	generated := p.readFiles(first)
	apply := func(section string) {
		for i, n := range first {
			p.must(os.WriteFile(n.ConfigFile, []byte(generated[i]+section), 0o600))
		}
		if out := p.shell(leader, "tanistctl reexec --force"); strings.Count(out, "Success") != len(first) {
			t.Fatalf("not all agents have moved:\n%s", out)
		}
		writer.awaitProgress()
	}
	apply("")
	apply("tls: {secret: " + firstSecret + ", allow_plain: true}\n")
	eventually(t, "the store is closed", func() (bool, string) {
		out, _ := p.try(leader, "tanistctl doctor")
		return !strings.Contains(out, "store-") && strings.Contains(out, "batman"), out
	})
	apply("tls: {secret: " + firstSecret + "}\n")
	apply("tls: {secret: " + secondSecret + ", previous_secret: " + firstSecret + "}\n")
	apply("tls: {secret: " + secondSecret + "}\n")
	if out, ok := p.try(leader, "tanistctl -d etcd3://10.0.0.1:2379 list batman"); ok {
		t.Errorf("the store answers without TLS:\n%s", out)
	}

	files := p.readFiles(first)
	p.addMember(leader)
	p.awaitEtcdMembers(4)
	removed := p.host(p.query(leader, "select application_name from pg_stat_replication where sync_state = 'sync'"))
	if removed == p.Nodes[3] {
		removed = p.standby(leader)
	}
	p.mustDo(removed.Stop)
	p.shell(leader, "tanistctl remove-member --force "+removed.Name)
	p.checkForgotten(removed)
	if !slices.Equal(files, p.readFiles(first)) {
		t.Error("a file of the first members has changed")
	}

	writer.awaitProgress()
	if lost := writer.lost(leader); len(lost) > 0 || len(writer.Fails) > 0 {
		t.Errorf("lost rows: %v; failed commits: %v", lost, writer.Fails)
	}
	if after := p.query(leader, servers); after != before {
		t.Errorf("the primary's start and timeline were %s, and are %s", before, after)
	}
	if events := p.shell(leader, "tanistctl events -f json"); strings.Count(events, `"New Leader"`) != 1 {
		t.Errorf("the leader has changed since the cluster was founded: %s", events)
	}
	t.Logf("%d commits, with at most %v between two", len(writer.Acks), writer.longestGap())
}

// createReleasedCluster plays generatorHeading with the programs in dir. Later commands are of
// the present release.
func (p *membersPage) createReleasedCluster(dir string) *testcluster.Node {
	usePresent := p.useRelease(dir)
	p.play(generatorHeading)
	usePresent()
	cfg, _, err := config.Load(config.Options{Path: p.Nodes[0].ConfigFile})
	p.must(err)
	if cfg.TLS.Secret != "" {
		p.t.Fatal("the present release has generated the file")
	}
	p.Password = string(cfg.PostgreSQL.Authentication.Superuser.Password)
	leader := p.awaitHealthy()
	p.query(leader, "create table kept as select 1 as n")
	return leader
}

func (p *membersPage) readFiles(nodes []*testcluster.Node) (texts []string) {
	for _, n := range nodes {
		text, err := os.ReadFile(n.ConfigFile)
		p.must(err)
		texts = append(texts, string(text))
	}
	return texts
}

// checkForgotten checks that no other member has anything left of one that was removed.
func (p *membersPage) checkForgotten(removed *testcluster.Node) {
	for _, n := range p.Nodes {
		if n == removed {
			continue
		}
		eventually(p.t, n.Name+" forgets "+removed.Name, func() (bool, string) {
			remembered, err := os.ReadFile(p.hostPath(n, "data.etcd-members"))
			p.must(err)
			_, failsafe, err := n.REST(p.t.Context(), http.MethodGet, "/failsafe", nil)
			p.must(err)
			shown, ok := p.try(n, "tanistctl list && tanistctl etcd members")
			all := string(remembered) + failsafe + shown +
				p.query(n, "select current_setting('synchronous_standby_names') || "+
					"array(select slot_name from pg_replication_slots)::text")
			return ok && !strings.Contains(all, removed.Name) && strings.Contains(failsafe, n.Name), all
		})
	}
}
