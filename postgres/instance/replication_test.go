package instance

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestHandOver is a switchover by hand: clone, stream, stop under busy clients, promote, follow,
// rewind-free return.
//
//evidence:c7
//tier:core
func TestHandOver(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "node-a"))
	if err := a.EnsureSlots(t.Context(), []string{"node_b", "node_c"}); err != nil {
		t.Fatal(err)
	}
	b := newNode(t, testConfig(t, a.cfg.BinDir, "node-b"))
	up := a.upstream()
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up})
	if b.phase(postgres.PhaseProgress) == nil {
		t.Error("the clone told no progress")
	}
	if o := b.observe(); o.DataDir != postgres.DataDirReady || !o.Standby {
		t.Fatalf("after the clone: %+v", o)
	}
	b.checkNoSegmentAwaitsArchive()
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	wantError(t, err, "has never run")
	up.Slot = "node_b"
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	diff := cmp.Diff([]postgres.PhaseName{postgres.PhaseStarting, postgres.PhaseReady}, phaseNames(b.phases))
	if diff != "" {
		t.Error(diff)
	}
	o := b.awaitStreaming()
	r := o.SQL.Receiver
	if r.Slot != "node_b" || r.Timeline != 1 || r.Port != a.cfg.Port || r.Host != "127.0.0.1" || o.SQL.Timeline != 1 {
		t.Errorf("receiver %+v, timeline %d", r, o.SQL.Timeline)
	}
	o = a.eventually("a sender", func(o postgres.Observation) bool {
		return o.SQL != nil && len(o.SQL.Senders) == 1 && o.SQL.Senders[0].State == "streaming" &&
			o.SQL.Senders[0].Flush != 0
	})
	if s := o.SQL.Senders[0]; s.Application != "node-b" || s.User != "replicator" || s.SyncState != "async" {
		t.Errorf("sender %+v", s)
	}
	if s := o.SQL.Slots; len(s) != 2 || s[0].Name != "node_b" || !s[0].Physical || !s[0].Active || s[1].Active {
		t.Errorf("slots %+v", s)
	}
	if err := a.EnsureSlots(t.Context(), []string{"node_d"}); err != nil {
		t.Fatal(err)
	}
	if got := a.sql("SELECT slot_name FROM pg_replication_slots ORDER BY 1"); got != "node_b\nnode_d" {
		t.Errorf("slots: %s", got)
	}

	end := stopUnderLoad(t, a)
	b.eventually("the end of the WAL", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Position().LSN >= end
	})
	if got := b.observe().SQL.Position(); got != (postgres.Position{Timeline: 1, LSN: end}) {
		t.Errorf("standby at %s, the primary ended at %s", got, end)
	}

	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Slots: []string{"node_a"}})
	diff = cmp.Diff([]postgres.PhaseName{postgres.PhaseSignalled, postgres.PhaseReady}, phaseNames(b.phases))
	if diff != "" {
		t.Error(diff)
	}
	o = b.observe()
	if o.SQL == nil || o.SQL.InRecovery || o.SQL.Timeline != 2 || o.Standby || len(o.SQL.Slots) != 1 {
		t.Errorf("after the promotion: %+v %+v", o, o.SQL)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	if o := b.observe(); o.Control.Timeline != 2 || len(o.History) != 1 || o.History[0].Parent != 1 {
		t.Errorf("control %+v, history %v", o.Control, o.History)
	}
	out := a.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()})
	l := out.Lineage
	if l.Timeline != 2 || l.InRecovery || l.SystemID != a.observe().Control.SystemID ||
		len(l.History) != 1 || l.History[0].LSN != end {
		t.Errorf("lineage %+v", out.Lineage)
	}
	a.mustRun(postgres.Task{
		Kind:     postgres.TaskStart,
		Upstream: &postgres.Upstream{Name: "b", Host: "127.0.0.1", Port: b.cfg.Port, Slot: "node_a"},
	})
	o = a.eventually("streaming on timeline 2", streamsOn(2))
	if o.SQL.Receiver.Slot != "node_a" {
		t.Errorf("the old primary follows: %+v", o.SQL.Receiver)
	}
}

// stopUnderLoad stops a node while clients write, and returns the end of its WAL.
func stopUnderLoad(t *testing.T, n *node) postgres.LSN {
	t.Helper()
	n.sql("CREATE TABLE IF NOT EXISTS public.load (n int)")
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			ctx, cancel := testContext()
			defer cancel()
			conn, err := n.localConn.Connect(ctx, session.NoTimeout)
			if err != nil {
				return
			}
			defer sqlresult.Close(conn)
			for conn.Exec(ctx, "INSERT INTO public.load VALUES (1)") == nil {
			}
		})
	}
	n.eventually("rows", func(postgres.Observation) bool {
		return n.sql("SELECT count(*) > 100 FROM public.load") == "t"
	})
	//nolint:staticcheck // the released field keeps working
	out := n.mustRun(postgres.Task{Kind: postgres.TaskStop, Checkpoint: true})
	clients.Wait()
	diff := cmp.Diff([]postgres.PhaseName{postgres.PhaseSignalled, postgres.PhaseShutDown}, phaseNames(n.phases))
	if diff != "" {
		t.Error(diff)
	}
	p := n.phase(postgres.PhaseShutDown)
	if !out.Clean || out.End == 0 || p == nil || p.LSN != out.End {
		t.Fatalf("outcome %+v, phase %+v", out, p)
	}
	return out.End
}

func streamsOn(tl postgres.Timeline) func(postgres.Observation) bool {
	return func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Receiver != nil && o.SQL.Receiver.Status == "streaming" && o.SQL.Timeline == tl
	}
}

func TestFollowAnotherUpstream(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	c := standbyOf(t, a, "c")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Slots: []string{"c"}})
	up := b.upstream()
	up.Slot = "c"
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: up})
	o := c.eventually("streaming on timeline 2", streamsOn(2))
	if o.SQL.Receiver.Port != b.cfg.Port || o.SQL.Receiver.Slot != "c" {
		t.Errorf("receiver %+v", o.SQL.Receiver)
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	o = c.eventually("no receiver", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })
	if o.SQL.Timeline != 2 {
		t.Errorf("timeline without a receiver: %d, want 2", o.SQL.Timeline)
	}
	if got := c.sql("SHOW primary_conninfo"); got != "" {
		t.Errorf("primary_conninfo: %s", got)
	}
	// A restart forgets the receiver; the timeline must come from somewhere.
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	c.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if o := c.observe(); o.SQL == nil || o.SQL.Timeline != 2 || o.SQL.Position().LSN == 0 {
		t.Errorf("after a restart without upstream: %+v", o.SQL)
	}
}

//evidence:risk10
//tier:core
func TestRewind(t *testing.T) {
	cfg, archive := testConfig(t, needServer(t), "a"), t.TempDir()
	cfg.Settings.Parameters["restore_command"] = "cp " + archive + "/%f %p"
	a := newPrimary(t, cfg)
	b := standbyOf(t, a, "b")
	a.sql("CREATE TABLE public.kept (n int)")
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow}) // lags from here on
	b.eventually("no receiver", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })
	a.sql("CREATE TABLE public.lost (n int)")
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	a.awaitExit()
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	b.sql("CREATE TABLE public.newer (n int)")

	if s := a.observe().Control.State; s != postgres.ControlInProduction {
		t.Fatalf("state %s", s)
	}
	_, err := a.tryRun(postgres.Task{
		Kind:     postgres.TaskRewind,
		Upstream: &postgres.Upstream{Name: "nobody", Host: "127.0.0.1", Port: 1},
	})
	wantError(t, err, "rewind to nobody", "onnection")
	o := a.observe()
	if o.DataDir != postgres.DataDirReady || o.Control.State != postgres.ControlShutDown || !o.Standby {
		t.Fatalf("after a rewind that could not begin: %+v %+v", o, o.Control)
	}
	logs, err := filepath.Glob(a.cfg.DataDir + "/pg_wal/00000001*")
	if err != nil || len(logs) == 0 {
		t.Fatalf("no log: %v", err)
	}
	for _, l := range logs { // the archive alone has it
		if err := os.Rename(l, filepath.Join(archive, filepath.Base(l))); err != nil {
			t.Fatal(err)
		}
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("streaming on timeline 2", streamsOn(2))
	a.eventually("the new primary's table", func(postgres.Observation) bool {
		return a.sql("SELECT to_regclass('public.newer') IS NOT NULL") == "t"
	})
	if got := a.sql("SELECT to_regclass('public.lost'), to_regclass('public.kept')"); got != "NULL|public.kept" {
		t.Errorf("tables: %s", got)
	}
}

//evidence:c10
func TestRewindInterrupted(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	a := newPrimary(t, cfg)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	// A pg_rewind that dies after its first change.
	bin := t.TempDir()
	mustWrite(t, bin+"/pg_rewind", "#!/bin/sh\necho 'pg_rewind: Need to copy 12 MB'\nexit 1\n")
	a.programs.Names = map[string]string{"pg_rewind": outsideBinDir(bin + "/pg_rewind")}
	_, err := a.tryRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: a.upstream()})
	wantError(t, err, "must be reinitialized")
	if o := a.observe(); o.DataDir != postgres.DataDirUnfinished {
		t.Fatalf("after an interrupted rewind: %+v", o)
	}
	_, err = a.tryRun(postgres.Task{Kind: postgres.TaskStart})
	wantError(t, err, "unfinished", "rewind")

	a.detach()
	again := newNode(t, cfg)
	if o := again.observe(); o.DataDir != postgres.DataDirUnfinished {
		t.Errorf("a new agent takes it for whole: %+v", o)
	}
}

//tier:core
func TestClone(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.bulk AS SELECT g, repeat('x', 500) AS filler FROM generate_series(1, 20000) g")
	b := newNode(t, testConfig(t, a.cfg.BinDir, "b"))
	throttle := func(t *testing.T) { // or the copy may be complete when it first reports progress
		s, was := b.settings(), b.settings()
		t.Cleanup(func() { b.conf.Set(was) })
		s.BaseBackup = []string{"--max-rate=1M"}
		if err := b.Configure(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}

	t.Run("source dies", func(t *testing.T) {
		throttle(t)
		var once sync.Once
		isReportedFirst := false
		ctx, cancel := testContext()
		defer cancel()
		_, err := b.Run(ctx, postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}, func(p postgres.Phase) {
			if strings.HasPrefix(p.Text, "base backup") && disk.SurelyExists(b.cfg.DataDir+"/base") {
				once.Do(func() { _ = a.Kill("test") })
			}
			if strings.HasPrefix(p.Text, "failed: copy from a") && disk.SurelyExists(b.cfg.DataDir+"/base") {
				isReportedFirst = true
			}
		})
		if wantError(t, err, "copy from a"); !isReportedFirst {
			t.Error("the failure was not reported before the partial copy was removed")
		}
		if o := b.observe(); o.DataDir != postgres.DataDirEmpty {
			t.Errorf("after the source died: %+v", o)
		}
		a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	})
	t.Run("cancelled", func(t *testing.T) {
		throttle(t)
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		_, err := b.Run(ctx, postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}, func(p postgres.Phase) {
			if disk.SurelyExists(b.cfg.DataDir + "/base") {
				cancel(errStopped)
			}
		})
		wantError(t, err, errStopped.Error())
		if o := b.observe(); o.DataDir != postgres.DataDirEmpty {
			t.Errorf("after a cancelled clone: %+v", o)
		}
	})
	t.Run("agent dies", func(t *testing.T) {
		mustWrite(t, b.cfg.DataDir+"/PG_VERSION", strconv.Itoa(b.data.Major()))
		if err := b.data.WriteMarker(datadir.Marker{Work: postgres.TaskClone}); err != nil {
			t.Fatal(err)
		}
		o := b.observe()
		if o.DataDir != postgres.DataDirUnfinished || o.Unfinished != postgres.TaskClone ||
			!strings.Contains(o.Problem, "clone") {
			t.Errorf("half a clone: %+v", o)
		}
	})
	t.Run("not empty", func(t *testing.T) {
		cfg := testConfig(t, a.cfg.BinDir, "c")
		mustWrite(t, cfg.DataDir+"/holiday.jpg", "x")
		c := newNode(t, cfg)
		o := c.observe()
		if o.DataDir != postgres.DataDirForeign || !strings.Contains(o.Problem, "holds no PostgreSQL cluster") {
			t.Errorf("foreign directory: %+v", o)
		}
		_, err := c.tryRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		wantError(t, err, "foreign", "not overwritten")
		if !disk.SurelyExists(cfg.DataDir + "/holiday.jpg") {
			t.Error("somebody's file was deleted")
		}
		mustWrite(t, cfg.DataDir+"/PG_VERSION", "9.6\n")
		if o := c.observe(); o.DataDir != postgres.DataDirForeign || !strings.Contains(o.Problem, "PostgreSQL 9.6") {
			t.Errorf("another major: %+v", o)
		}
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	if p := b.phases[len(b.phases)-2].Progress; p == nil || p.Total < 10<<20 || p.Done != p.Total {
		t.Errorf("the last of a clone of some 40 MB: %+v", b.phases)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.awaitStreaming()
	if disk.SurelyExists(b.data.MarkerPath()) {
		t.Error("the marker is still there")
	}
	t.Run("archive alone", func(t *testing.T) { checkArchiveOnlyStandby(t, a, b) })
}

// checkArchiveOnlyStandby ends the stream from a to b, and restarts b without one. b must get its
// WAL through restore_command.
func checkArchiveOnlyStandby(t *testing.T, a, b *node) {
	s := b.settings()
	s.RecoveryConf = map[string]string{"restore_command": "cp " + a.cfg.DataDir + "/pg_wal/%f %p"}
	b.configure(s)
	up := a.upstream()
	up.NoStream = true
	a.sql("CREATE TABLE public.archived (n int)")
	arrives := func(rows string) {
		t.Helper()
		a.sql("INSERT INTO public.archived VALUES (1); SELECT pg_switch_wal()")
		o := b.eventually("rows from the archive", func(postgres.Observation) bool {
			got, err := b.trySQL("SELECT count(*) FROM public.archived")
			return err == nil && got == rows
		})
		if o.SQL == nil || !o.SQL.InRecovery || o.SQL.Receiver != nil {
			t.Errorf("it streams: %+v", o.SQL)
		}
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: up})
	b.eventually("no stream", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })
	arrives("1")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	arrives("2")
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: a.upstream()})
	b.awaitStreaming()
}

// TestLineageMakesOurSlot: the agent that promoted the upstream may have died before it created the
// other members' slots. A member of another cluster gets none.
func TestLineageMakesOurSlot(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		a := newPrimary(t, testConfig(t, binDir, "a"))
		b := newNode(t, testConfig(t, binDir, "b"))
		up := a.upstream()
		up.Slot = "other"
		other := newPrimary(t, testConfig(t, binDir, "other"))
		other.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: up})
		up.Slot = "b"
		for range 2 { // the second time it is there
			b.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: up})
		}
		got := a.sql("SELECT slot_name, slot_type, restart_lsn IS NOT NULL FROM pg_replication_slots")
		if got != "b|physical|t" {
			t.Errorf("slots: %s", got)
		}
		log, err := os.ReadFile(a.cfg.LogFile)
		if err != nil || pgtest.Major(t, binDir) >= 15 && strings.Contains(string(log), "ERROR") {
			t.Errorf("the upstream's log (%v):\n%s", err, log)
		}
	})
}

// checkNoSegmentAwaitsArchive fails if a promotion would archive a segment of a new clone again.
func (n *node) checkNoSegmentAwaitsArchive() {
	n.t.Helper()
	segments, _ := filepath.Glob(n.cfg.DataDir + "/pg_wal/" + strings.Repeat("?", 24))
	done, _ := filepath.Glob(n.cfg.DataDir + "/pg_wal/archive_status/" + strings.Repeat("?", 24) + ".done")
	if len(segments) == 0 || len(done) != len(segments) {
		n.t.Errorf("the clone has %q, and only %q", segments, done)
	}
}
