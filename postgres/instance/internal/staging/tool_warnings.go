package staging

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// toolWarnings collects what programs have warned of, although they have succeeded.
type toolWarnings struct {
	log *slog.Logger

	mu    sync.Mutex
	texts []string
}

// maxToolWarnings bounds a tool that warns of each file.
const maxToolWarnings = 10

// warningLine matches the warnings of PostgreSQL and its programs, pgBackRest, Barman and WAL-G.
var warningLine = regexp.MustCompile(`(?i)\bwarn(?:ing)?: +(\S.*)`)

// read keeps a line of a program's output if that is a warning.
func (w *toolWarnings) read(program, line string) {
	if m := warningLine.FindStringSubmatch(line); m != nil {
		w.add(program + ": " + strings.TrimSpace(m[1]))
	}
}

func (w *toolWarnings) add(text string) {
	text = redact.Text(text)
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Contains(w.texts, text) {
		return
	}
	w.log.Warn("restore: a program has warned", "warning", text)
	if len(w.texts) < maxToolWarnings {
		w.texts = append(w.texts, text)
	} else if len(w.texts) == maxToolWarnings {
		w.texts = append(w.texts, "there are more warnings in the agent's log")
	}
}

func (w *toolWarnings) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.texts)
}
