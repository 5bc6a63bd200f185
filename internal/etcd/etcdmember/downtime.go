package etcdmember

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/finding"
)

// startGrace is how long a start may take, or wait for other members, in a sound cluster.
const startGrace = 30 * time.Second

var errStartHangs = errors.New("its start does not finish (hint: check whether the disk of embedetcd.data_dir hangs)")

// downtime says why no etcd server runs.
type downtime struct {
	startedAt time.Time // when the last start began
	failure   error     // of the last attempt, unless a later one waits
	waitsFor  error     // why the current start waits for other members
}

func (m *Member) currentDowntime() downtime {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.down
}

func (m *Member) recordFailure(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down.failure, m.down.waitsFor = err, nil
}

func (m *Member) recordWait(reason error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down.failure, m.down.waitsFor = nil, reason
}

// judge reports a failure at once. A wait is normal while a member joins a DCS that works.
func (d downtime) judge(self string, isWithoutDCS bool, now time.Time) []finding.Finding {
	isLong := !d.startedAt.IsZero() && now.Sub(d.startedAt) > startGrace
	switch {
	case errors.Is(d.failure, embedetcd.ErrMoved):
		return []finding.Finding{finding.New(finding.StoreAddressStale, self, d.failure.Error())}
	case d.failure != nil:
		return []finding.Finding{notRunning(self, d.failure)}
	case d.waitsFor != nil && (isWithoutDCS || isLong):
		return []finding.Finding{notRunning(self, d.waitsFor)}
	case isLong:
		return []finding.Finding{notRunning(self, errStartHangs)}
	}
	return nil
}

func notRunning(self string, why error) finding.Finding {
	return finding.Newf(finding.StoreMemberDown, self, "the embedded etcd of %s is not running: %v", self, why)
}
