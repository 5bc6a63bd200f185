package hatest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// newZooKeeperStory is a cluster whose store keeps sessions as ZooKeeper does, by default with a
// tick of two seconds. It has run for a minute.
func newZooKeeperStory(t *testing.T, ttl time.Duration) *Story {
	return newZooKeeperStoryWithLoop(t, ttl, 10*time.Second)
}

func newZooKeeperStoryWithLoop(t *testing.T, ttl, loopWait time.Duration) *Story {
	t.Helper()
	config := fmt.Sprintf(`{"ttl":%d,"loop_wait":%d,"retry_timeout":10}`, int(ttl.Seconds()), int(loopWait.Seconds()))
	s := NewStory(Options{Tick: 2 * time.Second, Config: config})
	for _, line := range []string{"start a", "advance 5s", "start b", "start c", "advance 1m"} {
		mustDo(t, s, line)
	}
	return s
}

func mustDo(t *testing.T, s *Story, line string) string {
	t.Helper()
	out, err := s.Do(line)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestShortestZooKeeperSessionIsRenewed: a session of five ticks, the shortest one that is granted,
// is renewed for as long as the store serves, although the proof that a renewal counts takes a tick
// (safety 2.4).
//
//evidence:renewal
func TestShortestZooKeeperSessionIsRenewed(t *testing.T) {
	t.Parallel()
	s := newZooKeeperStory(t, 10*time.Second)
	if out := mustDo(t, s, "advance 10m"); strings.Contains(out, "demoting") || strings.Contains(out, "authority.") {
		t.Errorf("the primary is demoted although the store serves:\n%s", out)
	}
	out := mustDo(t, s, "status")
	if !strings.Contains(out, "a: primary, timeline 2; has authority") &&
		!strings.Contains(out, "a: primary, timeline 1; has authority") {
		t.Errorf("the primary is not the one that it was:\n%s", out)
	}
}

// TestPrimarySurvivesZooKeeperOutage: the primary survives each outage that ends when there is time
// left for one renewal, whose proof takes a tick. Here the outage starts just before a renewal is
// due, 10 s after the last one. The rules demote at 25.6 s.
//
//evidence:partition
func TestPrimarySurvivesZooKeeperOutage(t *testing.T) {
	t.Parallel()
	for _, away := range []time.Duration{8 * time.Second, 10 * time.Second, 11 * time.Second} {
		s := newZooKeeperStory(t, 30*time.Second)
		v := s.w.node("a").agent.machine.View()
		mustDo(t, s, "advance "+v.Lease.Auth.Sent.Add(9900*time.Millisecond).Sub(s.w.clock.Now).String())
		out := mustDo(t, s, "store down") + mustDo(t, s, "advance "+away.String()) +
			mustDo(t, s, "store up") + mustDo(t, s, "advance 1m")
		if strings.Contains(out, "demoting") {
			t.Errorf("an outage of %s:\n%s", away, out)
		}
	}
}

// TestSlowRenewalsDoNotBlockSwitchover checks that a leader still handles requests and releases its
// key when a renewal takes longer than a loop.
func TestSlowRenewalsDoNotBlockSwitchover(t *testing.T) {
	t.Parallel()
	s := newZooKeeperStoryWithLoop(t, 30*time.Second, time.Second)
	out := mustDo(t, s, "switchover a b") + mustDo(t, s, "advance 15s") + mustDo(t, s, "status")
	if !strings.Contains(out, "b: primary, timeline 2; has authority") {
		t.Errorf("the switchover does not end:\n%s", out)
	}
}
