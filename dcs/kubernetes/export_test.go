package kubernetes

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// SetClock replaces the clock by which sessions and locks expire. Call it before any request.
func (b *Backend) SetClock(now func() time.Time) { b.now = now }

// AnyKeys returns the member's cluster without the check of the keys' folder. It is no dcs.InPod,
// as the suite's members have no pods.
func (b *Backend) AnyKeys() (dcs.Backend, error) {
	cluster, err := b.clusterOf()
	return struct {
		dcs.Backend
		dcs.QuietWatcher
	}{cluster, cluster}, err
}
