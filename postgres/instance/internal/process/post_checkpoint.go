package process

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// postCheckpointWait tracks a server after its shutdown checkpoint, while it sends its last WAL and
// archives. The caller of Stop may not want to wait for that. Nothing is lost by ending the server
// then, because its files stay.
type postCheckpointWait struct {
	k          *Supervisor
	r          *Run
	request    context.Context
	since      time.Time // of the last checkpoint
	next       time.Time // when to count again
	unarchived int
	ended      bool
}

// finalSendGrace is the minimum time that WAL senders get to send the shutdown checkpoint. The next
// leader needs it.
const finalSendGrace = time.Second

// archiveReportInterval is the time between two reports of how much is left to archive.
const archiveReportInterval = 10 * time.Second

// poll reports how much is left to archive, and ends the server once the request is cancelled.
func (m *postCheckpointWait) poll(now time.Time, phase func(postgres.Phase)) {
	if m.since.IsZero() {
		m.since, m.next = now, now.Add(finalSendGrace/2)
	}
	if !now.Before(m.next) {
		m.next = now.Add(archiveReportInterval)
		if n := len(m.k.Data.Unarchived()); n != m.unarchived {
			m.unarchived = n
			phase(postgres.Phase{
				Name: postgres.PhaseProgress,
				Text: fmt.Sprintf("%d WAL files are left to archive", n),
			})
		}
	}
	if !m.ended && errors.Is(m.request.Err(), context.Canceled) && now.Sub(m.since) >= finalSendGrace {
		m.ended = true
		m.k.Log.Info("terminating the server without further waiting: its shutdown checkpoint is written",
			"pid", m.r.ID.PID,
			"cause", context.Cause(m.request), "left to archive", len(m.k.Data.Unarchived()))
		_ = m.r.Signal(unix.SIGQUIT) // the postmaster ends all its children within 5 s
	}
}
