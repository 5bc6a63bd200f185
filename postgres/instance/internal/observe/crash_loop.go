package observe

import (
	"fmt"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// A server is in a crash loop if it has crashed crashLoopCount times within crashLoopPeriod.
const (
	crashLoopCount  = 3
	crashLoopPeriod = 10 * time.Minute
)

// crashHistory counts the crashes from which the server has recovered. After the crash of a single
// process, the postmaster keeps running and replaces all its children. A lost session does not
// prove that, because pg_terminate_backend has the same effect. A new checkpointer does.
type crashHistory struct {
	mu           sync.Mutex
	run          *process.Run // the postmaster of the last query
	checkpointer int
	times        []time.Time // of the last crashLoopCount crashes at most
}

// record is called with the checkpointer's pid after each successful query. It reports whether the
// postmaster has recovered by itself since the last one.
func (h *crashHistory) record(now time.Time, r *process.Run, checkpointer int) (hasRecovered bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if checkpointer == 0 {
		return false
	}
	hasRecovered = h.run != nil && h.run.ID == r.ID && h.checkpointer != checkpointer
	if hasRecovered || h.run != nil && h.run.ID != r.ID && h.run.Crashed() {
		h.times = append(h.times[max(len(h.times)+1-crashLoopCount, 0):], now)
	}
	h.run, h.checkpointer = r, checkpointer
	return hasRecovered
}

// ForgetCrashes ends the problem crash-loop.
func (e *Observer) ForgetCrashes() {
	h := &e.crashes
	h.mu.Lock()
	defer h.mu.Unlock()
	h.run, h.times = nil, nil
}

// problems reports a crash loop. The text has no count, so that the member key stays the same.
func (h *crashHistory) problems(now time.Time) []postgres.Ailment {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.times) < crashLoopCount || now.Sub(h.times[0]) > crashLoopPeriod {
		return nil
	}
	cause := fmt.Sprintf("PostgreSQL has crashed at least %d times in the last %.0f minutes",
		crashLoopCount, crashLoopPeriod.Minutes())
	return []postgres.Ailment{{Kind: postgres.CrashLoop, Cause: cause}}
}
