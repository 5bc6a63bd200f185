//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const upgradeOperation = "major-upgrade"

// upgradeRefusals are the traits that tanistctl upgrade has to refuse, with a part of its reason.
var upgradeRefusals = map[string]string{
	"standby-cluster": "standby cluster", "archive": "the same WAL archive", "prepared": "prepared transaction",
	"delayed": "replay",
}

// followsOldVersion begins the names of the traits whose programs would have to be moved to the new
// version too. With one of them, the upgrade is only checked.
var followsOldVersion = []string{"pgbackrest", "slots", "subscriber", "receivewal"}

// majorUpgrade upgrades to the next version in PG_BINS, and finishes. A check that is refused must
// disturb nothing.
func (s *setup) majorUpgrade(ctx context.Context) error {
	next, refusals := s.nextPostgres(), s.expectedRefusals()
	args := []string{"upgrade", "--new-version", strconv.Itoa(next.Major)}
	onlyChecks := slices.ContainsFunc(s.traits, func(trait string) bool {
		return slices.ContainsFunc(followsOldVersion, func(p string) bool { return strings.HasPrefix(trait, p) })
	})
	if len(refusals) > 0 || onlyChecks {
		return s.checkUpgrade(ctx, append(args, "--check", "--allow-slot-loss"), refusals)
	}
	s.turn.expectsWarnings = true // the standbys lose their stream
	out, err := s.ctl(ctx, append(args, "--force")...)
	if err != nil {
		return err
	}
	s.ledger.ForgetTimelines()
	s.postgres, s.PGBin = next, next.BinDir
	for _, m := range s.members {
		if s.turn.allowedStarts[m] = 1; strings.Contains(out, m.Name+" stays stopped") {
			s.turn.cloned = m
		} else if s.turn.before[m], err = m.snapshot(); err != nil { // its directory is new by design
			return err
		}
	}
	if _, err := s.ctl(ctx, "upgrade", "--finish", "--force"); err != nil {
		return err
	}
	return s.turn.leader.expectValue(ctx, strconv.Itoa(next.Major),
		"select (current_setting('server_version_num')::int / 10000)::text")
}

// nextPostgres has no BinDir if no newer version is installed.
func (s *setup) nextPostgres() Postgres {
	next := Postgres{Major: 99}
	for _, p := range s.machine.Postgres {
		if p.Major > s.postgres.Major && p.Major < next.Major {
			next = p
		}
	}
	return next
}

func (s *setup) expectedRefusals() (reasons []string) {
	if s.nextPostgres().BinDir == "" {
		reasons = append(reasons, "PostgreSQL 99")
	}
	for _, trait := range s.traits {
		if reason, ok := upgradeRefusals[trait]; ok {
			reasons = append(reasons, reason)
		}
	}
	return reasons
}

// checkUpgrade demands one of the refusals, or success if there is none.
func (s *setup) checkUpgrade(ctx context.Context, args, refusals []string) error {
	_, err := s.ctl(ctx, args...)
	if len(refusals) == 0 {
		return err
	}
	if err == nil || !slices.ContainsFunc(refusals, func(r string) bool { return strings.Contains(err.Error(), r) }) {
		return errors.Join(fmt.Errorf("the upgrade was not refused for any of %q", refusals), err)
	}
	return nil
}
