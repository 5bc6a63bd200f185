package restapi

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// patroniError is an error in Patroni's wording, which begins with a capital letter.
type patroniError string

func (s patroniError) Error() string { return string(s) }

// versionPattern matches a version of PostgreSQL as typed in a command: 17.6, or 9.5.2.
var versionPattern = regexp.MustCompile(`^\d{1,2}\.\d{1,2}(\.\d{1,2})?$`)

// ParseRelease reads the version below which servers are to be restarted.
func ParseRelease(text string) (postgres.Version, error) {
	v, err := postgres.ParseVersion(text)
	if err != nil || !versionPattern.MatchString(text) {
		return 0, patroniError("Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: " + text)
	}
	return v, nil
}

// timeUnits are those of PostgreSQL's settings. A number without a unit means seconds.
var timeUnits = []struct {
	name string
	is   time.Duration
}{
	{"ms", time.Millisecond}, {"min", time.Minute}, {"s", time.Second}, {"h", time.Hour},
	{"d", 24 * time.Hour}, {"", time.Second},
}

// ParseTimeout parses a timeout such as 300, "300" or "5min".
func ParseTimeout(value any) (time.Duration, error) {
	text := strings.TrimSpace(fmt.Sprint(value))
	for _, u := range timeUnits {
		digits, ok := strings.CutSuffix(text, u.name)
		if !ok {
			continue
		}
		n, err := strconv.ParseFloat(strings.TrimSpace(digits), 64)
		if err != nil || !(n > 0) || n*float64(u.is) >= math.MaxInt64 {
			break
		}
		return time.Duration(n * float64(u.is)), nil
	}
	return 0, patroniError("Timeout should be a positive number of seconds")
}
