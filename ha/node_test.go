package ha_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/postgres"
)

// These tests run whole nodes in a bubble of fake time: nothing takes real time, and a wait that
// nothing ends fails at once.

// bubbleClock is the time of the bubble.
type bubbleClock struct{}

func (bubbleClock) Now() time.Time { return time.Now().Round(0).UTC() }

func (bubbleClock) At(t time.Time) (<-chan struct{}, func()) {
	fired := make(chan struct{}, 1)
	timer := time.AfterFunc(time.Until(t), func() { fired <- struct{}{} })
	return fired, func() { timer.Stop() }
}

// testNode is a node that runs in the bubble, on a store of its own.
type testNode struct {
	*ha.Node
	t     *testing.T
	store *memory.Store
	log   *logBuffer
	stop  context.CancelFunc
	ended chan error
}

// logBuffer keeps the lines of the log.
type logBuffer struct {
	mu    sync.Mutex
	lines []string
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, strings.TrimSpace(string(p)))
	return len(p), nil
}

// startNode makes a node with server and lets it run until the test stops it.
func startNode(t *testing.T, server ha.Postgres, change func(*ha.Config)) *testNode {
	t.Helper()
	return startNodeAfter(t, 0, server, change)
}

// startNodeAfter is startNode with a delay between NewNode and Run.
func startNodeAfter(t *testing.T, delay time.Duration, server ha.Postgres, change func(*ha.Config)) *testNode {
	t.Helper()
	r := &testNode{t: t, log: &logBuffer{}, ended: make(chan error, 1)}
	r.store = memory.New(memory.Options{})
	backend := r.store.Backend()
	client := dcs.NewClient(backend, dcs.Options{Scope: "main", Name: "a"})
	cfg := ha.Config{
		Name: "a", Scope: "main", StartID: "1", Version: "4.1.4",
		ConnURL: "postgres://127.0.0.1:5432/postgres", APIURL: "http://127.0.0.1:8008/patroni",
		BootstrapConfig: []byte(`{}`), Clock: bubbleClock{},
		Store: client, Postgres: server, Peers: noPeers{}, Fence: ha.Unfenced{},
		Parse: ha.Always(ha.DefaultSettings()), Logger: slog.New(slog.NewTextHandler(r.log, nil)),
	}
	if change != nil {
		change(&cfg)
	}
	node, err := ha.NewNode(cfg)
	if err != nil {
		t.Fatal(err)
	}
	r.Node = node
	ctx, stop := context.WithCancel(t.Context())
	r.stop = stop
	t.Cleanup(func() {
		stop()
		if err := errors.Join(client.Close(context.Background()), backend.Close()); err != nil {
			t.Error(err)
		}
	})
	time.Sleep(delay)
	go func() { r.ended <- node.Run(ctx) }()
	return r
}

// waitFor waits for a status.
func (r *testNode) waitFor(what string, ok func(*ha.Status) bool) *ha.Status {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Hour)
	defer cancel()
	st, err := r.Wait(ctx, ok)
	if err != nil {
		r.t.Fatalf("waited for %s: %v; at last: %s: %s", what, err, st.Reason.Rule, st.Reason.Text)
	}
	return st
}

func (r *testNode) waitUntilLeading() {
	r.t.Helper()
	r.waitFor("leading", func(s *ha.Status) bool { return s.Writable(r.Now()) && s.Reason.Rule == "leader.idle" })
}

// shutDown stops the node cleanly.
func (r *testNode) shutDown() {
	r.t.Helper()
	r.stop()
	if err := <-r.ended; err != nil {
		r.t.Errorf("Run: %v", err)
	}
}

// minimalConfig configures node a of cluster main, with a fake server and no peers.
func minimalConfig(store ha.Store, parse ha.Parse) ha.Config {
	return ha.Config{
		Name:     "a",
		Scope:    "main",
		Clock:    bubbleClock{},
		Store:    store,
		Postgres: &fakeServer{},
		Peers:    noPeers{},
		Fence:    ha.Unfenced{},
		Parse:    parse,
		Logger:   slog.New(slog.DiscardHandler),
	}
}

// inBubble runs f in a synctest bubble.
func inBubble(f func(t *testing.T)) func(t *testing.T) {
	return func(t *testing.T) { synctest.Test(t, f) }
}

func TestSubmit(t *testing.T) {
	t.Run("a look is newer than the question", inBubble(func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		time.Sleep(3 * time.Second)
		asked := r.Now()
		a, err := r.Submit(t.Context(), ha.Look{})
		if err != nil || a.ObservedAt.Before(asked) || a.Observed.SQL == nil {
			t.Errorf("asked at %v: %+v, %v", asked, a, err)
		}
		r.shutDown()
	}))
	t.Run("a position that is reached", inBubble(func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		if a, err := r.Submit(t.Context(), ha.Await{LSN: 0x3000100}); err != nil || a.Observed.SQL == nil {
			t.Errorf("%+v, %v", a, err)
		}
		r.shutDown()
	}))
	t.Run("who gives up is forgotten", inBubble(func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		gone := errors.New("the caller is gone")
		ctx, cancel := context.WithTimeoutCause(t.Context(), 100*time.Millisecond, gone)
		defer cancel()
		if _, err := r.Submit(ctx, ha.Await{LSN: 0x9000000}); !errors.Is(err, gone) {
			t.Errorf("an LSN that is never reached: %v", err)
		}
		synctest.Wait()
		before := r.Status().RuleCounts["pulse.answer"]
		time.Sleep(time.Minute)
		if after := r.Status().RuleCounts["pulse.answer"]; after != before {
			t.Errorf("the node went on looking %d times for nobody", after-before)
		}
		r.shutDown()
	}))
	t.Run("many at once share looks", inBubble(func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() {
				if _, err := r.Submit(t.Context(), ha.Look{}); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		r.shutDown()
	}))
	t.Run("a node that has ended says so", inBubble(func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		r.shutDown()
		for range 1000 { // more than any queue holds
			if _, err := r.Submit(t.Context(), ha.Look{}); !errors.Is(err, ha.ErrStopped) {
				t.Fatal(err)
			}
		}
	}))
	t.Run("the end of the node answers those who wait", inBubble(func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		failed := make(chan error)
		go func() {
			_, err := r.Submit(context.Background(), ha.Await{LSN: 0x9000000})
			failed <- err
		}()
		synctest.Wait()
		r.shutDown()
		if err := <-failed; !errors.Is(err, ha.ErrStopped) {
			t.Error(err)
		}
	}))
	t.Run("a node that does not run yet", inBubble(func(t *testing.T) {
		store := dcs.NewClient(memory.New(memory.Options{}).Backend(), dcs.Options{})
		node, err := ha.NewNode(minimalConfig(store, ha.Always(ha.DefaultSettings())))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := node.Submit(ctx, ha.Look{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	}))
}

func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		waited := make(chan error)
		go func() {
			_, err := r.Wait(context.Background(), func(s *ha.Status) bool { return s.Name == "b" })
			waited <- err
		}()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		st, err := r.Wait(ctx, func(*ha.Status) bool { return false })
		if !errors.Is(err, context.DeadlineExceeded) || st == nil {
			t.Errorf("%v, %v", st, err)
		}
		r.shutDown()
		if err := <-waited; !errors.Is(err, ha.ErrStopped) {
			t.Errorf("what never comes true: %v", err)
		}
		st, err = r.Wait(t.Context(), func(s *ha.Status) bool { return s.ShuttingDown })
		if err != nil || st.Reason.Rule != "shutdown.quit" {
			t.Errorf("the last status: %v, %v", st.Reason, err)
		}
	})
}

// A disturbance between two observations is noticed at once, and so is its end.
//
//evidence:c11
func TestDisturbance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{disturbed: make(chan postgres.Postmaster)}
		r := startNode(t, server, nil)
		r.waitUntilLeading()
		time.Sleep(time.Second)
		at := time.Now()
		server.setUnresponsive(true)
		server.disturbed <- postgres.Postmaster{PID: 4711, Start: 1}
		r.waitFor("the server does not answer", func(s *ha.Status) bool {
			return !s.Accepting && s.Reason.Rule == "leader.not-ready"
		})
		if took := time.Since(at); took != 0 {
			t.Errorf("it was looked at %v later", took)
		}
		server.setUnresponsive(false)
		r.waitUntilLeading()
		if took := r.Now().Sub(at); took > time.Second {
			t.Errorf("it counts as away for %v", took)
		}
		r.shutDown()
	})
}

func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		s := ha.DefaultSettings()
		s.TTL, s.LoopWait = 45*time.Second, 5*time.Second
		r.Reload(s)
		st := r.waitFor("authority over 45 s", func(s *ha.Status) bool { return s.Authority.TTL == 45*time.Second })
		if st.Settings.LoopWait != 5*time.Second || !st.Writable(r.Now()) {
			t.Errorf("%+v", st.Settings)
		}
		r.shutDown()
		for range 1000 {
			r.Reload(s) // does not block
		}
	})
}

func TestRunsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		for range 2 {
			if err := r.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "create a new one") {
				t.Errorf("Run again: %v", err)
			}
			r.stop()
			synctest.Wait()
		}
		r.shutDown()
	})
}

func TestContextThatHasEndedBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) { cfg.BootstrapConfig = nil })
		r.shutDown()
		if st := r.Status(); st.Reason.Rule != "shutdown.quit" || st.Leads(r.Now()) {
			t.Errorf("%+v", st.Reason)
		}
	})
}

// slowStopServer is a server whose stop, once it has been signalled, takes until release is closed.
type slowStopServer struct {
	*fakeServer
	signalled, release chan struct{}
	cancellable        bool // ends with its context all the same
	stopped            sync.Once
}

func newSlowStopServer() *slowStopServer {
	return &slowStopServer{fakeServer: &fakeServer{}, signalled: make(chan struct{}), release: make(chan struct{})}
}

func (s *slowStopServer) Run(
	ctx context.Context, t postgres.Task, phase func(postgres.Phase),
) (postgres.Outcome, error) {
	if t.Kind != postgres.TaskStop {
		return s.fakeServer.Run(ctx, t, phase)
	}
	phase(postgres.Phase{Name: postgres.PhaseSignalled})
	s.stopped.Do(func() { close(s.signalled) })
	if !s.cancellable {
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-s.release:
		return s.fakeServer.Run(ctx, t, phase)
	case <-ctx.Done():
		return postgres.Outcome{}, context.Cause(ctx)
	}
}

func TestShutdownWaitsForTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newSlowStopServer()
		r := startNode(t, server, nil)
		r.waitUntilLeading()
		r.stop()
		<-server.signalled
		r.stop() // a second time changes nothing
		time.Sleep(10 * time.Minute)
		select {
		case err := <-r.ended:
			t.Fatalf("the node ended over a running server: %v", err)
		default:
		}
		if st := r.Status(); !st.Leads(r.Now()) {
			t.Errorf("the leader key was not kept over a server that has not stopped: %s", st.Reason.Text)
		}
		close(server.release)
		r.shutDown()
	})
}

func TestShutdownTimeout(t *testing.T) {
	cases := map[string]bool{"the stop can be cancelled": true, "the stop cannot be cancelled": false}
	for name, cancellable := range cases {
		t.Run(name, inBubble(func(t *testing.T) {
			server := newSlowStopServer()
			server.cancellable = cancellable
			r := startNode(t, server, func(cfg *ha.Config) { cfg.ShutdownTimeout = time.Minute })
			r.waitUntilLeading()
			asked := r.Now()
			r.stop()
			err := <-r.ended
			took := r.Now().Sub(asked)
			isOnTime := took >= time.Minute && took <= time.Minute+5*time.Second
			if !errors.Is(err, ha.ErrShutdownTimeout) || !isOnTime {
				t.Errorf("after %v: %v", took, err)
			}
			if _, err := r.Submit(t.Context(), ha.Look{}); !errors.Is(err, ha.ErrStopped) {
				t.Errorf("Submit: %v", err)
			}
			close(server.release) // its end reaches nobody, and blocks nothing
		}))
	}
}

// A data directory of another cluster ends the node and leaves the server alone.
func TestFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{hasData: true, pid: 4711, primary: true}
		r := startNode(t, server, func(cfg *ha.Config) {
			if err := cfg.Store.SetInitialize(t.Context(), nil, "7000000000000000009"); err != nil {
				t.Fatal(err)
			}
		})
		err := <-r.ended
		isTyped := errors.Is(err, ha.ErrOtherCluster)
		if !isTyped || !strings.HasPrefix(err.Error(), "system ID mismatch") || server.pid != 4711 {
			t.Errorf("%v; pid %d", err, server.pid)
		}
	})
}

// A node's recorded events and requests can be replayed.
func TestRecordOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec, err := flight.Open(flight.Options{Keep: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		r := startNode(t, &fakeServer{exits: make(chan postgres.Exit)}, func(cfg *ha.Config) { cfg.Recorder = rec })
		r.waitUntilLeading()
		for range 500 {
			if _, err := r.Submit(t.Context(), ha.Look{}); err != nil {
				t.Fatal(err)
			}
		}
		r.shutDown()
		entries := rec.Entries()
		begins := slices.IndexFunc(entries[1:], func(e ha.RecordEntry) bool { return e.Start != nil })
		if len(entries) < 500 || entries[0].Start == nil || begins < 0 {
			t.Fatalf("%d entries, the second checkpoint after %d", len(entries), begins)
		}
		for _, d := range ha.Replay(entries) {
			t.Error(d)
		}
	})
}

// Each noteworthy change of decision is one line.
func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		time.Sleep(10 * time.Minute)
		r.shutDown()
		idle := 0
		for _, line := range r.log.lines {
			if strings.Contains(line, "the leader with the lock") {
				idle++
			}
		}
		if idle != 1 {
			t.Errorf("ten minutes of rest make %d lines:\n%s", idle, strings.Join(r.log.lines, "\n"))
		}
	})
}

// endlessAction is an action that takes no time, changes nothing, and may be asked for over and
// over.
type endlessAction struct{ ha.Reply }

// Rules that never come to rest are logged once for each such event, and the node continues (safety
// 14.4).
func TestOverrunIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		right := standardCheck("leader.idle")
		rules, err := ha.StandardRules().Replace("leader.idle", func(now time.Time, v *ha.View) ha.Verdict {
			if broken.Load() {
				return ha.Act("never content", endlessAction{})
			}
			return right(now, v)
		})
		if err != nil {
			t.Fatal(err)
		}
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) { cfg.Rules = rules })
		r.waitUntilLeading()
		broken.Store(true)
		first := r.waitFor("an overrun", func(s *ha.Status) bool { return s.Overruns > 0 }).Overruns
		time.Sleep(time.Second)
		if more := r.Status().Overruns - first; more < 9 || more > 30 { // ten pauses, and events of that second
			t.Errorf("%d overruns within a second", more)
		}
		broken.Store(false)
		time.Sleep(time.Second) // the last of them may happen in this moment
		r.waitUntilLeading()
		overruns := r.Status().Overruns
		r.shutDown()
		lines := 0
		for _, line := range r.log.lines {
			if strings.Contains(line, "endless chain of decisions") {
				lines++
				if !strings.Contains(line, "level=ERROR") || !strings.Contains(line, "leader.idle leader.idle") ||
					!strings.Contains(line, "event=ha.") {
					t.Errorf("the line says too little: %s", line)
				}
			}
		}
		if lines != overruns {
			t.Errorf("%d lines for %d overruns:\n%s", lines, overruns, strings.Join(r.log.lines, "\n"))
		}
	})
}

// standardCheck returns the check of a standard rule.
func standardCheck(id ha.RuleID) func(time.Time, *ha.View) ha.Verdict {
	for _, s := range ha.StandardRules().Sections {
		for _, r := range s.Rules {
			if r.ID == id {
				return r.Check
			}
		}
	}
	panic("no rule " + id)
}

func TestPortsOfAnotherNodeAreRefused(t *testing.T) {
	backend := memory.New(memory.Options{}).Backend()
	defer backend.Close()
	cfg := minimalConfig(dcs.NewClient(backend, dcs.Options{Scope: "main", Name: "b"}), ha.Always(ha.Settings{}))
	if _, err := ha.NewNode(cfg); err == nil || err.Error() != `Store was made for node "b", and this is node "a"` {
		t.Error(err)
	}
	log := &logBuffer{}
	cfg.Store = dcs.NewClient(backend, dcs.Options{Name: "a"})
	cfg.Logger = logqueue.Wrap(slog.New(slog.NewTextHandler(log, nil)))
	node, err := ha.NewNode(cfg)
	logqueue.Flush(cfg.Logger)
	if err != nil || !strings.Contains(strings.Join(log.lines, "\n"), `another cluster than the node" port=Store`) {
		t.Fatalf("%v, log: %s", err, log.lines)
	}
	s := node.Status().Settings
	if s.TTL != 30*time.Second || s.LoopWait != 10*time.Second || s.HandoverTimeout != 5*time.Second {
		t.Errorf("settings that a Parse forgot: %+v", s)
	}
}

func TestNewNodeSaysAllThatIsMissing(t *testing.T) {
	_, err := ha.NewNode(ha.Config{Store: (*dcs.Client)(nil)}) // as after an unchecked constructor error
	for _, want := range []string{
		"Name", "Scope", "Clock", "Store", "Postgres", "Peers", "Fence is nil: pass ha.Unfenced{}", "Parse",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not name %s", err, want)
		}
	}
	broken := errors.New("broken")
	failingParse := func([]byte) (ha.Settings, error) { return ha.Settings{}, broken }
	cfg := minimalConfig(dcs.NewClient(nil, dcs.Options{}), failingParse)
	if _, err := ha.NewNode(cfg); !errors.Is(err, broken) {
		t.Errorf("settings that cannot be had: %v", err)
	}
}

// recordingHooks collects the notifications.
type recordingHooks struct{ calls []string }

func (h *recordingHooks) Notify(n ha.Notification) {
	h.calls = append(h.calls, n.Command+" "+n.Action+" "+string(n.Role))
}

func TestHooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hooks := &recordingHooks{}
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) {
			s := ha.DefaultSettings()
			s.Postgres.Callbacks = map[string]string{"on_start": "up", "on_stop": "down", "on_role_change": "changed"}
			cfg.Hooks, cfg.Parse = hooks, ha.Always(s)
		})
		r.waitUntilLeading()
		time.Sleep(time.Hour)
		r.shutDown()
		if want := []string{"up on_start primary", "down on_stop primary"}; !slices.Equal(hooks.calls, want) {
			t.Errorf("%q, want %q", hooks.calls, want)
		}
	})
}

// A store that refuses at once is retried ten times a second, not in a busy loop.
func TestStoreThatRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refuses := errors.New("connection refused")
		var store *refusingStore
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) {
			store = &refusingStore{Store: cfg.Store}
			cfg.Store = store
		})
		r.waitUntilLeading()
		store.set(refuses)
		time.Sleep(10 * time.Second)
		if n := store.set(refuses); n > 150 {
			t.Errorf("a leader asks %d times in 10 s", n)
		}
		r.stop()
		began := r.Now()
		if err := <-r.ended; err != nil {
			t.Error(err)
		}
		n, took := store.set(nil), r.Now().Sub(began)
		if n > 20+int(took/(50*time.Millisecond)) {
			t.Errorf("a node that ends asks %d times in %s", n, took)
		}
	})
}

// refusingStore is a store that answers every request with an error, once it is set, and counts
// them.
type refusingStore struct {
	ha.Store
	mu    sync.Mutex
	err   error
	asked int
}

// set makes err the answer, and returns how many requests there were since the last call.
func (s *refusingStore) set(err error) (asked int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	asked, s.asked = s.asked, 0
	if s.err = err; err != nil {
		s.err = errors.Join(err, dcs.ErrUnavailable)
	}
	return asked
}

func (s *refusingStore) answer() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	return s.err
}

func (s *refusingStore) Load(ctx context.Context) (dcs.Cluster, error) {
	if err := s.answer(); err != nil {
		return dcs.Cluster{}, err
	}
	return s.Store.Load(ctx)
}

func (s *refusingStore) Renew(ctx context.Context, r dcs.Renew) (dcs.Held, error) {
	if err := s.answer(); err != nil {
		return dcs.Held{}, err
	}
	return s.Store.Renew(ctx, r)
}

func (s *refusingStore) Release(ctx context.Context, r dcs.Release) error {
	if err := s.answer(); err != nil {
		return err
	}
	return s.Store.Release(ctx, r)
}

func (s *refusingStore) KeepAlive(ctx context.Context, r dcs.KeepAlive) (dcs.Alive, error) {
	if err := s.answer(); err != nil {
		return dcs.Alive{}, err
	}
	return s.Store.KeepAlive(ctx, r)
}

func (s *refusingStore) PutMember(ctx context.Context, m dcs.MemberData) error {
	if err := s.answer(); err != nil {
		return err
	}
	return s.Store.PutMember(ctx, m)
}

// slowFence takes a moment to acknowledge.
type slowFence struct{ lost chan ha.FenceLoss }

func (slowFence) Arm(context.Context, ha.FenceOrder) error {
	time.Sleep(10 * time.Millisecond)
	return nil
}

func (slowFence) Disarm(context.Context, *postgres.Postmaster) error { return nil }
func (f slowFence) Lost() <-chan ha.FenceLoss                        { return f.lost }
func (slowFence) Describe() string                                   { return "slow" }

// stallingRecorder blocks the node for a while, once: at the first observation after its fence was
// lost.
type stallingRecorder struct{ lost, stalled bool }

func (s *stallingRecorder) Record(e ha.RecordEntry) {
	switch e.Event.(type) {
	case ha.FenceLost:
		s.lost = true
	case ha.Observed:
		if s.lost && !s.stalled {
			s.stalled = true
			time.Sleep(150 * time.Millisecond)
		}
	}
}

// A fence that acknowledges in time guards the server, even if the agent had no CPU when the 100 ms
// of safety 5.7 were over. The acknowledgement is handled before any decision.
func TestFenceAcknowledgementIsHandledFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fence, stall := slowFence{make(chan ha.FenceLoss)}, &stallingRecorder{}
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) { cfg.Fence, cfg.Recorder = fence, stall })
		r.waitUntilLeading()
		time.Sleep(time.Second)
		fence.lost <- ha.FenceLoss{Cause: "killed"}
		time.Sleep(5 * time.Millisecond)
		if _, err := r.Submit(t.Context(), ha.Look{}); err != nil { // waits before the acknowledgement
			t.Fatal(err)
		}
		if !stall.stalled {
			t.Fatal("the node was never kept from its work")
		}
		st := r.Status()
		if !st.Writable(r.Now()) || strings.Contains(strings.Join(r.log.lines, "\n"), "authority.unguarded") {
			t.Errorf("the server was stopped: %s", st.Reason.Text)
		}
		r.shutDown()
	})
}
