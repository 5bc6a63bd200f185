//go:build linux

package calm

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// sampleInterval is the resolution of the margin.
const sampleInterval = 100 * time.Millisecond

// margin is how close the leader has come to the end of its authority.
type margin struct {
	least                         float64 // seconds of authority
	samples, failsafe, unanswered int
}

func (m margin) String() string {
	return fmt.Sprintf("least authority %.2f s in %d samples, %d in failsafe mode, %d unanswered",
		m.least, m.samples, m.failsafe, m.unanswered)
}

func (m *margin) sample(ctx context.Context, leader *testcluster.Node) {
	code, text, err := leader.REST(ctx, http.MethodGet, "/metrics", nil)
	left, errLeft := parseMetric(text, "tanist_authority_seconds")
	failsafe, errFailsafe := parseMetric(text, "patroni_failsafe_mode_is_active")
	if err != nil || code != http.StatusOK || errLeft != nil || errFailsafe != nil {
		m.unanswered++
		return
	}
	if m.samples++; m.samples == 1 || left < m.least {
		m.least = left
	}
	m.failsafe += int(failsafe)
}
