package restore

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/moment"
	"github.com/tanist-ha/tanist/postgres"
)

// ParseTarget reads the option --to. A time without a zone is in local.
func ParseTarget(text string, local *time.Location) (Target, error) {
	if text == "" || text == "latest" {
		return Target{}, nil
	}
	if name, ok := strings.CutPrefix(text, "name:"); ok && name != "" {
		return Target{Name: name}, nil
	}
	if lsn, err := postgres.ParseLSN(text); err == nil && lsn != 0 {
		return Target{LSN: lsn}, nil
	}
	at, _, err := moment.Parse(text, local)
	if errors.Is(err, moment.ErrZoneName) {
		return Target{}, hinted.Wrap(fmt.Errorf("%q is not a recovery target: %w", text, err),
			"replace the name by its offset from UTC, as in '2027-01-05 14:30:00+01'")
	}
	if err != nil || at.IsZero() {
		return Target{}, hinted.Wrap(fmt.Errorf("%q is not a recovery target", text),
			"give a time such as '2027-01-05 14:30:00+01', an LSN such as 0/5000028, name:RESTORE_POINT, or latest")
	}
	return Target{Time: at}, nil
}

// ParseTimeline reads the option --timeline. It rejects a number with leading zeros that has two
// meanings: that is probably copied from the name of a WAL file, where it is hexadecimal.
func ParseTimeline(text string) (postgres.Timeline, error) {
	text = strings.TrimSpace(text)
	if hex, err := strconv.ParseUint(text, 16, 32); err == nil && text[0] == '0' && hex > 9 {
		return 0, fmt.Errorf("give the timeline as a decimal number without leading zeros; "+
			"in the name of a WAL or history file, %s means timeline %d", text, hex)
	}
	digits, base := text, 10
	if hex, ok := strings.CutPrefix(text, "0x"); ok {
		digits, base = hex, 16
	}
	switch n, err := strconv.ParseUint(digits, base, 32); {
	case strings.HasPrefix(text, "-"):
		return 0, errors.New("it must not be negative")
	case errors.Is(err, strconv.ErrRange):
		return 0, errors.New("the number is out of range")
	case err != nil:
		return 0, errors.New("it must be a whole number")
	default:
		return postgres.Timeline(n), nil
	}
}
