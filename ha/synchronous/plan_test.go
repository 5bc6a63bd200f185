package synchronous

import (
	"fmt"
	"strings"
	"testing"
)

// parseState reads "LEADER qQUORUM VOTERS NUM NAMES", where - is empty.
func parseState(t *testing.T, leads, text, confirmed string, m Mode) State {
	t.Helper()
	var key Key
	var g group
	var voters, names string
	if _, err := fmt.Sscanf(text, "%s q%d %s %d %s", &key.Leader, &key.Quorum, &voters, &g.num, &names); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	key.Leader = strings.Trim(key.Leader, "-")
	key.Voters, g.names = ParseNames(strings.Trim(voters, "-")), ParseNames(strings.Trim(names, "-"))
	return State{Leader: leads, Key: key, Names: g.setting(m), InForce: true, Confirmed: ParseNames(confirmed)}
}

// describeSteps takes all steps and lists them. Of consecutive steps of one kind it lists only the
// last.
func describeSteps(t *testing.T, s State, w Wish) string {
	t.Helper()
	var steps []string
	last := Done
	for range 20 {
		step := Next(s, w)
		var text string
		switch step.Do {
		case WriteKey:
			s.Key, text = step.Key, fmt.Sprintf("key %s q%d {%s}", step.Key.Leader, step.Key.Quorum, step.Key.Voters)
		case DeleteKey:
			s.Key, text = Key{}, "no key"
		case SetNames:
			g := groupOf(step.Names)
			s.Names, text = step.Names, fmt.Sprintf("names %d {%s}", g.num, g.names)
		case Wait:
			return strings.Join(append(steps, "wait"), ", ")
		default:
			return strings.Join(steps, ", ")
		}
		if step.Do == last {
			steps = steps[:len(steps)-1]
		}
		steps, last = append(steps, text), step.Do
	}
	t.Errorf("it comes to no end: %v", steps)
	return strings.Join(steps, ", ")
}

func TestNextQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		is        string
		confirmed string
		active    string
		count     int
		leader    string
		want      string
	}{
		"two standbys connect, none confirmed": {"a q0 - 0 -", "", "b,c", 1, "a", "names 1 {b,c}, wait"},
		"one of them is confirmed":             {"a q0 - 1 b,c", "b", "b,c", 1, "a", "key a q1 {b,c}"},
		"a third one joins, one acknowledges": {
			"a q1 b,c 1 b,c", "b", "b,c,d", 1, "a", "key a q2 {b,c,d}, names 1 {b,c,d}",
		},
		"a third one joins, two shall": {
			"a q1 b,c 1 b,c", "b,c", "b,c,d", 2, "a", "names 2 {b,c,d}, key a q1 {b,c,d}",
		},
		"from one to two": {
			"a q2 b,c,d 1 b,c,d", "b,c,d", "b,c,d", 2, "a", "names 2 {b,c,d}, key a q1 {b,c,d}",
		},
		"from two to one": {
			"a q1 b,c,d 2 b,c,d", "b,c,d", "b,c,d", 1, "a", "key a q2 {b,c,d}, names 1 {b,c,d}",
		},
		"one of three is gone": {
			"a q2 b,c,d 1 b,c,d", "b,c", "b,c", 1, "a", "names 1 {b,c}, key a q1 {b,c}",
		},
		"one of two is gone, both acknowledge": {"a q0 b,c 2 b,c", "b", "b", 2, "a", "key a q0 {b}, names 1 {b}"},
		"all are gone":                         {"a q1 b,c 1 b,c", "", "", 1, "a", "key a q0 {}, names 0 {}"},
		"another leads, one is confirmed": {
			"a q1 b,c 1 a,c", "c", "c", 1, "b", "key b q1 {a,c}, names 1 {c}, key b q0 {c}",
		},
		"joining was interrupted":         {"a q2 b,c,d 1 b,c", "b", "b,c,d", 1, "a", "names 1 {b,c,d}"},
		"leaving was interrupted":         {"a q2 b,c,d 1 b,c", "b", "b,c", 1, "a", "key a q1 {b,c}"},
		"the lists do not overlap":        {"a q0 b,c,d 1 b,c,d", "b", "b,c,d", 1, "a", "key a q2 {b,c,d}"},
		"the second is not confirmed yet": {"a q1 b,c 2 b,c", "b", "b,c", 2, "a", "wait"},
		"two of four are gone": {
			"a q2 b,c,d,e 2 b,c,d,e", "b,c", "b,c", 2, "a", "names 2 {b,c}, key a q0 {b,c}",
		},
		"letter case does not count": {"a q1 B,c 1 b,c", "b", "b,c", 1, "a", ""},

		// A new leader waits for standbys to come to it: its caller names them as if they were
		// there.
		"another leads, nobody is there yet": {"a q1 b,c 1 a,c", "", "a,c", 1, "b", "key b q1 {a,c}"},
		"another leads, and waits no longer": {"a q1 b,c 1 a,c", "", "", 1, "b", "key b q0 {}, names 0 {}"},
		// What a leader has acknowledged without names is nowhere else.
		"somebody has removed the names": {
			"a q1 b,c 0 -", "c", "c", 1, "b", "key b q0 {}, names 1 {c}, key b q0 {c}",
		},
		"no names, and nobody is confirmed": {"a q1 b,c 0 -", "", "c", 1, "b", "key b q0 {}, names 1 {c}, wait"},
	} {
		t.Run(name, func(t *testing.T) {
			active := ParseNames(c.active)
			wish := Wish{Mode: Quorum, Count: c.count, Chosen: active, Active: active}
			got := describeSteps(t, parseState(t, c.leader, c.is, c.confirmed, Quorum), wish)
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestNextPriority(t *testing.T) {
	for name, c := range map[string]struct {
		is        string
		confirmed string
		wish      Wish
		want      string
	}{
		"it is switched on": {
			"- q0 - 0 -", "b", Wish{Chosen: NamesOf("b")}, "key a q0 {}, names 1 {b}, key a q0 {b}",
		},
		"the standby has yet to catch up": {"a q0 - 0 -", "", Wish{Chosen: NamesOf("b")}, "names 1 {b}, wait"},
		"the standby is gone":             {"a q0 b 1 b", "", Wish{}, "key a q0 {}, names 0 {}"},
		"it is gone, and commits wait":    {"a q0 b 1 b", "", Wish{Strict: true}, ""},
		"nobody was there ever":           {"a q0 - 0 -", "", Wish{Strict: true}, "names 1 {}"},
		"commits need not wait any more":  {"a q0 - 1 -", "", Wish{}, "names 0 {}"},
		"another one takes its place": {
			"a q0 b 1 b", "c", Wish{Chosen: NamesOf("c")}, "key a q0 {}, names 1 {c}, key a q0 {c}",
		},
		"another one is better": {
			"a q0 b 1 b",
			"b,c",
			Wish{Chosen: NamesOf("c"), Active: NamesOf("b", "c")},
			"names 2 {b,c}, key a q0 {c}, names 1 {c}",
		},
		"a second one joins": {
			"a q0 b 1 b", "b,c", Wish{Chosen: NamesOf("b", "c")}, "names 2 {b,c}, key a q0 {b,c}",
		},
		"one of two goes": {
			"a q0 b,c 2 b,c", "c", Wish{Chosen: NamesOf("c")}, "key a q0 {c}, names 1 {c}",
		},
		"it was a quorum": {
			"a q2 b,c,d 1 b,c,d",
			"b,c,d",
			Wish{Chosen: NamesOf("c"), Active: NamesOf("b", "c", "d")},
			"names 1 {c}, key a q0 {c}",
		},
		"it is switched off": {
			"a q0 b 1 b", "", Wish{Mode: Off, Chosen: NamesOf("b")}, "no key, names 0 {}",
		},
		"it was never on": {
			"- q0 - 1 x", "", Wish{Mode: Off, Own: group{1, NamesOf("x")}.setting(Priority)}, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.wish.Mode == "" {
				c.wish.Mode = Priority
			}
			if got := describeSteps(t, parseState(t, "a", c.is, c.confirmed, Priority), c.wish); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// The number rises before a standby joins the list, and falls after one has left it.
func TestNamesChangeInSteps(t *testing.T) {
	s := parseState(t, "a", "a q0 b,c 2 b,c", "b,c,d", Priority)
	w := Wish{Mode: Priority, Chosen: NamesOf("b", "c", "d")}
	var lists []string
	for _, w.Chosen = range []Names{NamesOf("b", "c", "d"), NamesOf("b", "c")} {
		for step := Next(s, w); step.Do != Done; step = Next(s, w) {
			if step.Do == WriteKey {
				s.Key = step.Key
				continue
			}
			s.Names = step.Names
			lists = append(lists, s.Names.String())
		}
	}
	if got, want := strings.Join(lists, " | "), "3 (b,c) | 3 (b,c,d) | 3 (b,c) | 2 (b,c)"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
