package settings

import (
	"testing"
	"time"
)

func TestMergeReadsFormerNames(t *testing.T) {
	const raw = `{"master_start_timeout": 7, "master_stop_timeout": 8, "primary_stop_timeout": 9}`
	s, err := Merge(DefaultSettings(), []byte(raw))
	if err != nil || s.PrimaryStartTimeout != 7*time.Second || s.PrimaryStopTimeout != 9*time.Second {
		t.Errorf("start %v, stop %v, error %v", s.PrimaryStartTimeout, s.PrimaryStopTimeout, err)
	}
}

// The adjusted timeouts always fit together, and adjusting them again changes nothing.
func FuzzTimeouts(f *testing.F) {
	f.Add(int64(30), int64(10), int64(10), int64(20))
	fit := func(ttl, loop, retry, least int64) (int64, int64, int64) {
		t := timeoutSeconds{ttl, loop, retry}.fit(timeoutSeconds{least, 1, 1})
		return t.ttl, t.loop, t.retry
	}
	f.Fuzz(func(t *testing.T, ttl, loop, retry, least int64) {
		const forever = 10 * 365 * 86400
		if ttl > forever || loop > forever || retry > forever || least < 3 || least > 20 {
			return
		}
		x, y, z := fit(ttl, loop, retry, least)
		if y < 1 || z < 1 || x < least || y+2*z > x {
			t.Errorf("%d %d %d at %d became %d %d %d", ttl, loop, retry, least, x, y, z)
		}
		if a, b, c := fit(x, y, z, least); a != x || b != y || c != z {
			t.Errorf("%d %d %d became %d %d %d", x, y, z, a, b, c)
		}
	})
}
