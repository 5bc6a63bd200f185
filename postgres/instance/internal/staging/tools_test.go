package staging

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

func TestBarmanBackupEndsBeforeTheTarget(t *testing.T) {
	backups := []barmanListed{
		{"late", "DONE", "300", "", nil}, {"failed", "FAILED", "250", "", nil}, {"running", "STARTED", "", "", nil},
		{"fits", "DONE", "200", "", nil}, {"old", "DONE", "100", "", nil},
	}
	for target, want := range map[int64]string{301: "late", 300: "fits", 260: "fits", 101: "old", 100: ""} {
		if got, err := newestBefore(backups, time.Unix(target, 5e8)); got != want || (err != nil) != (want == "") {
			t.Errorf("target %d: %q, %v; want %q", target, got, err, want)
		}
	}
}

func TestBarmanIsAskedForTablespacesFirst(t *testing.T) {
	const script = `case "$3 $5" in
	"list-backup ") echo '{"_WARNING": ["old"], "demo": [
		{"backup_id": "b3", "status": "DONE", "end_time_timestamp": "3", "tablespaces": [{"name": "a"}]},
		{"backup_id": "b2", "status": "DONE", "end_time_timestamp": "2", "tablespaces": []},
		{"backup_id": "b1", "status": "DONE", "end_time_timestamp": "1"}]}';;
	"show-backup b3") echo '{"demo": {"backup_id": "b3", "tablespaces": [{"name": "a", "oid": 16384}]}}';;
	"show-backup b1") echo '{"demo": {"backup_id": "b1", "tablespaces": [{"name": "gone", "oid": 7}]}}';;
	"show-backup odd") echo '{"demo": {"backup_id": "b4", "tablespaces": [{"name": "a:b", "oid": 8}]}}';;
	"show-backup alias") echo '{"demo": {"backup_id": "b2", "tablespaces": []}}';;
	"show-backup failed") echo '{"demo": {"backup_id": "b0", "status": "FAILED"}}';;
	*) echo "$@"; exit 1;;
	esac`
	for backup, want := range map[string]string{
		"": "/space.restored-r1 demo b3", "b1": "/tablespaces/7 demo b1", "failed": "are unknown",
		"b2": "--get-wal demo b2", "alias": "--get-wal demo b2", "odd": "cannot be relocated",
	} {
		j := jobIn(t)
		addTablespace(t, j)
		j.Backup = backup
		err := tool{name: barman, server: "demo", words: []string{"sh", "-c", script, "barman"}}.restore(t.Context(), j)
		checkError(t, err, want)
	}
}

func TestToolDoesNotInheritFromTheMember(t *testing.T) {
	j := jobIn(t)
	t.Setenv("PGDATA", j.Data.Path)
	const script = `echo "$PGDATA" $(cat /proc/self/oom_score_adj) >"$RESTORE_DATADIR/seen"`
	must(t, tool{name: custom, words: []string{"sh", "-c", script}}.restore(t.Context(), j))
	if seen, _ := os.ReadFile(j.data.Under("seen")); strings.TrimSpace(string(seen)) != j.data.Path+" 1000" {
		t.Errorf("the tool has the PGDATA and the OOM score %q", seen)
	}
}

func TestArgumentsAreQuotedForSSH(t *testing.T) {
	j := &job{warnings: &toolWarnings{}, workspace: workspace{data: &datadir.Dir{}}}
	got := tool{words: []string{"/usr/bin/ssh", "backup", "barman"}}.command(j, []string{"it's; a name"}, nil).Args
	if want := []string{"backup", "barman", `'it'\''s; a name'`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHistoryEndsWhereTheReplayHas(t *testing.T) {
	h, err := postgres.ParseHistory("1\t0/300\ta\n2\t0/700\tb\n3\t0/900\tc\n4\t0/500\td\n")
	if got, want := replayedHistory(h).String(), "1\t0/300\ta\n2\t0/500\tb\n"; got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
