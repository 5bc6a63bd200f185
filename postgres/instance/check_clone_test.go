package instance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// TestWipeChecksTheClone keeps the data while something would make the next clone fail.
func TestWipeChecksTheClone(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	space, copied, wal := t.TempDir(), filepath.Join(t.TempDir(), "copy"), filepath.Join(t.TempDir(), "wal")
	a.sql("CREATE TABLESPACE s LOCATION '" + space + "'")
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.Settings.BaseBackup = []string{"--waldir=" + wal, "--tablespace-mapping=" + space + "=" + copied}
	b := newNode(t, cfg)
	clone := postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}
	b.mustRun(clone)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	refused := func(task postgres.Task, why string) {
		t.Helper()
		task.Kind = postgres.TaskWipe
		_, err := b.tryRun(task)
		wantError(t, err, "the data is kept", why)
		if o := b.observe(); o.DataDir != postgres.DataDirReady {
			t.Fatalf("the data directory is %s", o.DataDir)
		}
	}
	for _, folder := range []string{wal, copied} {
		mustWrite(t, folder+"/notes.txt", "")
		refused(clone, "notes.txt")
		must(t, os.Remove(folder+"/notes.txt"))
	}
	refused(postgres.Task{Upstream: b.upstream()}, "log in to b")
	refused(postgres.Task{Upstream: a.upstream(), SystemID: "1"}, "another cluster")
	missing := []postgres.ReplicaMethod{{Name: "tool", Command: "/no/such/tool restore"}}
	refused(postgres.Task{Upstream: a.upstream(), Methods: missing}, "/no/such/tool")

	inside := b.cfg.DataDir + "/space"
	cfg.Settings.BaseBackup[1] = "--tablespace-mapping=" + space + "=" + inside
	refused(clone, "inside the data directory")
	cfg.Settings.BaseBackup[1] = "--tablespace-mapping=" + space + "=" + copied

	mustWrite(t, wal+"/walg_data/walg_archive_status/000000010000000000000001", "")
	b.mustRun(postgres.Task{Kind: postgres.TaskWipe, Upstream: a.upstream()})
	b.mustRun(clone)
}

func TestWipeNeedsTwoFreeSenders(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.eventually("no sender", func(o postgres.Observation) bool { return o.SQL != nil && len(o.SQL.Senders) == 0 })
	var others []postgres.Conn
	for {
		to := b.roles.Replication.Conninfo("127.0.0.1", a.cfg.Port, "replication")
		conn, err := b.roles.OpenReplication(t.Context(), to)
		if sqlresult.Code(err) == postgres.CodeTooManyConnections {
			break
		}
		must(t, err)
		t.Cleanup(func() { sqlresult.Close(conn) })
		others = append(others, conn)
	}

	wipe := postgres.Task{Kind: postgres.TaskWipe, Upstream: a.upstream()}
	sqlresult.Close(others[0])
	_, err := b.tryRun(wipe)
	wantError(t, err, "the data is kept", "two WAL senders")

	sqlresult.Close(others[1])
	b.mustRun(wipe)
}
