package hatest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
)

// beginSites starts five members in the sites x, x, y, y and z. The first one leads.
func beginSites(t *testing.T, mode, crossSite string, count int) switchoverStory {
	config := fmt.Sprintf(`{"ttl":5,"loop_wait":1,"retry_timeout":2,"synchronous_mode":%q,`+
		`"synchronous_mode_strict":true,"synchronous_cross_site":%q,"synchronous_node_count":%d}`,
		mode, crossSite, count)
	s := switchoverStory{NewStory(Options{Nodes: 5, Config: config}), t}
	s.w.opts.Profile = sited // each promotion is checked for the acknowledged rows
	s.mustDo("site a x", "site b x", "site c y", "site d y", "site e z",
		"start a", "advance 3s", "start b", "start c", "start d", "start e", "advance 7s")
	return s
}

// predict is what tanistctl doctor says about the loss of a site.
func (s switchoverStory) predict(site string) handover.SiteLoss {
	c, err := s.w.cluster()
	if err != nil {
		s.t.Fatal(err)
	}
	answers := map[string]ha.PeerAnswer{}
	for _, n := range s.w.nodes {
		answers[n.name] = n.statusReply()
	}
	return handover.LoseSite(c, new(s.w.settings()), answers, site)
}

// cutOff partitions a site, and returns who acknowledges commits outside it a while later.
func (s switchoverStory) cutOff(site string) (primary string) {
	for _, n := range s.w.nodes {
		if n.site == site {
			n.storeCut = true
			s.w.cutOtherSites(n, true)
		}
	}
	s.mustDo("advance 15s")
	since := s.w.clock.Now
	if s.mustDo("advance 1s"); s.w.violation != "" {
		s.t.Fatalf("%s\n%s", s.w.violation, lastLines(s.w.log.String()))
	}
	if s.w.lastServedAt.Before(since) {
		return ""
	}
	return s.writableName()
}

// isAnyCommitOnlyIn reports whether an acknowledged row is on no disk outside a site.
func (s switchoverStory) isAnyCommitOnlyIn(site string) bool {
	return slices.ContainsFunc(s.w.rows, func(r writtenRow) bool {
		has := func(n *node) bool { return n.site != site && n.server.Has(r.record) }
		return !r.ackedAt.IsZero() && !slices.ContainsFunc(s.w.nodes, has)
	})
}

// TestDoctorPredictsTheLossOfASite loses each site in each mode.
//
//evidence:c19
//tier:slow
func TestDoctorPredictsTheLossOfASite(t *testing.T) {
	all := []string{"any", "local_only", "remote_only", "prefer_local", "prefer_remote", "balanced"}
	for mode, crossSites := range map[string][]string{"off": all[:1], "on": all, "quorum": all} {
		for _, crossSite := range crossSites {
			for _, site := range []string{"x", "y", "z"} {
				s := beginSites(t, mode, crossSite, 1)
				want := s.predict(site)
				got := s.cutOff(site)
				serves := len(want.Leaders) > 0 && !want.CommitsWait
				if serves != (got != "") || serves && !slices.Contains(want.Leaders, got) ||
					s.isAnyCommitOnlyIn(site) != (want.Risk != "") {
					t.Errorf("%s, %s, without %s: %q commits, rows only there: %t; predicted %+v\n%s", mode,
						crossSite, site, got, s.isAnyCommitOnlyIn(site), want, lastLines(s.w.log.String()))
				}
			}
		}
	}
}

// TestSiteIsLostDuringAChange loses a site at each step of a change. With remote_only in strict
// mode no commit is lost, and commits resume without an operator.
//
//evidence:c19
//tier:slow
func TestSiteIsLostDuringAChange(t *testing.T) {
	for _, c := range []struct {
		mode   string
		count  int
		change string
		site   string
	}{
		{"on", 1, "tag e sync_priority 2", "x"},
		{"on", 1, "switchover a b", "x"},
		{"on", 2, "switchover a d", "y"},
		{"quorum", 1, "switchover a b", "x"},
		{"quorum", 1, "switchover a c", "y"},
		{"on", 1, "tag c nosync true", "x"},
		{"quorum", 2, "tag d nosync true", "x"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			begin := func() switchoverStory {
				s := beginSites(t, c.mode, "remote_only", c.count)
				s.mustDo(c.change)
				return s
			}
			steps := begin().play(-1)
			if steps < 4 {
				t.Fatalf("the change has only %d steps", steps)
			}
			for step := range steps + 1 {
				s := begin()
				s.play(step)
				key := syncKeyOf(s.w.syncKey())
				if s.cutOff(c.site) == "" || s.isAnyCommitOnlyIn(c.site) {
					t.Errorf("at step %d, with /sync %+v: no commits, or lost ones\n%s", step, key,
						lastLines(s.w.log.String()))
				}
			}
		})
	}
}
