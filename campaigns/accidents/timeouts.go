//go:build linux

package accidents

import (
	"cmp"
	"errors"
	"flag"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// patroniTTL is the shortest ttl that Patroni accepts.
const patroniTTL = 20 * time.Second

// tuning holds the flags that change a cell's cluster or load. Results with other values do not
// count when a run resumes.
type tuning struct {
	TTL, Election, RoundTrip time.Duration

	// The load of calm cells.
	Duration                       time.Duration
	Clients, Rate, BusyLoops, Nice int
}

var defaultTuning = tuning{Duration: time.Hour, Clients: 16, BusyLoops: 2}

func (t *tuning) addFlags(flags *flag.FlagSet) {
	*t = defaultTuning
	flags.Func("ttl", "ttl in `seconds`; the other timeouts follow it (default: the cell's)", func(text string) error {
		seconds, err := strconv.Atoi(text)
		if t.TTL = time.Duration(seconds) * time.Second; err != nil || t.TTL < harness.ShortTTL {
			return errors.New("want a whole number, at least 3")
		}
		return nil
	})
	flags.DurationVar(&t.Election, "election", 0, "etcd's election timeout (default: 1s, or 500ms with a ttl below 10)")
	flags.DurationVar(&t.RoundTrip, "round-trip", 0, "round trip time between the hosts, unless they are in sites")
	flags.DurationVar(&t.Duration, "for", t.Duration, "calm: how long pgbench runs")
	flags.IntVar(&t.Clients, "clients", t.Clients, "calm: clients of pgbench")
	flags.IntVar(&t.Rate, "rate", 0, "calm: transactions a second (default: as many as possible)")
	flags.IntVar(&t.BusyLoops, "busy", t.BusyLoops, "calm: busy loops beside pgbench")
	flags.IntVar(&t.Nice, "nice", 0, "calm: niceness of the busy loops")
}

func (t tuning) check() error {
	if t.Duration < time.Second || t.Clients < 1 {
		return errors.New("-for must be at least 1s, and -clients at least 1")
	}
	return nil
}

// ttlOf returns the ttl with which tanist runs a cell.
func (t tuning) ttlOf(c cell) time.Duration {
	if c.group == sick || c.group == explain {
		return cmp.Or(t.TTL, 5*time.Second) // it only decides how long these cells take
	}
	return cmp.Or(t.TTL, c.ttlOfFile())
}

// ttlOfFile is the ttl in a member's first file, before the cell's settings are added.
func (c cell) ttlOfFile() time.Duration {
	if c.setup.has(separateEtcd) {
		return 30 * time.Second
	}
	return harness.GeneratedTTL
}

func (s *scenario) ttl() time.Duration {
	if s.job.Patroni {
		return patroniTTL
	}
	return s.job.Tuning.ttlOf(s.cell)
}

// election is etcd's election timeout, as docs/failover-time.md chooses it, or 0 for the default.
func (s *scenario) election() time.Duration {
	if s.ttl() < harness.GeneratedTTL {
		return cmp.Or(s.job.Tuning.Election, 500*time.Millisecond)
	}
	return s.job.Tuning.Election
}

// timeout ends a set-up or an accident that hangs, such as a shutdown.
func (s *scenario) timeout() time.Duration {
	switch s.cell.group {
	case sites:
		return 10 * time.Minute // on a busy machine, a copy over the delayed links takes minutes
	case calm:
		return 10*time.Minute + s.job.Tuning.Duration
	}
	return 4 * time.Minute
}

// reportTimeout is how long a finding, a reaction or a cause may take, on a busy machine.
const reportTimeout = 90 * time.Second

// patience is how long the cluster may take to heal before it counts as needing an operator.
func (s *scenario) patience() time.Duration {
	if s.cell.group != ordinary {
		return min(s.timeout(), 10*time.Minute)
	}
	return 4*s.ttl() + 30*time.Second
}
