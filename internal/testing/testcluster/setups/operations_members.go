//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres"
)

// Operations that change who the members are. Each ends with the members that it began with.

const (
	lostMajorityOperation = "lost-majority"
	tokenOperation        = "token"
)

// others are all members but one, the leader first.
func (s *setup) others(but *member) []*member {
	all := slices.DeleteFunc(slices.Clone(s.members), func(m *member) bool { return m == s.turn.leader })
	return slices.DeleteFunc(slices.Insert(all, 0, s.turn.leader), func(m *member) bool { return m == but })
}

func (s *setup) removeMember(ctx context.Context) error {
	return s.removeAndAdd(ctx, func(*member, context.Context) error { return nil })
}

// joinWithToken adds a witness. A member's file would need the paths that the traits give each
// host, and tanist join copies those of the member that it asks.
func (s *setup) joinWithToken(ctx context.Context) error {
	return s.removeAndAdd(ctx, (*member).serveAsWitness)
}

// removeAndAdd takes the last standby, as no other streams from that.
func (s *setup) removeAndAdd(ctx context.Context, meanwhile func(*member, context.Context) error) error {
	standbys := s.others(s.turn.leader)
	m := standbys[len(standbys)-1]
	s.turn.allowedStarts[m] = 1
	store, isEmbedded := s.Store.(*testcluster.EmbedEtcd)
	s.turn.expectsWarnings = isEmbedded // etcd misses its member, and has no spare one for a while
	if err := m.stop(ctx); err != nil {
		return err
	}
	if _, err := s.ctl(ctx, "remove-member", s.Scope, m.Name, "--force"); err != nil {
		return err
	}
	if err := s.checkRemoved(ctx, m); err != nil {
		return fmt.Errorf("remove-member has reported success: %w", err)
	}
	if err := s.awaitCommits(ctx); err != nil {
		return err
	}
	if err := meanwhile(m, ctx); err != nil {
		return err
	}
	if !isEmbedded {
		return m.start(ctx)
	}
	if err := errors.Join(store.Wipe(slices.Index(s.Nodes, m.Node)), m.start(ctx)); err != nil {
		return err
	}
	return s.awaitEtcdMembers(ctx)
}

// serveAsWitness runs the host of a removed member with the file that a token brings, unchanged,
// and then removes that witness.
func (m *member) serveAsWitness(ctx context.Context) error {
	s, own := m.s, m.ConfigFile
	defer func() { m.ConfigFile = own }()
	dir, err := m.MakeDir(fmt.Sprint("witness-", s.turn.number), 0o700)
	if err != nil {
		return err
	}
	if _, err := s.ctl(ctx, "certificate", dir, "--client", "new"); err != nil { // the API has no password
		return err
	}
	m.ConfigFile = dir + "/witness.yml"
	const script = `"$1" -c "$2" token create | "$3" join "${@:4}"`
	if _, err := m.run(ctx, "bash", "-o", "pipefail", "-c", script, "bash",
		s.Programs.Tanistctl(), s.turn.leader.ConfigFile, s.Programs.Tanist(), s.turn.leader.RESTAddress(),
		"--witness", "--name", "witness", "--address", m.Host, "--data-dir", dir+"/data",
		"--cert", dir+"/new.crt", "--key", dir+"/new.key", "--no-start", "--config", m.ConfigFile); err != nil {
		return err
	}
	if err := runSteps(ctx, m.start, s.awaitEtcdMembers, s.awaitCommits, m.stop); err != nil {
		return err
	}
	if _, err := s.ctl(ctx, "remove-member", s.Scope, "witness", "--force"); err != nil {
		return err
	}
	return s.awaitEtcdMembers(ctx)
}

func (s *setup) checkRemoved(ctx context.Context, removed *member) error {
	for _, m := range s.others(removed) {
		const query = "select count(*) from pg_replication_slots where slot_name = '%s'"
		if err := m.expectValue(ctx, "0", query, postgres.SlotName(removed.Name)); err != nil {
			return err
		}
	}
	// The tag replicatefrom of another member may still name it.
	if out, err := s.ctl(ctx, "list"); err != nil || strings.Contains(out, "| "+removed.Name+" ") {
		return errors.Join(fmt.Errorf("list says: %s", out), err)
	}
	if s.Kind != testcluster.EmbedEtcdStore {
		return nil
	}
	return s.awaitEtcdMembers(ctx) // of two members, one gives up its vote
}

// checkEtcdMembers demands that the members of the embedded etcd are the agents that run, and that
// each votes, unless there are two.
func (s *setup) checkEtcdMembers(ctx context.Context) error {
	running := len(slices.DeleteFunc(slices.Clone(s.Nodes), func(n *testcluster.Node) bool { return !n.Running() }))
	out, err := s.ctl(ctx, "etcd", "members")
	if err == nil && (strings.Count(out, "://") != running || strings.Count(out, "healthy") != running ||
		strings.Contains(out, "learner") != (running == 2)) {
		return fmt.Errorf("%d agents run, and etcd has these members:\n%s", running, out)
	}
	return err
}

func (s *setup) awaitEtcdMembers(ctx context.Context) error {
	return s.await(ctx, "each agent to be a member of etcd", s.checkEtcdMembers)
}

// standbySurvives brings the lost hosts back together: they are a majority of the old store.
func (s *setup) standbySurvives(ctx context.Context) error {
	survivor := s.candidate(ctx)
	for _, m := range s.others(s.turn.leader) {
		if m.respondsOK(ctx, "/sync") { // also a cascaded one, while its upstream leads
			survivor = m
		}
	}
	lost := s.others(survivor)
	if err := s.recoverOn(ctx, survivor); err != nil {
		return err
	}
	return s.bringBack(ctx, lost...)
}

// leaderSurvives brings the lost hosts back one by one.
func (s *setup) leaderSurvives(ctx context.Context) error {
	if err := s.recoverOn(ctx, s.turn.leader); err != nil {
		return err
	}
	for _, m := range s.others(s.turn.leader) {
		if err := s.bringBack(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// recoverOn loses all other hosts, and does what the manual says until the survivor leads.
func (s *setup) recoverOn(ctx context.Context, survivor *member) error {
	lost := s.others(survivor)
	s.turn.expectsWarnings, s.turn.lostHost = true, lost[0]
	for _, m := range s.members {
		s.turn.allowedStarts[m] = 2 // a lost one may start before it learns that it has diverged
	}
	s.allowNotice(finding.ArchiveGap, "pg_receivewal") // a recovered store skips timeline numbers
	s.turn.allowedStarts[survivor] = 0
	if survivor == s.turn.leader {
		s.turn.allowedStarts[survivor] = 1 // as a standby, when its authority ends
	}
	for _, m := range lost { // the leader first, so that /sync stays as it is
		if err := s.killHost(ctx, m); err != nil {
			return err
		}
	}
	err := s.await(ctx, "list to name the way back", func(ctx context.Context) error {
		if out, err := s.ctl(ctx, "list"); !strings.Contains(out, "tanistctl etcd recover") {
			return errors.Join(errors.New(out), err)
		}
		return survivor.expectValue(ctx, "true", "select pg_is_in_recovery()")
	})
	if err != nil {
		return err
	}
	if _, err := s.ctl(ctx, "etcd", "recover", "--force"); err != nil {
		return err
	}
	if err := s.awaitSurvivorLeads(ctx, survivor); err != nil {
		return err
	}
	s.turn.leader = survivor
	return s.awaitCommitsOrNotice(ctx)
}

// awaitSurvivorLeads names the survivor as the candidate if explain asks for that. Only a quorum
// may: /sync does not say which of its standbys has confirmed the last commit.
func (s *setup) awaitSurvivorLeads(ctx context.Context, survivor *member) error {
	mayBeUnproven := s.settings["synchronous_mode"] == "quorum" && survivor != s.turn.leader
	return s.await(ctx, "the survivor to lead", func(ctx context.Context) error {
		if survivor.isPrimary(ctx) == nil {
			return nil
		}
		out, err := s.ctl(ctx, "explain")
		if mayBeUnproven && strings.Contains(out, "--candidate") {
			s.turn.namedCandidate = true
			_, err = s.ctl(ctx, "failover", "--candidate", survivor.Name, "--force")
		}
		return errors.Join(fmt.Errorf("explain says: %s", out), err)
	})
}

// bringBack starts lost hosts, and waits until they have joined the survivor's store.
func (s *setup) bringBack(ctx context.Context, hosts ...*member) error {
	for _, m := range hosts {
		if err := m.Heal(); err != nil {
			return err
		}
		if err := m.start(ctx); err != nil {
			return err
		}
	}
	if err := s.awaitEtcdMembers(ctx); err != nil {
		return err
	}
	return s.turn.leader.isPrimary(ctx)
}
