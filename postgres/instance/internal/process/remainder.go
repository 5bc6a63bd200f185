package process

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// remainder is what a server still does after its last checkpoint: it sends the end of its log, and
// archives. Whoever has asked for the stop may not want to wait for that: nothing of it is lost
// with the server, as its files stay.
type remainder struct {
	k      *Keeper
	r      *Run
	called context.Context
	since  time.Time // of the last checkpoint
	next   time.Time // when to count again
	left   int
	ended  bool
}

// partingTime is what WAL senders get in any case to send the last checkpoint: the next leader
// needs it.
const partingTime = time.Second

// archivePeriod is the time between two words about how much is left to archive.
const archivePeriod = 10 * time.Second

// look tells how much is left to archive, and ends the server when nobody waits for it any more.
func (m *remainder) look(now time.Time, phase func(postgres.Phase)) {
	if m.since.IsZero() {
		m.since, m.next = now, now.Add(partingTime/2)
	}
	if !now.Before(m.next) {
		m.next = now.Add(archivePeriod)
		if n := len(m.k.Data.Unarchived()); n != m.left {
			m.left = n
			phase(postgres.Phase{Name: postgres.PhaseProgress, Text: fmt.Sprintf("%d WAL files are left to archive", n)})
		}
	}
	if !m.ended && errors.Is(m.called.Err(), context.Canceled) && now.Sub(m.since) >= partingTime {
		m.ended = true
		m.k.Log.Info("terminating the server without further waiting: its shutdown checkpoint is written", "pid", m.r.ID.PID,
			"cause", context.Cause(m.called), "left to archive", len(m.k.Data.Unarchived()))
		_ = m.r.Signal(unix.SIGQUIT) // the postmaster sees to it that all its children end, within 5 s
	}
}
