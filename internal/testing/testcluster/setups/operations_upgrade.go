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
func (s *Setup) majorUpgrade(ctx context.Context) error {
	next, refusals := s.NextPostgres(), s.expectedRefusals()
	args := []string{"upgrade", "--new-version", strconv.Itoa(next.Major)}
	onlyChecks := slices.ContainsFunc(s.Traits, func(trait string) bool {
		return slices.ContainsFunc(followsOldVersion, func(p string) bool { return strings.HasPrefix(trait, p) })
	})
	if len(refusals) > 0 || onlyChecks {
		return s.checkUpgrade(ctx, append(args, "--check", "--allow-slot-loss"), refusals)
	}
	s.Turn.expectsWarnings = true // the standbys lose their stream
	out, err := s.RunCtl(ctx, append(args, "--force")...)
	if err != nil {
		return err
	}
	s.Ledger.ForgetTimelines()
	s.Postgres, s.PGBin = next, next.BinDir
	for _, m := range s.Members {
		if s.Turn.allowedStarts[m] = 1; strings.Contains(out, m.Name+" stays stopped") {
			s.Turn.cloned = m
		} else if s.Turn.before[m], err = m.snapshot(); err != nil { // its directory is new by design
			return err
		}
	}
	if _, err := s.RunCtl(ctx, "upgrade", "--finish", "--force"); err != nil {
		return err
	}
	return s.Turn.Leader.ExpectValue(ctx, strconv.Itoa(next.Major),
		"select (current_setting('server_version_num')::int / 10000)::text")
}

// NextPostgres has no BinDir if no newer version is installed.
func (s *Setup) NextPostgres() Postgres {
	next := Postgres{Major: 99}
	for _, p := range s.Machine.Postgres {
		if p.Major > s.Postgres.Major && p.Major < next.Major {
			next = p
		}
	}
	return next
}

func (s *Setup) expectedRefusals() (reasons []string) {
	if s.NextPostgres().BinDir == "" {
		reasons = append(reasons, "PostgreSQL 99")
	}
	for _, trait := range s.Traits {
		if reason, ok := upgradeRefusals[trait]; ok {
			reasons = append(reasons, reason)
		}
	}
	return reasons
}

// checkUpgrade demands one of the refusals, or success if there is none.
func (s *Setup) checkUpgrade(ctx context.Context, args, refusals []string) error {
	_, err := s.RunCtl(ctx, args...)
	if len(refusals) == 0 {
		return err
	}
	if err == nil || !slices.ContainsFunc(refusals, func(r string) bool { return strings.Contains(err.Error(), r) }) {
		return errors.Join(fmt.Errorf("the upgrade was not refused for any of %q", refusals), err)
	}
	return nil
}
