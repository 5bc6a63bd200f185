package operate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// A major upgrade keeps the leader, and begins on timeline 1 again. Only the system identifier
// shows that one has happened while the operator was asked.
func TestSwitchIsRefusedAfterAnUpgrade(t *testing.T) {
	seen := dcs.Cluster{Initialize: &dcs.Initialize{SystemID: "15"}, Leader: &dcs.Leader{Name: "a"}}
	r := dcs.Restore{ID: "r1", SystemID: "15", Member: "a", Timeline: 2}
	members := []switchMember{{Member: dcs.Member{Name: "a"}}}
	members[0].has.Prepared = []string{r.ID}
	if err := checkStillPossible(seen, seen, members, r); err != nil {
		t.Errorf("without an upgrade: %v", err)
	}
	upgraded := seen
	upgraded.Initialize = &dcs.Initialize{SystemID: "17"}
	if err := checkStillPossible(seen, upgraded, members, r); !strings.Contains(fmt.Sprint(err), "system identifier") {
		t.Errorf("after an upgrade: %v", err)
	}
}

func TestInterruptAfterTheCommitIsExplained(t *testing.T) {
	backend := memory.New(memory.Options{}).Backend()
	defer backend.Close()
	c, said := New(backend, Options{}).Cluster("demo"), ""
	report := func(p Progress) { said += p.Message }
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, err := range []error{
		c.awaitNewPrimary(ctx, newData{first: "a"}, report),
		c.awaitVersion(ctx, dcs.Upgrade{Member: "a"}, nil, report),
	} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	}
	if strings.Count(said, "the switch is committed") != 2 {
		t.Errorf("the reports are %q", said)
	}
}

func TestFormerEndIsUnknownDuringARollback(t *testing.T) {
	for reserved, want := range map[uint32]uint64{4: 0, 5: 700} { // a leader has reserved 5
		keys := dcs.Cluster{Initialize: &dcs.Initialize{}, Restore: &dcs.Restore{Timeline: 4, Undoes: "r1"}}
		keys.Reserved.Timeline = reserved
		var r dcs.Restore
		if recordFormerEnd(&r, keys, formerMembers(800)); r.FormerEnd != want {
			t.Errorf("with timeline %d reserved, the former end is %d, want %d", reserved, r.FormerEnd, want)
		}
	}
}

func TestIncompleteCopyIsRefusedOnlyWithATarget(t *testing.T) {
	lacking := RestoredCopy{Warnings: []string{"a database is missing"}}
	if no, ok := errors.AsType[*Refusal](RestorePlan{Copy: lacking, hasTarget: true}.CheckComplete()); !ok {
		t.Errorf("an incomplete copy: %v", no)
	}
	for _, p := range []RestorePlan{{Copy: lacking}, {hasTarget: true}} {
		if err := p.CheckComplete(); err != nil {
			t.Errorf("%+v: %v", p, err)
		}
	}
}
