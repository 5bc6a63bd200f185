package instance

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testmemory"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/pgupgrade"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// versions are the programs of an upgrade, in folders that differ only by the version in their
// names.
type versions struct {
	oldBin, newBin string
	from, to       int
}

// forEachUpgrade pairs each folder of UPGRADE_BINS with the next.
func forEachUpgrade(t *testing.T, test func(*testing.T, versions)) {
	bins := filepath.SplitList(os.Getenv("UPGRADE_BINS"))
	if len(bins) < 2 || testing.Short() {
		t.Skip("needs several versions of PostgreSQL: runs in make test-major-upgrade")
	}
	t.Parallel()
	root := t.TempDir()
	var all versions
	for _, bin := range bins {
		major := pgtest.Major(t, bin)
		link := filepath.Join(root, "pg"+strconv.Itoa(major))
		if err := os.Symlink(bin, link); err != nil {
			t.Fatal(err)
		}
		if all = (versions{all.newBin, link, all.to, major}); all.from != 0 {
			v := all
			t.Run(fmt.Sprintf("%d-to-%d", v.from, v.to), func(t *testing.T) { test(t, v) })
		}
	}
}

func (v versions) request(leads bool) upgrade.Request {
	return upgrade.Request{ID: "u1", Major: v.to, Leads: leads}
}

func upgraderOf(i *Instance) *pgupgrade.Upgrader {
	return &pgupgrade.Upgrader{Data: i.data, Conf: i.conf, Roles: i.roles, LocalConn: i.localConn, Log: i.log}
}

func (n *node) upgrader() *pgupgrade.Upgrader { return upgraderOf(n.Instance) }

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("%s: %v", n.cfg.Name, err)
	}
}

func (n *node) checkUpgrade(r upgrade.Request) upgrade.Report {
	n.t.Helper()
	report, err := n.upgrader().Check(n.t.Context(), r, nil)
	n.must(err)
	return report
}

func (n *node) passCheck(r upgrade.Request) upgrade.Report {
	n.t.Helper()
	report := n.checkUpgrade(r)
	if len(report.Problems) > 0 {
		n.t.Fatalf("%s is refused: %+v", n.cfg.Name, report.Problems)
	}
	return report
}

// newStandby has max_worker_processes, as each agent does. The private servers leave 0 in
// pg_control.
func (n *node) newStandby(name string) *node {
	n.t.Helper()
	cfg := testConfig(n.t, n.cfg.BinDir, name)
	maps.Copy(cfg.Settings.Controlled, n.cfg.Settings.Controlled)
	cfg.Settings.Controlled["max_worker_processes"] = "8"
	s := newNode(n.t, cfg)
	s.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: n.upstream()})
	s.follow(n)
	return s
}

// stopInOrder stops the primary, and then each standby once it has replayed the shutdown
// checkpoint.
func stopInOrder(primary *node, standbys ...*node) {
	primary.t.Helper()
	primary.mustRun(postgres.Task{Kind: postgres.TaskStop})
	control, err := primary.data.ReadControl(primary.t.Context())
	primary.must(err)
	for _, s := range standbys {
		s.eventually("the shutdown checkpoint", func(postgres.Observation) bool {
			return s.sql(fmt.Sprintf("SELECT pg_last_wal_replay_lsn() > '%s'", control.Checkpoint)) == "t"
		})
		s.mustRun(postgres.Task{Kind: postgres.TaskStop})
	}
}

func (n *node) convert(v versions) upgrade.Local {
	n.t.Helper()
	done, err := n.upgrader().Convert(n.t.Context(), v.request(true), nil)
	n.must(err)
	return done
}

func (n *node) upgradeStream() []byte {
	n.t.Helper()
	var stream bytes.Buffer
	n.must(n.upgrader().Send(n.t.Context(), "u1", &stream))
	return stream.Bytes()
}

func (n *node) receive(stream []byte) (upgrade.Local, error) {
	return n.upgrader().Receive(n.t.Context(), "u1", bytes.NewReader(stream))
}

// switchToNew does what TaskSwitch does for an upgrade.
func (n *node) switchToNew() {
	n.t.Helper()
	n.must(os.Rename(n.cfg.DataDir, n.cfg.DataDir+".former"))
	n.must(os.Rename(n.upgrader().NewPath(), n.cfg.DataDir))
	n.t.Cleanup(func() { testmemory.Remove(n.cfg.DataDir + ".former") })
	n.loadStateFromDisk()
}

func (n *node) switchBack() {
	n.t.Helper()
	n.must(os.Rename(n.cfg.DataDir, n.upgrader().NewPath()))
	n.must(os.Rename(n.cfg.DataDir+".former", n.cfg.DataDir))
}

func (n *node) startAsPrimary() {
	n.t.Helper()
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
}

func (n *node) follow(up *node) {
	n.t.Helper()
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	n.awaitStreaming()
}

func (n *node) awaitResult(query, want string) {
	n.t.Helper()
	n.eventually(query+" = "+want, func(postgres.Observation) bool {
		got, _ := n.trySQL(query) // the table may not have arrived yet
		return got == want
	})
}

// tool runs a program of the version in use against the node's socket.
func (n *node) tool(name string, args ...string) string {
	n.t.Helper()
	cmd := exec.CommandContext(n.t.Context(), n.programs.Path(name), args...)
	cmd.Env = append(os.Environ(), "PGHOST="+n.cfg.Settings.Parameters["unix_socket_directories"],
		"PGPORT="+strconv.Itoa(n.cfg.Port), "PGUSER="+n.cfg.Superuser.Username, "PGDATABASE=postgres",
		"PGPASSWORD="+n.cfg.Superuser.Password)
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s: %s: %v\n%s", n.cfg.Name, name, err, out)
	}
	return strings.TrimSpace(string(out))
}

// wantUntouched fails unless the data directory is usable, and has nothing beside it.
func (n *node) wantUntouched() {
	n.t.Helper()
	if state, problem := n.data.Condition(); state != postgres.DataDirReady || n.data.LastStartedByUpgrade() {
		n.t.Fatalf("%s: the data directory is %s: %s", n.cfg.Name, state, problem)
	}
	if disk.SurelyExists(filepath.Dir(n.upgrader().NewPath())) {
		n.t.Fatalf("%s: the workspace is left", n.cfg.Name)
	}
}

// convertMark makes the test binary an agent that runs Convert.
const convertMark = "convert-until-killed"

type convertOrder struct {
	DataDir, BinDir string
	From, To        int
	Settings        postgres.Settings
}

func convertUntilKilled(text string) error {
	var o convertOrder
	if err := json.Unmarshal([]byte(text), &o); err != nil {
		return err
	}
	cfg := Config{Name: "a", Scope: "demo", DataDir: o.DataDir, BinDir: o.BinDir, Settings: o.Settings}
	cfg.setDefaults()
	if _, err := cfg.resolveStatePaths(); err != nil {
		return err
	}
	_, err := upgraderOf(assemble(cfg, o.From)).Convert(context.Background(), versions{to: o.To}.request(true), nil)
	if err == nil {
		_, err = io.Copy(io.Discard, os.Stdin)
	}
	return err
}

// killDuringConvert kills an agent as soon as a file exists.
func (n *node) killDuringConvert(v versions, path string) {
	n.t.Helper()
	order, err := json.Marshal(convertOrder{n.cfg.DataDir, v.oldBin, v.from, v.to, n.cfg.Settings})
	n.must(err)
	agent := exec.Command("/proc/self/exe", convertMark, string(order))
	agent.Stdout = testWriter{n.t}
	_, err = agent.StdinPipe()
	n.must(cmp.Or(err, agent.Start()))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = agent.Wait() // it is killed
	}()
	for poll := (proc.Backoff{Next: time.Millisecond, Limit: time.Millisecond}); !disk.SurelyExists(path); {
		if !poll.Wait(n.t.Context(), ended) {
			n.t.Fatalf("the agent has ended before %s existed", path)
		}
	}
	n.must(agent.Process.Kill())
	<-ended
}
