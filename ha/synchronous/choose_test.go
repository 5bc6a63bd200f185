package synchronous

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// parseMembers reads "NAME LSN [SYNCSTATE] [never] [nofailover] [down] [priority=N] [from=X]
// [at=PLACE] [catchup] [twice]; ...". Without an LSN a member does not stream from the leader.
func parseMembers(t *testing.T, text string) (all []Member, senders []postgres.Sender) {
	t.Helper()
	for part := range strings.SplitSeq(text, ";") {
		words := strings.Fields(part)
		m := Member{Name: words[0], Running: true, Priority: 1}
		s := postgres.Sender{Application: strings.ToLower(words[0]), State: "streaming", SyncState: "async"}
		for _, w := range words[1:] {
			key, value, _ := strings.Cut(w, "=")
			switch key {
			case "never":
				m.Never = true
			case "nofailover":
				m.NoFailover = true
			case "nolocale":
				m.LacksLocale = true
			case "down":
				m.Running = false
			case "priority":
				_, _ = fmt.Sscan(value, &m.Priority)
			case "from":
				m.ReplicateFrom = value
			case "at":
				m.Place = value
			case "shows":
				_, _ = fmt.Sscan(value, &s.Replay)
			case "catchup":
				s.State = w
			case "sync", "potential", "quorum":
				s.SyncState = w
			case "twice":
				senders = append(senders, s)
			case "backup":
				senders = append(senders, postgres.Sender{Application: s.Application, State: w})
			default:
				if _, err := fmt.Sscan(w, &s.Flush); err != nil {
					t.Fatalf("%q: %v", w, err)
				}
			}
		}
		if s.Replay = min(s.Replay, s.Flush); s.Replay == 0 {
			s.Replay = s.Flush
		}
		if all = append(all, m); s.Flush > 0 {
			senders = append(senders, s)
		}
	}
	return all, senders
}

func TestChoose(t *testing.T) {
	on := func(count int) Policy { return Policy{Mode: Priority, Count: count, End: 100} }
	quorum := Policy{Mode: Quorum, Count: 1, End: 100}
	at := func(p Policy, place string) Policy { p.Place = place; return p }
	applied := func(p Policy) Policy { p.Applied = true; return p }
	lag := func(p Policy, most int64) Policy { p.MaxLag = most; return p }
	for _, tt := range []struct {
		members string
		policy  Policy
		chosen  string
		active  string
	}{
		{"b 90; c 95", on(1), "c", "b,c"},
		{"b 90 sync; c 95 potential", on(1), "b", "b,c"},
		{"b 90 sync; c 95 priority=2", on(1), "c", "b,c"},
		{"B 90; c 95; d 80", on(2), "B,c", "B,c,d"},
		{"b 90; c 95; d 80", quorum, "b,c,d", "b,c,d"},
		{"b 90 never; c 95 down; d 80 catchup; e", quorum, "", ""},
		{"b 90 nofailover; c 80", on(1), "c", "b,c"},
		{"b 90 nofailover; c 80", on(2), "b,c", "b,c"},
		{"b 90 nofailover; c 80; d 70", quorum, "c,d", "b,c,d"},
		{"b 90 nofailover", quorum, "b", "b"},
		{"b 90; c 80 from=b; d 80 from=c; e 80 from=gone; f 80 from=f", quorum, "b,e,f", "b,e,f"},
		{"b 90 nolocale sync priority=2; c 80", on(1), "c", "b,c"},
		{"b 90 nolocale; c 80", on(2), "b,c", "b,c"},
		{"b 90 nolocale; c 95 nofailover", on(1), "b", "b,c"},
		{"b 90 nolocale; c 80", quorum, "c", "b,c"},
		{"b 90 nolocale at=y; c 95 at=x", at(on(1), "x"), "b", "b,c"},
		{"b 90 twice; c 80", quorum, "c", "c"},
		{"b 90 backup; c 80", quorum, "b,c", "b,c"},
		{"b 90; c 50", lag(quorum, 20), "b", "b"},
		{"b 50", lag(quorum, 20), "", ""},
		{"b 80", lag(quorum, 20), "b", "b"},
		{"b 90 shows=50 sync; c 80", lag(on(1), 20), "b", "b,c"},
		{"b 90 shows=50 sync; c 80", applied(lag(on(1), 20)), "c", "c"},

		{"b 99 at=x sync; c 90 at=y; d 95 at=z", at(on(1), "x"), "d", "b,c,d"},
		{"b 99 at=x; c 90 at=y; d 95 at=y; e 50 at=z", at(on(2), "x"), "d,e", "b,c,d,e"},
		{"b 99 at=x; c 90 at=y; d 95 at=y", at(on(3), "x"), "b,c,d", "b,c,d"},
		{"b 99 at=x; c 90", at(on(1), "x"), "b", "b,c"},
		{"b 99 at=x; c 90 at=y nofailover", at(on(1), "x"), "b", "b,c"},
		{"b 99 at=x; c 90 at=y; d 95 at=z", at(quorum, "x"), "c,d", "b,c,d"},
		{"b 99 at=x", at(quorum, "x"), "b", "b"},
	} {
		all, senders := parseMembers(t, tt.members)
		chosen, active := Choose(all, senders, tt.policy)
		if chosen.String() != tt.chosen || active.String() != tt.active {
			t.Errorf("%s, %+v: {%s} of {%s}, want {%s} of {%s}",
				tt.members, tt.policy, chosen, active, tt.chosen, tt.active)
		}
	}
}

func TestConfirmed(t *testing.T) {
	_, senders := parseMembers(t, "b 90; c 95; d 99 catchup; e 99 twice")
	if got := Confirmed(senders, 95).String(); got != "c" {
		t.Errorf("confirmed are %s", got)
	}
}

// TestChooseBesideOtherClients: only a member is an upstream. A client without an application name
// is not the one that every member without the tag replicatefrom names.
func TestChooseBesideOtherClients(t *testing.T) {
	all, senders := parseMembers(t, "b 100; c 100 from=gone")
	for _, name := range []string{"", "gone"} {
		senders = append(senders, postgres.Sender{Application: name, State: "streaming", Flush: 100})
	}
	if chosen, _ := Choose(all, senders, Policy{Mode: Quorum, Count: 1}); chosen.String() != "b,c" {
		t.Errorf("chosen: %q, want b and c", chosen)
	}
}
