package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/nodeapi"
)

func TestOnlyAnAnswerWithoutAKindGoesByItsText(t *testing.T) {
	for sent, want := range map[nodeapi.GaveUpKind]nodeapi.GaveUpKind{
		"": nodeapi.GaveUpStartTimeout, nodeapi.GaveUpOther: nodeapi.GaveUpOther,
	} {
		v, now := View{Peers: map[string]PeerView{"a": {Asking: 1}}}, time.Unix(1000, 0)
		v.Apply(now, PeerAnswered{ID: 1, Sent: now, Answer: nodeapi.PeerAnswer{
			Name: "a", Reachable: true, GaveUp: "the start took longer than primary_start_timeout", GaveUpKind: sent,
		}})
		if got := v.Peers["a"].Answer.GaveUpKind; got != want {
			t.Errorf("%q has become %q, want %q", sent, got, want)
		}
	}
}

// A replay that began between a restore's switch and the election used to decide differently.
func TestReleaseForSwitchOfDataStaysForgottenInRecord(t *testing.T) {
	v := View{Lease: Lease{Cause: "released", Internal: LeaseInternal{Released: true}}}
	foldSwitched(&v)
	if ClassifyView(&v); v.Lease.Internal.Released {
		t.Error("the decoded view waits for another member to take the leader key")
	}
}
