package overview

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestGone(t *testing.T) {
	at := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC)
	c := dcs.Cluster{
		Members: []dcs.Member{{Name: "n1"}, {Name: "n2"}, {Name: "back"}},
		Left:    []dcs.Departure{{Name: "left", At: at, Why: "the agent has shut down cleanly"}, {Name: "back"}},
		Events:  []dcs.Event{{Leader: "old"}, {Leader: "n1", Former: "lost", Cause: "x"}},
	}
	absent := func(name, answer string, streams bool) ha.Absent {
		return ha.Absent{Name: name, Since: at, Answer: answer, Streams: streams}
	}
	others := []ha.Explanation{
		{
			Name: "n1",
			Absent: []ha.Absent{
				absent("lost", "its machine does not answer", false),
				absent("killed", "its machine answers, and no agent runs there", true),
			},
		},
		{
			Name: "n2",
			Absent: []ha.Absent{
				absent("lost", "its machine answers, and no agent runs there", false),
				absent("killed", "it does not answer: what", false),
			},
		},
	}
	says := func(named ...string) string {
		var b strings.Builder
		for _, g := range GoneFrom(c, others, named...) {
			b.WriteString(g.Name + ": " + g.Sentence + "\n")
		}
		return b.String()
	}
	want := "killed: its machine answers, and no agent runs there; " +
		"its server is still running, and receives WAL from n1\n" +
		"left: its agent has shut down cleanly\n" +
		"lost: its machine answers, and no agent runs there\n"
	if got := says(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got, want := says("old",
		"back", "never"), "old: no reachable member knows anything about it, and the DCS has no record of why it "+
		"left\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if g := GoneFrom(c, others, "lost"); len(g) != 1 || len(g[0].Events) != 1 || !g[0].Since.Equal(at) {
		t.Errorf("%+v", g)
	}
}
