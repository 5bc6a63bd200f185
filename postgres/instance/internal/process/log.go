package process

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/logrelay"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// serverLog is where one run of the server writes its standard error.
type serverLog struct {
	file   *os.File
	begin  *atomic.Int64 // the offset of this run's lines, which a rotation resets
	shared bool          // it leads to the agent's own standard error, and cannot be read
	opened time.Time
}

func (k *Supervisor) openServerLog() (*serverLog, error) {
	if k.LogFile == "inherit" {
		return k.openSharedLog(), nil
	}
	f, err := os.OpenFile(k.LogFile, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		// A log problem must not keep the server down. Use the agent's stderr instead.
		k.Log.Warn("the server's log could not be opened", "file", k.LogFile, "error", err)
		return k.openSharedLog(), nil
	}
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	k.logBegin.Store(end)
	return &serverLog{file: f, begin: &k.logBegin, opened: time.Now()}, nil
}

// openSharedLog passes the agent's standard error on, through a relay unless it is a regular file.
func (k *Supervisor) openSharedLog() *serverLog {
	if info, err := os.Stderr.Stat(); err != nil || info.Mode().IsRegular() {
		return &serverLog{file: os.Stderr, shared: true, opened: time.Now()}
	}
	relayed, err := logrelay.Server.Start(os.Stderr, func(err error) {
		k.Log.Error("the server's log is lost until its next start", "error", err)
	})
	if err != nil {
		k.Log.Warn("the server will wait whenever the log blocks", "error", err)
		relayed = os.Stderr
	}
	return &serverLog{file: relayed, shared: true, opened: time.Now()}
}

// exitReason returns the last log lines of a server that we started and that exited by itself. It
// returns "" if the server was stopped or killed.
func (k *Supervisor) exitReason(r *Run) string {
	status := r.ExitStatus()
	if r.stopRequested.Load() || status == "exit status 0" || !strings.HasPrefix(status, "exit status") ||
		k.LogFile == "inherit" {
		return ""
	}
	f, err := os.Open(k.LogFile)
	if err != nil {
		return ""
	}
	defer f.Close()
	return k.explainLog(&serverLog{file: f, begin: &k.logBegin, opened: time.Now()})
}

func (l *serverLog) close() {
	if l.file != os.Stderr {
		_ = l.file.Close()
	}
}

// tail returns the last lines of this run, unless the log is shared.
func (l *serverLog) tail() string {
	const most = 64 << 10
	begin := l.begin.Load()
	if info, err := l.file.Stat(); err == nil {
		if begin > info.Size() { // it was truncated, for example by logrotate
			begin = 0
		}
		begin = max(begin, info.Size()-most)
	}
	return program.Tail(io.NewSectionReader(l.file, begin, most))
}

// collectorNotice is in the last message that a server with a collector writes to standard error.
const collectorNotice = "logging collector"

// logTail returns the last lines that this run of the server wrote, to standard error or through
// the logging collector.
func (k *Supervisor) logTail(l *serverLog) string {
	tail := "its last messages are in the agent's log"
	if !l.shared {
		tail = l.tail()
	}
	list := filepath.Join(k.Data.Path, "current_logfiles")
	info, err := os.Stat(list)
	if err != nil || info.ModTime().Before(l.opened) && !strings.Contains(tail, collectorNotice) {
		return tail // the list is that of an earlier run
	}
	return cmp.Or(collectedTail(list), tail)
}

// explainLog returns the server's last log lines with a hint.
func (k *Supervisor) explainLog(log *serverLog) string {
	tail := k.logTail(log)
	if advice := k.Hints.Start(tail); advice != "" {
		return tail + " (hint: " + advice + ")"
	}
	if log.shared {
		return tail
	}
	return tail + " (hint: the server's log is " + k.LogFile + ")"
}
