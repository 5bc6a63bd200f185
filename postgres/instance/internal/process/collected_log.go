package process

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// collectorTimeout is how long a failed start waits for the logging collector.
const collectorTimeout = time.Second

var fatalMessage = regexp.MustCompile(`(FATAL|PANIC):`)

// awaitCollector waits until the logging collector, if there is one, has written why the server
// has exited. It is a process of its own, and may not have run yet.
func (k *Supervisor) awaitCollector(ctx context.Context, l *serverLog) {
	if l.shared || !strings.Contains(l.tail(), collectorNotice) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, collectorTimeout)
	defer cancel()
	backoff := proc.Backoff{Next: time.Millisecond, Limit: 50 * time.Millisecond}
	for !fatalMessage.MatchString(k.logTail(l)) {
		if !backoff.Wait(ctx, nil) {
			return
		}
	}
}

// collectedTail returns the last messages in the files of the logging collector, or "". list is its
// current_logfiles, which has a line for each format of log_destination, with stderr first.
func collectedTail(list string) string {
	raw, _ := os.ReadFile(list) // the caller has other messages to show
	for line := range strings.Lines(string(raw)) {
		format, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		text := readEnd(disk.Under(filepath.Dir(list), path))
		switch format {
		case "csvlog":
			text = csvMessages(text)
		case "jsonlog":
			text = jsonMessages(text)
		}
		if tail := program.Tail(strings.NewReader(text)); tail != "" {
			return tail
		}
	}
	return ""
}

// readEnd returns the end of a file, or "". It may begin in the middle of a message.
func readEnd(path string) string {
	const size = 16 << 10
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	raw, _ := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-size), size))
	return string(raw)
}

// logMessage is the part of an entry that explains a failure.
type logMessage struct {
	Severity string `json:"error_severity"`
	Message  string `json:"message"`
	Detail   string `json:"detail"`
	Hint     string `json:"hint"`
	Context  string `json:"context"`
}

// String is the message as the format stderr has it, which the hints are written for.
func (m logMessage) String() string {
	text := m.Severity + ":  " + m.Message + "\n"
	for _, part := range [][2]string{{"DETAIL", m.Detail}, {"HINT", m.Hint}, {"CONTEXT", m.Context}} {
		if part[1] != "" {
			text += part[0] + ":  " + part[1] + "\n"
		}
	}
	return text
}

// csvEntry finds the time that begins an entry. A line break alone may be within a message.
var csvEntry = regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} [^ ,]+,`)

// csvMessages reads the columns of the PostgreSQL documentation, "Using CSV-Format Log Output".
func csvMessages(text string) string {
	var all strings.Builder
	for _, at := range csvEntry.FindAllStringIndex(text, -1) {
		if c, err := csv.NewReader(strings.NewReader(text[at[0]:])).Read(); err == nil && len(c) > 18 {
			all.WriteString(logMessage{c[11], c[13], c[14], c[15], c[18]}.String())
		}
	}
	return all.String()
}

func jsonMessages(text string) string {
	var all strings.Builder
	for line := range strings.Lines(text) {
		if m := (logMessage{}); json.Unmarshal([]byte(line), &m) == nil {
			all.WriteString(m.String())
		}
	}
	return all.String()
}
