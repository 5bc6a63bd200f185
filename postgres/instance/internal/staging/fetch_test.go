package staging

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestFetchTellsAFailureFromAMissingFile(t *testing.T) {
	const (
		known, present, absent = "000000010000000000000001", "000000010000000000000002", "000000010000000000000003"
		// outage makes that many runs fail with that status.
		outage = "echo >>runs; [ $(wc -l <runs) -gt %d ] || { echo 'ERROR: no route' >&2; exit %d; }; "
		cp     = "cp archive/%f %p"
	)
	damaged := "[ %f != " + present + " ] || { echo 'ERROR: bad checksum'; exit 26; }; "
	for name, c := range map[string]struct {
		command, file string
		isUnproven    bool
		want          string
	}{
		"present":                       {cp, present, false, "found"},
		"missing":                       {cp, absent, false, "missing: "},
		"missing, as WAL-G says":        {cp + " || exit 74", absent, false, "missing: "},
		"missing, with an empty file":   {"cat archive/%f | cat >%p", absent, false, "missing: "},
		"a history file":                {cp, "00000002.history", false, "missing: "},
		"one failure that looks alike":  {fmt.Sprintf(outage, 1, 1) + cp, present, false, "found"},
		"an outage that looks alike":    {fmt.Sprintf(outage, 5, 1) + cp, present, false, "found"},
		"an outage before the real end": {fmt.Sprintf(outage, 3, 255) + cp, absent, false, "missing: "},
		"an outage without end":         {fmt.Sprintf(outage, 999, 1) + cp, absent, false, "keeps failing: .*no route"},
		"one damaged file":              {damaged + cp, present, false, "keeps failing: .*26: ERROR: bad checksum"},
		"an archive without files":      {"exit 1", present, true, "missing: "},
		"no such program":               {"absent-program %f", present, true, "keeps failing: .*not found"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.Mkdir(dir+"/archive", 0o700); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{known, present} {
				if err := os.WriteFile(filepath.Join(dir, "archive", name), []byte(name), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			f := fetcher{
				command: c.command, dir: dir, output: dir + "/output", env: os.Environ(), patience: time.Minute,
				progress: func(string) {}, warnings: &toolWarnings{log: slog.New(slog.DiscardHandler)},
				known: known, isProven: !c.isUnproven,
			}
			if strings.HasPrefix(c.want, "keeps failing") {
				f.patience = 0
			}
			missing, err := f.fetch(t.Context(), c.file, "got")
			got, _ := os.ReadFile(dir + "/got")
			outcome := fmt.Sprint(err)
			if err == nil && missing == nil && string(got) == c.file {
				outcome = "found"
			} else if missing != nil && got == nil {
				outcome = "missing: " + missing.Error()
			}
			if !regexp.MustCompile(c.want).MatchString(outcome) {
				t.Errorf("got %s and the file %q, want %s", outcome, got, c.want)
			}
		})
	}
}
