package instance

import (
	"context"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/server/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// TestCrashedPrimaryComesBackClosed: standbys get its WAL before any client can read the data.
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
