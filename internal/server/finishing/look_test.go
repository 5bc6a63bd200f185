package finishing

import (
	"slices"
	"testing"
)

// children make a look: by title, those that may serve with the time of their start.
func look(children map[Child]string) *Look {
	l := &Look{}
	l.Begin([]byte("/usr/bin/postgres\x00-D\x00/data\x00"))
	for c, title := range children {
		if l.See(c.PID, []byte(title)) {
			l.Serves(c)
		}
	}
	return l
}

func TestOnly(t *testing.T) {
	const client, walSender = "postgres: app app 10.0.0.1(4711) idle", "postgres: walsender replicator 10.0.0.1(4712) streaming 0/5000"
	checkpointer := Child{2, 1}
	stopping := look(map[Child]string{checkpointer: "postgres: checkpointer", {3, 1}: "postgres: logger"})
	served := look(map[Child]string{checkpointer: "postgres: checkpointer", {8, 1}: client})
	for name, tc := range map[string]struct {
		a, b *Look
		want bool
	}{
		"nobody is served":                        {stopping, stopping, true},
		"a client in both looks":                  {served, served, false},
		"a client in one look is refused":         {stopping, served, true},
		"another client with the same pid":        {served, look(map[Child]string{checkpointer: "postgres: checkpointer", {8, 2}: client}), true},
		"the postmaster's own command line":       {stopping, look(map[Child]string{checkpointer: "postgres: checkpointer", {8, 1}: "/usr/bin/postgres\x00-D\x00/data\x00"}), true},
		"no child: it may be about to start":      {stopping, &Look{}, false},
		"the logger alone: it may be, too":        {look(map[Child]string{{3, 1}: "postgres: logger"}), stopping, false},
		"more clients than can be compared":       {&Look{finisher: true, overflow: true}, stopping, false},
		"a WAL sender that streams, and no other": {look(map[Child]string{{9, 1}: walSender}), look(map[Child]string{{9, 1}: walSender}), true},
	} {
		if got := Only(tc.a, tc.b); got != tc.want {
			t.Errorf("%s: %v", name, got)
		}
	}

	if got := look(map[Child]string{checkpointer: "postgres: archiver", {9, 1}: walSender}).Senders(); !slices.Equal(got, []int32{9}) {
		t.Errorf("WAL senders in the way: %v", got)
	}
	if got := look(map[Child]string{checkpointer: "postgres: checkpointer performing shutdown checkpoint", {9, 1}: walSender}).Senders(); len(got) != 0 {
		t.Errorf("WAL senders in the way of a checkpoint: %v", got)
	}
}

func TestLookHasRoomForSome(t *testing.T) {
	l := &Look{}
	for n := range int32(len(l.serving) + 1) {
		l.Serves(Child{PID: n})
	}
	if !l.overflow {
		t.Error("more children than there is room for, and nobody knows")
	}
	if l.Begin(nil); l.overflow || l.served != 0 {
		t.Error("the next look begins with what the last one saw")
	}
}
