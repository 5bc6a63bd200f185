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

func (s *Setup) backUp(ctx context.Context) error {
	_, err := s.RunCtl(ctx, "backup", "--type", "incremental")
	if err == nil {
		_, err = s.RunCtl(ctx, "restore", "--verify")
	}
	return err
}

// restore takes the cluster back by a few commits, from its last backup.
func (s *Setup) restore(ctx context.Context) error {
	if _, err := s.RunCtl(ctx, "restore", "--verify"); err != nil {
		return err
	}
	from := s.Ledger.Since()
	former, err := s.restoreToNow(ctx)
	if err != nil {
		return err
	}
	s.Turn.Discards = func(a writers.Ack) bool { return a.Got >= from && a.Timeline <= former }
	return s.finishRestore(ctx)
}

// restoreAndRollBack may lose only the commits between the two switches.
func (s *Setup) restoreAndRollBack(ctx context.Context) error {
	former, err := s.restoreToNow(ctx)
	if err != nil {
		return err
	}
	restored, err := s.Timeline(ctx)
	if err != nil {
		return err
	}
	s.Turn.Discards = func(a writers.Ack) bool { return a.Timeline > former && a.Timeline <= restored }
	if err := s.switchData(ctx, "--rollback"); err != nil {
		return err
	}
	return s.finishRestore(ctx)
}

// restoreToNow returns the timeline that the cluster has left.
func (s *Setup) restoreToNow(ctx context.Context) (former int, err error) {
	if former, err = s.Timeline(ctx); err != nil {
		return 0, err
	}
	target, err := s.Primary().QueryValue(ctx, "select clock_timestamp()::text")
	if err != nil {
		return 0, err
	}
	if err := s.awaitCommits(ctx); err != nil {
		return 0, err
	}
	return former, s.switchData(ctx, "--to", target)
}

func (s *Setup) switchData(ctx context.Context, args ...string) error {
	for _, m := range s.Members {
		s.Turn.allowedStarts[m]++
	}
	if _, err := s.RunCtl(ctx, append([]string{"restore", "--force"}, args...)...); err != nil {
		return err
	}
	if err := s.Primary().ExpectValue(ctx, "false", "select pg_is_in_recovery()"); err != nil {
		return fmt.Errorf("restore %s has reported success: %w", args[0], err)
	}
	return s.awaitCommits(ctx)
}

// finishRestore also fails if a member was cloned or rewound. The judge cannot tell that from the
// files, as each member has another data directory now.
func (s *Setup) finishRestore(ctx context.Context) error {
	if err := s.awaitStreaming(ctx); err != nil {
		return err
	}
	for _, m := range s.Members {
		for _, rule := range []string{"rule=empty.clone", "rule=follow.rewind"} {
			if strings.Contains(m.Log()[s.Turn.before[m].logLength:], rule) {
				return fmt.Errorf("%s has needed %s", m.Name, rule)
			}
		}
	}
	_, err := s.RunCtl(ctx, "restore", "--finish", "--force")
	return err
}

func (s *Setup) Timeline(ctx context.Context) (int, error) {
	name, err := s.Primary().QueryValue(ctx, "select left(pg_walfile_name(pg_current_wal_lsn()), 8)")
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(name, 16, 31)
	return int(n), err
}
