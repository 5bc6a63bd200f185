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

// Others are all members but one, the leader first.
func (s *Setup) Others(but *Member) []*Member {
	all := slices.DeleteFunc(slices.Clone(s.Members), func(m *Member) bool { return m == s.Turn.Leader })
	return slices.DeleteFunc(slices.Insert(all, 0, s.Turn.Leader), func(m *Member) bool { return m == but })
}

func (s *Setup) removeMember(ctx context.Context) error {
	return s.removeAndAdd(ctx, func(*Member, context.Context) error { return nil })
}

// joinWithToken adds a witness. A member's file would need the paths that the traits give each
// host, and tanist join copies those of the member that it asks.
func (s *Setup) joinWithToken(ctx context.Context) error {
	return s.removeAndAdd(ctx, (*Member).serveAsWitness)
}

// removeAndAdd takes the last standby, as no other streams from that.
func (s *Setup) removeAndAdd(ctx context.Context, meanwhile func(*Member, context.Context) error) error {
	standbys := s.Others(s.Turn.Leader)
	m := standbys[len(standbys)-1]
	s.Turn.allowedStarts[m] = 1
	store, isEmbedded := s.Store.(*testcluster.EmbedEtcd)
	s.Turn.expectsWarnings = isEmbedded // etcd misses its member, and has no spare one for a while
	if err := m.stop(ctx); err != nil {
		return err
	}
	if _, err := s.RunCtl(ctx, "remove-member", s.Scope, m.Name, "--force"); err != nil {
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
	return s.AwaitEtcdMembers(ctx)
}

// serveAsWitness runs the host of a removed member with the file that a token brings, unchanged,
// and then removes that witness.
func (m *Member) serveAsWitness(ctx context.Context) error {
	s, own := m.Setup, m.ConfigFile
	defer func() { m.ConfigFile = own }()
	dir, err := m.MakeDir(fmt.Sprint("witness-", s.Turn.Number), 0o700)
	if err != nil {
		return err
	}
	if _, err := s.RunCtl(ctx, "certificate", dir, "--client", "new"); err != nil { // the API has no password
		return err
	}
	m.ConfigFile = dir + "/witness.yml"
	const script = `"$1" -c "$2" token create | "$3" join "${@:4}"`
	if _, err := m.Output(ctx, "bash", "-o", "pipefail", "-c", script, "bash",
		s.Programs.Tanistctl(), s.Turn.Leader.ConfigFile, s.Programs.Tanist(), s.Turn.Leader.RESTAddress(),
		"--witness", "--name", "witness", "--address", m.Host, "--data-dir", dir+"/data",
		"--cert", dir+"/new.crt", "--key", dir+"/new.key", "--no-start", "--config", m.ConfigFile); err != nil {
		return err
	}
	if err := RunSteps(ctx, m.start, s.AwaitEtcdMembers, s.awaitCommits, m.stop); err != nil {
		return err
	}
	if _, err := s.RunCtl(ctx, "remove-member", s.Scope, "witness", "--force"); err != nil {
		return err
	}
	return s.AwaitEtcdMembers(ctx)
}

func (s *Setup) checkRemoved(ctx context.Context, removed *Member) error {
	for _, m := range s.Others(removed) {
		const query = "select count(*) from pg_replication_slots where slot_name = '%s'"
		if err := m.ExpectValue(ctx, "0", query, postgres.SlotName(removed.Name)); err != nil {
			return err
		}
	}
	// The tag replicatefrom of another member may still name it.
	if out, err := s.RunCtl(ctx, "list"); err != nil || strings.Contains(out, "| "+removed.Name+" ") {
		return errors.Join(fmt.Errorf("list says: %s", out), err)
	}
	if s.Kind != testcluster.EmbedEtcdStore {
		return nil
	}
	return s.AwaitEtcdMembers(ctx) // of two members, one gives up its vote
}

// CheckEtcdMembers demands that the members of the embedded etcd are the agents that run, and that
// each votes, unless there are two.
func (s *Setup) CheckEtcdMembers(ctx context.Context) error {
	running := len(slices.DeleteFunc(slices.Clone(s.Nodes), func(n *testcluster.Node) bool { return !n.Running() }))
	out, err := s.RunCtl(ctx, "etcd", "members")
	if err == nil && (strings.Count(out, "://") != running || strings.Count(out, "healthy") != running ||
		strings.Contains(out, "learner") != (running == 2)) {
		return fmt.Errorf("%d agents run, and etcd has these members:\n%s", running, out)
	}
	return err
}

func (s *Setup) AwaitEtcdMembers(ctx context.Context) error {
	return s.Await(ctx, "each agent to be a member of etcd", s.CheckEtcdMembers)
}

// standbySurvives brings the lost hosts back together: they are a majority of the old store.
func (s *Setup) standbySurvives(ctx context.Context) error {
	survivor := s.Candidate(ctx)
	for _, m := range s.Others(s.Turn.Leader) {
		if m.RespondsOK(ctx, "/sync") { // also a cascaded one, while its upstream leads
			survivor = m
		}
	}
	lost := s.Others(survivor)
	if err := s.recoverOn(ctx, survivor); err != nil {
		return err
	}
	return s.bringBack(ctx, lost...)
}

// leaderSurvives brings the lost hosts back one by one.
func (s *Setup) leaderSurvives(ctx context.Context) error {
	if err := s.recoverOn(ctx, s.Turn.Leader); err != nil {
		return err
	}
	for _, m := range s.Others(s.Turn.Leader) {
		if err := s.bringBack(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// recoverOn loses all other hosts, and does what the manual says until the survivor leads.
func (s *Setup) recoverOn(ctx context.Context, survivor *Member) error {
	lost := s.Others(survivor)
	s.Turn.expectsWarnings, s.Turn.LostHost = true, lost[0]
	for _, m := range s.Members {
		s.Turn.allowedStarts[m] = 2 // a lost one may start before it learns that it has diverged
	}
	s.AllowNotice(finding.ArchiveGap, "pg_receivewal") // a recovered store skips timeline numbers
	s.Turn.allowedStarts[survivor] = 0
	if survivor == s.Turn.Leader {
		s.Turn.allowedStarts[survivor] = 1 // as a standby, when its authority ends
	}
	for _, m := range lost { // the leader first, so that /sync stays as it is
		if err := s.killHost(ctx, m); err != nil {
			return err
		}
	}
	err := s.Await(ctx, "list to name the way back", func(ctx context.Context) error {
		if out, err := s.RunCtl(ctx, "list"); !strings.Contains(out, "tanistctl etcd recover") {
			return errors.Join(errors.New(out), err)
		}
		return survivor.ExpectValue(ctx, "true", "select pg_is_in_recovery()")
	})
	if err != nil {
		return err
	}
	if _, err := s.RunCtl(ctx, "etcd", "recover", "--force"); err != nil {
		return err
	}
	if err := s.AwaitSurvivorLeads(ctx, survivor); err != nil {
		return err
	}
	s.Turn.Leader = survivor
	return s.awaitCommitsOrNotice(ctx)
}

// AwaitSurvivorLeads names the survivor as the candidate if explain asks for that. Only a quorum
// may: /sync does not say which of its standbys has confirmed the last commit.
func (s *Setup) AwaitSurvivorLeads(ctx context.Context, survivor *Member) error {
	mayBeUnproven := s.Settings["synchronous_mode"] == "quorum" && survivor != s.Turn.Leader
	return s.Await(ctx, "the survivor to lead", func(ctx context.Context) error {
		if survivor.isPrimary(ctx) == nil {
			return nil
		}
		out, err := s.RunCtl(ctx, "explain")
		if mayBeUnproven && strings.Contains(out, "--candidate") {
			s.Turn.NamedCandidate = true
			_, err = s.RunCtl(ctx, "failover", "--candidate", survivor.Name, "--force")
		}
		return errors.Join(fmt.Errorf("explain says: %s", out), err)
	})
}

// bringBack starts lost hosts, and waits until they have joined the survivor's store.
func (s *Setup) bringBack(ctx context.Context, hosts ...*Member) error {
	for _, m := range hosts {
		if err := m.Heal(); err != nil {
			return err
		}
		if err := m.start(ctx); err != nil {
			return err
		}
	}
	if err := s.AwaitEtcdMembers(ctx); err != nil {
		return err
	}
	return s.Turn.Leader.isPrimary(ctx)
}
