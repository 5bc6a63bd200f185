package conf

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// An edit by hand works until the agent next writes the file, which may be weeks later. So it is a
// finding for as long as it lasts, and its removal is logged.

// generatedFile is one that the agent writes from its settings.
type generatedFile struct {
	path   string
	key    string // hbaKey, identKey, or "" for postgresql.conf
	remedy string
	lines  *atomic.Pointer[[]string] // as last written; nil before that, and during a write
}

func (cf *Files) generatedFiles() []generatedFile {
	return []generatedFile{
		{cf.MainFile(), "", "tanistctl edit-config -p", &cf.lastWritten.conf},
		{cf.HBAPath(), hbaKey, "tanistctl hba", &cf.lastWritten.hba},
		{cf.identPath(), identKey, "postgresql.pg_ident", &cf.lastWritten.ident},
	}
}

// generatedAt finds the file of that path, if it is one of those.
func (cf *Files) generatedAt(path string) (_ generatedFile, ok bool) {
	for _, f := range cf.generatedFiles() {
		if f.path == path {
			return f, true
		}
	}
	return generatedFile{}, false
}

// activeLines leaves out comments and blank lines.
func activeLines(content []byte) (lines []string) {
	for line := range strings.Lines(string(content)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// remember records that path has that content from the agent.
func (cf *Files) remember(path string, content []byte) {
	if f, ok := cf.generatedAt(path); ok && bytes.HasPrefix(content, []byte(confMark)) {
		lines := activeLines(content)
		f.lines.Store(&lines)
	}
}

// handEdits returns a message for each file whose edit the agent would undo.
func (cf *Files) handEdits(configured map[string]string) (messages []string) {
	for _, f := range cf.generatedFiles() {
		written := f.lines.Load()
		if written == nil || f.key != "" && (configured[f.key] == "" || cf.Closed()) {
			continue
		}
		now, err := os.ReadFile(f.path)
		// While the server is down, a clone or a rewind brings another member's files.
		if err == nil && !slices.Equal(activeLines(now), *written) && f.lines.Load() == written && cf.Running() {
			messages = append(messages, filepath.Base(f.path)+" was edited by hand, and the agent will overwrite it "+
				"(hint: make the change with "+f.remedy+", or discard it with tanistctl reload)")
		}
	}
	return messages
}

// beforeOverwrite logs the lines of path that are neither the agent's nor in its next content.
func (cf *Files) beforeOverwrite(path string, next []byte) {
	f, ok := cf.generatedAt(path)
	if !ok {
		return
	}
	written := f.lines.Swap(nil)
	if !bytes.HasPrefix(next, []byte(confMark)) || cf.Closed() || written == nil && f.key == "" {
		return
	}
	now, _ := os.ReadFile(path) // a missing file loses nothing
	known := activeLines(next)
	if written != nil {
		known = append(known, *written...)
	}
	var removed []string
	for _, line := range activeLines(now) {
		if !slices.Contains(known, line) {
			removed = append(removed, f.withoutValues(line))
		}
	}
	if len(removed) == 0 {
		return
	}
	// While the server is down, they may be another member's. cf.Running could wait for cf.mu here.
	level := slog.LevelInfo
	if written != nil && disk.SurelyExists(cf.Data.Under("postmaster.pid")) {
		level = slog.LevelWarn
	}
	cf.Log.Log(context.Background(), level, "removing lines that are not in the agent's configuration", "file", path,
		"lines", strings.Join(removed, "; "), "hint", "to keep such a line, use "+f.remedy)
}

// withoutValues cuts a line before anything that may be a secret.
func (f generatedFile) withoutValues(line string) string {
	if f.key == "" {
		return settingName(line)
	}
	if at := strings.IndexAny(line, "=#"); at >= 0 {
		line = line[:at+1] + "..."
	}
	return redact.Text(line)
}
