package ha_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

// priorityFence is a fence that says whether it has real-time priority.
type priorityFence struct {
	ha.Unfenced
	problem error
}

func (f priorityFence) PriorityError() error { return f.problem }

//evidence:c3
func TestGuardWithoutPriorityIsReported(t *testing.T) {
	refused := errors.New("operation not permitted")
	for _, c := range []struct {
		ttl     time.Duration
		problem error
		want    finding.Severity
	}{
		{3 * time.Second, refused, finding.Warning},
		{3 * time.Second, nil, ""},
		{5 * time.Second, refused, finding.Info},
		{20 * time.Second, refused, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := ha.DefaultSettings()
			s.TTL, s.MinimumTTL, s.LoopWait, s.RetryTimeout = c.ttl, c.ttl, time.Second, time.Second
			n := startNode(t, &fakeServer{}, func(cfg *ha.Config) {
				cfg.Fence, cfg.Parse = priorityFence{problem: c.problem}, ha.Always(s)
			})
			n.waitUntilLeading()
			if f := findKind(n.Status().Findings, finding.GuardMayBeLate); f.Severity != c.want {
				t.Errorf("%+v: got %+v", c, f)
			}
			n.shutDown()
		})
	}
}
