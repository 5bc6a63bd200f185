package shutdownscan

import (
	"slices"
	"testing"
)

// scanOf builds a scan from children and their titles.
func scanOf(children map[Child]string) *Scan {
	l := &Scan{}
	l.Reset([]byte("/usr/bin/postgres\x00-D\x00/data\x00"))
	for c, title := range children {
		if l.AddChild(c.PID, []byte(title)) {
			l.AddServing(c)
		}
	}
	return l
}

func TestIsOnlyFinishing(t *testing.T) {
	const (
		client    = "postgres: app app 10.0.0.1(4711) idle"
		walSender = "postgres: walsender replicator 10.0.0.1(4712) streaming 0/5000"
	)
	checkpointer := Child{2, 1}
	withCheckpointer := func(c Child, title string) *Scan {
		return scanOf(map[Child]string{checkpointer: "postgres: checkpointer", c: title})
	}
	stopping := withCheckpointer(Child{3, 1}, "postgres: logger")
	served := withCheckpointer(Child{8, 1}, client)
	untitled := withCheckpointer(Child{8, 1}, "/usr/bin/postgres\x00-D\x00/data\x00")
	onlyLogger := scanOf(map[Child]string{{3, 1}: "postgres: logger"})
	onlySender := scanOf(map[Child]string{{9, 1}: walSender})
	for name, tc := range map[string]struct {
		a, b *Scan
		want bool
	}{
		"no client is served":                 {stopping, stopping, true},
		"a client in both scans":              {served, served, false},
		"a client in one scan is refused":     {stopping, served, true},
		"another client with the same pid":    {served, withCheckpointer(Child{8, 2}, client), true},
		"the postmaster's own command line":   {stopping, untitled, true},
		"no child: it may be about to start":  {stopping, &Scan{}, false},
		"only the logger: it may be starting": {onlyLogger, stopping, false},
		"more clients than can be compared":   {&Scan{hasFinisher: true, overflow: true}, stopping, false},
		"only a streaming WAL sender":         {onlySender, onlySender, true},
	} {
		if got := IsOnlyFinishing(tc.a, tc.b); got != tc.want {
			t.Errorf("%s: %v", name, got)
		}
	}

	archiving := scanOf(map[Child]string{checkpointer: "postgres: archiver", {9, 1}: walSender})
	if got := archiving.Senders(); !slices.Equal(got, []int32{9}) {
		t.Errorf("WAL senders in the way: %v", got)
	}
	checkpointing := scanOf(map[Child]string{
		checkpointer: "postgres: checkpointer performing shutdown checkpoint",
		{9, 1}:       walSender,
	})
	if got := checkpointing.Senders(); len(got) != 0 {
		t.Errorf("WAL senders in the way of a checkpoint: %v", got)
	}
}

func TestScanReportsOverflow(t *testing.T) {
	l := &Scan{}
	for n := range int32(len(l.serving) + 1) {
		l.AddServing(Child{PID: n})
	}
	if !l.overflow {
		t.Error("more children than there is room for, and nobody knows")
	}
	if l.Reset(nil); l.overflow || l.servingLen != 0 {
		t.Error("the next look begins with what the last one saw")
	}
}
