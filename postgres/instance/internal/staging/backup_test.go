package staging

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// infoOf is the output of pgBackRest for a backup of each of two major versions.
func infoOf(kind, lastWAL string, ended time.Time) string {
	return fmt.Sprintf(`P00   WARN: environment contains invalid option 'x'
[{"repo":[{"key":1,"status":{"code":0}}],
"db":[{"id":1,"repo-key":1,"system-id":7000000000000000001},{"id":2,"repo-key":1,"system-id":7000000000000000002}],
"archive":[{"database":{"id":2,"repo-key":1},"max":%q}],
"backup":[{"database":{"id":1,"repo-key":1},"label":"old","type":"full","timestamp":{"stop":1}},
{"database":{"id":2,"repo-key":1},"label":"new","type":%q,"archive":{"stop":"05"},"timestamp":{"stop":%d}}]}]`,
		lastWAL, kind, ended.Unix())
}

func TestRetryExpiresNoRestorePoint(t *testing.T) {
	first := time.Now().Add(-time.Hour).Truncate(time.Second)
	before, after := first.Add(-time.Minute), first.Add(time.Minute)
	for name, c := range map[string]struct {
		info, want string
		from       time.Time
	}{
		"the first attempt has left nothing": {infoOf("full", "05", before), "expiring", before},
		"it is complete":                     {infoOf("full", "05", after), "", after},
		"only an incremental one is":         {infoOf("incr", "05", after), "expiring", after},
		"its WAL is missing":                 {infoOf("full", "04", after), "keeping", time.Time{}},
		"that is unknown":                    {"no JSON", "keeping", time.Time{}},
	} {
		dir := t.TempDir()
		script := fmt.Sprintf("case $* in *info) cat <<'E'\n%s\nE\n;; *no-expire-auto*) echo keeping >%[2]s/ran;; "+
			"*) echo expiring >%[2]s/ran; esac", c.info, dir)
		if err := os.WriteFile(dir+"/tool", []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		s := &Stager{Data: &datadir.Dir{}, Conf: &conf.Files{}, Log: slog.New(slog.DiscardHandler)}
		s.Data.Path = dir + "/data"
		result, err := Backups{s}.Take(t.Context(), backup.Order{
			Tool:     postgres.BackupTool{Name: pgBackRest, Command: "sh " + dir + "/tool"},
			SystemID: "7000000000000000002", FirstAttempt: first,
		})
		ran, _ := os.ReadFile(dir + "/ran")
		if got := strings.TrimSpace(string(ran)); err != nil || got != c.want {
			t.Errorf("%s: the backup was %q, %v; want %q", name, got, err, c.want)
		}
		if warns := strings.Contains(fmt.Sprint(result.Warnings), "expire no"); warns != (c.want == "keeping") {
			t.Errorf("%s: the warnings are %q", name, result.Warnings)
		}
		if !c.from.IsZero() && !result.Coverage.From.Equal(c.from.Add(time.Second)) {
			t.Errorf("%s: restorable from %v, want a second after %v", name, result.Coverage.From, c.from)
		}
	}
}

func TestStandaloneBackupBeginsNoRecoveryWindow(t *testing.T) {
	all, err := barmanRepository([]byte(`{"demo":[
{"backup_id":"b","status":"DONE","end_time_timestamp":"200","retention_status":"KEEP:FULL"},
{"backup_id":"a","status":"DONE","end_time_timestamp":"100","retention_status":"KEEP:STANDALONE"}]}`), "demo")
	if from := coverageOf(all).From.Unix(); err != nil || from != 201 {
		t.Errorf("restorable from %d, %v; want 201", from, err)
	}
}
