package handover

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

func TestAnotherSpellingOfASiteIsLostWithIt(t *testing.T) {
	c := dcs.Cluster{
		Leader: &dcs.Leader{Name: "a"},
		Sync:   &dcs.Sync{Leader: "a", Standby: "b"},
		Members: []dcs.Member{
			{Name: "a", Data: dcs.MemberData{Site: "seoul"}},
			{Name: "b", Data: dcs.MemberData{Site: "Seoul"}},
		},
	}
	s := ha.DefaultSettings()
	s.Sync.Mode = synchronous.Priority
	for _, site := range []string{"seoul", "Seoul"} {
		if l := LoseSite(c, &s, nil, site); l.Risk == "" || len(l.Leaders) > 0 {
			t.Errorf("%s: %+v", site, l)
		}
	}
}

func TestEarlyCommitsAreLostWithTheLeadersSite(t *testing.T) {
	c := dcs.Cluster{
		Leader: &dcs.Leader{Name: "a"},
		Sync:   &dcs.Sync{Leader: "a", Standby: "b"},
		Members: []dcs.Member{
			{Name: "a", Data: dcs.MemberData{Site: "x"}},
			{Name: "b", Data: dcs.MemberData{Site: "y"}},
		},
	}
	s := ha.DefaultSettings()
	s.Sync.Mode = synchronous.Priority
	if risk := LoseSite(c, &s, nil, "x").Risk; risk != "" {
		t.Errorf("with a synchronous standby in another site: %s", risk)
	}
	c.Members[0].Data.TanistEarly = "database app"
	if risk := LoseSite(c, &s, nil, "x").Risk; !strings.Contains(risk, "database app") {
		t.Errorf("with synchronous_commit = local in one database, the risk is %q", risk)
	}
	if risk := LoseSite(c, &s, nil, "y").Risk; risk != "" {
		t.Errorf("for the standby's site: %s", risk)
	}
}
