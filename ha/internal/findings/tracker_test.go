package findings

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// A chain of failing steps must not fill the log, or keep all members reading the store.
func TestNoWritesContinuesWithAnotherQuote(t *testing.T) {
	var (
		tracker   Tracker
		announcer Announcer
		publisher Publisher
		start     = time.Unix(1e6, 0)
		lines     int
		inKey     = map[string]bool{}
	)
	for i, step := range []string{"promoting", "starting", "releasing the key"} {
		now := start.Add(time.Duration(i) * time.Second)
		tracker.Update(now, []finding.Finding{finding.New(finding.NoWrites, "a", step)})
		begun, ended := announcer.Next(now, tracker.Current())
		lines += len(begun) + len(ended)
		inKey[publisher.Next(now, tracker.Current(), true, nil)[0].Message] = true
	}
	if got := tracker.Current()[0].Message; lines != 1 || len(inKey) != 1 || got != "releasing the key" {
		t.Errorf("%d lines in the log, %v in the key, and %q in the status", lines, inKey, got)
	}
}
