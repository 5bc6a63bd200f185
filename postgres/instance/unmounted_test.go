package instance

import (
	"errors"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestVolumeIsNotMounted crashes a primary with a tablespace and a linked pg_wal. While either is
// an empty folder, no server runs on the data. Afterwards all rows are there.
func TestVolumeIsNotMounted(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	space, wal := cfg.DataDir+".space", cfg.DataDir+".wal"
	cfg.InitDB = append(cfg.InitDB, "--waldir="+wal)
	a := newPrimary(t, cfg)
	if err := os.Mkdir(space, 0o700); err != nil {
		t.Fatal(err)
	}
	a.sql("CREATE TABLESPACE s LOCATION '" + space + "'")
	a.sql("CREATE TABLE public.t TABLESPACE s AS SELECT generate_series(1, 1000) i")
	a.sql("CHECKPOINT")
	a.sql("INSERT INTO public.t VALUES (0)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})

	for _, volume := range []string{space, wal} {
		if err := errors.Join(os.Rename(volume, volume+".away"), os.Mkdir(volume, 0o700)); err != nil {
			t.Fatal(err)
		}
		for _, task := range []postgres.Task{
			{Kind: postgres.TaskStart, AsPrimary: true},
			{Kind: postgres.TaskStart},
			{Kind: postgres.TaskRecover},
			{Kind: postgres.TaskRewind, Upstream: a.upstream()},
		} {
			_, err := a.tryRun(task)
			wantError(t, err, volume+" is missing", "is its volume mounted?")
		}
		// Remove fails if anything was written to the mount point.
		if err := errors.Join(os.Remove(volume), os.Rename(volume+".away", volume)); err != nil {
			t.Fatal(err)
		}
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	if got := a.sql("SELECT count(*) FROM public.t"); got != "1001" {
		t.Errorf("%s rows of 1001", got)
	}
}
