package instance

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestCrashWithOrphans kills only the postmaster. A backend in a loop keeps committing until the
// next start kills it.
//
//evidence:c8
func TestCrashWithOrphans(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate, Leftovers: true})
	if err == nil {
		t.Fatal("a sweep of leftovers has stopped a running server")
	}
	n.sql("CREATE TABLE public.work (n int)")
	ctx, cancel := testContext()
	defer cancel()
	conn, err := n.localConn.Connect(ctx, session.NoTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer sqlresult.Close(conn)
	busy := make(chan error, 1)
	go func() {
		busy <- conn.Exec(ctx, "DO $$ BEGIN LOOP INSERT INTO public.work VALUES (1); COMMIT; END LOOP; END $$")
	}()
	n.eventually("rows", func(postgres.Observation) bool {
		return n.sql("SELECT count(*) > 10 FROM public.work") == "t"
	})
	r := n.server.Running()
	if err := unix.Kill(r.ID.PID, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	exit := n.awaitExit()
	if exit.Postmaster != r.ID || exit.Status != "signal: killed" {
		t.Errorf("exit %+v", exit)
	}
	if left, err := n.server.Orphans(); err != nil || len(left) == 0 {
		t.Fatal("the crash left no orphans: this test proves nothing")
	}
	if o := n.observe(); o.Postmaster != nil || o.SQL != nil || o.Control.State != postgres.ControlInProduction {
		t.Errorf("after the crash: %+v", o)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Slots: []string{"b"}})
	if err := <-busy; err == nil {
		t.Error("the orphan's client was told success")
	}
	o := n.observe()
	if o.SQL == nil || o.SQL.InRecovery || o.SQL.Timeline != 1 || len(o.SQL.Slots) != 1 {
		t.Errorf("after the restart: %+v %+v", o, o.SQL)
	}
	if got := n.sql("SELECT count(*) > 10 FROM public.work"); got != "t" {
		t.Error("committed rows are gone")
	}
}

// TestBackendIsKilled: the postmaster survives and reinitializes. The only immediate sign of that
// is the end of the agent's own session.
//
//evidence:c11
func TestBackendIsKilled(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.observe() // from now on there is a session
	was := n.server.Running().ID
	pid, err := strconv.Atoi(n.busyBackend())
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	select {
	case p := <-n.Disturbed():
		if p != was {
			t.Errorf("told of the server of postmaster %+v, want %+v", p, was)
		}
	case <-time.After(testTimeout):
		t.Fatal("nothing was told")
	}
	o := n.eventually("to be answered again", func(o postgres.Observation) bool { return o.SQL != nil })
	if *o.Postmaster != was {
		t.Errorf("postmaster %+v, want %+v", *o.Postmaster, was)
	}

	// A session that the agent closes itself is not reported.
	own := n.sql(
		"SELECT pid FROM pg_stat_activity WHERE application_name = '" + session.Heartbeat +
			"' AND pid <> pg_backend_pid()",
	)
	n.observer.Close()
	for line := range strings.SplitSeq(own, "\n") { // a short session of that name may still be ending
		if pid, err = strconv.Atoi(line); err != nil {
			t.Fatalf("our sessions: %q", own)
		}
		for h, err := proc.Open(pid); err == nil; h, err = proc.Open(pid) {
			_ = h.Wait(t.Context())
			h.Close()
		}
	}
	select {
	case <-n.Disturbed():
		t.Error("the end of a session that was given up was told")
	default:
	}
}

// busyBackend is the process id of a backend that serves a client until the end of the test.
func (n *node) busyBackend() string {
	n.t.Helper()
	ctx, cancel := testContext()
	defer cancel()
	conn, err := n.localConn.Connect(ctx, session.NoTimeout)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { sqlresult.Close(conn) })
	rows, err := conn.Query(ctx, "SELECT pg_backend_pid()")
	if err != nil {
		n.t.Fatal(err)
	}
	return *rows[0][0]
}

//tier:core
func TestKillEndsEverything(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	if err := n.Kill("test"); err != nil {
		t.Fatal(err)
	}
	if left, err := n.server.Orphans(); err != nil || len(left) != 0 {
		t.Errorf("left: %s", proc.Describe(left))
	}
	n.awaitExit()
	if err := n.Kill("nothing runs"); err != nil {
		t.Errorf("second Kill: %v", err)
	}
	out := n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	if out.Clean {
		t.Error("a killed server counts as clean")
	}
}

//tier:core
func TestAdoption(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	a := newPrimary(t, cfg)
	b := standbyOf(t, a, "b")
	_, err := New(cfg)
	wantError(t, err, "two agents", "another agent manages")
	was := *b.observe().Postmaster
	b.detach() // the agent dies, the server keeps running

	again := newNode(t, b.cfg)
	o := again.observe()
	if o.Postmaster == nil || *o.Postmaster != was || o.SQL == nil || !o.SQL.InRecovery {
		t.Fatalf("not adopted: %+v", o)
	}
	before, err := os.ReadFile(again.conf.Path(".conf"))
	if err != nil {
		t.Fatal(err)
	}
	if err := again.Configure(t.Context(), again.settings()); err != nil {
		t.Fatal(err)
	}
	after, _ := os.ReadFile(again.conf.Path(".conf"))
	if string(before) != string(after) {
		t.Errorf("a restarted agent changed the configuration from\n%s\nto\n%s", before, after)
	}
	again.mustRun(postgres.Task{Kind: postgres.TaskStop})
	if exit := again.awaitExit(); exit.Postmaster != was {
		t.Errorf("exit %+v of an adopted postmaster, want %+v", exit, was)
	}
}

// TestReusedPID: after a reboot another program may have the pid that postmaster.pid names.
func TestReusedPID(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	raw, err := os.ReadFile(n.server.PidFilePath())
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Kill("test"); err != nil {
		t.Fatal(err)
	}
	n.awaitExit()
	_, rest, _ := strings.Cut(string(raw), "\n")
	mustWrite(t, n.server.PidFilePath(), strconv.Itoa(os.Getpid())+"\n"+rest)
	if o := n.observe(); o.Postmaster != nil {
		t.Fatalf("took this test for a postmaster: %+v", o.Postmaster)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
}

//evidence:c8
func TestStartFailures(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	n := newPrimary(t, cfg)
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	wantError(t, err, "is already running")
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.awaitExit()

	t.Run("port in use", func(t *testing.T) {
		l, err := net.Listen("tcp4", "127.0.0.1:"+strconv.Itoa(cfg.Port))
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		_, err = n.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		wantError(t, err, "port "+strconv.Itoa(cfg.Port)+" is in use by another program", "exit status 1")
		n.awaitExit()
	})
	t.Run("wrong setting", func(t *testing.T) {
		s := n.settings()
		defer n.conf.Set(s)
		changed := n.settings()
		changed.Parameters = map[string]string{"ssl": "on", "ssl_cert_file": "missing.crt"}
		n.conf.Set(changed)
		_, err := n.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		wantError(t, err, "missing.crt", "hint")
		select {
		case <-n.server.Exits():
		case <-time.After(testTimeout):
			t.Error("no exit was told")
		}
	})
	t.Run("logging collector", func(t *testing.T) {
		s := n.settings()
		defer n.conf.Set(s)
		changed := n.settings()
		changed.Parameters = map[string]string{"logging_collector": "on", "shared_preload_libraries": "no_such_library"}
		n.conf.Set(changed)
		_, err := n.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		wantError(t, err, "no_such_library")
		n.awaitExit()
	})
	t.Run("cancelled", func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		_, err := n.Run(ctx, postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}, func(p postgres.Phase) {
			if p.Name == postgres.PhaseStarting {
				cancel(errStopped)
			}
		})
		if err != nil { // it may have been faster
			wantError(t, err, errStopped.Error())
			if o := n.observe(); o.Postmaster != nil {
				t.Errorf("still there: %+v", o)
			}
		}
	})
}

// TestStopEscalatesAtDeadline freezes the server. A fast shutdown cannot end it, but the deadline
// does.
//
//evidence:risk8
//tier:core
func TestStopEscalatesAtDeadline(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	pid := n.server.Running().ID.PID
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	o := n.Observe(ctx)
	if o.Postmaster == nil || o.SQL != nil || o.SQLError == "" {
		t.Errorf("a hung server: %+v", o)
	}
	ctx, cancel = context.WithTimeout(t.Context(), 600*time.Millisecond)
	defer cancel()
	out, err := n.Run(ctx, postgres.Task{Kind: postgres.TaskStop}, nil)
	if err != nil || out.Clean {
		t.Errorf("outcome %+v, error %v", out, err)
	}
	if exit := n.awaitExit(); exit.Status != "signal: killed" {
		t.Errorf("exit %+v", exit)
	}
}

func TestBusy(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	err := error(nil)
	changed := n.settings()
	changed.BeforeStop = "sh -c true"
	n.conf.Set(changed)
	n.taskMu.Lock()
	_, err = n.tryRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	n.taskMu.Unlock()
	wantError(t, err, ErrBusy.Error())
}

//tier:core
func TestConfigure(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	s := n.settings()
	s.Parameters = map[string]string{
		"unix_socket_directories": s.Parameters["unix_socket_directories"], "fsync": "off", "shared_buffers": "17MB",
		"work_mem": "5MB", "log_line_prefix": `it's \p`,
	}
	s.Controlled = map[string]string{"max_connections": "33", "wal_level": "replica", "wal_log_hints": "on"}
	s.HBA = append([]string{"local all nobody reject"}, s.HBA...)
	if err := n.Configure(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if got := n.sql("SELECT current_setting('work_mem'), current_setting('log_line_prefix')"); got != `5MB|it's \p` {
		t.Errorf("settings: %s", got)
	}
	if got := n.sql("SELECT count(*) FROM pg_hba_file_rules WHERE 'nobody' = ANY (user_name)"); got != "1" {
		t.Errorf("rules: %s", got)
	}
	o := n.observe()
	if o.PendingRestart["max_connections"] != [2]string{"30", "33"} || o.PendingRestart["shared_buffers"][1] != "17MB" {
		t.Errorf("pending: %v", o.PendingRestart)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	if o := n.observe(); len(o.PendingRestart) != 0 {
		t.Errorf("pending after a restart: %v", o.PendingRestart)
	}
	if got := n.sql("SELECT current_setting('max_connections')"); got != "33" {
		t.Errorf("max_connections %s", got)
	}
	if !disk.SurelyExists(filepath.Join(n.cfg.DataDir, "pg_hba.conf.backup")) {
		t.Error("no backup of pg_hba.conf")
	}
}

// TestMajors runs the life of a pair on each installed major.
func TestMajors(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cfg := testConfig(t, binDir, "a")
		cfg.Settings.KeepDiverged = 1 << 30
		a := newPrimary(t, cfg)
		b := standbyOf(t, a, "b")
		end := stopUnderLoad(t, a)
		b.eventually("the end of the WAL", func(o postgres.Observation) bool {
			return o.SQL != nil && o.SQL.Position().LSN >= end
		})
		b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
		b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
		leader := a.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()}).Lineage
		a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}) // diverges
		a.sql("CREATE TABLE public.lost (n int)")
		a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream(), Lineage: leader})
		checkDiscardedWALReport(t, a)
		a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
		a.eventually("streaming on timeline 2", streamsOn(2))
	})
}

// checkDiscardedWALReport checks the report on the WAL that a rewind discarded. It must name the
// transaction and a command that shows it.
func checkDiscardedWALReport(t *testing.T, n *node) {
	t.Helper()
	reports, err := filepath.Glob(n.cfg.DataDir + ".diverged/timeline-1-from-*/report.txt")
	if err != nil || len(reports) != 1 {
		t.Fatalf("reports %q, %v", reports, err)
	}
	text, err := os.ReadFile(reports[0])
	if err != nil {
		t.Fatal(err)
	}
	_, command, _ := strings.Cut(string(text), "pg_waldump ")
	command, _, _ = strings.Cut(command, "\n")
	// pg_waldump fails at the end of the WAL.
	out, _ := exec.Command(filepath.Join(n.cfg.BinDir, "pg_waldump"), strings.Fields(command)...).CombinedOutput()
	if !strings.Contains(string(text), "transactions: 1 committed, from 20") ||
		strings.Count(string(out), "desc: COMMIT") != 1 {
		t.Errorf("%s\n%s", text, out)
	}
}

// An agent that is out of file descriptors can observe nothing. That does not prove that the server
// or its orphans are gone.
func TestObserveWithoutFileDescriptors(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServerAlone(t), "a"))
	n.observe() // so that the connection is there
	want := n.server.Running().ID
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 0, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	o := n.Observe(ctx)
	_, blind := n.server.Orphans()
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if o.Postmaster == nil || *o.Postmaster != want {
		t.Errorf("the postmaster %+v is taken for gone: %+v", want, o)
	}
	if blind == nil {
		t.Error("a sweep that sees nothing passes for a finished one")
	}
	n.eventually("to see again", func(o postgres.Observation) bool { return o.Postmaster != nil })
}

// TestExitReportsCause: the folder of a new tablespace is missing on the standby. The server exits
// each time after it has admitted clients, and the exit reports why.
func TestExitReportsCause(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow})
	b.eventually("no receiver", func(o postgres.Observation) bool { return o.SQL != nil && o.SQL.Receiver == nil })
	place := filepath.Join(t.TempDir(), "space")
	mustWrite(t, place+"/x", "")
	if err := os.Remove(place + "/x"); err != nil {
		t.Fatal(err)
	}
	a.sql("CREATE TABLESPACE s LOCATION '" + place + "'")
	if err := os.Rename(place, place+".a"); err != nil {
		t.Fatal(err)
	}
	_, _ = b.tryRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: a.upstream()}) // it may end before it answers
	e := b.awaitExit()
	if !strings.Contains(e.Problem, `"`+place+`" does not exist`) ||
		!strings.Contains(e.Problem, "create that directory") {
		t.Errorf("exit: %+v", e)
	}
	mustWrite(t, place+"/x", "")
	if err := os.Remove(place + "/x"); err != nil {
		t.Fatal(err)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.awaitStreaming()
	b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	if e := b.awaitExit(); e.Problem != "" {
		t.Errorf("told to end: %+v", e)
	}
}

// TestOtherLanguage: hints match English messages. After a failed start the server is started with
// English messages, and gets its configured language back once it runs.
func TestOtherLanguage(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["lc_messages"] = "C.UTF-8" // stands for any language: not every machine has another
	n := newPrimary(t, cfg)
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.awaitExit()
	l, err := net.Listen("tcp4", "127.0.0.1:"+strconv.Itoa(cfg.Port))
	if err != nil {
		t.Fatal(err)
	}
	_, err = n.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	wantError(t, err, "port")
	_, err = n.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	wantError(t, err, "port")
	if conf, _ := os.ReadFile(n.conf.Path(".conf")); !strings.Contains(string(conf), "\nlc_messages = 'C'\n") {
		t.Errorf("the second start has no English messages:\n%s", conf)
	}
	_ = l.Close()
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	n.eventually("its own language", func(postgres.Observation) bool {
		return n.sql("SELECT reset_val FROM pg_settings WHERE name = 'lc_messages'") == "C.UTF-8" ||
			n.sql("SELECT setting FROM pg_file_settings WHERE name = 'lc_messages' AND applied") == "C.UTF-8"
	})
}
