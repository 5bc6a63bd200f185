//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// joinTraits are what has happened on the last member's host before it joins.
func joinTraits() []Trait {
	const choice = "past of the last member"
	return []Trait{
		{
			Name: "restored-by-hand", About: "the last member starts on a base backup that a person has made",
			Choice: choice, Apply: applyRestoredByHand,
		},
		{
			Name: "clone-interrupted", About: "the last member's agent was killed during its first clone",
			Choice: choice, Apply: applyInterruptedClone,
		},
	}
}

func (s *Setup) lastMember() *Member { return s.Members[len(s.Members)-1] }

// applyRestoredByHand has a backup_label, no standby.signal, and a pg_control that says "in
// production".
// Report: https://github.com/patroni/patroni/issues/3576
func applyRestoredByHand(s *Setup) {
	s.atStart(func(ctx context.Context) error {
		m, from := s.lastMember(), s.Turn.Leader
		source := fmt.Sprintf("host=%s port=%d user=postgres password=%s %s",
			from.Host, from.PGPort, testcluster.SuperuserPassword, s.loginOptions)
		args := []string{s.PGBin + "/pg_basebackup", "-d", source, "-D", m.DataDir, "--checkpoint=fast", "--no-sync"}
		if m.WalDir != "" {
			args = append(args, "--waldir", m.WalDir)
		}
		_, err := m.Output(ctx, args...)
		return err
	})
	s.allowWarning("rule=pulse.sweep") // by its pg_control, a backup has crashed
	s.check(Healed, "the backup to be used", func(context.Context) error {
		if s.Turn.Number > 1 {
			return nil
		}
		// The agent's own copy would be younger than the marker of the first turn, and have it.
		name, err := os.ReadFile(filepath.Join(s.lastMember().DataDir, markerFile))
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return errors.Join(fmt.Errorf("it was replaced by the files of %s", name), err)
	})
}

// applyInterruptedClone kills only the agent. Its pg_basebackup must not continue beside the next
// one.
// Report: https://github.com/patroni/patroni/issues/3224
func applyInterruptedClone(s *Setup) {
	s.atStart(func(ctx context.Context) error {
		m := s.lastMember()
		slow := maps.Clone(m.Config)
		postgresql := maps.Clone(slow["postgresql"].(map[string]any))
		postgresql["create_replica_methods"] = []string{"basebackup"}
		slow["postgresql"] = postgresql
		options := postgresql["basebackup"].([]any)
		postgresql["basebackup"] = append([]any{map[string]any{"max-rate": "32k"}}, options...)
		if err := errors.Join(m.WriteConfig(slow), m.start(ctx)); err != nil {
			return err
		}
		// The agent notes a tablespace's folder up to 100 ms after it appears. One that it has not
		// noted is left to the operator, so the clone gets until it reports some data.
		err := s.Await(ctx, "the clone to begin", func(context.Context) error {
			if !regexp.MustCompile(`base backup: [0-9.]*[1-9][0-9.]* of`).MatchString(m.Log()) {
				return errors.New("it has reported no progress")
			}
			return nil
		})
		m.expectExit()
		return errors.Join(err, m.KillAgent(ctx), m.WriteConfig(m.Config))
	})
	s.allowWarning("event=leftover-ended")
	s.check(Healed, "the first pg_basebackup to end", func(context.Context) error {
		for _, pid := range s.lastMember().Processes() {
			command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have ended
			if strings.Contains(string(command), "--max-rate") {
				return fmt.Errorf("it runs as process %d", pid)
			}
		}
		return nil
	})
}
