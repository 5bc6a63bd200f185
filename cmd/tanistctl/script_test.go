package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/postgres"
)

var rewrite = flag.Bool("rewrite", false, "update the expected output in the scripts")

// The scripts in testdata/script run the tool in this process, on a store in memory and members
// that answer as the script says. Commands of their own (a VALUE or BODY may be @FILE):
//
//	put [-session] KEY VALUE              write a key of cluster demo
//	get KEY                               print a key
//	lose request|reply                    lose that part of the next write to the store
//	member NAME [FIELD=JSON]...           start a member and write its key
//	answer NAME METHOD PATH CODE [BODY]   what it answers
//	then NAME METHOD PATH CODE [BODY]     what it answers after that, once it was asked
//	writes NAME KEY VALUE                 what it puts into the store when it gets a PATCH
//	received NAME                         print what it was asked
//	reply LINE...                         what is typed at the prompts of the next run
//	tanistctl ARGS...                     run the tool, whatever its exit code
//	code N                                the exit code of the last run
//
//evidence:partition etcd_recover
//evidence:wrong-setting removemember
func TestScripts(t *testing.T) {
	type command func(w *scriptEnv, ts *testscript.TestScript, args []string)
	in := func(f command) func(*testscript.TestScript, bool, []string) {
		return func(ts *testscript.TestScript, neg bool, args []string) {
			if neg {
				ts.Fatalf("! is not supported: check the exit code with code")
			}
			f(ts.Value(scriptEnvKey{}).(*scriptEnv), ts, args)
		}
	}
	testscript.Run(t, testscript.Params{
		Dir:           "testdata/script",
		UpdateScripts: *rewrite, // flag -rewrite
		Setup: func(env *testscript.Env) error {
			w := newScriptEnv()
			env.Defer(w.close)
			env.Values[scriptEnvKey{}] = w
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"put":       in((*scriptEnv).putKey),
			"get":       in((*scriptEnv).getKey),
			"lose":      in((*scriptEnv).loseNextWrite),
			"member":    in((*scriptEnv).startMember),
			"answer":    in((*scriptEnv).setResponse),
			"then":      in((*scriptEnv).appendResponse),
			"writes":    in((*scriptEnv).setWrite),
			"received":  in((*scriptEnv).printRequests),
			"reply":     in((*scriptEnv).setInput),
			"tanistctl": in((*scriptEnv).run),
			"code":      in((*scriptEnv).checkExitCode),
		},
	})
}

type scriptEnvKey struct{}

// prefix is where cluster demo lives in the store.
const prefix = "/service/demo/"

// scriptEnv holds the store, the members and the terminal of one script.
type scriptEnv struct {
	backend  *memory.Backend
	members  map[string]*fakeMember
	typed    string
	exitCode int
}

// fakeMember is a member's REST API with scripted responses.
type fakeMember struct {
	*httptest.Server
	mu        sync.Mutex
	responses map[string][]fakeResponse // by "METHOD /path"; the last one stays
	requests  []string
	onPatch   func()
}

type fakeResponse struct {
	code int
	body string
}

func newScriptEnv() *scriptEnv {
	return &scriptEnv{backend: memory.New(memory.Options{}).Backend(), members: map[string]*fakeMember{}}
}

func (w *scriptEnv) close() {
	for _, m := range w.members {
		m.Close()
	}
	w.backend.Close()
}

func argOrFile(ts *testscript.TestScript, arg string) string {
	if name, ok := strings.CutPrefix(arg, "@"); ok {
		return strings.TrimRight(ts.ReadFile(name), "\n")
	}
	return arg
}

func (w *scriptEnv) write(ts *testscript.TestScript, key, value string, session bool) {
	ctx := context.Background()
	put := dcs.Write{Key: prefix + key, Value: []byte(value)}
	if session {
		s, err := w.backend.OpenSession(ctx, time.Hour)
		ts.Check(err)
		put.Session = s
	}
	_, err := w.backend.Apply(ctx, dcs.Txn{Do: []dcs.Write{put}})
	ts.Check(err)
}

func (w *scriptEnv) putKey(ts *testscript.TestScript, args []string) {
	session := len(args) > 0 && args[0] == "-session"
	if session {
		args = args[1:]
	}
	if len(args) != 2 {
		ts.Fatalf("usage: put [-session] KEY VALUE")
	}
	w.write(ts, args[0], argOrFile(ts, args[1]), session)
}

func (w *scriptEnv) getKey(ts *testscript.TestScript, args []string) {
	snap, err := w.backend.Read(context.Background(), prefix+args[0])
	ts.Check(err)
	for _, e := range snap.Entries {
		fmt.Fprintln(ts.Stdout(), string(e.Value))
	}
}

func (w *scriptEnv) loseNextWrite(ts *testscript.TestScript, args []string) {
	fate, ok := map[string]memory.Fate{"request": memory.RequestLost, "reply": memory.ReplyLost}[args[0]]
	if !ok {
		ts.Fatalf("usage: lose request|reply")
	}
	w.backend.Inject(func(op memory.Op) (next memory.Fate) {
		if op.Kind == "apply" {
			next, fate = fate, memory.Served
		}
		return next
	})
}

func (w *scriptEnv) startMember(ts *testscript.TestScript, args []string) {
	m := &fakeMember{responses: map[string][]fakeResponse{}}
	m.Server = httptest.NewServer(m)
	name := args[0]
	w.members[name] = m
	fields := []string{
		`"conn_url":"postgres://10.1.0.` + strings.TrimLeft(name, "abcdefghijklmnopqrstuvwxyz") + `:5432/postgres"`,
		`"api_url":"` + m.URL + `/patroni"`, `"version":"4.1.4"`, `"tanist":"0.1.0"`,
	}
	for _, f := range args[1:] {
		key, v, _ := strings.Cut(f, "=")
		fields = append(fields, strconv.Quote(key)+":"+v)
	}
	w.write(ts, "members/"+name, "{"+strings.Join(fields, ",")+"}", true)
}

// ServeHTTP sends the scripted response, or 501 if there is none.
func (m *fakeMember) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a failed read shows as an empty body
	m.mu.Lock()
	if r.URL.Path != "/health" { // it precedes each command, and asks who is there
		m.requests = append(m.requests, strings.TrimRight(fmt.Sprintf("%s %s %s", r.Method, r.URL, body), " "))
	}
	a := fakeResponse{http.StatusNotImplemented, "Server does not support this operation"}
	what := r.Method + " " + r.URL.Path
	if all := m.responses[what]; len(all) > 0 {
		a = all[0]
		m.responses[what] = all[min(1, len(all)-1):]
	}
	if r.Method == http.MethodPatch && m.onPatch != nil {
		m.onPatch()
	}
	m.mu.Unlock()
	w.WriteHeader(a.code)
	fmt.Fprint(w, a.body)
}

func (w *scriptEnv) setResponse(ts *testscript.TestScript, args []string) {
	if m := w.members[args[0]]; m != nil && len(args) > 2 {
		m.mu.Lock()
		delete(m.responses, args[1]+" "+args[2])
		m.mu.Unlock()
	}
	w.appendResponse(ts, args)
}

func (w *scriptEnv) appendResponse(ts *testscript.TestScript, args []string) {
	if len(args) < 4 {
		ts.Fatalf("usage: answer or then NAME METHOD PATH CODE [BODY]")
	}
	code, err := strconv.Atoi(args[3])
	ts.Check(err)
	a := fakeResponse{code: code}
	if len(args) > 4 {
		a.body = argOrFile(ts, args[4])
	}
	m := w.members[args[0]]
	m.mu.Lock()
	defer m.mu.Unlock()
	m.responses[args[1]+" "+args[2]] = append(m.responses[args[1]+" "+args[2]], a)
}

func (w *scriptEnv) setWrite(ts *testscript.TestScript, args []string) {
	m := w.members[args[0]]
	m.mu.Lock()
	defer m.mu.Unlock()
	m.onPatch = func() { w.write(ts, args[1], args[2], false) }
}

func (w *scriptEnv) printRequests(ts *testscript.TestScript, args []string) {
	m := w.members[args[0]]
	m.mu.Lock()
	defer m.mu.Unlock()
	fmt.Fprintln(ts.Stdout(), strings.Join(m.requests, "\n"))
}

func (w *scriptEnv) setInput(_ *testscript.TestScript, args []string) {
	w.typed = strings.Join(args, "\n") + "\n"
}

func (w *scriptEnv) checkExitCode(ts *testscript.TestScript, args []string) {
	if got := strconv.Itoa(w.exitCode); got != args[0] {
		ts.Fatalf("exit code %s, want %s", got, args[0])
	}
}

// fakeSQL echoes the login and the statement, and rejects the word WRONG. The server at 10.1.0.3 is
// not a standby.
func fakeSQL(_ context.Context, to postgres.Conninfo, inRecovery, sql string) (queryResult, bool, error) {
	switch {
	case inRecovery == "t" && to["host"] == "10.1.0.3":
		return queryResult{}, false, errors.New("its server does not have the role that the DCS shows")
	case strings.Contains(sql, "WRONG"):
		return queryResult{}, true, &postgres.ServerError{Severity: "ERROR", Code: "42601", Message: "syntax error"}
	}
	return queryResult{
		columns: []string{"login", "n", "yes", "nothing", "sql"},
		rows:    [][]any{{to.Format(), json.Number("1.50"), true, nil, strings.TrimSpace(sql)}},
	}, true, nil
}

// memoryStore is the store of a script, as the tool sees it.
type memoryStore struct{ dcs.Backend }

func (memoryStore) Close() error { return nil }

func (w *scriptEnv) run(ts *testscript.TestScript, args []string) {
	a := &app{
		in: bufio.NewReader(strings.NewReader(w.typed)), out: ts.Stdout(), err: ts.Stderr(),
		environ: []string{
			"HOME=" + ts.Getenv("WORK"),
			"TMPDIR=" + ts.Getenv("WORK"),
			"DCS_URL=etcd3://store",
			"PATRONI_SCOPE=" + ts.Getenv("SCOPE"),
		},
		now: func() time.Time { return time.Date(2026, 8, 1, 2, 3, 4, 567_891_234, time.FixedZone("", 9*3600)) },
		connect: func(context.Context, *config.Config) (dcs.Backend, error) {
			return memoryStore{w.backend}, nil
		},
		sql:            fakeSQL,
		changeTimeout:  time.Millisecond,
		installedGlobs: []string{ts.MkAbs("etc/*.yml")},
	}
	if ts.Getenv("STORE") == "none" {
		a.environ = slices.DeleteFunc(a.environ, func(v string) bool { return strings.HasPrefix(v, "DCS_URL") })
	}
	if editor := ts.Getenv("EDITOR"); editor != "" {
		a.environ = append(a.environ, "EDITOR="+editor)
	}
	if file := ts.Getenv("CONFIG"); file != "" {
		a.environ = append(a.environ, "PATRONICTL_CONFIG_FILE="+ts.MkAbs(file))
	}
	w.typed = ""
	w.exitCode = a.run(context.Background(), args)
}
