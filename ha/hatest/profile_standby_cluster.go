package hatest

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// StandbyCluster is the profile of a cluster that copies another one, the source. The source
// crashes, is cut off and fails over, also with the loss of rows. An operator promotes the cluster,
// with the source stopped or lost, and demotes it again, before or after the source is promoted.
// The ordinary faults happen meanwhile. No member may be promoted in a standby cluster, and in the
// end all have the source's WAL.
const StandbyCluster Profile = "standby-cluster"

// followSource makes a dynamic configuration that of a standby cluster.
func followSource(doc map[string]any) {
	doc["standby_cluster"] = map[string]any{"host": sourceHost, "port": 5432}
}

// standbyClusterFault lets something happen to the source, or changes the role of the cluster.
func (w *World) standbyClusterFault(n *node) time.Duration {
	switch s, draw := w.source, w.rng.IntN(12); {
	case draw >= 7 || s.isChanging || !w.isBootstrapped():
		w.ordinaryFault(n)
	case !s.isFollowed:
		w.demoteCluster()
	case draw == 0:
		s.restart()
	case draw == 1:
		s.cutOff(n)
	case draw <= 3:
		s.failOver()
	case draw == 4:
		w.promoteCluster()
	default:
		w.requestHandover(n)
	}
	return w.randDuration(500*time.Millisecond, 25*time.Second)
}

// loseAllCopies ends one history in 16 by emptying all data directories of a standby cluster. Only
// a new copy of the source helps then, which the random faults hardly ever make necessary.
func (w *World) loseAllCopies() {
	if !w.followsSource() || w.opts.Seed%16 != 0 || !w.isBootstrapped() || w.writableNode() != nil {
		return
	}
	w.logf("all members lose their data")
	// The leader key expires after W, and then the members wait twice as long for one with data.
	w.opts.Calm = max(w.opts.Calm, 3*w.longestTTL+time.Minute)
	for _, n := range w.nodes {
		n.killHost()
		n.server.Run(sourceTaskCaller{w, func(error) { w.restartAgent(n, time.Second) }},
			postgres.Task{Kind: postgres.TaskWipe, Rename: true})
	}
}

// isBootstrapped reports whether a member has led. Before that, a promotion would bootstrap an
// unrelated cluster.
func (w *World) isBootstrapped() bool {
	c, err := w.cluster()
	return err == nil && c.Initialize != nil && c.Initialize.SystemID != "" && c.Leader != nil
}

// promoteCluster ends the source, cleanly or not, and lets the cluster take writes.
func (w *World) promoteCluster() {
	s := w.source
	w.logf("operator: promotes the cluster")
	if w.rng.IntN(2) == 0 {
		s.primary.server.StopByHand()
	}
	s.primary.server.PowerOff()
	s.standby.server.PowerOff()
	s.isFollowed, s.leftAt = false, w.clock.Now
	w.setClusterRole()
}

// demoteCluster makes the source a copy of the leader, and then exchanges the roles. An impatient
// operator promotes the source while the cluster still takes writes.
func (w *World) demoteCluster() {
	s, leader := w.source, w.writableNode()
	if leader == nil {
		return
	}
	s.isChanging = true
	s.primary.cloneFrom(leader.name, func(err error) {
		if err != nil || !w.faultsActive {
			s.isChanging = false
			return
		}
		w.logf("operator: demotes the cluster")
		s.isFollowed = true
		w.setClusterRole()
		w.clock.After(w.randDuration(0, 20*time.Second), s.promote)
	})
}

// setClusterRole makes the dynamic configuration say what the operator wants, if there is one.
func (w *World) setClusterRole() {
	c, err := w.cluster()
	switch {
	case err != nil || c.Config == nil || bytes.Contains(c.Config.Raw, []byte("standby_cluster")) == w.followsSource():
	case w.source.isFollowed:
		w.patchConfig(followSource)
	default:
		w.patchConfig(func(doc map[string]any) { delete(doc, "standby_cluster") })
	}
}

// followsSource reports whether the cluster is meant to be a standby cluster now.
func (w *World) followsSource() bool { return w.source != nil && w.source.isFollowed }

// checkStaysStandby checks that an agent makes no server writable while it knows that it is in a
// standby cluster.
func (w *World) checkStaysStandby(a *agent, t postgres.Task) {
	if a.machine.View().Settings.StandbyCluster && (t.Kind == postgres.TaskPromote || t.AsPrimary) {
		w.violate("%s makes its server a primary in a standby cluster", a.n.name)
	}
}

// checkIncompleteCopyIsServed checks that a standby cluster without a leader starts no incomplete
// copy without an upstream, unless the source was asked in vain (A10).
func (a *agent) checkIncompleteCopyIsServed(action ha.Action) {
	x, _ := action.(ha.RunTask)
	v := a.machine.View()
	if x.Task.Kind != postgres.TaskStart || x.Task.Upstream != nil ||
		!v.Settings.StandbyCluster || v.Store.Cluster.Leader != nil || a.n.isPatroni {
		return
	}
	o := a.n.server.Observe()
	if _, _, isComparable := postgres.StandingOf(o); o.NeverConsistent && isComparable && v.Rejoin.At.IsZero() {
		a.n.w.violate("%s starts an incomplete copy without an upstream, and has not asked the source", a.n.name)
	}
}

// checkStandbyEnd is checkEnd for a standby cluster.
func (w *World) checkStandbyEnd() {
	if !slices.ContainsFunc(w.nodes, (*node).mayStart) {
		w.leaveToOperator(exemptStrayTimelines,
			"no member of the standby cluster can start, as all have left the source's timelines")
		return
	}
	c, err := w.cluster()
	if err != nil || c.Leader == nil || w.writableNode() != nil {
		w.violate("in the end the standby cluster has no leader, or a primary: %s", w.describeNodes())
		return
	}
	leader, source := w.node(c.Leader.Name), w.source.primary.server
	for _, n := range w.nodes {
		up := leader.server
		if n == leader {
			up = source
		}
		if !n.server.StreamsFrom(up) || !w.hasSettledWAL(n.server, source) {
			w.violate("%s does not follow the source three minutes after the last fault: %s", n.name, w.describeNodes())
		}
	}
}

// hasNoCompleteCopy reports whether each member of a standby cluster was being rewound or cloned
// when its source was lost, or went to another branch.
func (w *World) hasNoCompleteCopy() bool {
	c, err := w.cluster()
	if best, _ := w.bestCompleteCopy(); err != nil || w.source == nil || best != nil {
		return false
	}
	if !w.followsSource() { // the promotion came too early, unless a member has served clients since
		return !w.lastServedAt.After(w.source.leftAt)
	}
	canCopyAgain := func(n *node) bool { return n.server.Observe().DataDir != postgres.DataDirReady }
	return c.Leader == nil && !slices.ContainsFunc(w.nodes, canCopyAgain)
}

// hasLostDataAndStore reports whether nothing is left of the cluster, and no member may create it.
func (w *World) hasLostDataAndStore() bool {
	c, err := w.cluster()
	canBegin := func(n *node) bool { return n.server.Observe().DataDir == postgres.DataDirReady || w.mayBootstrap(n) }
	return err == nil && c.Initialize == nil && !w.storeLostAt.IsZero() && !slices.ContainsFunc(w.nodes, canBegin)
}

// mayStart is false for a standby with a restartpoint beyond a timeline switch that it knows of.
func (n *node) mayStart() bool {
	return n.agent == nil || n.server.PID() != 0 && !n.server.Starting() ||
		!strings.Contains(n.agent.machine.View().Local.StartProblem, "requested timeline")
}

// hasSettledWAL reports whether a server has the last row that the source wrote a while ago.
func (w *World) hasSettledWAL(s, source *pgmodel.Server) bool {
	log := source.Log()
	for _, r := range slices.Backward(log) {
		if r.Row > 0 && w.clock.Now.Sub(w.rows[r.Row-1].at) > rowSettleTime {
			return s.Has(r)
		}
	}
	return false
}
