package shadow

import (
	"bytes"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/postgres"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A shadow is given nothing that could change anything. A method that is added here must only read.
func TestNothingToWriteWith(t *testing.T) {
	reads := map[reflect.Type][]string{
		reflect.TypeFor[Reader]():   {"Read", "Watch"},
		reflect.TypeFor[Poller]():   {"Await", "Poll"},
		reflect.TypeFor[Observer](): {"Lineage", "Observe"},
	}
	for port, want := range reads {
		var has []string
		for method := range port.Methods() {
			has = append(has, method.Name)
		}
		if !slices.Equal(has, want) {
			t.Errorf("%s has the methods %v, want %v", port, has, want)
		}
	}
	harmless := []reflect.Type{
		reflect.TypeFor[ha.Clock](), reflect.TypeFor[ha.Recorder](), reflect.TypeFor[ha.Parse](),
		reflect.TypeFor[*slog.Logger](), reflect.TypeFor[string](),
	}
	for f := range reflect.TypeFor[Config]().Fields() {
		if f := f; reads[f.Type] == nil && !slices.Contains(harmless, f.Type) {
			t.Errorf("Config.%s is a %s, of which it is not known that it only reads", f.Name, f.Type)
		}
	}
	for _, q := range []query{factsQuery, identityQuery, historyQuery} {
		word, _, _ := strings.Cut(string(q), " ")
		if !slices.Contains([]string{"SELECT", "IDENTIFY_SYSTEM", "TIMELINE_HISTORY"}, word) {
			t.Errorf("a server is asked: %s", q)
		}
	}
}

// fakeServer is a server whose state the test sets.
type fakeServer struct {
	mu  sync.Mutex
	obs postgres.Observation
}

func (l *fakeServer) Observe(context.Context) postgres.Observation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.obs
}

func (l *fakeServer) setRole(primary bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sql := &postgres.SQLFacts{
		InRecovery: !primary, Timeline: 1, Flush: 1000, Received: 1000, Replayed: 1000, ServerVersion: 150000,
	}
	if !primary {
		sql.Receiver = &postgres.Receiver{Status: "streaming", Timeline: 1, Host: "10.0.0.2", Port: 5432}
	}
	l.obs = postgres.Observation{
		DataDir:    postgres.DataDirReady,
		Control:    &postgres.Control{SystemID: systemID, Timeline: 1, State: postgres.ControlInProduction},
		Standby:    !primary,
		Postmaster: &postgres.Postmaster{PID: 1, Start: 1},
		SQL:        sql,
		Accepting:  postgres.AcceptingYes,
	}
}

func (*fakeServer) Lineage(context.Context, postgres.Upstream) (*postgres.Lineage, error) {
	return &postgres.Lineage{SystemID: systemID, Timeline: 1, LSN: 1000}, nil
}

const systemID = "7412345678901234567"

// silentPeers never respond.
type silentPeers struct{}

func (silentPeers) Poll(_ context.Context, members []dcs.Member) []ha.PeerAnswer {
	return make([]ha.PeerAnswer, len(members))
}

func (silentPeers) Await(ctx context.Context, _ dcs.Member, _ postgres.LSN) (ha.PeerAnswer, error) {
	<-ctx.Done()
	return ha.PeerAnswer{}, ctx.Err()
}

// logBuffer collects a shadow's log, for a test that waits for a line.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
	more chan struct{}
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case l.more <- struct{}{}:
	default:
	}
	return l.text.Write(b)
}

func (l *logBuffer) wait(t *testing.T, text string) {
	t.Helper()
	for late := time.After(time.Minute); ; {
		l.mu.Lock()
		all := l.text.String()
		l.mu.Unlock()
		if strings.Contains(all, text) {
			return
		}
		select {
		case <-l.more:
		case <-late:
			t.Fatalf("the log never says %q:\n%s", text, all)
		}
	}
}

// The agent is Patroni. When its leader disappears, the shadow would take over, and it follows once
// the agent has done so. Only the test writes to the store.
func TestShadow(t *testing.T) {
	store := memory.New(memory.Options{}).Backend()
	defer store.Close()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	sessions := map[string]dcs.Session{}
	for _, name := range []string{"a", "b"} {
		s, err := store.OpenSession(ctx, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		sessions[name] = s
	}
	put := func(key, value, of string) {
		t.Helper()
		w := dcs.Write{Key: "/service/demo/" + key, Value: []byte(value), Delete: value == ""}
		if s := sessions[of]; s != nil {
			w.Session = s
		}
		if _, err := store.Apply(ctx, dcs.Txn{Do: []dcs.Write{w}}); err != nil {
			t.Fatal(err)
		}
	}
	put("initialize", systemID, "")
	put("config", `{"ttl":30,"loop_wait":1,"retry_timeout":3}`, "")
	put("status", `{"optime":1000}`, "")
	put("members/a", `{"conn_url":"postgres://10.0.0.1:5432/postgres","api_url":"http://10.0.0.1:8008/patroni",`+
		`"state":"running","role":"replica","version":"4.0.4"}`, "a")
	put("members/b", `{"conn_url":"postgres://10.0.0.2:5432/postgres","api_url":"http://10.0.0.2:8008/patroni",`+
		`"state":"running","role":"primary","version":"4.0.4"}`, "b")
	put("leader", "b", "b")

	clock, err := bootclock.New()
	if err != nil {
		t.Fatal(err)
	}
	server, out := &fakeServer{}, &logBuffer{more: make(chan struct{}, 1)}
	server.setRole(false)
	ended := make(chan error, 1)
	go func() {
		ended <- Run(ctx, Config{
			Name:    "a",
			Scope:   "demo",
			ConnURL: "postgres://10.0.0.1:5432/postgres",
			APIURL:  "http://10.0.0.1:8008/patroni",
			Store:   store,
			Members: silentPeers{},
			Server:  server,
			Clock:   clock,
			Parse:   func(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) },
			Logger:  slog.New(slog.NewTextHandler(out, nil)),
		})
	}()
	out.wait(t, "a secondary, and following a leader (b)")
	put("members/b", "", "")
	put("leader", "", "")
	out.wait(t, "shadow: would acquire the leader key")
	put("leader", "a", "a")
	out.wait(t, "shadow: would promote the server")
	server.setRole(true)
	out.wait(t, "I am (a), the leader with the lock")

	before, err := store.Read(ctx, "/")
	if err != nil {
		t.Fatal(err)
	}
	end()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if log := out.text.String(); strings.Contains(log, "unfenced") {
		t.Errorf("the shadow warns of an option that nobody gave:\n%s", log)
	}
	after, err := store.Read(t.Context(), "/")
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(before, after); d != "" {
		t.Errorf("its end has changed the store: %s", d)
	}
	var keys []string
	for _, e := range after.Entries {
		keys = append(keys, strings.TrimPrefix(e.Key, "/service/demo/"))
	}
	if want := []string{"config", "initialize", "leader", "members/a", "status"}; !slices.Equal(keys, want) {
		t.Errorf("the store has %v, want %v", keys, want)
	}
}
