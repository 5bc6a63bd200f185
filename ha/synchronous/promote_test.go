package synchronous

import "testing"

func TestBeforePromotion(t *testing.T) {
	for _, tt := range []struct {
		is     Key
		leader string
		wish   Wish
		key    Key
		names  string
	}{
		{Key{"a", 1, NamesOf("b", "c")}, "b", Wish{Mode: Quorum}, Key{"b", 1, NamesOf("a", "c")}, "ANY 1 (a,c)"},
		{Key{"a", 0, NamesOf("b")}, "b", Wish{Mode: Quorum}, Key{"b", 0, NamesOf("a")}, "ANY 1 (a)"},
		{Key{"a", 0, nil}, "a", Wish{Mode: Quorum}, Key{"a", 0, nil}, ""},
		{Key{"a", 0, nil}, "a", Wish{Mode: Quorum, Strict: true}, Key{"a", 0, nil}, "ANY 1 (" + Nobody + ")"},
		{Key{"a", 1, NamesOf("b", "c")}, "d", Wish{Mode: Quorum}, Key{"d", 0, nil}, ""}, // by force
		{Key{"a", 0, NamesOf("b", "c")}, "b", Wish{Mode: Priority}, Key{"b", 0, nil}, ""},
		{Key{"a", 0, NamesOf("b", "c")}, "b", Wish{Mode: Priority, Strict: true}, Key{"b", 0, NamesOf("c")}, "c"},
		{Key{"a", 0, NamesOf("b")}, "b", Wish{Mode: Priority, Strict: true}, Key{"b", 0, NamesOf("a")}, "a"},
		{Key{"a,1", 0, NamesOf("b")}, "b", Wish{Mode: Priority, Strict: true}, Key{"b", 0, nil}, Nobody},
		// it was a quorum
		{
			Key{"a", 1, NamesOf("b", "c")},
			"b",
			Wish{Mode: Priority, Strict: true},
			Key{"b", 1, NamesOf("a", "c")},
			"1 (a,c)",
		},
		{Key{"a", 0, NamesOf("b")}, "b", Wish{Mode: Off}, Key{}, ""},
		{Key{}, "b", Wish{Own: group{1, NamesOf("x")}.setting(Priority)}, Key{}, "x"},
		{Key{"a", 0, NamesOf("b")}, "A", Wish{Mode: Quorum}, Key{"A", 0, nil}, ""},
		{Key{"a,1", 0, NamesOf("b", "c")}, "b", Wish{Mode: Quorum}, Key{"b", 0, NamesOf("c")}, "ANY 1 (c)"},
		{Key{"a,1", 1, NamesOf("b", "c")}, "b", Wish{Mode: Quorum}, Key{"b", 0, nil}, ""},
		{Key{}, "b", Wish{Mode: Priority}, Key{"b", 0, nil}, ""},
	} {
		key, names := BeforePromotion(tt.is, tt.leader, tt.wish)
		if !key.Equal(tt.key) || names.String() != tt.names {
			t.Errorf("%v, %s, %+v: %v and %q, want %v and %q", tt.is, tt.leader, tt.wish, key, names, tt.key, tt.names)
		}
	}
}

func TestRace(t *testing.T) {
	b, c, d, a := Answer{Name: "b"}, Answer{Name: "c"}, Answer{Name: "d"}, Answer{Name: "a"}
	ahead := func(o Answer) Answer { o.Ahead = true; return o }
	quorum := Key{"a", 2, NamesOf("b", "c", "d")}
	priority := Key{"a", 0, NamesOf("b", "c")}
	for _, tt := range []struct {
		key       Key
		candidate string
		answers   []Answer
		want      bool
		why       string
	}{
		{Key{}, "x", nil, true, "replication is asynchronous"},
		{priority, "b", nil, true, "0 of a,c are not ahead of it"},
		{priority, "d", []Answer{a, b, c}, false, "it is not in /sync, and may lack acknowledged commits"},
		{priority, "b", []Answer{ahead(c)}, false, "c is ahead of it"},
		// its last commits were not acknowledged
		{priority, "b", []Answer{ahead(a)}, true, "0 of a,c are not ahead of it"},
		// nor were these
		{priority, "b", []Answer{{Name: "c", Ahead: true, Never: true}}, true, "0 of a,c are not ahead of it"},
		{priority, "a", nil, true, "it led last"},
		{priority, "A", nil, false, "it is not in /sync, and may lack acknowledged commits"},
		{priority, "B", nil, false, "it is not in /sync, and may lack acknowledged commits"},
		{
			quorum,
			"b",
			[]Answer{c, {Name: "D"}},
			false,
			"2 of a,c,d have to say that they are not ahead of it, and 1 did",
		},
		{quorum, "b", []Answer{c}, false, "2 of a,c,d have to say that they are not ahead of it, and 1 did"},
		{quorum, "b", []Answer{b, c}, false, "2 of a,c,d have to say that they are not ahead of it, and 1 did"},
		{
			quorum,
			"b",
			[]Answer{c, {Name: "x"}},
			false,
			"2 of a,c,d have to say that they are not ahead of it, and 1 did",
		},
		{quorum, "b", []Answer{c, d}, true, "2 of a,c,d are not ahead of it"},
		{quorum, "b", []Answer{c, a}, true, "2 of a,c,d are not ahead of it"},
		{quorum, "b", []Answer{c, ahead(d), a}, false, "d is ahead of it"},
	} {
		may, why := tt.key.Race(tt.candidate, tt.answers)
		if may != tt.want || why != tt.why {
			t.Errorf("%v, %s, %+v: %t, %s", tt.key, tt.candidate, tt.answers, may, why)
		}
	}
}
