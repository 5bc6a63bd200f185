package instance

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestBootstrapReplaysTheWholeArchive has a row in each of three segments after the backup.
func TestBootstrapReplaysTheWholeArchive(t *testing.T) {
	archive := t.TempDir()
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "cp %p "+archive+"/%f"
	a, backup := newPrimary(t, cfg), newNode(t, testConfig(t, cfg.BinDir, "b"))
	a.sql("CREATE TABLE public.orders ()")
	backup.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	mustWrite(t, backup.cfg.DataDir+"/patroni.dynamic.json", `{"ttl":31}`)
	a.sql("CREATE SUBSCRIPTION feed CONNECTION 'host=" + archive + "' PUBLICATION p WITH (connect = false)")
	a.sql("ALTER SUBSCRIPTION feed ENABLE")
	var segments []string
	for range 3 {
		a.sql("INSERT INTO public.orders DEFAULT VALUES")
		segments = append(segments, a.sql("SELECT pg_walfile_name(pg_switch_wal())"))
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})

	log, err := os.Create(archive + "/log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	restore := func(name, prefix string) (*node, error) {
		cfg := testConfig(t, cfg.BinDir, name)
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		cfg.Bootstrap = &BootstrapMethod{
			Name: "copy", Command: "cp -a " + backup.cfg.DataDir + " " + cfg.DataDir, Plain: true,
			Recovery: map[string]string{"restore_command": prefix + "cp " + archive + "/%f %p"},
		}
		n := newNode(t, cfg)
		_, err := n.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
		return n, err
	}
	_, err = restore("gap", "[ %f != "+segments[1]+" ] && ")
	wantError(t, err, segments[1]+", which is missing", "goes on with "+segments[2])

	_, err = restore("elsewhere", "echo 'is not the same as option pg1-path'; exit 127; ")
	wantError(t, err, "exit status 127", "add --pg1-path=")

	n, err := restore("outage",
		fmt.Sprintf("[ %%f != %s ] || { echo >>runs; [ $(wc -l <runs) -gt 3 ] || exit 103; }; ", segments[1]))
	if err != nil {
		t.Fatal(err)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	if got := n.sql("SELECT count(*), current_setting('restore_command') FROM public.orders"); got != "3|" {
		t.Errorf("rows and restore_command: %s", got)
	}
	kept := n.cfg.DataDir + "/backup.dynamic.json"
	for _, c := range [][2]string{{kept, `{"ttl":31}`}, {log.Name(), kept}, {log.Name(), "subscriptions=feed"}} {
		if got, err := os.ReadFile(c[0]); !strings.Contains(string(got), c[1]) {
			t.Errorf("%s lacks %s: %s, %v", c[0], c[1], got, err)
		}
	}
}
