//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/warnings"
)

// Point is one of the things that the judge checks after each operation.
type Point string

const (
	// Rows: no acknowledged row is lost, except as the guarantees allow, and no two servers
	// acknowledge at once.
	Rows Point = "rows"
	// Healed: every member streams and admits clients, slots move, and the archive has no hole.
	Healed Point = "healed"
	// Undisturbed: nothing was restarted, rewound or cloned without need.
	Undisturbed Point = "undisturbed"
	// Answered: commands do what they report, list shows what is wrong, and a healthy cluster logs
	// no warnings.
	Answered Point = "answered"
	// Restorable: in a soak, the repository has all archived rows, and no backup expires early.
	Restorable Point = "restorable"
	// Bounded: in a soak, nothing is left behind, and nothing keeps growing.
	Bounded Point = "bounded"
)

// judge returns the first point that does not hold, with the reason.
func (s *Setup) judge(ctx context.Context) (Point, error) {
	if err := s.awaitHealed(ctx); err != nil {
		return Healed, err
	}
	if err := s.judgeRows(ctx); err != nil {
		return Rows, err
	}
	if err := s.awaitChecks(ctx, Rows); err != nil {
		return Rows, err
	}
	if err := RunSteps(ctx, s.awaitNoNotice, s.judgeLogs); err != nil {
		return Answered, err
	}
	return Undisturbed, s.judgeRestarts()
}

// awaitHealed waits until clients commit, and all that follows the primary has caught up.
func (s *Setup) awaitHealed(ctx context.Context) error {
	return RunSteps(ctx, s.awaitCommits, s.awaitStreaming, func(ctx context.Context) error {
		if err := s.awaitChecks(ctx, Healed); err != nil {
			return err
		}
		// A standby may have been restarted meanwhile for a copy of a slot, and have left /sync.
		if err := s.awaitStreaming(ctx); err != nil || !s.Synchronous {
			return err
		}
		return s.Await(ctx, "a synchronous standby again", s.hasSynchronousStandby)
	})
}

func (s *Setup) awaitChecks(ctx context.Context, point Point) error {
	for _, c := range s.checks {
		if c.point != point {
			continue
		}
		if err := s.Await(ctx, c.what, c.holds); err != nil {
			return err
		}
	}
	return nil
}

// awaitStreaming sets a mark in the WAL, and waits until each member whose agent runs has reached
// it.
func (s *Setup) awaitStreaming(ctx context.Context) error {
	err := s.Await(ctx, "a client to log in on the primary", func(ctx context.Context) (err error) {
		s.Turn.TargetLSN, err = s.Primary().QueryValue(ctx, "select pg_current_wal_flush_lsn()::text")
		return err
	})
	if err != nil {
		return err
	}
	for _, m := range s.Members {
		if !m.Running() || m == s.Primary() {
			continue
		}
		if err := s.Await(ctx, m.Name+" to stream", m.CheckStreaming); err != nil {
			return err
		}
	}
	return nil
}

func (m *Member) CheckStreaming(ctx context.Context) error {
	if m.delayed { // after a restart or a change of the leader, it streams only an hour later
		return m.ExpectValue(ctx, "true", "select pg_is_in_recovery()")
	}
	from := m.Setup.Turn.Leader
	switch {
	case m == from:
		from = m.Setup.source
	case m.Upstream != nil && m.Upstream.Running():
		from = m.Upstream
	}
	return m.ExpectValue(ctx, "streaming from "+from.Host+", caught up: true", `
		select format('%%s from %%s, caught up: %%s', status, sender_host, (pg_last_wal_replay_lsn() >= '%s')::text)
		from pg_stat_wal_receiver`, m.Setup.Turn.TargetLSN)
}

// judgeRestarts compares what was done to each member with what the operation needs.
func (s *Setup) judgeRestarts() error {
	var errs []error
	for _, m := range s.Members {
		replaced, errReplaced := m.wasRecloned()
		rewound, errRewound := m.wasRewound()
		starts, errStarts := m.startsInTurn()
		errs = append(errs, errReplaced, errRewound, errStarts)
		allowed := s.Turn.allowedStarts[m]
		for _, more := range s.Exempt.restarts {
			allowed += more(m)
		}
		switch {
		case replaced && m != s.Turn.cloned && s.Turn.Discards == nil:
			errs = append(errs, fmt.Errorf("%s got a new copy", m.Name))
		case rewound && !replaced && !s.Turn.mayRewind(m):
			errs = append(errs, fmt.Errorf("%s was rewound", m.Name))
		case starts > allowed && !s.Turn.hadPredecessor:
			errs = append(errs, fmt.Errorf("the server of %s was started %d times; %d may be needed",
				m.Name, starts, allowed))
		}
	}
	return errors.Join(errs...)
}

// noticeLine matches the findings below the table of list that a settled cluster must not have: all
// above info, and the infos about work that has to end.
var noticeLine = regexp.MustCompile(`(?m)^ (?:(?:Warning|Critical): .*|` +
	`Notice: .*\[(?:copy-running|restart-pending|patroni-members|more-findings)\b.*)$`)

var noticeKind = regexp.MustCompile(`\[([a-z-]+)[^][]*\]$`)

// notices are those findings.
func (s *Setup) notices(ctx context.Context) ([]string, error) {
	out, err := s.RunCtl(ctx, "list")
	return noticeLine.FindAllString(out, -1), err
}

// unlessNoticeMentions returns problem, or nil if a notice of list contains the word.
func (s *Setup) unlessNoticeMentions(ctx context.Context, problem error, word string) error {
	notices, err := s.notices(ctx)
	if slices.ContainsFunc(notices, func(n string) bool { return strings.Contains(n, word) }) {
		return nil
	}
	return errors.Join(fmt.Errorf("%w; list says %q", problem, notices), err)
}

// awaitCommitsOrNotice is for a cluster that lacks a member: commits continue, or list explains why
// not.
func (s *Setup) awaitCommitsOrNotice(ctx context.Context) error {
	committed := s.Ledger.CommitAfter(s.Ledger.Since())
	return s.Await(ctx, "commits, or list to say why they stall", func(ctx context.Context) error {
		if err := committed(ctx); err != nil {
			err = s.unlessNoticeMentions(ctx, err, "commits")
			s.Turn.expectsWarnings = s.Turn.expectsWarnings || err == nil
			return err
		}
		return nil
	})
}

func (s *Setup) awaitNoNotice(ctx context.Context) error {
	return s.Await(ctx, "list to show no notice", func(ctx context.Context) error {
		notices, err := s.notices(ctx)
		for _, line := range notices {
			if m := noticeKind.FindStringSubmatch(line); m == nil || !s.Exempt.AllowsNotice(finding.Kind(m[1]), line) {
				err = errors.Join(err, errors.New(line))
			}
		}
		return err
	})
}

// judgeLogs looks for lines above INFO, unless something was broken on purpose.
func (s *Setup) judgeLogs(context.Context) error {
	if s.Turn.expectsWarnings || s.Turn.hadPredecessor {
		return nil
	}
	var also []warnings.Kind
	if s.Turn.Number == 1 { // an embedded etcd has missed the member that joins
		also = append(also, "component=etcd")
	}
	for _, m := range s.Members {
		if lines := s.Exempt.warnings.Unexpected(m.Log()[s.Turn.before[m].logLength:], also...); len(lines) > 0 {
			return fmt.Errorf("%s has logged: %s", m.Name, lines[0])
		}
	}
	return nil
}
