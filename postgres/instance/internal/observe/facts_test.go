package observe

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func TestAStartInTheFutureIsNotRecent(t *testing.T) {
	f := &postgres.SQLFacts{StartedAt: time.Unix(10000, 0)}
	for age, want := range map[time.Duration]bool{time.Millisecond: true, time.Minute: false, -time.Hour: false} {
		if got := hasJustStarted(f, f.StartedAt.Add(age)); got != want {
			t.Errorf("at the age of %s: got %v", age, got)
		}
	}
}
