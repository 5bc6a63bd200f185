package wire

import (
	"time"

	"github.com/tanist-ha/tanist/ha/bootclock"
)

// sessionClock returns the clock for the age of a session. It counts the time of a suspend.
func sessionClock() (func() time.Time, error) {
	clock, err := bootclock.New()
	if err != nil {
		return nil, err
	}
	return clock.Now, nil
}
