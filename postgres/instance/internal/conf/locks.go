package conf

import (
	"context"
	"maps"
	"strconv"

	"github.com/tanist-ha/tanist/postgres"
)

// PostgreSQL 19 needs twice the max_locks_per_transaction for the same number of locks, and has
// doubled its default. A cluster that already runs with the old value keeps it: a primary with a
// higher value would force its standbys to restart. All members find it in pg_control.

const (
	maxLocks           = "max_locks_per_transaction"
	oldLocks, newLocks = 64, 128
	newLocksSince      = 19
)

// WithDefaultsOf returns s with the defaults for a new cluster of that version.
func WithDefaultsOf(major int, s postgres.Settings) postgres.Settings {
	if major >= newLocksSince && hasOldDefault(s) {
		s.Controlled = maps.Clone(s.Controlled)
		s.Controlled[maxLocks] = strconv.Itoa(newLocks)
	}
	return s
}

func hasOldDefault(s postgres.Settings) bool {
	return s.DefaultLocks && s.Controlled[maxLocks] == strconv.Itoa(oldLocks)
}

// readDefaults finds out which defaults the cluster uses. Without a pg_control that can be read,
// the previous answer stays.
func (cf *Files) readDefaults() {
	if cf.Data.Major() < newLocksSince {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitBeforeStart)
	defer cancel()
	control, err := cf.Data.ReadControl(ctx)
	if err != nil {
		return
	}
	isNew := control.MaxLocksPerXact != oldLocks
	if cf.hasNewDefaults.Swap(isNew) != isNew {
		cf.changeCount.Add(1)
	}
	if !isNew {
		cf.warnOfLocks.Do(func() {
			cf.Log.Warn("the cluster runs with max_locks_per_transaction = 64, which allows only half as many locks " +
				"as before PostgreSQL 19 (hint: tanistctl edit-config --pg max_locks_per_transaction=128, and " +
				"restart the standbys before the primary)")
		})
	}
}
