package embedetcd_test

import (
	"errors"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// The voter transfers etcd's leadership before it leaves, and the successor knows no leader for a
// moment. The callers are staggered, so that one of them looks at it just then.
func TestHandoverOutlastsTheElection(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 2)
	first, second := startOne(t, configs[0]), startOne(t, configs[1])
	claim(t, second)
	awaitMembers(t, first, are("m0 m1"))
	const callers = 100
	ctx, results := within(t, testTimeout), make(chan error, callers)
	for i := range callers {
		time.AfterFunc(time.Duration(i)*5*time.Millisecond, func() { results <- first.AwaitHandover(ctx) })
	}
	for range callers {
		if err := <-results; !errors.Is(err, embedetcd.ErrRejoining) {
			t.Errorf("the voter would have stopped with its vote: %v", err)
		}
	}
}
