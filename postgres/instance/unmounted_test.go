package instance

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestVolumeIsNotMounted crashes a primary with a tablespace and a linked pg_wal. While either is
// an empty folder, no server runs on the data. Afterwards all rows are there.
//
//evidence:c10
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
		a.awaitMissingVolume(volume + " is missing")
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

// awaitMissingVolume waits for that health problem, with that text.
func (n *node) awaitMissingVolume(text string) {
	n.t.Helper()
	n.eventually("volume-missing: "+text, func(o postgres.Observation) bool {
		return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool {
			return a.Kind == postgres.VolumeMissing && strings.Contains(a.Cause, text)
		})
	})
}

// TestVolumeGoesAwayUnderAStandby lets replay create a tablespace anew in the bare mount point. The
// standby is not promoted, and starts no more when the volume is back, until it is copied anew.
func TestVolumeGoesAwayUnderAStandby(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	cfg := testConfig(t, a.cfg.BinDir, "b")
	space, volume := t.TempDir(), cfg.DataDir+".space"
	a.sql("CREATE TABLESPACE s LOCATION '" + space + "'")
	a.sql("CREATE TABLE public.t TABLESPACE s AS SELECT generate_series(1, 1000) i")
	cfg.Settings.BaseBackup = []string{"--tablespace-mapping=" + space + "=" + volume}
	b := newNode(t, cfg)
	clone := postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}
	start := postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()}
	b.mustRun(clone)
	b.mustRun(start)

	must(t, errors.Join(os.Rename(volume, volume+".away"), os.Mkdir(volume, 0o700)))
	b.awaitMissingVolume(volume + " has gone away")
	a.sql("CREATE TABLE public.u (i int) TABLESPACE s")
	b.awaitMissingVolume(volume + " was replaced")
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskPromote})
	wantError(t, err, volume+" was replaced")

	b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	must(t, errors.Join(os.RemoveAll(volume), os.Rename(volume+".away", volume)))
	_, err = b.tryRun(start)
	wantError(t, err, volume+" was replaced", "reinitialize")

	b.mustRun(postgres.Task{Kind: postgres.TaskWipe, Upstream: a.upstream()})
	b.mustRun(clone)
	b.mustRun(start)
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
}

// TestPowerCutLosesANewTablespace: its link and its WAL have reached the disk, and its folder has
// not. The server starts only if nothing says that the folder was ever on the disk.
func TestPowerCutLosesANewTablespace(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	space, record := a.cfg.DataDir+".space", a.data.Beside(".tablespaces")
	must(t, os.Mkdir(space, 0o700))
	a.sql("CREATE TABLESPACE s LOCATION '" + space + "'")
	a.sql("CREATE TABLE public.t TABLESPACE s AS SELECT generate_series(1, 1000) i")
	cutPower := func() {
		_, err := a.data.WatchTablespaces(a.lastRunning())
		must(t, err)
		a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		a.detach()
		must(t, errors.Join(os.RemoveAll(space), os.Mkdir(space, 0o700)))
		a = newNode(t, a.cfg)
	}
	start := postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}

	cutPower()
	_, err := a.tryRun(start) // the watch has flushed the folder
	wantError(t, err, space+" is missing", "reinitialize")
	must(t, errors.Join(os.Remove(record), os.Remove(space)))
	_, err = a.tryRun(start)
	wantError(t, err, space+" is missing", "recovery restores its tables")
	must(t, os.Mkdir(space, 0o700))
	a.mustRun(start)
	if got := a.sql("SELECT count(*) FROM public.t"); got != "1000" {
		t.Errorf("%s rows of 1000", got)
	}

	// The recovery has ended with a checkpoint. The WAL after it creates only another tablespace.
	a.sql("CREATE TABLESPACE other LOCATION '" + t.TempDir() + "'")
	cutPower()
	must(t, os.Remove(record))
	_, err = a.tryRun(start)
	wantError(t, err, space+" is missing", "reinitialize")
}
