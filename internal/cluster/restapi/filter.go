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

// sentence is an error in the words that Patroni's users know, with a capital letter.
type sentence string

func (s sentence) Error() string { return string(s) }

// release is a version of PostgreSQL as people name one in a command: 17.6, or 9.5.2.
var release = regexp.MustCompile(`^\d{1,2}\.\d{1,2}(\.\d{1,2})?$`)

// ParseRelease reads the version below which servers are to be restarted.
func ParseRelease(text string) (postgres.Version, error) {
	v, err := postgres.ParseVersion(text)
	if err != nil || !release.MatchString(text) {
		return 0, sentence("Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: " + text)
	}
	return v, nil
}

// units of time in PostgreSQL's settings. A number without one is of seconds.
var units = []struct {
	name string
	is   time.Duration
}{{"ms", time.Millisecond}, {"min", time.Minute}, {"s", time.Second}, {"h", time.Hour}, {"d", 24 * time.Hour}, {"", time.Second}}

// ParseTimeout reads how long something may take: 300, "300", "5min".
func ParseTimeout(value any) (time.Duration, error) {
	text := strings.TrimSpace(fmt.Sprint(value))
	for _, u := range units {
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
	return 0, sentence("Timeout should be a positive number of seconds")
}
