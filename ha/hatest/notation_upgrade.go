package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// parseUpgrading: [at LSN] [has-checkpoint] [working] [built] [failed] [committing] [rollback]
// [committed] [late] [since TIME] [MEMBER STEP]: a request in which a leads, b links its files and
// c keeps its old data. The words say what this node knows or has, and what the members have
// published.
func parseUpgrading(s *situationBuilder, w *wordScanner) {
	const id = "u1"
	v := &s.v
	c, u := &v.Store.Cluster, &v.Internal.Upgrade
	r := &dcs.UpgradeRequest{
		Upgrade: dcs.Upgrade{ID: id, Major: 17, Member: "a", Keeper: "c", Former: c.AsFormer()},
		Linking: []string{"b"}, Timeout: time.Minute,
	}
	if c.UpgradeRequest, *u = r, (state.UpgradeView{ID: id, Since: v.Local.Sent}); c.Leader != nil {
		r.Leader, r.Session, r.Reserved = c.Leader.Meta.Created, c.Leader.Meta.Session, c.Reserved.Version
	}
	v.Local.Obs.Upgrade = &postgres.StagedUpgrade{ID: id, Stage: postgres.UpgradeChecked}
	if c.Config != nil {
		r.Config = c.Config.Version
	}
	for w.hasMore() {
		switch x := w.next(); {
		case x == "at":
			u.Checkpoint, u.StoppedAt = w.lsn(), v.Local.Sent
		case x == "has-checkpoint":
			u.HasCheckpoint = true
		case x == "built":
			v.Local.Obs.DataDir, v.Local.Obs.Control = postgres.DataDirForeign, nil
			v.Local.Obs.Upgrade = &postgres.StagedUpgrade{ID: id, Stage: postgres.UpgradeBuilt}
		case x == "failed":
			u.Problem, u.FailedAt = "b has left the cluster", v.Store.Sent
		case x == "committed":
			*u = state.UpgradeView{}
		case x == "late":
			u.IsLate = true
		case x == "since":
			u.Since = w.time()
			u.StoppedAt = u.Since
		case x == "committing":
			u.MayCommit = true
		case x == "working":
			step := &postgres.UpgradeTask{Step: postgres.UpgradeConvert, ID: id}
			v.Task = &state.TaskView{ID: 7, Task: postgres.Task{Kind: postgres.TaskUpgrade, Upgrade: step}}
			v.Lanes[state.LanePostgres] = state.Flight{ID: 7, Name: "upgrade"}
		case x == "rollback":
			r.Upgrade.Rollback, *u = true, state.UpgradeView{}
		case c.Member(x) != nil:
			c.Member(x).Data.TanistUpgrade = dcs.UpgradeProgress{ID: id, Step: dcs.UpgradeStep(w.next())}
			if p := &c.Member(x).Data.TanistUpgrade; p.Step == dcs.UpgradeFailed {
				p.Problem = x + ": the disk is full"
			}
		default:
			w.failUnknownWord(x)
		}
	}
}
