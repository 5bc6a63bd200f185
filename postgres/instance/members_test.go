package instance

import (
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

//evidence:risk9
func TestFindFormerMember(t *testing.T) {
	needServer(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		a, stranger := newPrimary(t, testConfig(t, binDir, "a")), newPrimary(t, testConfig(t, binDir, "c"))
		b := standbyOf(t, a, "b")
		if b.observe().KnowsMembers {
			t.Fatal("a new copy knows members")
		}
		b.RememberMembers([]postgres.Upstream{*stranger.upstream(), *a.upstream(), *b.upstream()}, nil)
		b.eventually("the record", func(o postgres.Observation) bool { return o.KnowsMembers })
		alone := knownMembers{present: []postgres.Upstream{*b.upstream()}} // the others are absent
		must(t, b.recordMembers(alone))
		find := func(present ...postgres.Upstream) *postgres.Upstream {
			return b.mustRun(postgres.Task{Kind: postgres.TaskFindMember, Members: present}).Member
		}
		if m := find(); m == nil || m.Name != "a" {
			t.Errorf("found %v, want a", m)
		}
		renamed := *a.upstream()
		renamed.Name = "d"
		for _, present := range []postgres.Upstream{{Name: "a"}, renamed} {
			if m := find(present); m != nil {
				t.Errorf("found %v, although the store shows %v", m, present)
			}
		}
		a.observe() // its session holds up the smart shutdown
		must(t, a.server.Running().Signal(syscall.SIGTERM))
		a.eventually("the shutdown", func(o postgres.Observation) bool { return o.Stopping })
		if find() == nil {
			t.Error("a server that cannot accept a connection now is taken for gone")
		}
		a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
		if m := find(); m != nil {
			t.Errorf("found %v, although no other server of the cluster runs", m)
		}
		alone.removed = []string{"a", "c"}
		must(t, b.recordMembers(alone))
		if left, err := b.data.ReadMembers(); err != nil || len(left) != 0 {
			t.Errorf("after their removal the record has %v (%v)", left, err)
		}
	})
}
