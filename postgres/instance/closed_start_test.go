package instance

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// TestCrashedPrimaryComesBackClosed: standbys get its WAL before any client can read the data.
//
//tier:core
func TestCrashedPrimaryComesBackClosed(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.BootstrapUsers = []User{{Name: "client", Password: "client"}}
	n := newPrimary(t, cfg)
	standby := standbyOf(t, n, "b")
	files := func() [2]string {
		hba, _ := os.ReadFile(n.conf.HBAPath())
		ident, _ := os.ReadFile(n.cfg.DataDir + "/pg_ident.conf")
		return [2]string{string(hba), string(ident)}
	}
	before := files()
	crash := func() {
		t.Helper()
		if err := unix.Kill(n.server.Running().ID.PID, unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		n.awaitExit()
	}
	login := func() string {
		ctx, cancel := testContext()
		defer cancel()
		conn, err := n.cfg.Connector.Connect(ctx, postgres.ConnectParams{
			Conninfo: session.Role{Username: "client", Password: "client"}.Conninfo("127.0.0.1", cfg.Port, "postgres"),
		})
		if err == nil {
			sqlresult.Close(conn)
		}
		return sqlresult.Code(err)
	}

	crash()
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: true})
	if o := n.observe(); !o.Held || o.Closed || o.SQL == nil || o.SQL.InRecovery {
		t.Fatalf("after the start: %+v %+v", o, o.SQL)
	}
	if code := login(); code != postgres.CodeInvalidAuth {
		t.Errorf("a client at the closed server: %q", code)
	}
	standby.awaitStreaming()
	n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	if code := login(); code != "" || n.observe().Held {
		t.Errorf("a client at the open server: %q", code)
	}
	if files() != before {
		t.Errorf("the access rules were %q and are %q", before, files())
	}

	crash()
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: true})
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if code := login(); code != "" || n.observe().Held {
		t.Errorf("a client at a server that was closed and is a standby now: %q", code)
	}

	for _, next := range []postgres.TaskKind{postgres.TaskFollow, postgres.TaskPromote} {
		n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
		n.mustRun(postgres.Task{Kind: postgres.TaskStart, Closed: true})
		if code := login(); code != postgres.CodeInvalidAuth {
			t.Errorf("a client at the closed standby: %q", code)
		}
		n.mustRun(postgres.Task{Kind: next})
		if stays := next == postgres.TaskPromote; n.observe().Held != stays || (login() != "") != stays {
			t.Errorf("after %s: closed %v, a client gets %q", next, n.observe().Held, login())
		}
	}
}

// TestTypoInHBADoesNotKeepTheServerClosed: it opens with the lines that it has last accepted,
// whether or not a running server has seen the typo.
func TestTypoInHBADoesNotKeepTheServerClosed(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	accepted, _ := os.ReadFile(n.conf.HBAPath())
	good := n.settings()
	for address, isSeen := range map[string]bool{"10.0.1.5": true, "10.0.1.6": false} {
		typo := good
		typo.HBA = append(slices.Clone(good.HBA), "host all report "+address+" scram-sha-256")
		if isSeen {
			n.configure(typo)
		}
		n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		n.conf.Set(typo)
		n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: true})
		n.eventually("it answers", func(o postgres.Observation) bool { return o.SQL != nil })
		n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
		if now, _ := os.ReadFile(n.conf.HBAPath()); n.observe().Held || string(now) != string(accepted) {
			t.Errorf("%s: held is %t, and the rules are:\n%s", address, n.observe().Held, now)
		}
		if left, _ := filepath.Glob(n.conf.HBAPath() + ".accepted"); len(left) > 0 {
			t.Errorf("%s: %v is left", address, left)
		}
	}

	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	mustWrite(t, n.cfg.DataDir+".started", "") // as after a power failure
	good.HBA = append(slices.Clone(good.HBA), "host all report 10.0.1.7 scram-sha-256")
	n.conf.Set(good)
	if _, err := n.tryRun(postgres.Task{Kind: postgres.TaskStart}); err == nil {
		t.Fatal("the server has started with the typo")
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if now, _ := os.ReadFile(n.conf.HBAPath()); string(now) != string(accepted) {
		t.Errorf("after a failed start the rules are:\n%s", now)
	}
}

// TestAcceptedHBAOutlastsARewind: neither the source's lines nor those of the last start return.
func TestAcceptedHBAOutlastsARewind(t *testing.T) {
	tier.NeedAll(t)
	for name, isSeen := range map[string]bool{"a reload has rejected the typo": true, "the typo is unchecked": false} {
		t.Run(name, func(t *testing.T) {
			a := newPrimary(t, testConfig(t, needServer(t), "a"))
			b := standbyOf(t, a, "b")
			b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
			b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
			s := a.settings()
			s.HBA = append(slices.Clone(s.HBA), "host all report 10.0.1.0/24 scram-sha-256")
			a.configure(s)
			accepted, _ := os.ReadFile(a.conf.HBAPath())
			if s.HBA = append(slices.Clone(s.HBA), "host all report 10.0.2.5 scram-sha-256"); isSeen {
				a.configure(s)
			}
			a.mustRun(postgres.Task{Kind: postgres.TaskStop})
			a.conf.Set(s)

			a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
			start := postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()}
			if _, err := a.tryRun(start); err != nil { // only a start shows that unchecked lines are invalid
				a.mustRun(start)
			}
			if now, _ := os.ReadFile(a.conf.HBAPath()); string(now) != string(accepted) {
				t.Errorf("after the rewind, the rules are:\n%s", now)
			}
		})
	}
}

// TestMissingSessionLibraryAtTheStart: a new agent has not seen a running server reject it.
func TestMissingSessionLibraryAtTheStart(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.configureWith(map[string]string{"session_preload_libraries": "plpgsql"})
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	s := n.settings()
	s.Parameters["session_preload_libraries"] = "plpgsql,auto_explian"
	n.conf.Set(s)
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	written, _ := os.ReadFile(n.conf.Path(".conf"))
	if !strings.Contains(string(written), "session_preload_libraries = 'plpgsql'\n") {
		t.Errorf("the previous value is not kept:\n%s", written)
	}
	if left := n.conf.LeftOut(); len(left) != 1 {
		t.Errorf("the agent reports %q", left)
	}
}

// TestOpeningUsesAnOlderSession: that session shows neither a cancellation nor a lockout by itself.
func TestOpeningUsesAnOlderSession(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: true})
	n.eventually("it answers", func(o postgres.Observation) bool { return o.SQL != nil })

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := n.Run(cancelled, postgres.Task{Kind: postgres.TaskOpen}, nil); err == nil || !n.observe().Held {
		t.Fatalf("a cancelled task has opened the server: error %v", err)
	}

	s, _ := n.conf.Current()
	s.HBA = []string{"local all all reject", "host all all all reject"}
	n.conf.Set(s)
	n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	n.eventually("the lockout is reported", func(o postgres.Observation) bool { return o.LockedOut != "" })
}

// TestOpeningEndsBetweenTheAccessFiles: pg_ident.conf is restored, and pg_hba.conf is still closed.
// A reload of that pair would lock the agent out of a server that only it can open.
func TestOpeningEndsBetweenTheAccessFiles(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n.cfg.Settings.HBA = nil // the rules come back from the saved file, which the test takes away
	n.conf.Set(n.cfg.Settings)
	ident, open, away := n.cfg.DataDir+"/pg_ident.conf", n.conf.HBAPath()+conf.OpenSuffix, n.cfg.DataDir+".open"
	for _, c := range []struct{ agentDies, isLink bool }{{true, false}, {false, false}, {true, true}} {
		if target := n.cfg.DataDir + ".ident"; c.isLink {
			must(errors.Join(os.Rename(ident, target), os.Symlink(target, ident)))
		}
		n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: true})
		must(os.Rename(open, away))
		var err error
		if c.agentDies {
			err = n.conf.BeginOpening()
		} else {
			_, err = n.tryRun(postgres.Task{Kind: postgres.TaskOpen})
		}
		if !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("%+v: the opening did not end before pg_hba.conf: %v", c, err)
		}
		must(os.Rename(away, open))
		if c.agentDies {
			n.detach()
			n = newNode(t, n.cfg)
		}

		n.ReloadNext()
		must(n.Configure(t.Context(), n.cfg.Settings))
		if _, err := n.localConn.Query(t.Context(), "SELECT 1"); err != nil || !n.observe().Held {
			t.Fatalf("%+v: closed: %v; the agent's login: %v", c, n.observe().Held, err)
		}
		n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
		if n.observe().Held || disk.SurelyExists(n.conf.HBAPath()+".shut") {
			t.Errorf("%+v: something is left of the closed start", c)
		}
	}
}
