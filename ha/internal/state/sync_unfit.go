package state

import (
	"slices"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// chooseFitStandbys prefers fit standbys to unfit ones, unless commits would then have to wait
// for a standby that is more than maximum_lag_on_failover behind them. Once the fit ones are in
// place, their lag no longer counts: the list would change with each burst of WAL.
func chooseFitStandbys(v *View, members []synchronous.Member, p synchronous.Policy) (chosen, active synchronous.Names) {
	ranked := slices.Clone(members)
	for i := range ranked {
		reasons := takeover.UnfitnessOf(v.Store.Cluster.Member(ranked[i].Name))
		grade, _ := reasons.Worst()
		// With remote_apply, each commit would wait for a replay that is held back.
		delaysCommits := p.Applied && (reasons.Has(takeover.ReplayDelayed) || reasons.Has(takeover.ReplayPaused))
		ranked[i].Unfit = grade >= takeover.Defective || delaysCommits
		ranked[i].FailedBefore = grade == takeover.FailedBefore
	}
	chosen, active = chooseUnstalledStandbys(v, ranked, p)
	senders := v.MemberSenders()
	if slices.Equal(ranked, members) || areListed(chosen, senders) {
		return chosen, active
	}
	regardless, _ := chooseUnstalledStandbys(v, members, p)
	if confirmedBy(regardless, senders, p)-confirmedBy(chosen, senders, p) > max(v.Settings.MaximumLagOnFailover, 0) {
		return regardless, active
	}
	return chosen, active
}

// areListed reports whether the server counts exactly these standbys for synchronous commits.
func areListed(names synchronous.Names, senders []postgres.Sender) bool {
	return !slices.ContainsFunc(senders, func(s postgres.Sender) bool {
		return IsSynchronousSender(s) != names.Has(s.Application)
	})
}

// confirmedBy is the position up to which commits would return if they waited for these standbys.
func confirmedBy(names synchronous.Names, senders []postgres.Sender, p synchronous.Policy) int64 {
	var positions []postgres.LSN
	for _, s := range senders {
		switch {
		case !names.Has(s.Application):
		case p.Applied:
			positions = append(positions, min(s.Flush, s.Replay))
		default:
			positions = append(positions, s.Flush)
		}
	}
	if len(positions) == 0 {
		return 0
	}
	slices.Sort(positions)
	return int64(positions[max(len(positions)-p.Count, 0)])
}
