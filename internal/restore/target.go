package restore

import (
	"fmt"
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
	if err != nil || at.IsZero() {
		return Target{}, hinted.Wrap(fmt.Errorf("%q is not a recovery target", text),
			"give a time such as '2027-01-05 14:30:00+01', an LSN such as 0/5000028, name:RESTORE_POINT, or latest")
	}
	return Target{Time: at}, nil
}
