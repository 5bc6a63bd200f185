package staging

import (
	"cmp"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// backupOutput reads what a tool prints while it takes a backup.
type backupOutput struct {
	log      *slog.Logger
	progress func(string) // may be nil

	label    string
	warnings []string
	last     []string // the last lines of the current command
	errors   []string // its lines from the first error on
}

// barmanLabel matches the name of the new backup.
var barmanLabel = regexp.MustCompile(`^Starting backup .*/(\d{8}T\d{6})$`)

// maxErrorLines are enough for an error of pgBackRest with its hints.
const maxErrorLines = 6

func (o *backupOutput) read(line string) {
	line = pgbackrest.Message(line)
	if strings.HasPrefix(line, "DETAIL: ") && len(o.errors) == 0 { // one for each file
		if share := pgbackrest.Percentage(line); share != "" {
			o.show("copying files, " + share + " %")
		}
		return
	}
	line = redact.Text(line)
	o.log.Info("output of the backup tool", "line", line)
	o.last = append(o.last[max(len(o.last)-maxErrorLines+1, 0):], line)
	o.label = cmp.Or(pgbackrest.NewLabel(line), o.label)
	if m := barmanLabel.FindStringSubmatch(line); m != nil {
		o.label = m[1]
	}
	text, isInfo := strings.CutPrefix(line, "INFO: ")
	switch m := warningLine.FindStringSubmatch(line); {
	case m != nil:
		o.warn(m[1])
	case !isInfo && (len(o.errors) > 0 || strings.Contains(line, "ERROR:") || strings.Contains(line, ": FAILED")):
		if len(o.errors) < maxErrorLines {
			o.errors = append(o.errors, line)
		}
	case !pgbackrest.ListsOptions(text):
		o.show(text)
	}
}

func (o *backupOutput) show(text string) {
	if o.progress != nil {
		o.progress(text)
	}
}

func (o *backupOutput) warn(text string) {
	if len(o.warnings) < maxToolWarnings && !slices.Contains(o.warnings, text) {
		o.log.Warn("the backup tool has warned", "warning", text)
		o.warnings = append(o.warnings, text)
	}
}

// cause is the tool's own explanation of a failure.
func (o *backupOutput) cause() string {
	if len(o.errors) > 0 {
		return strings.Join(o.errors, "; ")
	}
	return program.LastOf([]byte(strings.Join(o.last, "\n")))
}
