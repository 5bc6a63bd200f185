package ha

import (
	"testing"
	"time"
)

// TestSessionOutlastsTheGuard: the ttl goes from 60 s to 5 s while a guard lets the server live for 50 s more. Whatever we know of the
// leader key, it may be bound to our session.
func TestSessionOutlastsTheGuard(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, state := range []LeaseState{LeaseNone, LeaseDoubt, LeaseHeld, LeasePromised} {
		v := View{Settings: DefaultSettings(), AskedTTL: time.Minute, TookOver: true}
		v.Settings.TTL, v.Lease.State, v.Fence.Until = 5*time.Second, state, now.Add(50*time.Second)
		for after, want := range map[time.Duration]time.Duration{0: time.Minute, 45 * time.Second: time.Minute, 50 * time.Second: 5 * time.Second} {
			if got := v.keepSession(now.Add(after)).Request.TTL; got != want {
				t.Errorf("lease %q, after %v: asks for a session of %v, want %v", state, after, got, want)
			}
		}
	}
}
