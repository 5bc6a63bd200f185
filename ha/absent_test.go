package ha

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

func TestFailsafeLeaderIsNotCalledGone(t *testing.T) {
	now := time.Unix(1000, 0)
	absent := absentMembers{gone: []Absent{{Name: "a", Since: now}}}
	for _, c := range []struct {
		leader *dcs.Member
		want   string
	}{
		{&dcs.Member{Name: "a"}, "failsafe mode"},
		{nil, "is gone"},
		{&dcs.Member{Name: "b"}, "is gone"},
	} {
		f := absent.findings(now, &dcs.Cluster{}, c.leader)[0]
		if !strings.Contains(f.Message, c.want) ||
			strings.Contains(f.Remedy, "remove-member") != (c.want == "is gone") {
			t.Errorf("%+v: %+v", c.leader, f)
		}
	}
}

func TestKeyWithoutSessionIsNotMissed(t *testing.T) {
	absent := absentMembers{present: []dcs.Member{{Name: "ghost"}, {Name: "b", Meta: dcs.Meta{Session: "s"}}}}
	absent.update(&StoreView{At: time.Unix(1, 0)}, "a")
	if len(absent.gone) != 1 || absent.gone[0].Name != "b" {
		t.Errorf("gone: %+v", absent.gone)
	}
}
