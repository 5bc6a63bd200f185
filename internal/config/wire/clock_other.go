//go:build !linux

package wire

import "time"

// sessionClock returns the ordinary clock: only tanistctl runs here, and it never has authority.
func sessionClock() (func() time.Time, error) { return time.Now, nil }
