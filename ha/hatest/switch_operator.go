package hatest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// switchOperator is one run of tanistctl restore or upgrade. It makes the checks of package
// operate, and its commands report whether they have written anything.
type switchOperator struct {
	*World
	keys    dcs.Cluster
	members []*node // whose agents answer
}

// newSwitchOperator returns nil while the store is away, or has no cluster.
func (w *World) newSwitchOperator() *switchOperator {
	c, err := w.cluster()
	if err != nil || w.storeDown || !w.isEstablished {
		return nil
	}
	return &switchOperator{World: w, keys: c}
}

func (op *switchOperator) runAnyCommand() bool {
	if !op.isAtRest() || !op.pollMembers() {
		return false
	}
	commands := []func() bool{op.rollBackRestore, op.rollBackUpgrade}
	if !op.restores.delaysHold {
		commands = append(commands, op.restore, op.upgrade, op.upgrade, op.finishUpgrade)
	}
	return commands[op.rng.IntN(len(commands))]()
}

func (op *switchOperator) isAtRest() bool {
	c := &op.keys
	return !op.settings().Paused && c.Failover == nil && c.PendingRestore() == nil && c.PendingUpgrade() == nil
}

// pollMembers fails unless each member answers, or has neither agent nor server. The operator
// vouches for those with --assume-stopped.
func (op *switchOperator) pollMembers() bool {
	for _, n := range op.nodes {
		leads := n.name == op.keys.LeaderName()
		if n.agent == nil && n.server.PID() == 0 && !leads {
			continue
		}
		if n.agent == nil || op.clock.Now.Before(n.pausedUntil) || op.keys.Member(n.name) == nil {
			return false
		}
		if a := n.statusReply(); !leads && (a.Writable || a.Leads || a.FailsafeActive) {
			return false
		}
		op.members = append(op.members, n)
	}
	return true
}

func isEligible(n *node) bool {
	a := n.statusReply()
	return !a.Tags.NoFailover && !a.WatchdogFailed
}

func (op *switchOperator) newID(prefix string) string {
	op.restores.count++
	return fmt.Sprint(prefix, op.restores.count)
}

// wrote logs a command, and lets the judge follow a switch that it has committed itself.
func (op *switchOperator) wrote(err error, format string, args ...any) bool {
	if op.logf("operator: "+format, args...); err != nil {
		op.logf("operator: that has failed: %v", err)
	}
	op.markAllFaulted()
	op.followRestore()
	op.followUpgrade()
	return err == nil
}

func (op *switchOperator) cancel() {
	if r := op.keys.RestoreRequest; r != nil {
		op.wrote(op.admin.WithdrawRestore(context.Background(), r.Version), "restore --cancel")
	}
	if r := op.keys.UpgradeRequest; r != nil {
		op.wrote(op.admin.WithdrawUpgrade(context.Background(), r.Version), "upgrade --cancel")
	}
}

// dataOf returns the system identifier of a complete data directory, and the end of its WAL.
func dataOf(n *node) (systemID string, end postgres.Position) {
	if o := n.server.Observe(); o.DataDir == postgres.DataDirReady && o.Control != nil {
		return o.Control.SystemID, n.server.Position()
	}
	return "", end
}

// newRestore leaves the members of another version out, and takes a timeline above all others.
func (op *switchOperator) newRestore() dcs.Restore {
	c := &op.keys
	op.members = slices.DeleteFunc(op.members, func(n *node) bool {
		id, _ := dataOf(n)
		return id != "" && id != c.Initialize.SystemID
	})
	newest := max(c.AsFormer().Timeline, c.Status.Timeline)
	for _, n := range op.members {
		_, end := dataOf(n)
		newest = max(newest, uint32(end.Timeline), c.Member(n.name).Data.Timeline)
	}
	return dcs.Restore{ID: op.newID("r"), SystemID: c.Initialize.SystemID, Timeline: newest + 1}
}

func (op *switchOperator) restore() bool {
	c, x, r := &op.keys, &op.restores, op.newRestore()
	first := slices.IndexFunc(op.members, func(n *node) bool {
		return isEligible(n) && (c.Leader == nil || c.Leader.Name == n.name)
	})
	if first < 0 || x.backupOf != r.SystemID {
		return false
	}
	r.Member, r.Fork, x.target = op.members[first].name, uint64(x.backup.Position().LSN), x.backup
	r.RaiseFormerEnd(c.Status.Timeline, c.Status.Optime)
	var copies []string
	for i, n := range op.members {
		if _, end := dataOf(n); c.Leader == nil {
			r.RaiseFormerEnd(uint32(end.Timeline), uint64(end.LSN))
		}
		if i == first {
			n.server.Prepare(r.ID, x.target, postgres.Timeline(r.Timeline))
		} else if op.rng.IntN(4) != 0 {
			n.server.Prepare(r.ID, x.target, 0)
			copies = append(copies, n.name)
		}
	}
	x.isEndUnknown = c.Leader == nil
	if last := c.CurrentRestore(); c.Leader == nil && last != nil && last.Undoes != "" && !c.LedSinceRestore() {
		r.FormerTimeline, r.FormerEnd = 0, 0 // a member may still have the data that the rollback has undone
	}
	return op.wrote(op.admin.PutRestore(context.Background(), c, r),
		"restore %s to %s, on timeline %d of %s; copies: %v", r.ID, x.target.Position(), r.Timeline, r.Member, copies)
}

func comparePositions(a, b postgres.Position) int {
	return cmp.Or(cmp.Compare(a.Timeline, b.Timeline), cmp.Compare(a.LSN, b.LSN))
}

// isRollbackStuck reports whether PostgreSQL refuses to start on the former data of the first
// leader of a rollback, because they have fetched a history file of the restore.
func (op *switchOperator) isRollbackStuck() bool {
	r := op.keys.CurrentRestore()
	if r == nil || r.Undoes == "" || op.keys.Leader != nil || op.keys.LedSinceRestore() {
		return false
	}
	s := op.node(r.Member).server
	return s.Observe().Switched == r.ID && s.RefusesTimeline()
}

func (op *switchOperator) rollBackRestore() bool {
	last := op.keys.CurrentRestore()
	if last == nil || last.Undoes != "" && !op.isRollbackStuck() || last.ID != op.restores.committed {
		return false
	}
	r, best := op.newRestore(), postgres.Position{}
	r.Undoes, r.UndoneTimeline = cmp.Or(last.Undoes, last.ID), cmp.Or(last.UndoneTimeline, last.Timeline)
	r.FormerEnd, r.FormerTimeline = last.FormerEnd, last.FormerTimeline
	if last.Undoes != "" {
		r.FailedMembers = strings.TrimPrefix(last.FailedMembers+","+last.Member, ",")
	}
	for _, n := range op.members {
		if slices.Contains(strings.Split(r.FailedMembers, ","), n.name) {
			continue
		}
		former := n.server.Former(r.Undoes)
		if former == nil {
			former = n.server.Snapshot()
		}
		isFormer := former.IsComplete() && uint32(former.Position().Timeline) < r.UndoneTimeline
		if isFormer && isEligible(n) && comparePositions(former.Position(), best) > 0 {
			r.Member, best, op.restores.returnsTo = n.name, former.Position(), former
		}
	}
	reached := postgres.Position{Timeline: postgres.Timeline(r.FormerTimeline), LSN: postgres.LSN(r.FormerEnd)}
	if r.Member == "" || reached.LSN == 0 || comparePositions(best, reached) < 0 {
		return false
	}
	return op.wrote(op.admin.PutRestore(context.Background(), &op.keys, r),
		"restore --rollback as %s, to the data of %s", r.ID, r.Member)
}

func (op *switchOperator) upgrade() bool {
	c := &op.keys
	isUnfit := func(n *node) bool {
		a, s := n.statusReply(), n.server.Observe().Upgrade
		if n.name == c.LeaderName() {
			return !a.Writable || !isEligible(n)
		}
		return !a.InRecovery || a.NotStreaming || s != nil && s.Stage != postgres.UpgradeChecked
	}
	if u := c.CurrentUpgrade(); u != nil && !u.Finished || c.Leader == nil || len(c.Members) != len(op.members) ||
		slices.ContainsFunc(op.members, isUnfit) {
		return false
	}
	u := dcs.Upgrade{ID: op.newID("u"), Member: c.Leader.Name, Former: c.AsFormer()}
	u.Former.Major = cmp.Or(u.Former.Major, 15)
	u.Major = u.Former.Major + 1
	r := dcs.UpgradeRequest{Timeout: op.randDuration(5*time.Second, time.Minute)}
	mayKeep := op.rng.IntN(4) != 0 && (!op.settings().Sync.Strict || len(op.members) > 2)
	for _, n := range op.members {
		switch n.server.CheckUpgrade(u.ID); {
		case n.name == u.Member:
		case mayKeep && u.Keeper == "" && isEligible(n):
			u.Keeper = n.name
		default:
			r.Linking = append(r.Linking, n.name)
		}
	}
	r.Upgrade = u
	return op.wrote(op.admin.RequestUpgrade(context.Background(), c, r), "upgrade %s; %q keeps its data, timeout %v",
		u.ID, u.Keeper, r.Timeout)
}

func (op *switchOperator) rollBackUpgrade() bool {
	c, last := &op.keys, op.keys.CurrentUpgrade()
	if last == nil || last.Finished || last.Rollback {
		return false
	}
	for _, name := range append([]string{last.Member, last.Keeper}, strings.Split(last.Linked, ",")...) {
		n := op.node(name)
		if !slices.Contains(op.members, n) {
			continue
		}
		mayRevert := c.Leader == nil && n.server.IsUpgradeUnstarted(last.ID)
		if id, _ := dataOf(n); id != last.Former.SystemID && !mayRevert {
			continue
		}
		back := c.Reversed(op.newID("u"), name)
		if name == last.Member {
			back.Checkpoint = last.Former.Checkpoint
		}
		var err error
		if c.Leader != nil {
			err = op.admin.RequestUpgrade(context.Background(), c, dcs.UpgradeRequest{Upgrade: back})
		} else {
			err = op.admin.PutUpgrade(context.Background(), c, back, c.Member(name).Data.APIURL)
		}
		return op.wrote(err, "upgrade --rollback as %s, to the data of %s", back.ID, name)
	}
	return false
}

// markAnalyzed stands for the primary's agent, which writes the record of the upgrade once more.
func (op *switchOperator) markAnalyzed() {
	if u := op.keys.CurrentUpgrade(); u != nil && u.Unanalyzed {
		op.wrote(op.admin.MarkUpgradeAnalyzed(context.Background(), *u), "the statistics are rebuilt")
	}
}

func (op *switchOperator) finishUpgrade() bool {
	u, l := op.keys.CurrentUpgrade(), op.writableNode()
	if u == nil || u.Finished || !op.isAtRest() || l == nil || l.agent == nil || l.name != op.keys.LeaderName() {
		return false
	}
	if m := op.keys.Member(l.name); m == nil || m.Data.Role != dcs.RolePrimary {
		return false
	}
	return op.wrote(op.admin.FinishUpgrade(context.Background(), &op.keys), "upgrade --finish")
}
