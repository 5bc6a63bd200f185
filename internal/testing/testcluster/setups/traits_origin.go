//go:build linux

package setups

import (
	"context"
	"fmt"
	"maps"
)

// originTraits say who ran the cluster before. The last member joins with the programs under test,
// and then the others move over, as the manual says.
func originTraits() []Trait {
	const emptyConfigDir = "the predecessor makes no usable standby with a config_dir that has no files"
	patroni := originTrait("from-patroni", "patroni", (*Setup).moveFromPatroni)
	patroni.excludes = map[string]string{
		"embedetcd":       "Patroni has no embedded etcd",
		"long-names":      "Patroni makes no standby with such a name synchronous",
		"config-dir":      emptyConfigDir,
		"config-dir-made": emptyConfigDir,
	}
	first := originTrait("from-0.1.0", "732c243", (*Setup).upgrade)
	second := originTrait("from-0.2.0", "c1d8c39", (*Setup).upgrade)
	second.excludes = map[string]string{
		"config-dir":      emptyConfigDir,
		"config-dir-made": emptyConfigDir,
		"closed-parent":   "that release cannot bootstrap below a folder that is not writable",
		"tls-common-name": "that release does not accept a Common Name",
	}
	first.excludes = maps.Clone(second.excludes)
	second.excludes["long-names"] = "in the synchronous modes of 0.2.0, commits hang with such names"
	for _, name := range []string{"standby-cluster", "slots", "receivewal", "subscriber"} {
		first.excludes[name] = "0.1.0 has no standby clusters, and makes no permanent slots"
	}
	return []Trait{
		patroni, first, second,
		originTrait("from-0.3.0", "858ce62f", (*Setup).upgrade),
		originTrait("from-0.4.0", "a7129f04", (*Setup).upgrade),
		originTrait("from-0.5.0", "7e98a92a", (*Setup).upgrade),
		originTrait("from-0.6.0", "318892b2", (*Setup).upgrade),
		originTrait("from-0.7.0", "eed64503", (*Setup).upgrade),
	}
}

// originsBefore excludes the predecessors that do not read the keys of a trait.
func originsBefore(release string) map[string]string {
	excludes := map[string]string{}
	for _, origin := range originTraits() {
		if origin.Name == "from-"+release {
			break
		}
		excludes[origin.Name] = "only " + release + " or later reads its keys"
	}
	return excludes
}

func originTrait(name, predecessor string, move action) Trait {
	return Trait{
		Name:   name,
		About:  "the cluster is taken over, one member at a time",
		Choice: "predecessor",
		masks:  true,
		needs: func(m Machine) error {
			if _, ok := m.Predecessors[predecessor]; !ok {
				return fmt.Errorf("the programs of %s are not given (hint: set PATRONI, and RELEASE)", predecessor)
			}
			return nil
		},
		Apply: func(s *Setup) {
			s.predecessor = new(s.Machine.Predecessors[predecessor])
			s.takeOver = func(ctx context.Context) error {
				s.Turn.hadPredecessor = true
				return move(s, ctx)
			}
		},
	}
}

// oldStandbys are the standbys that the predecessor runs.
func (s *Setup) oldStandbys() []*Member {
	var old []*Member
	for _, m := range s.Members[:len(s.Members)-1] {
		if m != s.Turn.Leader {
			old = append(old, m)
		}
	}
	return old
}

func (s *Setup) moveFromPatroni(ctx context.Context) error {
	leader := s.Turn.Leader
	for _, m := range s.oldStandbys() {
		if err := m.replaceAgent(ctx); err != nil {
			return err
		}
	}
	// Patroni hands over also to a standby that lacks a slot.
	if err := s.awaitChecks(ctx, Healed); err != nil {
		return err
	}
	if err := s.Await(ctx, "Patroni to name a candidate in /sync", s.hasVotingCandidate); err != nil {
		return err
	}
	if err := s.switchover(ctx, s.Candidate(ctx)); err != nil {
		return err
	}
	return RunSteps(ctx, s.awaitStreaming, leader.replaceAgent)
}

// hasVotingCandidate checks that the candidate is in /sync. In a synchronous mode Patroni refuses a
// switchover to any other member, and adds a restarted one only after a loop or two.
func (s *Setup) hasVotingCandidate(ctx context.Context) error {
	m := s.Candidate(ctx)
	if !s.Synchronous || s.source != nil || m.RespondsOK(ctx, "/sync") || m.RespondsOK(ctx, "/quorum") {
		return nil
	}
	return fmt.Errorf("%s is not in it", m.Name)
}

// replaceAgent stops a standby's agent cleanly, and starts the one under test.
func (m *Member) replaceAgent(ctx context.Context) error {
	if err := m.stop(ctx); err != nil {
		return err
	}
	if err := m.Install(m.Setup.Machine.Programs); err != nil {
		return err
	}
	if err := m.start(ctx); err != nil {
		return err
	}
	return m.Setup.awaitStreaming(ctx)
}

// upgrade replaces the agents without a stop of the servers, the leader's last.
func (s *Setup) upgrade(ctx context.Context) error {
	for _, m := range append(s.oldStandbys(), s.Turn.Leader) {
		if err := m.Install(s.Machine.Programs); err != nil {
			return err
		}
		if err := m.restartAgent(ctx); err != nil {
			return err
		}
	}
	return nil
}
