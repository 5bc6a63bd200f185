package operate

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// RollBackRestoreOptions are the options of [Cluster.RollBackRestore].
type RollBackRestoreOptions struct {
	// Before is the ID of the restore to undo, together with all later ones. By default it is the
	// last one.
	Before string
	// Member is the one whose former data the cluster returns to. By default it is the one with the
	// most WAL, and the call is refused if even that one lacks commits from before the restore.
	// Naming the member accepts that loss.
	Member string
	// AssumeStopped is as in [RestoreOptions].
	AssumeStopped []string

	// Confirm, if set, is called before the cluster is changed. Its error ends the call. Progress
	// has told by then whose data are used, and what is lost.
	Confirm  func() error
	Progress func(Progress)
}

// RollBackRestore returns the cluster to the data that it had before the last [Cluster.Restore].
// Commits since that restore are not in those data; the directories that have them are kept until
// [Cluster.FinishRestore]. It works with or without a leader.
func (c *Cluster) RollBackRestore(ctx context.Context, o RollBackRestoreOptions) error {
	keys, err := c.load(ctx)
	if err != nil {
		return err
	}
	undone, err := c.restoreToUndo(keys, o.Before)
	if err != nil {
		return err
	}
	reportEarlier(undone.Earlier, o.Progress)
	if undone.Undoes != "" && keys.Leader != nil {
		return refuse(AlreadyDone, "the last restore of cluster %s has already been rolled back", c.name)
	}
	if undone.Finished {
		return refuseFinished().hinted(restoreAgainHint(*undone))
	}
	members, err := c.checkRestoreSwitch(ctx, &keys, o.AssumeStopped)
	if err != nil {
		return err
	}
	r := rollbackOf(undone)
	r.ID, r.Timeline = c.newSwitchID(), uint32(nextFreeTimeline(keys, members))
	if undone.Undoes != "" {
		if err := repeatRollback(keys, members, &r, o.Member); err != nil {
			return err
		}
	}
	first, err := chooseFormerData(keys, members, r, o.Member)
	if err != nil {
		return err
	}
	r.Member, r.FailedMembers = first.Name, strings.Join(failedInRollback(keys, members, r), ",")
	if err := checkFormerDataCanReturn(members, r, o.Progress); err != nil {
		return err
	}
	if err := reportRollback(first, r, o); err != nil {
		return err
	}
	c.findDependents(ctx, &keys, members).warnOfDiscardedWAL(standbysRewind, o.Progress)
	if err := confirm(o.Confirm); err != nil {
		return err
	}
	var standbys []string
	for _, m := range members {
		if m.Name != r.Member && m.hasDataOf(r) {
			standbys = append(standbys, m.Name)
		}
	}
	return c.switchData(ctx, keys, r, o.AssumeStopped, standbys, o.Progress)
}

// restoreToUndo returns the record of the restore with that ID, or of the last one if id is empty.
// If that restore has just been rolled back, it is the record of the rollback.
func (c *Cluster) restoreToUndo(keys dcs.Cluster, id string) (*dcs.Restore, error) {
	last := keys.CurrentRestore()
	switch {
	case keys.Restore == nil:
		return nil, refuse(WrongState, "cluster %s has not been restored", c.name)
	case last == nil:
		return nil, refuse(WrongState, "cluster %s has been upgraded since its last restore", c.name).
			hinted("roll the upgrade back first")
	}
	for r := last; r != nil; r = r.Earlier {
		if id == "" || id == cmp.Or(r.Undoes, r.ID) {
			return r, nil
		}
	}
	return nil, refuse(InvalidOptions, "the cluster cannot be rolled back to the data from before %s", id).
		hinted("name a restore that was neither rolled back nor finished; its ID ends the name of DATADIR.before-ID")
}

// rollbackOf returns a rollback without ID, member and timeline. undone is as from restoreToUndo.
func rollbackOf(undone *dcs.Restore) dcs.Restore {
	return dcs.Restore{
		SystemID: undone.SystemID, Source: undone.Source, Earlier: undone.Earlier,
		FormerEnd: undone.FormerEnd, FormerTimeline: undone.FormerTimeline,
		Undoes: cmp.Or(undone.Undoes, undone.ID), UndoneTimeline: cmp.Or(undone.UndoneTimeline, undone.Timeline),
	}
}

// openRestore returns the last restore that was neither rolled back nor finished, or nil.
func openRestore(keys dcs.Cluster) *dcs.Restore {
	switch last := keys.CurrentRestore(); {
	case last == nil || last.Finished:
		return nil
	case last.Undoes != "":
		return last.Earlier
	default:
		return last
	}
}

// reportEarlier names the ways back from r and from the restores before it. r may be nil.
func reportEarlier(r *dcs.Restore, report reporter) {
	for ; r != nil; r = r.Earlier {
		if r.FormerTimeline == 0 { // a rebuild has had no data before it
			continue
		}
		report.printf(Warning, "", "the members also keep the data from before the restore %s: until --finish, "+
			"tanistctl restore --rollback --before %[1]s returns to them", r.ID)
	}
}

// repeatRollback prepares r to replace a rollback that has left the cluster without a leader. What
// a primary has written since that rollback counts as former data, whose loss needs consent.
func repeatRollback(keys dcs.Cluster, members []switchMember, r *dcs.Restore, name string) error {
	since, status := postgres.Timeline(keys.Restore.Timeline), keys.Status
	reached := postgres.Position{Timeline: postgres.Timeline(status.Timeline), LSN: postgres.LSN(status.Optime)}
	for _, m := range members {
		if m.has.Own.Timeline >= since && m.mayLead() && name == "" {
			return refuse(WrongState, "the restore has already been rolled back, and %s has run on the former data "+
				"since", m.Name).hinted("tanistctl explain says why the cluster has no leader; --member NAME " +
				"continues with a member that is missing the later commits")
		}
		if comparePositions(m.has.Own, reached) > 0 {
			reached = m.has.Own
		}
	}
	if reached.Timeline >= since {
		r.FormerTimeline, r.FormerEnd = uint32(reached.Timeline), uint64(reached.LSN)
	}
	return nil
}

func refuseFinished() *Refusal {
	return refuse(WrongState, "the last restore is finished, so the data from before it are no longer kept").
		hinted("tanistctl restore --to recovers from the backup instead")
}

// formerEnd is how far the member's data from before the restore that r undoes reach. It is zero if
// the member has none. A member that has missed the restore still has them in place. One that has
// followed the new primary before it learned of the restore may have put later data aside.
func (m switchMember) formerEnd(r dcs.Restore) postgres.Position {
	end, isAside := m.has.Former[r.Undoes]
	if !isAside {
		end = m.has.Own
	}
	if end.Timeline >= postgres.Timeline(r.UndoneTimeline) {
		return postgres.Position{}
	}
	return end
}

// hasLastSwitchFailed reports whether the first leader of the last restore or rollback has not
// become the primary. A new primary writes /status a little later, so the members are asked too.
func hasLastSwitchFailed(keys dcs.Cluster, members []switchMember) bool {
	hasPrimary := slices.ContainsFunc(members, func(m switchMember) bool { return m.answer.Writable })
	return keys.Status.Timeline <= keys.CurrentRestore().Timeline && !hasPrimary
}

// failedInRollback names the members that have failed to become the primary in the attempts at the
// rollback that r repeats.
func failedInRollback(keys dcs.Cluster, members []switchMember, r dcs.Restore) (names []string) {
	last := keys.CurrentRestore()
	if last.Undoes == "" || !hasLastSwitchFailed(keys, members) {
		return nil
	}
	if last.Undoes == r.Undoes && last.FailedMembers != "" {
		names = strings.Split(last.FailedMembers, ",")
	}
	if !slices.Contains(names, last.Member) {
		names = append(names, last.Member)
	}
	return names
}

// chooseFormerData returns the member of that name, or else the one whose former data reach
// furthest. Among equals, the first leader of the last switch stays the leader, unless it has
// failed to become the primary. A member that has failed in a rollback is not tried again.
func chooseFormerData(keys dcs.Cluster, members []switchMember, r dcs.Restore, name string) (switchMember, error) {
	last, hasFailed := keys.CurrentRestore(), hasLastSwitchFailed(keys, members)
	failed := failedInRollback(keys, members, r)
	var best switchMember
	for _, m := range members {
		isLast := m.Name == last.Member
		isWanted := m.Name == name || name == "" && !slices.Contains(failed, m.Name)
		order := comparePositions(m.formerEnd(r), best.formerEnd(r))
		isPreferred := isLast && !hasFailed || best.Name == last.Member && hasFailed
		if isWanted && m.mayLead() && m.hasDataOf(r) && (order > 0 || order == 0 && isPreferred) {
			best = m
		}
	}
	switch {
	case best.Name != "":
		return best, nil
	case name != "":
		return best, refuse(NoCandidate, "%s does not answer, is not eligible for promotion, or has no data from "+
			"before the restore", name)
	case len(failed) > 0:
		return best, refuse(NoCandidate, "the rollback has failed on %s, and no other member that answers and is "+
			"eligible for promotion has data from before the restore", strings.Join(failed, " and ")).
			hinted("tanistctl explain says why; fix that and try a member again with --member NAME, or else " +
				restoreAgainHint(r))
	}
	return best, refuse(NoCandidate, "no member that answers and is eligible for promotion has data from before "+
		"the restore").hinted(restoreAgainHint(r))
}

// restoreAgainHint names the timeline, because the cluster's own has only what was restored.
func restoreAgainHint(r dcs.Restore) string {
	if r.Source == 0 {
		return "tanistctl restore --to recovers from the backup instead"
	}
	return fmt.Sprintf("tanistctl restore --to TARGET --timeline %d recovers from the backup instead", r.Source)
}

// hasFormerData is false after a rebuild, and after a restore of members that had lost their data.
func hasFormerData(members []switchMember, id string) bool {
	return slices.ContainsFunc(members, func(m switchMember) bool { return m.has.Former[id].Timeline != 0 })
}

// checkFormerDataCanReturn refuses a rollback that would stop the primary for a member whose switch
// then fails. A standby in that state must not keep the cluster from its data.
func checkFormerDataCanReturn(members []switchMember, r dcs.Restore, report reporter) error {
	for _, m := range members {
		switch why := m.has.Blocked[r.Undoes]; {
		case why == "":
		case m.Name == r.Member:
			return refuse(Unsafe, "%s cannot return to its former data: %s", m.Name, why).
				hinted("fix that, or choose another member with --member")
		default:
			report.printf(Warning, m.Name, "%s will stay down until it can return to its former data: %s", m.Name, why)
		}
	}
	return nil
}

// reportRollback says what a return to the former data of m loses. It refuses to lose commits from
// before the restore, unless the caller has named m.
func reportRollback(m switchMember, r dcs.Restore, o RollBackRestoreOptions) error {
	report, end := reporter(o.Progress), m.formerEnd(r)
	reached := postgres.Position{Timeline: postgres.Timeline(r.FormerTimeline), LSN: postgres.LSN(r.FormerEnd)}
	var loss string
	switch {
	case reached.LSN == 0:
		loss = "it is unknown where the cluster's WAL ended before the restore: later commits are lost"
	case reached.Timeline > postgres.Timeline(r.UndoneTimeline):
		loss = fmt.Sprintf("since the last rollback the cluster had reached %s: commits in between are lost", reached)
	case comparePositions(end, reached) < 0:
		loss = fmt.Sprintf("the cluster had reached %s on timeline %d before the restore: commits in between are "+
			"lost, unless the archive has them", reached.LSN, reached.Timeline)
	}
	data := fmt.Sprintf("the former data of %s end at %s on timeline %d", m.Name, end.LSN, end.Timeline)
	if loss != "" && o.Member == "" {
		return refuse(Unsafe, "%s, but %s", data, loss).
			hinted("bring back a member that has more WAL, or accept the loss with --member " + m.Name)
	}
	report.printf(Step, m.Name, "The cluster returns to the data of %s, which end at %s on timeline %d. They have "+
		"no commit that was made since the restore %s.", m.Name, end.LSN, end.Timeline, r.Undoes)
	if m.answer.Unfit != "" {
		report.printf(Warning, m.Name, "%s cannot be promoted at the moment: %s; fix that, or choose another member "+
			"with --member", m.Name, m.answer.Unfit)
	}
	if loss != "" {
		report.printf(Warning, m.Name, "%s, but %s", data, loss)
	}
	if len(o.AssumeStopped) > 0 {
		report.printf(Warning, "", "%s may have later commits, which are then lost",
			strings.Join(o.AssumeStopped, " and "))
	}
	return nil
}

// comparePositions orders positions by timeline first, as an election does.
func comparePositions(a, b postgres.Position) int {
	return cmp.Or(cmp.Compare(a.Timeline, b.Timeline), cmp.Compare(a.LSN, b.LSN))
}

// FinishRestore deletes the data directories that the members have kept from before each restore
// or rollback. [Cluster.RollBackRestore] is impossible afterwards, also if a member fails to delete
// its own; the call can then be repeated. The cluster must have a primary. confirmation may be nil,
// and its error ends the call.
func (c *Cluster) FinishRestore(ctx context.Context, confirmation func() error, progress func(Progress)) error {
	keys, err := c.load(ctx)
	if err == nil {
		c.reportFormerData(ctx, keys.Members, progress)
		if last := keys.CurrentRestore(); last != nil {
			reportEarlier(last.Earlier, progress)
		}
		err = confirm(confirmation)
	}
	if err == nil {
		err = c.markFinished(ctx, keys)
	}
	if err != nil {
		return err
	}
	return memberWork{name: "delete the former data", report: progress, do: func(m dcs.Member) (result, error) {
		_, err := c.askRestore(ctx, m, http.MethodDelete, "?former=1", nil)
		return result{Done, "no former data directory is left on " + m.Name}, err
	}}.run(ctx, keys.Members)
}

// reportFormerData lists the directories that FinishRestore deletes, and warns if they have the
// only copy of some WAL. A switch does not wait for the archiver.
func (c *Cluster) reportFormerData(ctx context.Context, members []dcs.Member, report reporter) {
	for _, m := range members {
		status, err := c.askRestore(ctx, m, http.MethodGet, "?inventory=1", nil)
		if err != nil {
			report.printf(Warning, m.Name, "it is unknown which former data %s has, and whether they have "+
				"unarchived WAL: %v", m.Name, err)
			continue
		}
		for _, path := range status.Inventory.Kept {
			report.printf(Step, m.Name, "%s will delete %s", m.Name, path)
		}
		if n := status.Inventory.Unarchived; n > 0 {
			report.printf(Warning, m.Name, "the former data of %s have %d WAL files that were not archived: without "+
				"them, no restore can reach the last commits before the switch", m.Name, n)
		}
	}
}

// markFinished rules out a rollback of the restore that keys show. The agents delete nothing before
// they see that (safety 21.6).
func (c *Cluster) markFinished(ctx context.Context, keys dcs.Cluster) error {
	if err := checkNoSwitchPending(&keys); err != nil {
		return err
	}
	leader, ok := memberNamed(keys, keys.LeaderName())
	switch last := keys.CurrentRestore(); {
	case !ok || !c.client.Poll(ctx, []dcs.Member{leader})[0].Writable:
		return refuse(Unsafe, "cluster %s has no primary, so its former data may still be needed", c.name)
	case last == nil || last.Finished:
		return nil
	}
	return writeKeys(ctx, func(ctx context.Context) error { return c.keys.FinishRestore(ctx, &keys) }, mayRepeat)
}
