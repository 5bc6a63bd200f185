package settings

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// DefaultSettings are the starting point for embedders with their own [Parse]. They are Patroni's:
// ttl 30 s, loop_wait 10 s, retry_timeout 10 s, maximum_lag_on_failover 1 MiB,
// primary_start_timeout 300 s, 5 s for the end of a hand-over, a replication slot for each member,
// kept for 30 minutes after it has gone, the controlled settings of PostgreSQL at their defaults;
// but a server that diverged is rewound (use_pg_rewind). pg_hba.conf stays as initdb makes it,
// which lets no standby of another machine in: see [postgres.Settings].HBA.
func DefaultSettings() Settings {
	controlled, _ := postgres.ControlledValues(nil) // nothing is given that could be wrong
	return Settings{
		TTL: 30 * time.Second, LoopWait: 10 * time.Second, RetryTimeout: 10 * time.Second,
		MaximumLagOnFailover: 1 << 20,
		PrimaryStartTimeout:  5 * time.Minute,
		PrimaryRaceBackoff:   2 * time.Second,
		HandoverTimeout:      5 * time.Second,
		Slots:                SlotSettings{TTL: 30 * time.Minute},
		Sync:                 SyncSettings{Mode: synchronous.Off, Count: 1, MaxLag: -1},
		Tags:                 Tags{FailoverPriority: 1, SyncPriority: 1},
		Postgres: postgres.Settings{
			Controlled: controlled, UsePgRewind: true, UseSlots: true, CtlTimeout: time.Minute, KeepDiverged: 1 << 30,
		},
	}
}

// Always is the [Parse] of a node whose settings are s whatever the dynamic configuration says. Its
// REST API refuses PATCH and PUT /config, as they would change nothing; with [Merge] in its place
// they do.
func Always(s Settings) Parse {
	s.Fixed = true
	return func([]byte) (Settings, error) { return s, nil }
}

// WithDefaults fills in the times that cannot be 0, so that a Parse which forgets them gives a node
// that works.
func WithDefaults(s Settings) Settings {
	d := DefaultSettings()
	s.TTL = cmp.Or(s.TTL, d.TTL)
	s.LoopWait = cmp.Or(s.LoopWait, d.LoopWait)
	s.RetryTimeout = cmp.Or(s.RetryTimeout, d.RetryTimeout)
	s.HandoverTimeout = cmp.Or(s.HandoverTimeout, d.HandoverTimeout)
	return s
}
