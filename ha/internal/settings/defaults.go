package settings

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

// DefaultSettings are the starting point for embedders with their own [Parse]. They are Patroni's
// defaults: ttl 30 s, loop_wait 10 s, retry_timeout 10 s, maximum_lag_on_failover 1 MiB and
// primary_start_timeout 300 s. The end of a hand-over may take 5 s. Each member has a replication
// slot, which is kept for 30 minutes after the member leaves. The controlled settings of PostgreSQL
// have their defaults.
//
// Unlike in Patroni, a diverged server is rewound (use_pg_rewind). pg_hba.conf stays as initdb
// writes it, which admits no standby from another machine: see [postgres.Settings].HBA.
func DefaultSettings() Settings {
	controlled, _ := postgres.ControlledValues(nil) // cannot fail without input
	s := Settings{
		Sync: SyncSettings{Mode: synchronous.Off},
		Tags: Tags{FailoverPriority: 1, SyncPriority: 1},
		Postgres: postgres.Settings{
			Controlled: controlled, DefaultLocks: true, UsePgRewind: true, UseSlots: true, CtlTimeout: time.Minute,
		},
	}
	empty := (&document.Reader{Tree: document.NewTree("")}).Root()
	readScalars(&s, empty, empty.Sub("tanist"), empty.Sub("postgresql"))
	return s
}

// Always returns a [Parse] that ignores the dynamic configuration and returns s. The node's REST
// API refuses PATCH and PUT /config, because they would have no effect. Use [Merge] to allow them.
func Always(s Settings) Parse {
	s.Fixed = true
	return func([]byte) (Settings, error) { return s, nil }
}

// WithDefaults fills in the timeouts that cannot be 0, so that a node works even if its Parse
// leaves them out.
func WithDefaults(s Settings) Settings {
	d := DefaultSettings()
	s.TTL = cmp.Or(s.TTL, d.TTL)
	s.LoopWait = cmp.Or(s.LoopWait, d.LoopWait)
	s.RetryTimeout = cmp.Or(s.RetryTimeout, d.RetryTimeout)
	s.HandoverTimeout = cmp.Or(s.HandoverTimeout, d.HandoverTimeout)
	return s
}
