package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// pauseMember takes one standby out of service. It returns when its server can be stopped.
func (a *app) pauseMember(ctx context.Context, args []string, name string) error {
	scope, c, op, err := a.loadWithOperator(ctx, args)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })
	switch {
	case at < 0:
		return &hintedError{
			fmt.Errorf("%q is not a member of cluster %s", name, scope),
			"its members are " + namesOf(c.Members),
		}
	case name == leaderOf(c):
		return &hintedError{fmt.Errorf("%s is the leader", name), "hand over first: tanistctl switchover " + scope}
	case c.Members[at].Data.TanistFormat < dcs.MemberFormat:
		return &hintedError{
			fmt.Errorf("%s runs Patroni or tanist 0.1.0, which cannot pause one member", name),
			"upgrade it, or pause the cluster",
		}
	}
	if err := op.PauseMember(ctx, name); err != nil {
		return fmt.Errorf("pause %s: %w", name, err)
	}
	if err := a.awaitMemberPause(ctx, scope, name, 3*a.loopWait(c)+time.Second); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "Success: %s is paused; its server can be stopped\n", name)
	c.Members = slices.Delete(c.Members, at, at+1)
	if _, err := successor(c); err != nil {
		fmt.Fprintln(a.out, "Notice: until it is resumed, no standby can take over if the leader fails")
	}
	return nil
}

// resumeMember ends the pause of one member, even if its agent is down.
func (a *app) resumeMember(ctx context.Context, args []string, name string) error {
	_, c, op, err := a.loadWithOperator(ctx, args)
	if err != nil {
		return err
	}
	if !slices.Contains(overview.PausedMembers(c.Config), name) {
		return fmt.Errorf("%q is not paused", name)
	}
	if err := op.ResumeMember(ctx, name); err != nil {
		return fmt.Errorf("resume %s: %w", name, err)
	}
	fmt.Fprintf(a.out, "Success: %s is resumed\n", name)
	return nil
}

func (a *app) awaitMemberPause(ctx context.Context, scope, name string, limit time.Duration) error {
	c, done, err := a.awaitCluster(ctx, scope, limit, func(c dcs.Cluster) bool {
		return checkSafeToStop(c, name) == nil
	})
	if err != nil || done {
		return err
	}
	hint := fmt.Sprintf("do not stop its server yet; repeat this command to wait longer, "+
		"or undo it: tanistctl resume %s --member %s", scope, name)
	return &hintedError{checkSafeToStop(c, name), hint}
}

// withoutPaused leaves the paused members out of a command for the whole cluster, because an
// operator may be working on their files.
func (a *app) withoutPaused(c dcs.Cluster, members []dcs.Member) []dcs.Member {
	paused := overview.PausedMembers(c.Config)
	return slices.DeleteFunc(slices.Clone(members), func(m dcs.Member) bool {
		skipped := slices.Contains(paused, m.Name)
		if skipped {
			fmt.Fprintf(a.out, "Notice: %s is paused and is skipped; name it to include it\n", m.Name)
		}
		return skipped
	})
}

// checkSafeToStop returns why the server of a paused member cannot be stopped yet, or nil if it
// can.
func checkSafeToStop(c dcs.Cluster, name string) error {
	hasConfirmed := func(m dcs.Member) bool { return m.Name == name && tags.True(m.Data.Tags[ha.PausedTag]) }
	switch {
	case name == leaderOf(c):
		return errors.New(name + " has become the leader")
	case !slices.ContainsFunc(c.Members, hasConfirmed):
		return errors.New(name + " has not confirmed the pause: its agent is down, or still works on the server")
	case synchronous.KeyOf(c.Sync).Voters.Has(name):
		return errors.New(name +
			" is still a synchronous standby: commits wait for it until another one takes its place")
	}
	return nil
}
