package hatest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// upgradeAccidents are what happens at one step of an upgrade, and what an operator does after it.
var upgradeAccidents = [][]string{
	{"kill agent a", "start a"},
	{"kill host a", "advance 3s", "start a"},
	{"kill host a", "advance 45s", "start a"},
	{"stop a", "advance 15s", "start a"},
	{"kill server a"},
	{"pause a 40s"},
	{"kill agent b", "start b"},
	{"kill host b", "advance 45s", "start b"},
	{"kill agent c", "start c"},
	{"kill host c", "advance 45s", "start c"},
	{"kill host a", "kill host b", "kill host c", "start c", "start b", "advance 30s", "start a"},
	{"cut a store", "advance 45s", "mend a store"},
	{"cut b store", "advance 45s", "mend b store"},
	{"cut a b", "advance 45s", "mend a b"},
	{"store down", "advance 30s", "store up"},
	{"upgrade cancel"},
}

var upgradeModes = map[string]string{
	"asynchronous": "", "strict": `,"synchronous_mode":"on","synchronous_mode_strict":true,"failsafe_mode":true`,
}

type upgradeStory struct {
	switchoverStory
	config string
}

// beginUpgrade makes a cluster that has failed over, and asks it to upgrade: a leads, b links its
// files, and c keeps its old data. With rollback, it completes that, and asks for the way back.
func beginUpgrade(t *testing.T, mode string, rollback bool) upgradeStory {
	config := `{"ttl":20,"loop_wait":5,"retry_timeout":5,"postgresql":{"use_pg_rewind":true}` + mode
	story := NewStory(Options{Config: config + `}`})
	story.w.opts.Profile = Synchronous
	s := upgradeStory{switchoverStory{story, t}, config}
	s.mustDo("store embedded", "start b", "advance 3s", "start a", "advance 5s", "start c", "advance 5s",
		"switchover b a", "advance 8s", "upgrade begin c")
	if rollback {
		s.mustDo("advance 12s", "upgrade rollback c")
	}
	return s
}

// play runs until that many steps were taken, or for six seconds, and counts the steps. A step is a
// change of a member's data, task or progress, of a's leader key, or of the record in the store.
func (s upgradeStory) play(limit int) (steps int) {
	last := ""
	for end := s.w.clock.Now.Add(6 * time.Second); steps != limit && s.w.clock.Step(end); {
		s.w.checkInvariants()
		now := fmt.Sprint(s.w.upgrades.committed, s.w.node("a").agent.machine.View().Lease.State)
		for _, n := range s.w.nodes {
			v := n.agent.machine.View()
			now += fmt.Sprint(n.server.Describe(), v.Task != nil, v.Store.Member.TanistUpgrade.Step)
		}
		if now != last {
			last, steps = now, steps+1
		}
	}
	return steps
}

func (s upgradeStory) fatalf(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s\n%s\n%s", fmt.Sprintf(format, args...), s.w.describeNodes(), lastLines(s.w.log.String()))
}

// major is the version that the store names.
func (s upgradeStory) major() int {
	if c, _ := s.w.cluster(); c.Upgrade != nil {
		return c.Upgrade.Major
	}
	return 15
}

// checkHealed checks that the cluster gets one primary with two standbys, once the keeper may go.
func (s upgradeStory) checkHealed(what string) {
	s.t.Helper()
	if s.mustDo("advance 70s"); s.writableName() == "" {
		s.fatalf("%s: there is no primary", what)
	}
	if s.major() == 17 {
		if kept := s.w.node("c").server; kept.PID() != 0 || !s.hasAllOldRows(kept.Has) {
			s.fatalf("%s: c has not kept the old data", what)
		}
		s.mustDo("upgrade finish", "advance 20s")
	}
	if s.w.checkEnd(); s.w.violation != "" || s.w.needsOperator != "" {
		s.fatalf("%s: %s%s", what, s.w.violation, s.w.needsOperator)
	}
	if rows := s.w.restores.discarded; len(rows) > 0 {
		for _, n := range s.w.nodes {
			former := n.server.Former(s.w.upgrades.committed)
			if former != nil && former.Has(s.w.rows[rows[0]-1].record) {
				return
			}
		}
		s.fatalf("%s: no member has kept the data of the new version", what)
	}
}

func (s upgradeStory) hasAllOldRows(has func(pgmodel.Record) bool) bool {
	return !slices.ContainsFunc(s.w.upgrades.former, func(c commit) bool { return !has(s.w.rows[c.row-1].record) })
}

// TestUpgradeWithAccidents lets each accident happen at each step of an upgrade and of its
// rollback. The judge checks that there is at most one primary, that it runs on the version that
// the store names, and that no row is lost but by a rollback.
//
//evidence:upgrade
//tier:slow
func TestUpgradeWithAccidents(t *testing.T) {
	for name, mode := range upgradeModes {
		for rollback, major := range map[bool]int{false: 17, true: 15} {
			t.Run(fmt.Sprintf("%s/rollback=%v", name, rollback), func(t *testing.T) {
				t.Parallel()
				whole := beginUpgrade(t, mode, rollback)
				steps := whole.play(-1)
				if whole.writableName() == "" || whole.major() != major || steps < 10 {
					whole.fatalf("no switch after %d steps", steps)
				}
				whole.checkHealed("no accident")
				for step := range steps {
					for i, accident := range upgradeAccidents {
						if !tier.IsAll() && step != 2*i { // each accident once
							continue
						}
						s := beginUpgrade(t, mode, rollback)
						s.play(step)
						s.mustDo(accident...)
						s.checkHealed(fmt.Sprintf("%q at step %d", accident, step))
					}
				}
				t.Logf("%d steps, %d accidents", steps, len(upgradeAccidents))
			})
		}
	}
}

// TestUpgradeWithoutItsLeader loses the leader's host or fills a disk for good, at each step. The
// cluster must get a primary by itself, or by the command that explain names.
//
//evidence:upgrade
//tier:slow
func TestUpgradeWithoutItsLeader(t *testing.T) {
	t.Parallel()
	neededCommand := 0
	for step := range beginUpgrade(t, "", false).play(-1) {
		for _, accident := range []string{"kill host a", "fill a", "fill b", "fill c"} {
			if !tier.IsAll() && step%4 != 0 {
				continue
			}
			s := beginUpgrade(t, "", false)
			s.play(step)
			if s.mustDo(accident, "advance 90s"); s.writableName() == "" {
				if why, _ := s.Do("explain b"); !strings.Contains(why, "tanistctl upgrade --rollback") {
					s.fatalf("%s at step %d: explain says:\n%s", accident, step, why)
				}
				s.mustDo("upgrade rollback c", "advance 30s")
				neededCommand++
			}
			if s.writableName() == "" || s.w.violation != "" {
				s.fatalf("%s at step %d: %q takes writes; %s", accident, step, s.writableName(), s.w.violation)
			}
		}
	}
	if neededCommand == 0 {
		t.Error("no accident has needed a rollback")
	}
}

// TestUpgradeInterruptedByPause pauses the cluster at each step. No server may stay down before the
// commit, and the upgrade goes on when the pause ends after it.
//
//evidence:upgrade
//tier:slow
func TestUpgradeInterruptedByPause(t *testing.T) {
	t.Parallel()
	for step := range beginUpgrade(t, "", false).play(-1) {
		if !tier.IsAll() && step%4 != 0 {
			continue
		}
		s := beginUpgrade(t, "", false)
		s.play(step)
		if s.mustDo("config "+s.config+`,"pause":true}`, "advance 30s"); s.major() == 15 && s.writableName() != "a" {
			s.fatalf("step %d: a is not the primary again", step)
		}
		s.mustDo("config " + s.config + "}")
		s.checkHealed(fmt.Sprint("a pause at step ", step))
	}
}

// TestUpgradeRollbackLosesTheKeeper loses the keeper's host for good, at each step of a rollback
// until it is the primary. The new version must stay, or come back by the command that explain
// names.
//
//evidence:upgrade
func TestUpgradeRollbackLosesTheKeeper(t *testing.T) {
	t.Parallel()
	neededCommand := 0
	for step := 0; ; step += 2 {
		s := beginUpgrade(t, "", true)
		if s.play(step); s.writableName() == "c" {
			break
		}
		if s.mustDo("kill host c", "advance 60s"); s.writableName() == "" {
			if why, _ := s.Do("explain b"); !strings.Contains(why, "--rollback --assume-stopped c") {
				s.fatalf("step %d: explain says:\n%s", step, why)
			}
			s.mustDo("upgrade rollback a", "advance 60s")
			neededCommand++
		}
		if s.writableName() == "" || s.major() != 17 || s.w.violation != "" {
			s.fatalf("step %d: PostgreSQL %d, %q takes writes; %s", step, s.major(), s.writableName(), s.w.violation)
		}
	}
	if neededCommand == 0 {
		t.Error("the keeper was never lost after the commit")
	}
}

// TestUpgradeOutlastsAStandbysOutage cuts a standby off the DCS when it has linked its files, for
// longer than ttl and the timeout. It must not need a clone.
//
//evidence:upgrade
func TestUpgradeOutlastsAStandbysOutage(t *testing.T) {
	t.Parallel()
	s := beginUpgrade(t, "", false)
	for c, _ := s.w.cluster(); c.UpgradeProgress("u1", "b").Step != dcs.UpgradeBuilt; c, _ = s.w.cluster() {
		if !s.w.clock.Step(s.w.clock.Now.Add(time.Second)) || s.major() == 17 {
			s.fatalf("b has not linked its files")
		}
	}
	s.mustDo("cut b store", "advance 90s", "mend b store", "advance 15s")
	b := s.w.node("b")
	hasReverted := b.agent.machine.Counts()["upgrade.revert"] > 0
	if !b.server.StreamsFrom(s.w.node("a").server) || hasReverted || s.major() != 17 {
		s.fatalf("b has not kept its new directory")
	}
}

// TestUpgradeLeaderLeavesBeforeItsFirstStart stops the leader's agent after one failed start of the
// new version. No primary has run, so the standby's old data must stay a way back (safety 22.5).
//
//evidence:upgrade
func TestUpgradeLeaderLeavesBeforeItsFirstStart(t *testing.T) {
	t.Parallel()
	s := beginUpgrade(t, "", false)
	a := s.w.node("a")
	for a.agent.machine.View().Local.StartFailures == 0 {
		a.server.Faults.Starts = 1
		if !s.w.clock.Step(s.w.clock.Now.Add(time.Second)) || s.major() == 17 && s.writableName() != "" {
			s.fatalf("no start has failed")
		}
	}
	s.mustDo("stop a", "advance 8s") // its agent is started again after 10s
	if why, _ := s.Do("explain b"); !s.w.node("b").server.IsUpgradeUnstarted("u1") ||
		!strings.Contains(why, "tanistctl upgrade --rollback") {
		s.fatalf("b has given up its old data; explain says:\n%s", why)
	}
	s.checkHealed("a is back")
}

// TestUpgradeTwiceWithoutAMember brings a member back whose data are older than those that the last
// upgrade has replaced. It must be cloned like any other.
func TestUpgradeTwiceWithoutAMember(t *testing.T) {
	t.Parallel()
	s := beginUpgrade(t, "", false)
	s.mustDo("advance 12s", "kill host c", "upgrade finish", "advance 30s", "upgrade begin", "advance 12s",
		"upgrade finish", "start c", "advance 70s")
	c := s.w.node("c").server
	if s.w.checkEnd(); s.w.violation != "" || c.Former(s.w.upgrades.committed) == nil {
		s.fatalf("c has not put its data aside and rejoined: %s", s.w.violation)
	}
}

// TestUpgradeDoesNotWaitForTheArchive lets restore_command hang from the moment of the request. The
// cluster must commit again all the same, and its standbys must get the archive back later.
//
//evidence:upgrade
func TestUpgradeDoesNotWaitForTheArchive(t *testing.T) {
	for name, mode := range upgradeModes {
		for rollback, major := range map[bool]int{false: 17, true: 15} {
			t.Run(fmt.Sprintf("%s/rollback=%v", name, rollback), func(t *testing.T) {
				t.Parallel()
				s := beginUpgrade(t, mode, rollback)
				for _, n := range s.w.nodes {
					n.server.Faults.HungArchive = true
				}
				s.mustDo("advance 16s")
				before := len(s.w.commits)
				if s.mustDo("advance 2s"); s.major() != major || len(s.w.commits) == before {
					s.fatalf("nothing is committed on PostgreSQL %d", major)
				}
				s.mustDo("advance 20s")
				results := s.w.node("b").agent.machine.View().Results
				follow, start := results[postgres.TaskFollow], results[postgres.TaskStart]
				if follow == nil || !follow.At.After(start.At) || s.w.violation != "" {
					s.fatalf("b must have the archive again; %s", s.w.violation)
				}
			})
		}
	}
}
