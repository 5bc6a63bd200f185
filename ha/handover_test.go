package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// The key is released for the first member that has all WAL. If the member key then named one that
// responds a moment later, both would wait for each other.
func TestHandoverKeepsFirstSuccessor(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal down was-primary\nleader none\n" +
		"member b replica running\nmember c replica running\n" +
		"handover shutdown end 0/100 reached b released\ntask stop why shutdown phase shut")
	if err != nil {
		t.Fatal(err)
	}
	h := s.View.Handover
	for _, name := range []string{"b", "c"} {
		answer := ha.PeerAnswer{Name: name, Reachable: true, InRecovery: true}
		answer.Position.LSN = h.End
		v := ha.Fold(s.Now, s.View, ha.PeerAnswered{Sent: s.Now, LSN: h.End, Answer: answer})
		if v.Handover.Reached != "b" {
			t.Errorf("after the answer of %s the key was released for %s", name, v.Handover.Reached)
		}
	}
}

// A fence that is slow to acknowledge is not disarmed because of an earlier observation of the
// standby. The promotion begins.
func TestSlowFenceIsArmedOnce(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal standby lsn 0/90\nlease held timeline 2\nreserved 2")
	if err != nil {
		t.Fatal(err)
	}
	now, v := s.Now, s.View
	d := ha.Decide(now, &v)
	if len(d.Do) != 1 || d.Reason.Rule != "leader.arm" {
		t.Fatalf("%+v", d)
	}
	arm, ok := d.Do[0].(ha.ArmFence)
	if !ok {
		t.Fatalf("%+v", d.Do)
	}
	v = ha.Fold(now, v, ha.Begun{ID: 7, Sent: now, Action: arm})
	looked := now.Add(10 * time.Millisecond)
	v = ha.Fold(looked, v, ha.Begun{ID: 8, Sent: looked, Action: ha.Observe{}})
	v = ha.Fold(looked.Add(time.Millisecond), v, ha.Observed{ID: 8, Sent: looked, Observation: v.Local.Obs})
	now = now.Add(100 * time.Millisecond)
	v = ha.Fold(now, v, ha.FenceArmed{ID: 7, Order: arm.Order})
	if d := ha.Decide(now, &v); d.Reason.Rule != "leader.promote" || len(d.Do) != 1 {
		t.Errorf("the fence is armed, and then %+v", d)
	}
}

// Of two members that have everything, the key is released for the one with the higher
// failover_priority, also if it answers later.
func TestSuccessorByPriority(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal down was-primary\nlease held\n" +
		"member b replica running\nmember c replica running tag failover_priority=2\n" +
		"handover shutdown end 0/100 reached b\ntask stop why shutdown phase shut")
	if err != nil {
		t.Fatal(err)
	}
	answer := ha.PeerAnswer{Name: "c", Reachable: true, InRecovery: true}
	answer.Position.LSN = s.View.Handover.End
	v := ha.Fold(s.Now, s.View, ha.PeerAnswered{Sent: s.Now, LSN: answer.Position.LSN, Answer: answer})
	if v.Handover.Reached != "c" {
		t.Errorf("the key is released for %s", v.Handover.Reached)
	}
}

// While padding is sent, the candidate's position stays at the end of the segment. The leader waits
// as long as it receives more.
func TestPaddingIsProgress(t *testing.T) {
	s, err := hatest.ParseSituation("me a\nlocal down was-primary\nlease held\nmember b replica running\n" +
		"handover switchover candidate b end 0/70000A0\ntask stop why switchover phase shut")
	if err != nil {
		t.Fatal(err)
	}
	answer, v := ha.PeerAnswer{Name: "b", Reachable: true, InRecovery: true, Received: 0x6100000}, s.View
	answer.Position.LSN = 0x7000000
	for _, more := range []bool{false, false, true} {
		if more {
			answer.Received += 0x20000
		}
		v = ha.Fold(s.Now, v, ha.PeerAnswered{Sent: s.Now, Answer: answer})
		if v.Handover.Advanced.IsZero() == more {
			t.Errorf("received more: %t, and progress was seen at %v", more, v.Handover.Advanced)
		}
	}
}
