package modeltest

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// holdTime is how long the model stays in a state in which the test holds the real server.
const holdTime = 30 * time.Second

// scenarios are lists of steps. Each step begins in the state that the previous one has left.
var scenarios = map[string][]func(*scenario){
	"primary": {bootstrap, refusesAgent, lateCheckpointer, diesInLastCheckpoint, recoversFromCrash, archivesAfterStop},
	"standby": {bootstrap, isCloned, startsOnArchive, connects, readsArchive, replaysOwnWAL, isPromoted},
	"cluster": {bootstrap, join("b", "c"), ranksSenders, isPaused, losesLinks, lacksConnections},
	"slots":   {bootstrap, keepsSlots, feedsConsumer},
}

// TestStates compares all facts in states that pass too quickly for TestModel.
//
//evidence:versions
func TestStates(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	t.Parallel()
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		var varied sync.Map
		var completed atomic.Int32
		t.Cleanup(func() {
			if int(completed.Load()) == len(scenarios) {
				checkEveryFactHadValue(t, &varied, pgtest.Major(t, binDir))
			}
		})
		for name, steps := range scenarios {
			if name != "primary" && !tier.IsAll() {
				t.Logf("the story %q needs TIER=all", name) // a skipped part would void the evidence
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s := newScenario(t, binDir, &varied)
				for _, step := range steps {
					step(s)
				}
				completed.Add(1)
			})
		}
	})
}

// checkEveryFactHadValue fails for a fact that was empty in every state, so that comparing it
// proved nothing.
func checkEveryFactHadValue(t *testing.T, varied *sync.Map, major int) {
	for path, f := range facts {
		if _, seen := varied.Load(path); !seen && f.format != nil && (path != "SQL.Slots.Failover" || major >= 17) {
			t.Errorf("no story gives Observation.%s a value", path)
		}
	}
}

func bootstrap(s *scenario) {
	for _, name := range s.model.Names() {
		s.configure(name, func(c *postgres.Settings) {
			c.Controlled["wal_level"], c.Controlled["max_prepared_transactions"] = "logical", "1"
		})
	}
	s.do("bootstrap a", "open a", "write a 1")
}

func join(names ...string) func(*scenario) {
	return func(s *scenario) {
		for _, name := range names {
			s.do("clone "+name+" from a", "start "+name+" from a")
		}
		s.do("write a 2")
	}
}

func refusesAgent(s *scenario) {
	hba := s.dataPath("a", "pg_hba.conf")
	was, err := os.ReadFile(hba)
	s.must(err)
	loaded := s.sql("a", "SELECT pg_conf_load_time()")
	s.must(os.WriteFile(hba, []byte("local all all reject\nhost all all all reject\n"), 0o600))
	s.signal("a", unix.SIGHUP)
	s.awaitRow("a", "SELECT 1 WHERE pg_conf_load_time() > '"+loaded+"'")
	s.sql("a", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "+
		"WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()")
	s.model.Server("a").Refuse(true)
	s.settle("the agent is refused")

	s.must(os.WriteFile(hba, was, 0o600))
	s.signal("a", unix.SIGHUP)
	s.model.Server("a").Refuse(false)
	s.settle("the agent is let in")
}

// lateCheckpointer: no commit waits before the checkpointer has read the first list. One that has
// not run since the signal still shows the wait event of an idle one.
func lateCheckpointer(s *scenario) {
	thaw := s.freeze(s.pidOf("a", "checkpointer"))
	s.syncNames("a", "nobody")
	s.compare("the checkpointer has not read the list")
	thaw()
	s.settle("the list is in force")
	s.do("wait a 2", "cancel a")
	s.syncNames("a", "")
	s.settle("no list")
}

// diesInLastCheckpoint holds the checkpoint where it writes the file of a prepared transaction.
func diesInLastCheckpoint(s *scenario) {
	s.sql("a", "BEGIN")
	s.sql("a", "PREPARE TRANSACTION 'held'")
	xid, err := strconv.Atoi(s.sql("a", "SELECT transaction FROM pg_prepared_xacts"))
	s.must(err)
	file := fmt.Sprintf("%08X", xid)
	if s.major >= 17 {
		file = fmt.Sprintf("%016X", xid)
	}
	undo := s.replaceWithFIFO(s.dataPath("a", "pg_twophase", file))
	undoTemporary := s.replaceWithFIFO(s.dataPath("a", "pg_twophase", file+".tmp")) // 17.12 writes it first
	s.faults("a").LastCheckpoint = holdTime
	s.interrupt("a")
	s.settle("in the last checkpoint")
	s.kill("a")
	undo()
	undoTemporary()
	s.faults("a").LastCheckpoint = 0
	start := s.parseOp("start a as primary")
	start.task.Closed = true
	s.apply(start)
	s.settle("closed after a crash")
	s.do("open a")
}

// recoversFromCrash holds the recovery where it opens the last WAL segment.
func recoversFromCrash(s *scenario) {
	s.sql("a", "SELECT pg_switch_wal()")
	s.do("write a 3")
	segment := s.sql("a", "SELECT pg_walfile_name(pg_current_wal_lsn())")
	victim := s.pidOf("a", "background writer")
	s.freeze(s.pidOf("a", "walwriter")) // it may not have opened the segment yet
	undo := s.replaceWithFIFO(s.dataPath("a", "pg_wal", segment))
	s.must(unix.Kill(victim, unix.SIGKILL))
	s.model.Server("a").EndBackends()
	s.compare("restarting after a process has died")
	s.kill("a")

	s.faults("a").Slow = holdTime
	s.begin("start a as primary")
	s.settle("in crash recovery")
	s.kill("a")
	undo()
	s.faults("a").Slow = 0
	s.do("recover a")
}

func archivesAfterStop(s *scenario) {
	gate := filepath.Join(s.t.TempDir(), "gate")
	s.replaceWithFIFO(gate)
	s.configure("a", func(c *postgres.Settings) {
		c.Parameters["archive_mode"], c.Parameters["archive_command"] = "on", "cat "+gate
	})
	s.do("start a as primary", "write a 4")
	s.faults("a").Backlog = holdTime
	s.interrupt("a")
	s.settle("shut down, and the archiver works")
	s.kill("a")
}

// isCloned holds the base backup by a rate at which it never ends within a test.
func isCloned(s *scenario) {
	s.configure("b", func(c *postgres.Settings) { c.BaseBackup = []string{"--max-rate=32k"} })
	cancel := s.begin("clone b from a")
	s.ignored = "a" // the model has no WAL sender for a base backup
	s.compare("being cloned")
	cancel()
	s.ignored = ""
	s.configure("b", func(c *postgres.Settings) { c.BaseBackup = nil })
	s.do("clone b from a")
}

func startsOnArchive(s *scenario) {
	archive := s.hungArchive("b")
	s.begin("start b from a")
	gate := archive.awaitHang()
	s.settle("starting, before the recovery has begun")
	archive.remove(gate)
	s.tasks.Wait()
	s.must(s.model.Settle())
	s.do("write a 2")
}

func connects(s *scenario) {
	s.do("stop b fast", "start b")
	connected := s.listenSilently()
	s.apply(s.parseOp("follow b from " + silentUpstream))
	connected()
	s.settle("connecting for the first time")
	s.do("follow b from a", "write a 3", "follow b")
}

func readsArchive(s *scenario) {
	archive := s.hungArchive("b")
	gate := archive.awaitHang()
	s.settle("waiting for the archive")
	s.do("follow b from a", "write a 4")

	segment := s.sql("a", "SELECT pg_walfile_name(pg_switch_wal())")
	wal, err := os.ReadFile(s.dataPath("a", "pg_wal", segment))
	s.must(err)
	s.must(os.WriteFile(filepath.Join(archive.dir, segment), wal, 0o600))
	s.do("follow b")
	archive.passUntil(gate, "SELECT n FROM public.rows WHERE n = 4")
	gate = archive.awaitHang()
	s.model.Ship("a", "b")
	s.settle("restored a segment, and waiting for the next")
	archive.remove(gate)
	s.do("write a 5", "follow b from a")
}

// replaysOwnWAL holds the replay by a delay that never ends within a test.
func replaysOwnWAL(s *scenario) {
	delay := func(value string) {
		s.configure("b", func(c *postgres.Settings) {
			c.RecoveryConf = map[string]string{"recovery_min_apply_delay": value}
		})
	}
	delay("1d")
	s.faults("b").Unapplied = 1
	s.do("write a 6", "stop b immediate", "start b")
	s.apply(s.parseOp("follow b from a"))
	s.compare("replaying its own WAL, with an upstream")

	// WAL of another timeline keeps the agent from reading where the WAL ends.
	stray := s.dataPath("b", "pg_wal", "00000009"+strings.Repeat("0", 14)+"FF")
	s.must(os.WriteFile(stray, nil, 0o600))
	s.faults("b").Unapplied, s.faults("b").Reread = 0, holdTime
	s.do("stop b immediate", "start b from a")
	s.must(os.Remove(stray))
	delay("0")
	s.must(s.model.Pass(holdTime))
	s.faults("b").Reread = 0
	s.settle("replayed its own WAL")
}

func isPromoted(s *scenario) {
	s.do("clone c from b", "start c from b", "stop a fast")
	thaw := s.freeze(s.pidOf("b", "startup"))
	s.faults("b").LatePromote = holdTime
	s.begin("promote b")
	s.settle("told to promote")
	promote := func() {
		thaw()
		s.tasks.Wait()
		s.must(s.model.Pass(holdTime))
	}
	if s.major >= 19 {
		s.t.Log("the state before the first checkpoint is not compared: a frozen checkpointer holds up the promotion")
		promote()
	} else {
		thawCheckpointer := s.freeze(s.pidOf("b", "checkpointer"))
		promote()
		s.settle("promoted, before its first checkpoint")
		thawCheckpointer()
	}
	s.do("checkpoint b")
}

func ranksSenders(s *scenario) {
	for _, names := range []string{"FIRST 1 (c,b)", "FIRST 1 (gone,b,c)", "ANY 1 (b,c)", "b", ""} {
		s.syncNames("a", names)
		s.settle("synchronous_standby_names is " + names)
	}
	s.syncNames("b", "c")
	s.do("follow c from b")
	s.syncNames("b", "")
}

// isPaused: a paused standby keeps its stream whatever it is told, and starts no new one.
func isPaused(s *scenario) {
	s.sql("c", "SELECT pg_wal_replay_pause()")
	s.awaitRow("c", "SELECT 1 WHERE pg_get_wal_replay_pause_state() = 'paused'")
	s.model.Server("c").PauseReplay(true)
	s.do("write a 3", "follow c from a", "write a 4", "stop b fast", "start b from a")
	s.sql("c", "SELECT pg_wal_replay_resume()")
	s.model.Server("c").PauseReplay(false)
	s.settle("resumed")
}

// losesLinks: a frozen process is as silent as a lost host.
func losesLinks(s *scenario) {
	s.do("follow c from b")
	s.ignored = "b"
	s.freeze(s.pidOf("b", "walsender"))
	s.freeze(s.pidOf("b", "walreceiver"))
	s.model.Server("b").PowerOff()
	s.syncNames("a", "b")
	s.do("wait a 5", "cancel a")
	s.syncNames("a", "")
	s.must(s.model.Pass(2 * time.Second))
	s.settle("the receiver is silent")

	timeouts := func(value string) {
		for _, name := range []string{"a", "c"} {
			s.configure(name, func(c *postgres.Settings) {
				c.Parameters["wal_sender_timeout"], c.Parameters["wal_receiver_timeout"] = value, value
			})
		}
	}
	timeouts("100ms")
	s.must(s.model.Pass(time.Minute))
	s.must(s.real.nodes["b"].Kill("its host is lost"))
	s.ignored = ""
	s.settle("the links have timed out")
	timeouts("0")
}

func lacksConnections(s *scenario) {
	s.do("follow c from a")
	s.model.SetMaxConnections(30)
	for _, name := range []string{"a", "c"} {
		s.configure(name, func(c *postgres.Settings) { c.Controlled["max_connections"] = "30" })
	}
	s.settle("a restart is pending")
	s.do("stop a fast", "start a as primary", "write a 6", "stop c fast", "start c from a")
}

func keepsSlots(s *scenario) {
	s.do("clone b from a")
	s.must(s.real.nodes["a"].KeepSlots(s.t.Context(), postgres.SlotOrder{Members: []string{"b"}}))
	s.expectFacts("a", "SQL.Slots.Name", "b", "SQL.Slots.Physical", "true", "SQL.Slots.Ours", "true",
		"SQL.Slots.RestartLSN", "set", "SQL.Slots.WALStatus", "reserved")
	s.settle("an unused slot")

	s.configure("a", func(c *postgres.Settings) { c.Parameters["max_slot_wal_keep_size"] = "1GB" })
	s.configure("b", func(c *postgres.Settings) { c.Parameters["hot_standby_feedback"] = "on" })
	start := s.parseOp("start b from a")
	start.task.Upstream.Slot = "b"
	s.apply(start)
	s.expectFacts("a", "SQL.Slots.Active", "true", "SQL.Slots.HoldsRows", "true", "SQL.Slots.Left", "set")
	s.do("write a 2")
	s.expectFacts("a", "SQL.Slots.Active", "")
	s.do("stop b fast")
}

func feedsConsumer(s *scenario) {
	order := postgres.SlotOrder{Drop: []string{"b"},
		Named: []postgres.NamedSlot{{Name: "consumer", Database: "postgres", Plugin: "test_decoding"}}}
	s.must(s.real.nodes["a"].KeepSlots(s.t.Context(), order))
	s.expectFacts("a", "SQL.Slots.Name", "consumer", "SQL.Slots.Physical", "", "SQL.Slots.Ours", "",
		"SQL.Slots.HoldsRows", "", "SQL.Slots.Named", "true", "SQL.Slots.Database", "postgres",
		"SQL.Slots.Plugin", "test_decoding", "SQL.Slots.Confirmed", "set")
	if s.major >= 17 {
		s.expectFacts("a", "SQL.Slots.Failover", "true")
	}
	s.settle("an unused logical slot")

	consumer := s.startLogicalConsumer("a", "consumer")
	s.sql("a", "INSERT INTO public.rows VALUES (0)")
	s.awaitRow("a", "SELECT 1 FROM pg_stat_replication WHERE flush_lsn IS NOT NULL AND state = 'streaming'")
	s.freeze(consumer)
	s.faults("a").HungClient = true
	s.expectFacts("a", "SQL.Slots.Active", "true")
	s.do("write a 3")
	s.syncNames("a", "consumer")
	s.settle("a logical consumer is a synchronous standby")

	s.interrupt("a")
	s.settle("the consumer holds up the last checkpoint")
	s.kill("a")
}
