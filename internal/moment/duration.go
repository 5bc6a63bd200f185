package moment

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

var (
	leadingDays      = regexp.MustCompile(`^([\d.]+)d(.*)$`)
	spacesAroundUnit = regexp.MustCompile(`\s*([a-z]+)\s*`)
)

// ParseDuration reads a duration in the units of PostgreSQL or of Go: 30min, 1d, 90m, 1h 30min.
// A number needs a unit.
func ParseDuration(text string) (time.Duration, error) {
	rest := strings.ReplaceAll(spacesAroundUnit.ReplaceAllString(strings.TrimSpace(text), "$1"), "min", "m")
	days := "0"
	if found := leadingDays.FindStringSubmatch(rest); found != nil {
		days, rest = found[1], found[2]+"0s"
		if strings.TrimRight(found[2], "0123456789.") != found[2] { // a number without a unit
			rest = ""
		}
	}
	hourPerDay, errDays := time.ParseDuration(days + "h")
	d, err := time.ParseDuration(rest)
	if errDays != nil || err != nil || d < 0 || hourPerDay > (math.MaxInt64-d)/24 {
		return 0, fmt.Errorf("%q is not a duration such as 90s, 30min, 2h or 1d", text)
	}
	return 24*hourPerDay + d, nil
}
