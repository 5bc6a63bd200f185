package operate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// formerMembers have former data that end at these positions of timeline 1. They are named a, b, c.
func formerMembers(ends ...postgres.LSN) (members []switchMember) {
	for i, end := range ends {
		m := switchMember{Member: dcs.Member{Name: string(rune('a' + i))}}
		m.has.Own = postgres.Position{Timeline: 3, LSN: 700}
		if end != 0 {
			m.has.Former = map[string]postgres.Position{"r1": {Timeline: 1, LSN: end}}
		}
		members = append(members, m)
	}
	return members
}

func TestRollbackChoosesTheFormerData(t *testing.T) {
	for name, c := range map[string]struct {
		ends           []postgres.LSN
		hadPrimary     bool
		undoes, member string
		want           string
	}{
		"the leader stays":                {ends: []postgres.LSN{900, 900, 900}, hadPrimary: true, want: "b"},
		"the leader has failed":           {ends: []postgres.LSN{0, 900, 900}, want: "c"},
		"only the failed leader has all":  {ends: []postgres.LSN{800, 900, 800}, want: "b"},
		"it has failed in a rollback too": {ends: []postgres.LSN{700, 900, 800}, undoes: "r1", want: "c"},
		"a member is named":               {ends: []postgres.LSN{700, 900, 800}, member: "a", want: "a"},
		"the named member has no data":    {ends: []postgres.LSN{0, 900, 800}, member: "a"},
	} {
		keys := dcs.Cluster{
			Initialize: &dcs.Initialize{}, Restore: &dcs.Restore{Member: "b", Timeline: 2, Undoes: c.undoes},
		}
		if c.hadPrimary {
			keys.Status.Timeline = 3
		}
		r := dcs.Restore{Undoes: "r1", UndoneTimeline: 2}
		got, err := chooseFormerData(keys, formerMembers(c.ends...), r, c.member)
		if got.Name != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got.Name, err, c.want)
		}
	}
}

func TestRepeatedRollbackTriesEachMemberOnce(t *testing.T) {
	members, r := formerMembers(900, 900, 900), dcs.Restore{Undoes: "r1", UndoneTimeline: 2}
	keys := dcs.Cluster{Initialize: &dcs.Initialize{}, Restore: &dcs.Restore{Member: "a", Timeline: 3, Undoes: "r1"}}
	for _, want := range []string{"b", "c"} {
		got, err := chooseFormerData(keys, members, r, "")
		if got.Name != want || err != nil {
			t.Fatalf("after %+v: got %q, %v; want %q", *keys.Restore, got.Name, err, want)
		}
		failed := strings.Join(failedInRollback(keys, members, r), ",")
		keys.Restore = &dcs.Restore{Member: got.Name, Timeline: 4, Undoes: "r1", FailedMembers: failed}
	}
	if _, err := chooseFormerData(keys, members, r, ""); !strings.Contains(fmt.Sprint(err), "on a and b and c") {
		t.Errorf("when all have failed: %v", err)
	}
	if got, err := chooseFormerData(keys, members, r, "a"); got.Name != "a" || err != nil {
		t.Errorf("a repaired member that is named: got %q, %v", got.Name, err)
	}
}

//evidence:restore
func TestRollbackLosesCommitsOnlyWithConsent(t *testing.T) {
	for _, c := range []struct {
		reached                  uint64
		member, refusal, warning string
	}{
		{reached: 800},
		{reached: 900, refusal: "end at 0/320 on timeline 1, but the cluster had reached 0/384"},
		{reached: 900, member: "a", warning: "commits in between are lost"},
		{refusal: "it is unknown where the cluster's WAL ended"},
	} {
		var warnings string
		o := RollBackRestoreOptions{Member: c.member, Progress: func(p Progress) {
			if p.Kind == Warning {
				warnings += fmt.Sprint(p)
			}
		}}
		r := dcs.Restore{Undoes: "r1", UndoneTimeline: 2, FormerTimeline: 1, FormerEnd: c.reached}
		err := reportRollback(formerMembers(800)[0], r, o)
		if (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) ||
			(warnings != "") != (c.warning != "") || !strings.Contains(warnings, c.warning) {
			t.Errorf("%+v: got %v, and the warnings %q", c, err, warnings)
		}
	}
}

// b has followed the restored cluster without a switch, and put those data aside after a crash.
// They have the most WAL, and none of the commits that the restore has discarded.
func TestRollbackIgnoresLaterDataThatWerePutAside(t *testing.T) {
	members := formerMembers(800, 0)
	members[1].has.Former = map[string]postgres.Position{"r1": {Timeline: 3, LSN: 950}}
	keys := dcs.Cluster{Initialize: &dcs.Initialize{}, Restore: &dcs.Restore{Member: "a", Timeline: 2}}
	got, err := chooseFormerData(keys, members, dcs.Restore{Undoes: "r1", UndoneTimeline: 2}, "")
	if got.Name != "a" || err != nil {
		t.Errorf("got %q, %v", got.Name, err)
	}
}

func TestRollbackIsRefusedIfItsLeaderCannotSwitch(t *testing.T) {
	members, warnings := formerMembers(800, 800), ""
	members[0].has.Blocked = map[string]string{"r1": "/wal has files"}
	report := func(p Progress) { warnings += fmt.Sprint(p) }
	err := checkFormerDataCanReturn(members, dcs.Restore{Undoes: "r1", Member: "a"}, report)
	if !strings.Contains(fmt.Sprint(err), "/wal has files") {
		t.Errorf("with a as the leader: %v", err)
	}
	err = checkFormerDataCanReturn(members, dcs.Restore{Undoes: "r1", Member: "b"}, report)
	if err != nil || !strings.Contains(warnings, "a will stay down") {
		t.Errorf("with a as a standby: %v, and the warnings %q", err, warnings)
	}
}
