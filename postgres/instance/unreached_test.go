package instance

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// TestRefusedPromotionKeepsTheHistory refuses the promotion of a standby that has the history of
// its upstream's new timeline, and whose request for that timeline is on its way. The WAL arrives
// afterwards, and is of no use without the history.
func TestRefusedPromotionKeepsTheHistory(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	observed := b.observe().SQL.Position().LSN
	link := newHoldingProxy(t, a.cfg.Port, " TIMELINE 2")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart})
	up := a.upstream()
	up.Port, up.Primary = link.port, true
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up})
	<-link.held

	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3, End: observed})
	wantError(t, err, "must be restarted first")
	link.release()
	a.sql("CREATE TABLE public.later AS SELECT 1 AS x")
	end := a.observe().SQL.Flush
	b.eventually("the WAL of timeline 2", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Replayed >= end
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3, End: end})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	if rows, h := b.sql("SELECT x FROM public.later"), b.observe().History; rows != "1" || len(h) != 2 {
		t.Errorf("after the promotion: rows %q, history %v", rows, h)
	}
}

// TestStartKeepsTheTimelineOfItsWAL kills a standby that has commits of timeline 2, of which
// pg_control does not know yet, and has fetched the history of a branch that left timeline 1. That
// happens if its upstream is restored from a backup. A rollback counts on those commits.
func TestStartKeepsTheTimelineOfItsWAL(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.sql("CREATE TABLE public.rows (x int)")
	a.sql("ALTER SYSTEM SET bgwriter_lru_maxpages = 0") // writing a page would update pg_control
	b, restored := standbyOf(t, a, "b"), standbyOf(t, a, "restored")
	b.awaitStreaming()
	restored.awaitStreaming()
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart})
	restored.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	restored.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3})
	a.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2})
	a.sql("INSERT INTO public.rows VALUES (1)")
	end := a.observe().SQL.Flush
	hasCommit := func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Replayed >= end }
	b.eventually("the commit on timeline 2", hasCommit)
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: restored.upstream()})
	b.eventually("the history of the other branch", func(postgres.Observation) bool {
		return disk.SurelyExists(b.data.HistoryPath(3))
	})
	if err := b.Kill("the host loses power"); err != nil {
		t.Fatal(err)
	}
	if o := b.observe(); o.Control.MinRecoveryTimeline != 1 || o.Stored.Timeline != 2 {
		t.Fatalf("the WAL reaches %s, and pg_control is %+v", o.Stored, o.Control)
	}

	// A start that cannot read that WAL must not take it for missing.
	segments, err := filepath.Glob(filepath.Join(b.data.Path, "pg_wal", "00000002????????????????"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("found the segments %v: %v", segments, err)
	}
	for _, path := range []string{segments[0], b.data.HistoryPath(2), b.data.HistoryPath(3)} {
		whileUnreadable(t, path, func() {
			_, err := b.tryRun(postgres.Task{Kind: postgres.TaskStart})
			wantError(t, err, path)
		})
	}

	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 4})
	if rows := b.sql("SELECT count(*) FROM public.rows"); rows != "1" {
		t.Errorf("the promoted standby has %s rows instead of 1", rows)
	}
}

// whileUnreadable calls f while a directory has the place of a file, which not even root can read.
func whileUnreadable(t *testing.T, path string, f func()) {
	t.Helper()
	aside := path + ".aside"
	if err := errors.Join(os.Rename(path, aside), os.Mkdir(path, 0o755)); err != nil {
		t.Fatal(err)
	}
	f()
	if err := errors.Join(os.Remove(path), os.Rename(aside, path)); err != nil {
		t.Fatal(err)
	}
}

// holdingProxy forwards connections, and holds back a request that contains a text.
type holdingProxy struct {
	port    int
	held    chan struct{} // closed when such a request has arrived
	release func()
}

func newHoldingProxy(t *testing.T, port int, text string) *holdingProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	released := make(chan struct{})
	p := &holdingProxy{l.Addr().(*net.TCPAddr).Port, make(chan struct{}), sync.OnceFunc(func() { close(released) })}
	hold := sync.OnceFunc(func() { close(p.held); <-released })
	var all sync.WaitGroup
	t.Cleanup(func() { p.release(); _ = l.Close(); all.Wait() })
	pump := func(to io.WriteCloser, from net.Conn, isRequest bool) {
		defer to.Close()
		go func() { <-t.Context().Done(); _ = from.Close() }()
		for buf := make([]byte, 1<<16); ; {
			n, err := from.Read(buf)
			if isRequest && bytes.Contains(buf[:n], []byte(text)) {
				hold()
			}
			if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
				return
			}
		}
	}
	all.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port))
			if err != nil {
				_ = client.Close()
				continue
			}
			all.Go(func() { pump(server, client, true) })
			all.Go(func() { pump(client, server, false) })
		}
	})
	return p
}
