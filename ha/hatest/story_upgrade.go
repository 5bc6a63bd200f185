package hatest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// upgrades is what the world knows of tanistctl upgrade. An upgrade keeps all rows. Its rollback
// discards exactly those that were acknowledged after its commit.
type upgrades struct {
	count      int
	hasChanged bool     // the store's record was written
	committed  string   // the ID of the last one that was seen in the store
	former     []commit // the cluster's commits before the last upgrade
}

// storyUpgrade takes the steps of tanistctl upgrade.
func storyUpgrade(s *Story, w *wordScanner) string {
	c, err := s.w.cluster()
	ctx, admin := context.Background(), s.w.admin
	s.w.upgrades.count++
	id := fmt.Sprint("u", s.w.upgrades.count)
	switch step := w.next(); {
	case err != nil:
		w.fail(err)
	case step == "begin":
		w.fail(admin.RequestUpgrade(ctx, &c, s.newUpgradeRequest(w, &c, id)))
	case step == "cancel":
		if r := c.UpgradeRequest; r != nil {
			w.fail(admin.WithdrawUpgrade(ctx, r.Version))
		}
	case c.Upgrade == nil:
		w.fail(errors.New("there was no upgrade"))
	case step == "finish":
		w.fail(admin.FinishUpgrade(ctx, &c))
	case step == "rollback" && c.Leader != nil:
		w.fail(admin.RequestUpgrade(ctx, &c, dcs.UpgradeRequest{Upgrade: c.Reversed(id, w.next())}))
	case step == "rollback":
		back := c.Reversed(id, w.next())
		if back.Member == c.Upgrade.Member {
			back.Checkpoint = c.Upgrade.Former.Checkpoint
		}
		w.fail(admin.PutUpgrade(ctx, &c, back, c.CommitOf(back).FailsafeURL))
		s.w.followUpgrade()
	default:
		w.failUnknownWord(step)
	}
	return ""
}

// newUpgradeRequest reads the keeper, if there is one. All other standbys link their files.
func (s *Story) newUpgradeRequest(w *wordScanner, c *dcs.Cluster, id string) dcs.UpgradeRequest {
	u := dcs.Upgrade{ID: id, Major: 17, Member: c.LeaderName(), Former: c.AsFormer()}
	if u.Former.Major = 15; w.hasMore() {
		u.Keeper = w.next()
	}
	r := dcs.UpgradeRequest{Upgrade: u, Timeout: time.Minute}
	for _, m := range c.Members {
		if s.w.node(m.Name).server.CheckUpgrade(id); m.Name != u.Member && m.Name != u.Keeper {
			r.Linking = append(r.Linking, m.Name)
		}
	}
	return r
}

// followUpgrade redefines the cluster's rows when the store shows a new upgrade or rollback.
func (w *World) followUpgrade() {
	x := &w.upgrades
	if !x.hasChanged {
		return
	}
	x.hasChanged = false
	c, err := w.cluster()
	if err != nil || c.Upgrade == nil || c.Upgrade.ID == x.committed {
		return
	}
	x.committed, w.release, w.restartedStandby = c.Upgrade.ID, nil, nil
	w.logf("the store has switched to PostgreSQL %d", c.Upgrade.Major)
	if !c.Upgrade.Rollback {
		x.former = slices.Clone(w.commits)
		return
	}
	w.restores.committed, w.restores.discarded = x.committed, nil
	w.forgetLostRows(x.former)
	before := w.commits
	for _, c := range before {
		if !slices.ContainsFunc(x.former, func(kept commit) bool { return kept.row == c.row }) {
			w.restores.discarded, w.rows[c.row-1].ackedAt = append(w.restores.discarded, c.row), time.Time{}
		}
	}
	w.commits, x.former = slices.Clone(x.former), before // a second rollback undoes this one
}

// checkVersion checks that a primary runs on the data that the store names.
func (w *World) checkVersion(n *node) {
	if w.upgrades.committed == "" {
		return
	}
	if c, err := w.cluster(); err == nil && c.Initialize.SystemID != n.server.Observe().Control.SystemID {
		w.violate("%s accepts writes on the data that %s has replaced", n.name, w.upgrades.committed)
	}
}
