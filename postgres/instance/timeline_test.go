package instance

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// TestPromotionTakesReservedTimeline skips timeline numbers, restarts a standby whose promotion was
// prepared but not carried out, and lets another standby follow across the gap.
//
//evidence:c9
func TestPromotionTakesReservedTimeline(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	c := standbyOf(t, a, "c")
	standbys := b.upstream()
	standbys.Host, standbys.Primary = standbys.Host+","+standbys.Host, true
	_, err := c.tryRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: standbys})
	wantError(t, err, "found no primary; "+b.upstream().Host+" is a standby; ")
	_, err = b.tryRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 1})
	wantError(t, err, "cannot follow timeline 1")
	if err := b.data.ReserveTimeline(1, 5); err != nil { // as if the agent had died here
		t.Fatal(err)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	checkControlFileReader(t, b)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.awaitStreaming()

	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 5})
	if o := b.observe(); o.SQL == nil || o.SQL.Timeline != 5 {
		t.Fatalf("after the promotion: %+v", o.SQL)
	}
	up := b.upstream()
	up.Primary = true
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: up})
	c.eventually("streaming on timeline 5", streamsOn(5))
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	c.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	c.eventually("streaming on timeline 5 after a restart", streamsOn(5))

	if s := a.observe().Control.State; s != postgres.ControlInProduction {
		t.Fatalf("state %s", s)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskRecover})
	if o := a.observe(); o.Control.State != postgres.ControlShutDown || o.Control.CheckpointEnd == 0 || !o.Standby {
		t.Errorf("after crash recovery: %+v", o.Control)
	}
	checkControlFileReader(t, a)
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: up})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	a.eventually("streaming on timeline 5", streamsOn(5))
}

// The shutdown of a standby ends with a restartpoint, which would remove WAL that pg_rewind needs.
func TestStartBeforeARewindKeepsWAL(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	usual := b.sql("SHOW wal_keep_size")
	must(t, b.Kill("the host is lost"))
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Lineage: a.mustLineage(), WithoutArchive: true})
	if got := b.sql("SHOW wal_keep_size"); got != "1TB" {
		t.Errorf("wal_keep_size is %s", got)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: a.upstream()}) // the leader has changed
	b.eventually("the usual wal_keep_size", func(postgres.Observation) bool {
		return b.sql("SHOW wal_keep_size") == usual
	})
}

// checkControlFileReader compares the direct reading of a stopped server's pg_control with the
// output of pg_controldata.
func checkControlFileReader(t *testing.T, n *node) {
	t.Helper()
	alone := &datadir.Dir{Path: n.cfg.DataDir, Programs: &program.Set{Dir: "/nowhere"}}
	got, err := alone.ReadControl(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(filepath.Join(n.cfg.BinDir, "pg_controldata"), "-D", n.cfg.DataDir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	want, err := postgres.ParseControlData(string(out))
	if want.CheckpointEnd, want.Padding = got.CheckpointEnd, got.Padding; err != nil || *got != want {
		t.Errorf("got  %+v\nwant %+v, %v", *got, want, err)
	}
	damaged, err := os.ReadFile(n.data.ControlPath())
	if err != nil {
		t.Fatal(err)
	}
	damaged[100]++
	copied := &datadir.Dir{Path: t.TempDir(), Programs: alone.Programs}
	err = errors.Join(
		os.Mkdir(filepath.Join(copied.Path, "global"), 0o700),
		os.WriteFile(copied.ControlPath(), damaged, 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := copied.ReadControl(t.Context()); err == nil {
		t.Error("a damaged pg_control is read without a word")
	}
}

// TestPromotionBeforeItsTimeline promotes a standby that has fetched a leader's history but none of
// its WAL. The promotion is refused until a restart makes the server target its own timeline.
//
//evidence:risk10
func TestPromotionBeforeItsTimeline(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.awaitStreaming()
	if err := a.Kill("the host is lost"); err != nil {
		t.Fatal(err)
	}
	end := b.observe().SQL.Position().LSN
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	far := fmt.Sprintf("1\t%s\tno recovery target specified\n", end+1000)
	if err := os.WriteFile(b.data.HistoryPath(2), []byte(far), 0o600); err != nil { // as its WAL receiver fetches it
		t.Fatal(err)
	}
	for range 2 {
		_, err := b.tryRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3, End: end})
		wantError(t, err, "must be restarted first")
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3, End: end})
	if l := b.observe(); l.SQL == nil || l.SQL.InRecovery || len(l.History) > 1 {
		t.Errorf("after the promotion: %+v, history %v", l.SQL, l.History)
	}
}

// TestPromotionAfterUnseenSwitch promotes a standby that has followed its upstream through two
// timeline switches since it was observed, as a standby leader may. It keeps its history.
func TestPromotionAfterUnseenSwitch(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.awaitStreaming()
	observed := b.observe().SQL.Position().LSN
	for range 2 {
		a.mustRun(postgres.Task{Kind: postgres.TaskStop})
		a.mustRun(postgres.Task{Kind: postgres.TaskStart})
		a.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	}
	// The stream begins before any WAL of its timeline is here.
	end := a.observe().SQL.Flush
	b.eventually("the WAL of timeline 3", func(o postgres.Observation) bool {
		return streamsOn(3)(o) && o.SQL.Replayed >= end
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 4, End: observed})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint}) // the history is that of the last checkpoint
	if o := b.observe(); o.SQL == nil || o.SQL.Timeline != 4 || len(o.History) != 3 {
		t.Errorf("after the promotion: %+v, history %v", o.SQL, o.History)
	}
}

// standbysWithoutPrimary returns two standbys whose primary is lost. The second has all the WAL,
// and so does the first unless ahead is set. all reports whether an observation shows all the WAL.
func standbysWithoutPrimary(t *testing.T, ahead bool) (first, second *node, all func(postgres.Observation) bool) {
	t.Helper()
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	c := standbyOf(t, a, "c")
	b.awaitStreaming()
	if ahead {
		b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	}
	a.sql("CREATE TABLE public.more (x int)")
	end := a.observe().SQL.Flush
	all = func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= end }
	if !ahead {
		end = a.mustRun(postgres.Task{Kind: postgres.TaskStop}).End // an orderly stop waits until both have all
		b.eventually("all of the old timeline", all)
	}
	c.eventually("all of the old timeline", all)
	if ahead {
		if err := a.Kill("the host is lost"); err != nil {
			t.Fatal(err)
		}
		b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	}
	return b, c, all
}

// TestStartBeforeItsTimeline kills a standby that has more of the old timeline than the new leader
// had, and has fetched the new history. After a restart it must not continue on the new timeline,
// and the comparison with the leader must show that it has diverged.
//
//evidence:risk10
func TestStartBeforeItsTimeline(t *testing.T) {
	b, c, all := standbysWithoutPrimary(t, true)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	up := b.upstream()
	up.Primary = true
	c.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: up})
	forked := func() int {
		text, err := os.ReadFile(c.cfg.LogFile)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(text), "forked off current database system timeline 1")
	}
	c.eventually("the history of the new timeline", func(postgres.Observation) bool {
		return disk.SurelyExists(c.data.HistoryPath(2))
	})
	if err := c.Kill("killed"); err != nil {
		t.Fatal(err)
	}
	before := forked()
	// far beyond the end of the old one
	b.sql("CREATE TABLE public.other AS SELECT g, repeat('x', 500) FROM generate_series(1, 1000) g")

	c.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	c.eventually("all that was here", all)
	c.eventually("that the timelines forked, again", func(postgres.Observation) bool { return forked() > before })
	o := c.observe()
	local, why, ok := postgres.StandingOf(o)
	if !ok {
		t.Fatal(why)
	}
	lineage := c.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: up}).Lineage
	if v := postgres.Diverged(local, *lineage); v.Divergence != postgres.DivergenceRewind {
		t.Fatalf("it stands at %s: %+v", local.Position, v)
	}
}

// TestKilledWhilePromoted brings back a standby that was killed while it was promoted, when
// PostgreSQL had made the history and the first file of the new timeline and had not written a
// record there (PostgreSQL source, StartupXLOG: XLogInitNewTimeline, writeTimeLineHistory). Another
// member leads by then, on a timeline of its own number, which left the old one at the same place,
// or before.
//
//evidence:timeline-switch
func TestKilledWhilePromoted(t *testing.T) {
	for name, want := range map[string]postgres.Divergence{
		"as far as the other": postgres.DivergenceNone,
		"ahead of the other":  postgres.DivergenceRewind,
	} {
		t.Run(name, func(t *testing.T) {
			b, c, _ := standbysWithoutPrimary(t, want == postgres.DivergenceRewind)
			begun := c.observe().SQL.Replayed
			if err := c.Kill("killed"); err != nil {
				t.Fatal(err)
			}
			simulateInterruptedPromotion(t, c, begun)

			b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
			// far beyond the end of the old one
			b.sql("CREATE TABLE public.other AS SELECT g, repeat('x', 500) FROM generate_series(1, 1000) g")
			b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
			up := b.upstream()
			up.Primary = true
			rejoin(t, c, up, begun, want)
		})
	}
}

// simulateInterruptedPromotion changes the data directory of the killed standby n as if it had been
// killed in the middle of its promotion to timeline 2 at end.
func simulateInterruptedPromotion(t *testing.T, n *node, end postgres.LSN) {
	t.Helper()
	c := n.observe().Control
	path := func(tl postgres.Timeline) string {
		name, err := postgres.WALFileName(tl, end, c.WALSegmentSize)
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Join(n.cfg.DataDir, "pg_wal", name)
	}
	log, err := os.ReadFile(path(1))
	if err != nil {
		t.Fatal(err)
	}
	clear(log[int(end%postgres.LSN(c.WALSegmentSize)):])
	history := fmt.Sprintf("1\t%s\tno recovery target specified\n", end)
	err = errors.Join(
		os.WriteFile(path(2), log, 0o600), os.WriteFile(n.data.HistoryPath(2), []byte(history), 0o600),
		os.Remove(filepath.Join(n.cfg.DataDir, "standby.signal")),
	)
	if err != nil {
		t.Fatal(err)
	}
}

// rejoin takes the steps of follow.lineage, follow.rewind and follow.stuck with such a server. It
// is started, gets no stream, and its WAL is compared with the leader's. It is rewound if it has
// diverged, and otherwise restarted. By then it has the leader's history, and the dead-end history
// is removed.
func rejoin(t *testing.T, n *node, up *postgres.Upstream, end postgres.LSN, want postgres.Divergence) {
	t.Helper()
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	n.eventually("all of the old timeline, and no stream", func(o postgres.Observation) bool {
		text, err := os.ReadFile(n.cfg.LogFile)
		return err == nil && o.SQL != nil && o.SQL.Replayed >= end &&
			strings.Contains(string(text), "requested timeline 2 is not in this server's history")
	})
	local, why, ok := postgres.StandingOf(n.observe())
	if !ok {
		t.Fatal(why)
	}
	v := postgres.Diverged(local, *n.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: up}).Lineage)
	if v.Divergence != want {
		t.Fatalf("it stands at %s: %+v", local.Position, v)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	if want == postgres.DivergenceRewind {
		n.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: up})
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	n.eventually("streaming on timeline 3", streamsOn(3))
	text, err := os.ReadFile(n.data.HistoryPath(2))
	if want == postgres.DivergenceNone && string(text) != datadir.SkippedMark {
		t.Errorf("the history of timeline 2 is still its own: %s, %v", text, err)
	}
}
