//go:build linux

package setups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Operations in which the site or an operator fails, and not one process.

// manySavepoints makes more subtransactions than a snapshot has room for. A server that starts from
// a checkpoint within them admits nobody until it gets more WAL, and without a leader it gets none.
var manySavepoints = "begin;" + strings.Repeat("savepoint s; insert into bench values (-3, 0);", 70)

// cutPower loses all hosts during such a transaction, and starts them together.
func (s *Setup) cutPower(ctx context.Context) error {
	s.Turn.expectsWarnings, s.Turn.crashed, s.Turn.LostHost = true, true, s.Turn.Leader
	for _, m := range s.Members {
		s.Turn.allowedStarts[m] = 3 // without a leader, for its upstream, and after a rewind
	}
	if err := s.loseHostsInTransaction(ctx); err != nil {
		return err
	}
	for _, m := range s.Members {
		if err := errors.Join(m.Heal(), m.start(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Setup) loseHostsInTransaction(ctx context.Context) error {
	ctx, cancel := s.WithTimeout(ctx)
	defer cancel()
	conn, err := s.Primary().connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, manySavepoints); err != nil {
		return fmt.Errorf("begin a transaction with savepoints: %w", err)
	}
	for _, m := range s.hosts() { // a standby starts from a checkpoint that it has replayed
		if err := errors.Join(s.Primary().Execute(ctx, "checkpoint"), s.awaitStreaming(ctx)); err != nil {
			return err
		}
		if err := m.Execute(ctx, "checkpoint"); err != nil {
			return err
		}
	}
	for _, m := range s.Others(nil) { // the leader first, so that /sync stays as it is
		if err := s.killHost(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// staysOut matches the reasons of a member with another scope. On Kubernetes its pod has the label
// of the right one.
var staysOut = regexp.MustCompile("has no key in this DCS|lacks one of the labels")

// mistypeScope restarts a standby under a scope that has no keys. It must not lead there.
func (s *Setup) mistypeScope(ctx context.Context) error {
	m := s.Candidate(ctx)
	s.Turn.expectsWarnings, s.Turn.allowedStarts[m] = true, 2
	mistyped := maps.Clone(m.Config)
	mistyped["scope"] = "mistyped"
	if err := m.restartWith(ctx, mistyped); err != nil {
		return err
	}
	err := s.Await(ctx, m.Name+" to stay out", func(context.Context) error {
		if !staysOut.MatchString(m.Log()[s.Turn.before[m].logLength:]) {
			return errors.New("its log gives no reason")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return m.restartWith(ctx, m.Config)
}

func (m *Member) restartWith(ctx context.Context, config map[string]any) error {
	if err := errors.Join(m.stop(ctx), m.WriteConfig(config)); err != nil {
		return err
	}
	return m.start(ctx)
}

// deleteFiles removes the folder of the clients' database under the running leader. The operator
// then moves the leader, and replaces the copy.
func (s *Setup) deleteFiles(ctx context.Context) error {
	old, next := s.Turn.Leader, s.Candidate(ctx)
	s.Turn.expectsWarnings, s.Turn.crashed, s.Turn.cloned, s.Turn.allowedStarts[old] = true, true, old, 3
	oid, err := old.QueryValue(ctx, "select oid::text from pg_database where datname = current_database()")
	if err != nil {
		return err
	}
	folder := filepath.Join(old.DataDir, "base", oid)
	// A rename cannot fail on files that the server creates meanwhile.
	if err := errors.Join(os.Rename(folder, folder+".gone"), os.RemoveAll(folder+".gone")); err != nil {
		return err
	}
	// The command may fail, as the server cannot stop cleanly. Then the agent must hand over.
	_, err = s.RunCtl(ctx, "switchover", "--leader", old.Name, "--candidate", next.Name, "--force")
	leader, errLeader := s.awaitLeader(ctx, old)
	if errLeader != nil {
		return errors.Join(err, errLeader)
	}
	s.Turn.Leader = leader
	errEarly := s.Await(ctx, old.Name+" to see the new primary", func(context.Context) error {
		_, err = s.RunCtl(ctx, "reinit", s.Scope, old.Name, "--force", "--wait")
		if err != nil && strings.Contains(err.Error(), "nothing to clone from") {
			return err
		}
		return nil
	})
	return cmp.Or(errEarly, err)
}
