package hatest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// restores is what the world knows of tanistctl restore. A committed restore changes which rows are
// the cluster's: the judge then demands those of the target, and forbids all others.
type restores struct {
	target     *pgmodel.Copy
	count      int
	hasChanged bool     // the store's record was written
	committed  string   // the ID of the last one that was seen in the store
	former     []commit // the cluster's commits before the last restore, which its rollback brings back
	discarded  []int    // acknowledged rows that no primary may have any more

	// The others are those of the profile switching.
	backup     *pgmodel.Copy // the target of the next restore
	backupOf   string        // its system identifier
	delaysHold bool          // see World.delaysHold
	// isEndUnknown means that the last restore was made without a leader. Its rollback then brings
	// back the rows of returnsTo, and no lost leader's.
	isEndUnknown bool
	returnsTo    *pgmodel.Copy
}

// storyRestore takes the steps of tanistctl restore.
func storyRestore(s *Story, w *wordScanner) string {
	c, err := s.w.cluster()
	switch step := w.next(); {
	case err != nil:
		w.fail(err)
	case step == "target" && s.w.writableNode() == nil:
		w.fail(errors.New("there is no primary"))
	case step == "target":
		s.w.restores.target = s.w.writableNode().server.Snapshot()
	case step == "switch" || step == "rollback":
		r := s.newRestore(w, &c)
		if step == "switch" {
			s.prepareCopies(w, &r)
		} else if last := c.CurrentRestore(); last != nil {
			r.Undoes, r.UndoneTimeline = cmp.Or(last.Undoes, last.ID), cmp.Or(last.UndoneTimeline, last.Timeline)
		}
		w.fail(s.w.admin.PutRestore(context.Background(), &c, r))
		s.w.followRestore()
	case step == "cancel":
		if r := c.RestoreRequest; r != nil {
			w.fail(s.w.admin.WithdrawRestore(context.Background(), r.Version))
		}
	default:
		w.failUnknownWord(step)
	}
	return ""
}

// newRestore reads the member that is to lead first.
func (s *Story) newRestore(w *wordScanner, c *dcs.Cluster) (r dcs.Restore) {
	s.w.restores.count++
	if n := s.parseNode(w); n != nil && c.Initialize != nil {
		r.Member, r.SystemID = n.memberName, c.Initialize.SystemID
	}
	r.ID, r.Timeline = fmt.Sprint("r", s.w.restores.count), uint32(state.NewestTimeline(c)+1)
	return r
}

// prepareCopies gives a copy to the first leader, and to the standbys that the command names.
func (s *Story) prepareCopies(w *wordScanner, r *dcs.Restore) {
	target, first := s.w.restores.target, s.w.node(r.Member)
	if target == nil || first == nil {
		w.fail(errors.New("there is no target, or no member"))
		return
	}
	r.Fork = uint64(target.Position().LSN)
	first.server.Prepare(r.ID, target, postgres.Timeline(r.Timeline))
	for w.hasMore() {
		if n := s.parseNode(w); n != nil {
			n.server.Prepare(r.ID, target, 0)
		}
	}
}

// followRestore redefines the cluster's rows when the store shows a new restore or rollback.
func (w *World) followRestore() {
	x := &w.restores
	if !x.hasChanged {
		return
	}
	x.hasChanged = false
	c, err := w.cluster()
	if err != nil || c.Restore == nil || c.Restore.ID == x.committed {
		return
	}
	x.committed, x.discarded, w.release, w.restartedStandby = c.Restore.ID, nil, nil, nil
	w.forgetLostRows(x.former)
	before := w.commits
	if c.Restore.Undoes == "" {
		x.former = before
		w.commits = slices.DeleteFunc(slices.Clone(before), func(c commit) bool {
			return !x.target.Has(w.rows[c.row-1].record)
		})
	} else {
		w.commits = slices.DeleteFunc(slices.Clone(x.former), func(c commit) bool {
			return x.isEndUnknown && !x.returnsTo.Has(w.rows[c.row-1].record)
		})
	}
	for _, c := range before {
		if !slices.ContainsFunc(w.commits, func(kept commit) bool { return kept.row == c.row }) {
			x.discarded, w.rows[c.row-1].ackedAt = append(x.discarded, c.row), time.Time{}
		}
	}
	w.logf("the store has switched to %s, which discards %d rows", x.committed, len(x.discarded))
}

// checkDiscardedRows checks that a primary does not run on data that a restore has replaced.
func (w *World) checkDiscardedRows(n *node) {
	if rows := w.restores.discarded; len(rows) > 0 && n.server.Has(w.rows[rows[0]-1].record) {
		w.violate("%s accepts writes with row %d, which %s has discarded", n.name, rows[0], w.restores.committed)
	}
}
