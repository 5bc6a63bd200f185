//go:build linux

package e2e

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// lostMajority is a closed cluster on the embedded etcd. It is about to lose all hosts but one.
type lostMajority struct {
	*cluster
	leader, survivor *testcluster.Node
	lost             []*testcluster.Node
}

// generatedSettings are those of a generated file.
func generatedSettings(isSynchronous bool) map[string]any {
	return map[string]any{
		"ttl": 10, "loop_wait": 2, "retry_timeout": 4, "failsafe_mode": true, "synchronous_mode": isSynchronous,
		"tanist": map[string]any{"minimum_ttl": 10},
	}
}

// startLostMajority gives the cluster a past: a switchover, and a setting that no file has.
func startLostMajority(t *testing.T, settings map[string]any) *lostMajority {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{
		Kind: testcluster.EmbedEtcdStore, Layout: testcluster.Namespaces, Dynamic: settings,
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			cfg["tls"] = map[string]any{"secret": firstSecret}
			n.Scheme, n.RESTUser, n.RESTPassword = "https", "admin", "rest-secret"
			testcluster.Set(cfg, "restapi.authentication",
				map[string]any{"username": n.RESTUser, "password": n.RESTPassword})
			return cfg, err
		},
	})
	m := &lostMajority{cluster: c}
	isSynchronous := settings["synchronous_mode"] == true
	if isSynchronous {
		m.awaitSync()
	}
	c.ctl("edit-config", "--force", "-p", "work_mem=7MB")
	c.ctl("switchover", "--force")
	if m.leader = c.awaitHealthy(); isSynchronous {
		m.awaitSync()
	}
	return m
}

func (m *lostMajority) awaitSync() {
	m.t.Helper()
	eventually(m.t, "/sync names a standby", func() (bool, string) {
		out := m.ctl("list")
		return strings.Contains(out, "Sync Standby"), out
	})
}

// ctlOn runs tanistctl on a host, with its file.
func (m *lostMajority) ctlOn(n *testcluster.Node, args ...string) (string, bool) {
	m.t.Helper()
	out, code, err := n.Run(m.t.Context(), append([]string{m.Programs.Tanistctl(), "-c", n.ConfigFile}, args...)...)
	m.must(err)
	return out, code == 0
}

func (m *lostMajority) mustCtl(args ...string) string {
	m.t.Helper()
	out, ok := m.ctlOn(m.survivor, args...)
	if !ok {
		m.t.Fatalf("tanistctl %v:\n%s", args, out)
	}
	return out
}

func (m *lostMajority) checkNoRecovery(want string, args ...string) {
	m.t.Helper()
	out, ok := m.ctlOn(m.survivor, append([]string{"etcd", "recover"}, args...)...)
	if ok || !strings.Contains(out, want) {
		m.t.Fatalf("want a refusal with %q:\n%s", want, out)
	}
}

func (m *lostMajority) choose(survivor *testcluster.Node) {
	m.survivor = survivor
	m.lost = slices.DeleteFunc(slices.Clone(m.Nodes), func(n *testcluster.Node) bool { return n == survivor })
}

// loseHosts switches the other hosts off, and waits until the survivor has noticed.
func (m *lostMajority) loseHosts() {
	m.t.Helper()
	for _, n := range m.lost {
		m.must(n.Partition())
	}
	for _, n := range m.lost {
		m.must(n.KillHost(m.t.Context()))
	}
	m.awaitQuestion()
	eventually(m.t, "the survivor is a standby", func() (bool, string) {
		rows, err := m.SQL(m.t.Context(), m.survivor, "select pg_is_in_recovery()::text")
		return err == nil && rows[0][0] == "true", "it is not"
	})
}

func (m *lostMajority) awaitQuestion() {
	m.t.Helper()
	eventually(m.t, "the command asks whether the others are off", func() (bool, string) {
		out, _ := m.ctlOn(m.survivor, "etcd", "recover")
		return strings.Contains(out, "Are these machines off?") && strings.Contains(out, "second primary"), out
	})
}

// recoverAndLead runs the command and then, and checks that the survivor commits within a minute.
func (m *lostMajority) recoverAndLead(then func()) {
	m.t.Helper()
	const started = "select pg_postmaster_start_time()::text"
	server, began := m.query(m.survivor, started), time.Now()
	m.mustCtl("etcd", "recover", "--force")
	m.t.Logf("the command took %v", time.Since(began))
	m.checkNoRecovery("nothing to recover", "--force")
	then()
	m.awaitLeading(m.survivor)
	m.query(m.survivor, "create table after_recovery as select 1")
	took := time.Since(began)
	m.t.Logf("the first commit came %v after the command began", took)
	if took > time.Minute {
		m.t.Error("that is more than a minute")
	}
	if m.query(m.survivor, started) != server {
		m.t.Error("the survivor's server was restarted")
	}
}

func (m *lostMajority) awaitLeading(n *testcluster.Node) {
	m.t.Helper()
	eventually(m.t, n.Name+" leads", func() (bool, string) {
		return n.HealthStatus(m.t.Context(), "/primary") == http.StatusOK, "it does not"
	})
}

// past returns the lines of /history and of /events, as the survivor reads them.
func (m *lostMajority) past() (all []string) {
	m.t.Helper()
	for _, command := range []string{"history", "events"} {
		var lines []json.RawMessage
		m.must(json.Unmarshal([]byte(m.mustCtl(command, "-f", "json")), &lines))
		if len(lines) == 0 {
			m.t.Fatalf("there is no line of %s", command)
		}
		for _, line := range lines {
			all = append(all, string(line))
		}
	}
	return all
}

func (m *lostMajority) timeline(n *testcluster.Node) uint64 {
	m.t.Helper()
	timeline, err := strconv.ParseUint(m.query(n, "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"), 16, 32)
	m.must(err)
	return timeline
}

func (m *lostMajority) checkKept(past []string) {
	m.t.Helper()
	if config := m.mustCtl("show-config"); !strings.Contains(config, "7MB") {
		m.t.Errorf("the settings are:\n%s", config)
	}
	now := m.past()
	for _, line := range past {
		if !slices.Contains(now, line) {
			m.t.Errorf("%s is missing from %v", line, now)
		}
	}
	if got := m.timeline(m.survivor); got < 12 {
		m.t.Errorf("timeline 2 was reserved, ten are skipped, and the survivor is on %d", got)
	}
}

// awaitJoined waits until hosts stream from the survivor, and have a vote in its store, unless
// there is only one.
func (m *lostMajority) awaitJoined(hosts ...*testcluster.Node) {
	m.t.Helper()
	eventually(m.t, "the hosts have rejoined", func() (bool, string) {
		list, _ := m.ctlOn(m.survivor, "etcd", "members")
		streams, err := m.SQL(m.t.Context(), m.survivor, "select 1 from pg_stat_replication where state = 'streaming'")
		return err == nil && len(streams) == len(hosts) && strings.Count(list, "healthy") == len(hosts)+1 &&
			strings.Contains(list, "learner") == (len(hosts) == 1), list
	})
}

// awaitRejoined also demands that hosts have kept their old store, and have the survivor's rows.
func (m *lostMajority) awaitRejoined(hosts ...*testcluster.Node) {
	m.t.Helper()
	m.awaitJoined(hosts...)
	for _, n := range hosts {
		if old, _ := filepath.Glob(filepath.Join(n.Dir, "etcd", "member.dropped-*")); len(old) != 1 {
			m.t.Errorf("%s has set aside %v", n.Name, old)
		}
		eventually(m.t, n.Name+" has the survivor's rows", func() (bool, string) {
			rows, err := m.SQL(m.t.Context(), n, "select 1 from after_recovery")
			return err == nil && len(rows) == 1, "it has not"
		})
	}
}

// promotionLine is in the log of an agent whose server has been promoted.
const promotionLine = "promoted self to leader"

func (m *lostMajority) promotionsOfLost() (counts []int) {
	for _, n := range m.lost {
		counts = append(counts, strings.Count(n.Log(), promotionLine))
	}
	return counts
}

// checkOnlySurvivorLeads plays the return of the lost hosts under a writing client. No other server
// than the survivor's may be promoted.
func (m *lostMajority) checkOnlySurvivorLeads(play func()) {
	m.t.Helper()
	writer, timeline, promoted := m.startLedger(m.survivor), m.timeline(m.survivor), m.promotionsOfLost()
	play()
	writer.awaitProgress()
	if lost := writer.lost(m.survivor); len(lost) > 0 || m.timeline(m.survivor) != timeline {
		m.t.Errorf("lost rows: %v; the timeline was %d, and is %d", lost, timeline, m.timeline(m.survivor))
	}
	if now := m.promotionsOfLost(); !slices.Equal(now, promoted) {
		m.t.Errorf("the lost hosts had been promoted %v times, and now %v", promoted, now)
	}
	if !strings.Contains(m.survivor.Log(), promotionLine) {
		m.t.Error("the log does not show a promotion")
	}
}

// switchOn starts hosts at once.
func (m *lostMajority) switchOn(hosts []*testcluster.Node) {
	m.t.Helper()
	for _, n := range hosts {
		m.must(n.Heal())
	}
	for _, n := range hosts {
		m.must(n.Start())
	}
}

// bringBack starts one group of hosts after the other.
func (m *lostMajority) bringBack(groups ...[]*testcluster.Node) {
	m.t.Helper()
	m.checkOnlySurvivorLeads(func() {
		for i, group := range groups {
			m.switchOn(group)
			m.awaitRejoined(slices.Concat(groups[:i+1]...)...)
		}
	})
	if m.query(m.lost[0], "show work_mem") != "7MB" {
		m.t.Error("the setting is gone")
	}
}

// recoverWithoutLoss loses the other hosts under a writing client.
func (m *lostMajority) recoverWithoutLoss() {
	m.t.Helper()
	writer, past := m.startLedger(m.leader), m.past()
	writer.awaitProgress()
	m.loseHosts()
	m.recoverAndLead(func() {})
	if lost := writer.lost(m.survivor); len(lost) > 0 {
		m.t.Errorf("lost rows: %v", lost)
	}
	m.checkKept(past)
}

// The leader survives in synchronous mode, and the others return one by one.
//
//evidence:partition may-skip
func TestLostMajorityLeaderSurvives(t *testing.T) {
	m := startLostMajority(t, generatedSettings(true))
	m.choose(m.leader)
	m.checkNoRecovery("nothing to recover", "--force")
	m.recoverWithoutLoss()
	m.bringBack(m.lost[:1], m.lost[1:])
}

// The synchronous standby survives and is elected, and the others return together.
//
//evidence:partition may-skip
func TestLostMajorityStandbySurvives(t *testing.T) {
	m := startLostMajority(t, generatedSettings(true))
	m.choose(m.standbyThatIs("sync"))
	m.recoverWithoutLoss()
	m.bringBack(m.lost)
}

// The minute also holds with ttl: 30, and for a survivor whose agent was started without the store.
//
//evidence:partition may-skip
func TestLostMajorityWithDefaultTimeouts(t *testing.T) {
	for _, name := range []string{"leader", "standby", "restarted standby"} {
		t.Run(name, func(t *testing.T) {
			m := startLostMajority(t, nil)
			if m.choose(m.leader); name != "leader" {
				m.choose(m.standby(m.leader))
			}
			m.loseHosts()
			if name == "restarted standby" {
				m.mustDo(m.survivor.KillAgent)
				m.must(m.survivor.Start())
				m.awaitQuestion()
			}
			m.recoverAndLead(func() {})
		})
	}
}

func (m *lostMajority) standbyThatIs(state string) *testcluster.Node {
	m.t.Helper()
	name := m.query(m.leader, "select application_name from pg_stat_replication where sync_state = $1", state)
	return m.Nodes[slices.IndexFunc(m.Nodes, func(n *testcluster.Node) bool { return n.Name == name })]
}

// A standby that /sync does not prove waits for the operator. The former leader returns first.
//
//evidence:partition may-skip
func TestLostMajorityUnprovenSurvivor(t *testing.T) {
	m := startLostMajority(t, generatedSettings(true))
	other := m.standbyThatIs("sync")
	m.choose(m.standbyThatIs("async"))
	past := m.past()
	m.loseHosts()
	m.recoverAndLead(func() {
		eventually(t, "explain asks for a failover", func() (bool, string) {
			out, _ := m.ctlOn(m.survivor, "explain")
			return strings.Contains(out, "--candidate"), out
		})
		if m.query(m.survivor, "select pg_is_in_recovery()::text") != "true" {
			t.Fatal("it leads without proof")
		}
		m.mustCtl("failover", "--candidate", m.survivor.Name, "--force")
	})
	m.checkKept(past)
	m.bringBack([]*testcluster.Node{m.leader}, []*testcluster.Node{other})
}

// The assumption is broken: both hosts return without a link to the survivor, and elect a second
// primary. When the link is back, the survivor's branch stays.
//
//evidence:partition may-skip
func TestLostMajorityReturnsWithoutLink(t *testing.T) {
	m := startLostMajority(t, generatedSettings(false))
	m.choose(m.standby(m.leader))
	m.loseHosts()
	m.recoverAndLead(func() {})
	for _, n := range m.lost {
		m.must(m.Drop(n, m.survivor))
		m.must(m.Drop(m.survivor, n))
		m.must(n.Heal())
		m.must(n.Start())
	}
	ctx, cancel := m.ctx()
	defer cancel()
	var second *testcluster.Node
	eventually(t, "they elect a second primary", func() (bool, string) {
		for _, second = range m.lost {
			if second.HealthStatus(ctx, "/primary") == http.StatusOK {
				return true, ""
			}
		}
		return false, "not yet"
	})
	m.query(second, "create table second_branch as select 1")
	m.query(m.survivor, "create table first_branch as select 1")
	if a, b := m.timeline(m.survivor), m.timeline(second); a <= b {
		t.Fatalf("the survivor is on timeline %d, and the second primary on %d", a, b)
	}
	for _, n := range m.lost {
		m.must(m.Deliver(n, m.survivor))
		m.must(m.Deliver(m.survivor, n))
	}
	m.awaitRejoined(m.lost...)
	const tables = "select string_agg(relname, ',') from pg_class where relname like '%_branch'"
	for _, n := range m.Nodes {
		eventually(t, n.Name+" has only the survivor's branch", func() (bool, string) {
			got := m.query(n, tables)
			return got == "first_branch", got
		})
	}
}
