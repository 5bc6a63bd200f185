// Package healthcheck probes what files and queries do not show: whether the disks accept a write,
// and whether the server accepts a new client. A probe may hang. No caller waits for it, and at
// most one of each kind runs at a time.
package healthcheck

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Checkup probes one server. The exported fields are set before its first use.
type Checkup struct {
	Data      *datadir.Dir
	Server    *process.Supervisor
	LocalConn *session.LocalConn
	Life      *background.Group

	disk, postmaster, login, listen, killed, locales, leftovers, promotion periodicProbe

	listened       atomic.Pointer[listenState]
	missingLocales atomic.Pointer[[]postgres.Ailment]
	localesProbed  localeSubject // owned by BeginLocales

	configFiles      checkedFiles // owned by the probe of PromotionObstacles
	configFilesRetry time.Time    // likewise

	isDiskFull     bool            // owned by the disk probe
	walSegmentSize int64           // likewise
	wasWritable    map[string]bool // likewise; by the location of a tablespace
	wasFull        map[string]bool // likewise
	writes         testWrites      // likewise
	oldestMu       sync.Mutex
	oldest         oldestUnarchived
}

const (
	// hangThreshold is how long a probe may take. A disk under a heavy checkpoint needs seconds to
	// confirm a write.
	hangThreshold = 10 * time.Second
	// The intervals between two probes of each kind. A server may log every connection.
	diskProbeInterval, postmasterProbeInterval = time.Second, 5 * time.Second
	// standbyDiskProbeInterval is shorter, because a switchover waits for the next probe.
	standbyDiskProbeInterval = 200 * time.Millisecond
)

// Begin starts the probes that are due. running says whether a server is running.
func (c *Checkup) Begin(running, isStandby bool) {
	rest := diskProbeInterval
	if running && isStandby {
		rest = standbyDiskProbeInterval
	}
	c.disk.begin(c.Life, rest, func(context.Context) []postgres.Ailment { return c.probeDisks(running) })
	if running {
		c.postmaster.begin(c.Life, postmasterProbeInterval, c.probePostmaster)
	}
}

// Disks returns the problems that the last probe of the disks found, or that it hangs.
func (c *Checkup) Disks() []postgres.Ailment {
	return c.disk.results(postgres.Ailment{
		Kind:  postgres.DiskHangs,
		Cause: "a write to the disk of the data directory hangs",
	})
}

// DiskProbeAge is postgres.Observation.DiskProbeAge. Call it before Disks, so that the results are
// at least as recent.
func (c *Checkup) DiskProbeAge() time.Duration {
	const never = 24 * time.Hour
	c.disk.mu.Lock()
	defer c.disk.mu.Unlock()
	return min(max(time.Since(c.disk.asOf), time.Microsecond), never)
}

// periodicProbe is the state of one kind of probe.
type periodicProbe struct {
	mu       sync.Mutex
	busy     bool
	began    time.Time
	problems []postgres.Ailment
	asOf     time.Time // when the probe that found them began

	stepBegan time.Time
	stepHangs string // the cause to report if this step hangs; empty in the first one
}

// begin starts try, unless the last one still runs or began less than rest ago.
func (t *periodicProbe) begin(
	l *background.Group, rest time.Duration, try func(context.Context) []postgres.Ailment,
) (hasBegun bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.busy || time.Since(t.began) < rest {
		return false
	}
	t.busy, t.began = true, time.Now()
	t.stepBegan, t.stepHangs = t.began, ""
	l.Go(func(ctx context.Context) {
		found := try(ctx)
		t.mu.Lock()
		defer t.mu.Unlock()
		t.busy, t.problems, t.asOf = false, found, t.began
	})
	return true
}

// beginStep gives the running probe another hangThreshold. Many slow disks do not add up to a hang.
func (t *periodicProbe) beginStep(hangs string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stepBegan, t.stepHangs = time.Now(), hangs
}

// last returns the problems that the last completed probe found.
func (t *periodicProbe) last() []postgres.Ailment {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.problems
}

func (t *periodicProbe) results(hanging postgres.Ailment) []postgres.Ailment {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.busy && time.Since(t.stepBegan) > hangThreshold {
		hanging.Cause = cmp.Or(t.stepHangs, hanging.Cause)
		return []postgres.Ailment{hanging}
	}
	return t.problems
}
