//go:build linux

package setups

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

const (
	backupOperation  = "backup"
	restoreOperation = "restore"
)

// canRestore reports whether a set-up has a backup, and no trait that rules tanistctl restore out.
func canRestore(traits []string) bool {
	hasOneOf := func(names ...string) bool {
		return slices.ContainsFunc(traits, func(t string) bool { return slices.Contains(names, t) })
	}
	isRefused := hasOneOf("closed-parent", "standby-cluster")
	// They have received the WAL that a restore discards, and must be set up from scratch.
	hasConsumers := hasOneOf("slots", "slots-adopted", "receivewal", "subscriber")
	return hasOneOf("pgbackrest", "pgbackrest-async") && !isRefused && !hasConsumers
}

func (s *setup) backUp(ctx context.Context) error {
	_, err := s.ctl(ctx, "backup", "--type", "incremental")
	if err == nil {
		_, err = s.ctl(ctx, "restore", "--verify")
	}
	return err
}

// restore takes the cluster back by a few commits, from its last backup.
func (s *setup) restore(ctx context.Context) error {
	if _, err := s.ctl(ctx, "restore", "--verify"); err != nil {
		return err
	}
	from := s.ledger.Since()
	former, err := s.restoreToNow(ctx)
	if err != nil {
		return err
	}
	s.turn.discards = func(a writers.Ack) bool { return a.Got >= from && a.Timeline <= former }
	return s.finishRestore(ctx)
}

// restoreAndRollBack may lose only the commits between the two switches.
func (s *setup) restoreAndRollBack(ctx context.Context) error {
	former, err := s.restoreToNow(ctx)
	if err != nil {
		return err
	}
	restored, err := s.timeline(ctx)
	if err != nil {
		return err
	}
	s.turn.discards = func(a writers.Ack) bool { return a.Timeline > former && a.Timeline <= restored }
	if err := s.switchData(ctx, "--rollback"); err != nil {
		return err
	}
	return s.finishRestore(ctx)
}

// restoreToNow returns the timeline that the cluster has left.
func (s *setup) restoreToNow(ctx context.Context) (former int, err error) {
	if former, err = s.timeline(ctx); err != nil {
		return 0, err
	}
	target, err := s.primary().queryValue(ctx, "select clock_timestamp()::text")
	if err != nil {
		return 0, err
	}
	if err := s.awaitCommits(ctx); err != nil {
		return 0, err
	}
	return former, s.switchData(ctx, "--to", target)
}

func (s *setup) switchData(ctx context.Context, args ...string) error {
	for _, m := range s.members {
		s.turn.allowedStarts[m]++
	}
	if _, err := s.ctl(ctx, append([]string{"restore", "--force"}, args...)...); err != nil {
		return err
	}
	if err := s.primary().expectValue(ctx, "false", "select pg_is_in_recovery()"); err != nil {
		return fmt.Errorf("restore %s has reported success: %w", args[0], err)
	}
	return s.awaitCommits(ctx)
}

// finishRestore also fails if a member was cloned or rewound. The judge cannot tell that from the
// files, as each member has another data directory now.
func (s *setup) finishRestore(ctx context.Context) error {
	if err := s.awaitStreaming(ctx); err != nil {
		return err
	}
	for _, m := range s.members {
		for _, rule := range []string{"rule=empty.clone", "rule=follow.rewind"} {
			if strings.Contains(m.Log()[s.turn.before[m].logLength:], rule) {
				return fmt.Errorf("%s has needed %s", m.Name, rule)
			}
		}
	}
	_, err := s.ctl(ctx, "restore", "--finish", "--force")
	return err
}

func (s *setup) timeline(ctx context.Context) (int, error) {
	name, err := s.primary().queryValue(ctx, "select left(pg_walfile_name(pg_current_wal_lsn()), 8)")
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(name, 16, 31)
	return int(n), err
}
