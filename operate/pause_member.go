package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// PauseMemberOptions are the options of [Cluster.PauseMember].
type PauseMemberOptions struct {
	Member   string // a standby
	Progress func(Progress)
}

// PauseMember takes one standby out of service: its server is left alone, it does not lead, and no
// commit waits for it. The others still fail over.
//
// It returns when the server can be stopped. If that takes over three times loop_wait, it fails,
// and the member stays paused. Repeat the call to wait longer.
func (c *Cluster) PauseMember(ctx context.Context, o PauseMemberOptions) error {
	name, report := o.Member, reporter(o.Progress)
	keys, err := c.load(ctx)
	if err == nil {
		keys, err = c.awaitEarlierChange(ctx, keys, func(keys dcs.Cluster) bool {
			return isMemberPaused(keys, name) || !confirmsMemberPause(keys, name)
		})
	}
	if err != nil {
		return err
	}
	if err := c.checkMayPause(keys, name); err != nil {
		return err
	}
	if err := c.operator(keys).PauseMember(ctx, name); err != nil {
		return fmt.Errorf("pause %s: %w", name, fromMember(err))
	}
	limit := 3*overview.InForce(keys).LoopWait + time.Second
	keys, _, err = c.awaitKeys(ctx, limit, func(keys dcs.Cluster) bool {
		return checkSafeToStop(keys, name) == nil
	})
	if err != nil {
		return err
	}
	if err := checkSafeToStop(keys, name); err != nil {
		return withHint(err, fmt.Sprintf("do not stop its server yet; repeat this command to wait longer, "+
			"or undo it: tanistctl resume %s --member %s", c.name, name))
	}
	report.printf(Done, name, "%s is paused; its server can be stopped", name)
	if !slices.ContainsFunc(handover.Eligible(keys), func(other string) bool { return other != name }) {
		report.printf(Notice, "", "until it is resumed, no standby can take over if the leader fails")
	}
	return nil
}

func (c *Cluster) checkMayPause(keys dcs.Cluster, name string) error {
	switch m, ok := memberNamed(keys, name); {
	case !ok:
		return refuse(UnknownMember, "%q is not a member of cluster %s", name, c.name).
			hinted("its members are " + strings.Join(namesOf(keys.Members), ", "))
	case name == keys.LeaderName():
		return refuse(WrongState, "%s is the leader", name).hinted("switch over first: tanistctl switchover " + c.name)
	case m.Data.TanistFormat < dcs.MemberFormat:
		return refuse(WrongState, "%s runs Patroni or tanist 0.1.0, which cannot pause one member", name).
			hinted("upgrade it, or pause the cluster")
	}
	return nil
}

// checkSafeToStop returns why the server of a paused member cannot be stopped yet, or nil if it
// can.
func checkSafeToStop(keys dcs.Cluster, name string) error {
	switch {
	case name == keys.LeaderName():
		return errors.New(name + " has become the leader")
	case !confirmsMemberPause(keys, name):
		return errors.New(name + " has not confirmed the pause: its agent is down, or is still working on the server")
	case synchronous.KeyOf(keys.Sync).Voters.Has(name):
		why := name + " is still a synchronous standby: commits wait for it until another one takes its place"
		for _, m := range keys.Members {
			if tags.ReplicateFrom(m.Data.Tags) == name {
				why += "; " + m.Name + " cannot do that until you remove its tag replicatefrom"
			}
		}
		return errors.New(why)
	}
	return nil
}

// ResumeMemberOptions are the options of [Cluster.ResumeMember].
type ResumeMemberOptions struct {
	Member string
	// NoWait returns as soon as the store has the change, which the member may not know yet.
	NoWait   bool
	Progress func(Progress)
}

// ResumeMember ends the pause of one member, even if its agent is down. It returns when the member
// knows, or has no member key. A server that was stopped may still be starting then.
func (c *Cluster) ResumeMember(ctx context.Context, o ResumeMemberOptions) error {
	name := o.Member
	keys, err := c.load(ctx)
	if err != nil {
		return err
	}
	if !isMemberPaused(keys, name) {
		return refuse(AlreadyDone, "%q is not paused", name)
	}
	if err := c.operator(keys).ResumeMember(ctx, name); err != nil {
		return fmt.Errorf("resume %s: %w", name, fromMember(err))
	}
	if !o.NoWait {
		knows := func(keys dcs.Cluster) bool { return !confirmsMemberPause(keys, name) }
		switch _, done, err := c.awaitKeys(ctx, confirmTimeout(keys), knows); {
		case err != nil:
			return err
		case !done:
			return withHint(fmt.Errorf("%s is resumed, but has not confirmed it", name), "check whether its agent is "+
				"running")
		}
	}
	reporter(o.Progress).printf(Done, name, "%s is resumed", name)
	return nil
}

func isMemberPaused(keys dcs.Cluster, name string) bool {
	return slices.Contains(overview.SettingsOf(keys.Config).PausedMembers, name)
}

// confirmsMemberPause reports whether the member's key says that it is paused.
func confirmsMemberPause(keys dcs.Cluster, name string) bool {
	m, _ := memberNamed(keys, name)
	return tags.True(m.Data.Tags[ha.PausedTag])
}
