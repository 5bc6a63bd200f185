package settings

import "testing"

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
