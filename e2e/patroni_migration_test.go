//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// patroniPrograms returns the Patroni that the variable PATRONI names, or skips.
func patroniPrograms(t *testing.T) testcluster.Programs {
	t.Helper()
	dir := os.Getenv("PATRONI")
	if dir == "" {
		t.Skip("only in make test-patroni, which is told where Patroni is")
	}
	patroni, err := builtPrograms(t).Patroni(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(patroni.Remove)
	return patroni
}

// TestPatroniMigration follows the steps of docs/patroni.md, to tanist and back, under a writing
// client and a logical consumer. After each step all slots must be on all members, and advance
// there.
func TestPatroniMigration(t *testing.T) {
	patroni, tanist := patroniPrograms(t), builtPrograms(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		m := startMigration(t, testcluster.Options{Programs: patroni, PGBin: binDir, Nodes: 4, Config: migrationConfig})
		n1, n2, n3, n4 := m.Nodes[0], m.Nodes[1], m.Nodes[2], m.Nodes[3]
		m.replacePrograms("tanist", tanist, n4, n3, n2)
		m.handOver(n2)
		m.replacePrograms("tanist", tanist, n1)
		m.addSlot("made_by_tanist")
		m.handOver(n1)
		if pgtest.Major(t, binDir) >= 17 {
			m.clearFailoverFlag("made_by_tanist")
		}
		m.replacePrograms("Patroni", patroni, n4, n3, n2)
		m.handOver(n2)
		m.replacePrograms("Patroni", patroni, n1)
		m.handOver(n1)
		m.checkNothingLost()
	})
}

// migrationTags has priorities in quotes, as templates write them. Read as numbers, they make n1
// and n2 each other's synchronous standby.
var migrationTags = map[string]map[string]any{
	"n1": {"sync_priority": "3", "failover_priority": "3"},
	"n2": {"sync_priority": "2", "failover_priority": "2"},
	"n3": {"sync_priority": "1", "failover_priority": "1"},
	"n4": {"sync_priority": "0", "failover_priority": "1", "replicatefrom": "n3"},
}

func migrationConfig(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	cfg["tags"] = migrationTags[n.Name]
	for path, value := range map[string]any{
		"loop_wait": 2, "synchronous_mode": true,
		"postgresql.parameters.wal_level":                    "logical",
		"postgresql.parameters.wal_receiver_status_interval": "1s",
		"slots": logicalSlot("feed", "postgres")["slots"],
	} {
		testcluster.Set(cfg, "bootstrap.dcs."+path, value)
	}
	testcluster.Set(cfg, "bootstrap.dcs.slots.backup", map[string]any{"type": "physical"})
	return cfg, nil
}

// migration is a cluster whose members switch between Patroni and tanist.
type migration struct {
	*cluster
	leader       *testcluster.Node
	ledger       *ledger
	idleSlots    []string // permanent slots without a consumer, which the test advances
	consumerFile string   // the file that the consumer of the slot feed writes
}

func startMigration(t *testing.T, o testcluster.Options) *migration {
	m := &migration{cluster: newCluster(t, o), idleSlots: []string{"backup"}}
	m.leader = m.Nodes[0]
	m.must(m.leader.Start())
	m.awaitQuery(m.leader, "1", countSlot("feed")+" and confirmed_flush_lsn is not null")
	for _, n := range m.Nodes[1:] {
		m.must(n.Start())
	}
	m.startConsumer()
	m.ledger = m.startLedger(m.leader)
	m.awaitWorking("Patroni runs all members")
	return m
}

// startConsumer streams from the slot feed of whichever member is the primary.
func (m *migration) startConsumer() {
	var hosts, ports string
	for _, n := range m.Nodes {
		hosts, ports = hosts+","+n.Host, ports+","+strconv.Itoa(n.PGPort)
	}
	m.consumerFile = m.writeFile("consumed", "")
	dsn := fmt.Sprintf("host=%s port=%s dbname=postgres user=postgres target_session_attrs=primary",
		hosts[1:], ports[1:])
	log, _, err := m.Spawn("consumer", m.PGBin+"/pg_recvlogical", "--start", "--slot=feed", "--dbname="+dsn,
		"--file="+m.consumerFile, "--fsync-interval=1", "--status-interval=1")
	m.must(err)
	m.t.Cleanup(func() {
		if m.t.Failed() {
			output, err := os.ReadFile(log)
			m.t.Logf("log of the consumer:\n%s%s", output, errText(err))
		}
	})
}

// replacePrograms restarts standbys with other programs, one at a time.
func (m *migration) replacePrograms(name string, to testcluster.Programs, standbys ...*testcluster.Node) {
	m.t.Helper()
	for _, n := range standbys {
		m.mustDo(n.Stop)
		m.must(n.Install(to))
		m.must(n.Start())
		m.awaitWorking(name + " runs " + n.Name)
	}
}

func (m *migration) handOver(to *testcluster.Node) {
	m.t.Helper()
	m.mustDo(func(ctx context.Context) error { return m.Switchover(ctx, m.leader, to) })
	m.leader = to
	m.awaitWorking(to.Name + " leads")
}

func (m *migration) addSlot(name string) {
	m.t.Helper()
	m.patchConfig(m.leader, logicalSlot(name, "postgres"))
	m.awaitQuery(m.leader, "1", countSlot(name)+" and confirmed_flush_lsn is not null")
	m.idleSlots = append(m.idleSlots, name)
	m.awaitWorking("the slot " + name + " is added")
}

// clearFailoverFlag prepares a slot for the return to Patroni, which does not manage failover
// slots.
func (m *migration) clearFailoverFlag(slot string) {
	m.t.Helper()
	m.run(m.PGBin+"/psql", "-h", m.leader.Host, "-p", strconv.Itoa(m.leader.PGPort),
		"-d", "dbname=postgres replication=database", "-c", "ALTER_REPLICATION_SLOT "+slot+" (FAILOVER false)")
	for _, n := range m.Nodes {
		eventually(m.t, n.Name+" has "+slot+" without the flag", func() (bool, string) {
			if err := m.advanceSlots(m.leader, m.idleSlots); err != nil {
				return false, err.Error()
			}
			rows, err := m.SQL(m.t.Context(), n, countSlot(slot)+" and not failover")
			return err == nil && rows[0][0] == "1", fmt.Sprint(rows, err)
		})
	}
	m.awaitWorking(slot + " is no failover slot any more")
}

// awaitWorking waits until the cluster works as it should, whichever programs run it.
func (m *migration) awaitWorking(after string) {
	m.t.Helper()
	m.t.Log(after)
	standby := m.standby(m.leader)
	const senders = `select string_agg(application_name || ' ' || sync_state, ', ' order by application_name)
		from pg_stat_replication where state = 'streaming' and application_name like 'n_'`
	m.awaitQuery(m.leader, standby.Name+" sync, n3 async", senders)
	m.awaitQuery(m.Nodes[2], "n4 async", senders)
	m.awaitSyncKey("names "+standby.Name, regexp.MustCompile(`"sync_standby": ?"`+standby.Name+`"`).MatchString)
	m.ledger.awaitProgress()
	m.awaitSlotsAdvance()
	if now := m.awaitNewLeader(nil); now != m.leader {
		m.t.Fatalf("%s leads, want %s", now.Name, m.leader.Name)
	}
}

// awaitSlotsAdvance waits until each member has the permanent slots and one for each other member,
// and all of them have passed the present end of the WAL.
func (m *migration) awaitSlotsAdvance() {
	m.t.Helper()
	mark := m.markWAL(m.leader)
	for _, n := range m.Nodes {
		want := append([]string{"feed"}, m.idleSlots...)
		for _, other := range m.Nodes {
			if other != n {
				want = append(want, other.Name)
			}
		}
		eventually(m.t, "the slots of "+n.Name+" pass "+mark, func() (bool, string) {
			if err := m.advanceSlots(m.leader, m.idleSlots); err != nil {
				return false, err.Error()
			}
			return m.slotsPassed(n, mark, want)
		})
	}
}

// markWAL returns the end of a primary's WAL. It then writes enough WAL that the copies of members'
// slots must pass that position: tanist advances them in steps of one WAL file.
func (c *cluster) markWAL(primary *testcluster.Node) string {
	c.t.Helper()
	const write = "select pg_logical_emit_message(true, 'test', 'mark')"
	c.query(primary, write)
	mark := c.query(primary, "select pg_current_wal_flush_lsn()::text")
	for _, sql := range []string{"select pg_switch_wal()", write, "select pg_switch_wal()", write} {
		c.query(primary, sql)
	}
	return mark
}

// advanceSlots advances slots of a primary to the end of its WAL, as their consumers would.
func (c *cluster) advanceSlots(primary *testcluster.Node, slots []string) error {
	ctx, cancel := c.ctx()
	defer cancel()
	_, err := c.SQL(ctx, primary, `select pg_replication_slot_advance(slot_name, pg_current_wal_flush_lsn())::text
		from pg_replication_slots where slot_name = any($1) and not active`, slots)
	return err
}

// slotsPassed reports whether a server has these slots, usable and beyond a position.
func (c *cluster) slotsPassed(n *testcluster.Node, mark string, slots []string) (bool, string) {
	ctx, cancel := c.ctx()
	defer cancel()
	rows, err := c.SQL(ctx, n, `select slot_name, coalesce(confirmed_flush_lsn, restart_lsn)::text,
		coalesce(confirmed_flush_lsn, restart_lsn) >= $1::text::pg_lsn and wal_status <> 'lost' and not temporary
		from pg_replication_slots order by 1`, mark)
	behind := slices.DeleteFunc(slices.Clone(slots), func(name string) bool {
		return slices.ContainsFunc(rows, func(r []string) bool { return r[0] == name && r[2] == "true" })
	})
	return len(behind) == 0, fmt.Sprintf("%v are missing or behind; it has %v %s", behind, rows, errText(err))
}

// checkNothingLost looks for each acknowledged row on all members and in the consumer's output.
func (m *migration) checkNothingLost() {
	m.ledger.Finish()
	m.writeAndAwait(m.leader, "the_end", m.Nodes...)
	for _, n := range m.Nodes {
		if lost := m.ledger.lost(n); len(lost) > 0 {
			m.t.Errorf("%s lacks the acknowledged rows %v", n.Name, lost)
		}
	}
	var consumed string
	eventually(m.t, "the consumer has the last row", func() (bool, string) {
		raw, err := os.ReadFile(m.consumerFile)
		consumed = string(raw)
		return strings.Contains(consumed, "public.the_end: INSERT"), errText(err)
	})
	got := map[string]bool{}
	inserts := regexp.MustCompile(`public.bench: INSERT: writer\[integer\]:0 n\[bigint\]:(\d+)\n`)
	for _, row := range inserts.FindAllStringSubmatch(consumed, -1) {
		got[row[1]] = true
	}
	missed := slices.DeleteFunc(slices.Clone(m.ledger.Acks), func(a writers.Ack) bool { return got[fmt.Sprint(a.N)] })
	if len(missed) > 0 {
		m.t.Errorf("the consumer has missed the rows %v", missed)
	}
	m.t.Logf("%d rows were acknowledged", len(m.ledger.Acks))
}
