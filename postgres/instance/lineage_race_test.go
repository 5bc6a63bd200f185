package instance

import (
	"context"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// promotedMidway is a standby on timeline 1 whose promotion ends after the first question.
type promotedMidway struct {
	postgres.Conn
	promoted bool
}

func (c *promotedMidway) Query(_ context.Context, sql string) ([][]*string, error) {
	inRecovery, timeline := "on", "1"
	if c.promoted {
		inRecovery, timeline = "off", "2"
	}
	c.promoted = true
	switch {
	case sql == "IDENTIFY_SYSTEM":
		return [][]*string{{new("7"), &timeline, new("0/3000000")}}, nil
	case strings.HasPrefix(sql, "TIMELINE_HISTORY"):
		return [][]*string{{new("00000002.history"), new("1\t0/3000000\tpromoted\n")}}, nil
	}
	return [][]*string{{&inRecovery}}, nil
}

func TestLineageOfAServerThatIsBeingPromoted(t *testing.T) {
	l, err := readLineage(t.Context(), &promotedMidway{})
	if err != nil || !l.InRecovery && l.Timeline == 1 {
		t.Errorf("it passes for a primary of its old timeline: %+v, %v", l, err)
	}
}
