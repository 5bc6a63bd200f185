package conf

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/superseded"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// In a container with a read-only root, no temporary file can be created. Where a file in memory is
// forbidden, one beside the data directory gives the same result.
func TestParametersAreCheckedWithoutTmp(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cf := newTestFiles(t, 15)
		cf.Data.Programs.Dir, cf.Data.StateDir = binDir, "/nowhere"
		given := map[string]string{"work_mem": "8MB", "wrok_mem": "8MB"}
		got := cf.usableSettings(postgres.Settings{Parameters: given}).Parameters
		if !maps.Equal(got, map[string]string{"work_mem": "8MB"}) {
			t.Errorf("in memory: %v, %q", got, cf.LeftOut())
		}
		cf.Data.StateDir = t.TempDir()
		if complaints, err := cf.checkOnDisk(t.Context(), given); err != nil || complaints["wrok_mem"] == "" {
			t.Errorf("on disk: %v, %v", complaints, err)
		}
	})
}

// SELinux replaces an inherited descriptor that its policy forbids with the null device.
func TestCheckThatReadsNothingDoesNotPass(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cf := newTestFiles(t, 15)
		cf.Data.Programs.Dir, cf.Data.StateDir = t.TempDir(), t.TempDir()
		mustWrite(t, cf.Data.Programs.Dir+"/postgres", "#!/bin/sh\nexec "+binDir+`/postgres "$@" 3</dev/null`)
		given := map[string]string{"wrok_mem": "8MB"}
		if complaints, err := cf.checkParameters(t.Context(), given); err != nil || complaints["wrok_mem"] == "" {
			t.Errorf("with a directory for the file: %v, %v", complaints, err)
		}
		cf.Data.StateDir = "/nowhere"
		if complaints, err := cf.checkParameters(t.Context(), given); err == nil {
			t.Errorf("without one: %v, and no error", complaints)
		}
	})
}

func TestUncheckedParametersAreHeldBack(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cf := newTestFiles(t, 15)
		cf.Data.Programs.Dir, cf.Data.StateDir = t.TempDir(), t.TempDir()
		install := func(script string) {
			mustWrite(t, filepath.Join(cf.Data.Programs.Dir, "postgres"), "#!/bin/sh\n"+script+"\n")
		}
		// expect takes work_mem, its misspelling and the synchronous names, given and written.
		expect := func(given, want [3]string) {
			t.Helper()
			parameters := map[string]string{"work_mem": given[0], "wrok_mem": given[1], syncNames: given[2]}
			maps.DeleteFunc(parameters, func(_, value string) bool { return value == "" })
			cf.Set(postgres.Settings{Parameters: parameters, OwnSyncNames: true})
			err := cf.WriteRole(nil)
			file, _ := cf.readConf()
			if got := [3]string{file["work_mem"], file["wrok_mem"], file[syncNames]}; err != nil || got != want {
				t.Fatalf("written are %q, want %q: %v", got, want, err)
			}
		}
		install("kill -9 $$")
		expect([3]string{"5MB", "", "a"}, [3]string{"5MB", "", "a"}) // the start checks it
		cf.Running = func() bool { return true }
		expect([3]string{"6MB", "1", "b"}, [3]string{"5MB", "", "b"})
		failed := cf.validation.check
		<-failed.done
		expect([3]string{"6MB", "1", "c"}, [3]string{"5MB", "", "c"})
		if cf.validation.check != failed || cf.NeedsAdapt() {
			t.Error("the synchronous names have waited for a check, or a failed check has a result")
		}
		if text := strings.Join(cf.LeftOut(), "\n"); !strings.Contains(text, "work_mem, wrok_mem are postponed") {
			t.Errorf("reported is %q", text)
		}

		install("exec " + binDir + `/postgres "$@"`)
		failed.began = time.Time{}
		cf.RetryValidation()
		if <-cf.validation.check.done; !cf.NeedsAdapt() {
			t.Errorf("the late result is not announced: %v", cf.validation.check.err)
		}
		expect([3]string{"6MB", "1", "c"}, [3]string{"6MB", "", "c"})
		if left := cf.LeftOut(); cf.NeedsAdapt() || len(left) != 1 || !strings.Contains(left[0], "rejects wrok_mem") {
			t.Errorf("reported is %q", left)
		}
	})
}

func TestUncheckedAccessRulesAreCheckedLater(t *testing.T) {
	cf := newTestFiles(t, 15)
	const good = "local all all trust\n"
	mustWrite(t, cf.HBAPath(), good)
	queryErr := errors.New("too many connections")
	cf.Running = func() bool { return true }
	cf.Query = func(context.Context, string) ([][]*string, error) {
		return [][]*string{{new("1"), new("invalid authentication method")}}, queryErr
	}
	cf.Set(postgres.Settings{HBA: []string{"local all all trsut"}})
	if _, err := cf.Adapt(t.Context()); err != nil || hasContent(cf.HBAPath(), []byte(good)) {
		t.Fatalf("the new rules were not written: %v", err)
	}
	if cf.unchecked.Load().last, queryErr = (time.Time{}), nil; !cf.NeedsAdapt() {
		t.Error("the check is not repeated")
	}
	if _, err := cf.Adapt(t.Context()); err != nil || !hasContent(cf.HBAPath(), []byte(good)) || cf.NeedsAdapt() {
		t.Errorf("the previous rules are not back: %v", err)
	}
	if !slices.ContainsFunc(cf.LeftOut(), func(s string) bool { return strings.Contains(s, "rejects pg_hba") }) {
		t.Errorf("reported is %q", cf.LeftOut())
	}
}

func TestHungCheckDoesNotHoldUpReplicationSettings(t *testing.T) {
	cf := newTestFiles(t, 15)
	cf.Data.Programs.Dir, cf.Running = t.TempDir(), func() bool { return true }
	cf.validation.patience = time.Hour // a call that waits lets the check time out
	mustWrite(t, cf.Data.Programs.Dir+"/postgres", "#!/bin/sh\nexec sleep 600\n")
	adapt := func(ctx context.Context, workMem, names string) {
		t.Helper()
		parameters := map[string]string{"work_mem": workMem, syncNames: names}
		cf.Set(postgres.Settings{Parameters: parameters, OwnSyncNames: true})
		_, err := cf.Adapt(ctx)
		check := cf.validation.check
		t.Cleanup(func() { check.cancel(); <-check.done })
		if file, _ := cf.readConf(); err != nil || file[syncNames] != names || file["work_mem"] != "" {
			t.Fatalf("wrote %v: %v", file, err)
		}
		if _, err := check.result(); !errors.Is(err, errCheckPending) {
			t.Fatalf("the call waited for the check: %v", err)
		}
	}
	adapt(t.Context(), "5MB", "a")
	ctx, supersede := superseded.With(t.Context())
	go supersede()
	adapt(ctx, "6MB", "a")
	adapt(t.Context(), "6MB", "b")
}

// Under SELinux, the fallback to a file in memory always fails.
func TestFailedCheckNamesTheFullDisk(t *testing.T) {
	full := &os.PathError{Op: "write", Path: ".tanist-check-1", Err: syscall.ENOSPC}
	if err := withFirstCause(full, errors.New("unrecognized parameter")); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("the error is %v", err)
	}
	if err := withFirstCause(full, nil); err != nil {
		t.Errorf("the fallback has worked, but the error is %v", err)
	}
}
