package ha_test

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// story is a simulated cluster with everything that it has printed.
type story struct {
	*hatest.Story
	t   *testing.T
	log string
}

// newStory starts the leader a, and then the standbys one by one. settings are members of a JSON
// object.
func newStory(t *testing.T, settings string, standbys ...string) *story {
	t.Helper()
	config := strings.TrimSuffix(`{"ttl":30,"loop_wait":10,"retry_timeout":10,`+settings, ",") + "}"
	s := &story{Story: hatest.NewStory(hatest.Options{Config: config}), t: t}
	s.do("start a", "advance 8s")
	for _, name := range standbys {
		s.do("start "+name, "advance 35s")
	}
	return s
}

// do returns what the commands have printed.
func (s *story) do(commands ...string) string {
	s.t.Helper()
	before := len(s.log)
	for _, command := range commands {
		out, err := s.Do(command)
		if err != nil {
			s.t.Fatal(err)
		}
		s.log += strings.TrimPrefix(out, "nothing happens\n")
	}
	if strings.Contains(s.log, "VIOLATION") {
		s.t.Fatalf("an invariant is broken:\n%s", s.log)
	}
	return s.log[before:]
}

// advanceUntil lets time pass in small steps until the text is printed.
func (s *story) advanceUntil(text string) {
	s.t.Helper()
	for range 60_000 {
		if strings.Contains(s.do("advance 1ms"), text) {
			return
		}
	}
	s.t.Fatalf("no %q within a minute:\n%s", text, s.log)
}

// requireStatus requires each text in the status of the cluster.
func (s *story) requireStatus(texts ...string) {
	s.t.Helper()
	status := s.do("status")
	for _, text := range texts {
		if !strings.Contains(status, text) {
			s.t.Fatalf("the status lacks %q:\n%s", text, s.log)
		}
	}
}

func TestLeaderWithoutStoreServesReads(t *testing.T) {
	for name, tt := range map[string]struct {
		settings string
		standbys []string
		faults   []string
	}{
		"alone":         {},
		"with standbys": {standbys: []string{"b", "c"}},
		"strict":        {`"synchronous_mode":"on","synchronous_mode_strict":true`, []string{"b"}, nil},
		"failsafe":      {`"failsafe_mode":true`, []string{"b"}, []string{"cut a b"}},
		"crashed":       {faults: []string{"advance 18s", "kill server a"}},
		"handing over":  {"", []string{"b"}, []string{"store up", "switchover a b", "advance 200ms", "store down"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t, tt.settings, tt.standbys...)
			s.do("store down")
			s.do(tt.faults...)
			s.do("advance 45s")
			s.requireStatus("a: standby, timeline 1")
			s.do("kill server a", "advance 5s")
			s.requireStatus("a: standby, timeline 1")
			s.do("mend a b", "store up", "advance 40s")
			s.requireStatus("primary, timeline 2; has authority")
		})
	}
}

// The store returns before the key expires: the leader promotes its server without an election.
func TestDemotedLeaderKeepsItsKey(t *testing.T) {
	for _, settings := range []string{"", `"synchronous_mode":"on"`, `"synchronous_mode":"quorum"`} {
		s := newStory(t, settings, "b")
		s.do("store down")
		s.advanceUntil("authority.ending")
		s.do("advance 1200ms")
		s.requireStatus("leader key: a", "a: standby, timeline 1")
		if out := s.do("store up", "advance 5s"); strings.Contains(out, "releasing") {
			t.Errorf("%s: the key was given up:\n%s", settings, out)
		}
		s.requireStatus("leader key: a", "a: primary, timeline 2")
	}
}

// The last leader answers with more WAL, and cannot reach the store.
//
//evidence:c6
func TestCutOffLeaderBlocksNoElection(t *testing.T) {
	for settings, wait := range map[string]string{"": "35s", `"synchronous_mode":"on"`: "10s"} {
		s := newStory(t, settings, "b")
		s.do("cut a store", "advance 17s", "cut a b", "advance 9s", "mend a b", "advance 5s")
		s.requireStatus("leader key: nobody", "a: standby")
		if !strings.Contains(s.log, "b vacant.behind") {
			t.Errorf("%s: b did not wait for a:\n%s", settings, s.log)
		}
		s.do("advance " + wait)
		s.requireStatus("leader key: b")
	}
}

func TestShutdownFindsNewStandby(t *testing.T) {
	s := newStory(t, "", "b")
	s.do("tag c failover_priority 2", "start c", "advance 5s", "stop a", "advance 5s")
	s.requireStatus("leader key: c")
}

//evidence:c17
func TestSynchronousStandbyIsPreferredSuccessor(t *testing.T) {
	for name, tt := range map[string]struct {
		commands []string
		leader   string
	}{
		"a shutdown":                       {[]string{"pause b 2s", "stop a"}, "b"},
		"a switchover":                     {[]string{"switchover a", "advance 250ms", "pause b 3s"}, "b"},
		"a shutdown, and it is too late":   {[]string{"pause b 20s", "stop a"}, "c"},
		"a switchover, and it is too late": {[]string{"switchover a", "advance 250ms", "pause b 20s"}, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t, `"synchronous_mode":"on"`, "b")
			s.do("tag c nosync true", "tag c failover_priority 2", "start c", "advance 35s")
			s.requireStatus(`synchronous: "b"`)
			s.do(tt.commands...)
			s.do("advance 12s")
			s.requireStatus("leader key: "+tt.leader, tt.leader+": primary")
		})
	}
}

// In strict mode the new leader is lost before a standby has joined it.
func TestFormerLeaderStaysInSync(t *testing.T) {
	s := newStory(t, `"synchronous_mode":"on","synchronous_mode_strict":true`, "b")
	s.do("kill host a", "advance 40s")
	s.requireStatus("leader key: b", `synchronous: "a"`)
	s.do("kill host b", "start a", "advance 70s")
	s.requireStatus("leader key: a", "a: primary", `synchronous: "b"`)
}

// The leader is alone in /failsafe, and its server does not start at once after a restart.
func TestUnlistedMemberWaitsForPositions(t *testing.T) {
	s := newStory(t, `"failsafe_mode":true`, "b")
	s.do("stop b", "advance 45s", "stop a", "advance 5s", "start b", "advance 40s")
	s.do("fail starts a 4", "start a", "advance 5s")
	s.requireStatus("leader key: nobody")
	s.do("advance 60s")
	s.requireStatus("leader key: a", "b: standby, timeline 2, streams from a")
}

// The last leader starts as a standby, and has WAL that the candidate lacks.
func TestStartTimeoutIsSpentOnce(t *testing.T) {
	for gaveUp, want := range map[nodeapi.GaveUpKind]ha.RuleID{
		nodeapi.GaveUpOther:        "vacant.undecided",
		nodeapi.GaveUpStartTimeout: "vacant.acquire",
	} {
		s, err := hatest.ParseSituation("me b\nlocal standby lsn 0/90\noptime 0/95\nvacant since -70s last a\n" +
			"member a demoted starting\npeer a down state starting undecided -60s")
		if err != nil {
			t.Fatal(err)
		}
		a := s.View.Peers["a"]
		a.Answer.GaveUp, a.Answer.GaveUpKind = "any words", gaveUp
		s.View.Peers["a"] = a
		if got := ha.Decide(s.Now, &s.View).Reason; got.Rule != want {
			t.Errorf("%s: %+v, want %s", gaveUp, got, want)
		}
	}
}

// With one of two voters gone, the other cannot be elected without the leader's vote.
func TestNoHandOverWithoutQuorum(t *testing.T) {
	s := newStory(t, `"synchronous_mode":"quorum","primary_start_timeout":0`, "b", "c")
	s.do("kill host c", "kill server a", "advance 8s")
	s.requireStatus("leader key: a", "a: primary, timeline 1")
}

func TestCountOfZero(t *testing.T) {
	for _, strict := range []string{"true", "false"} {
		raw := `{"synchronous_mode":"on","synchronous_node_count":0,"synchronous_mode_strict":` + strict + `}`
		s, err := ha.Merge(ha.DefaultSettings(), []byte(raw))
		if err != nil || s.Sync.Count != 1 || len(s.Notices) > 0 {
			t.Errorf("%s: count %d, %v, %v", raw, s.Sync.Count, s.Notices, err)
		}
	}
}
