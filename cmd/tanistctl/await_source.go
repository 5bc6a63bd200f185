package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// sourceStallTimeout is how long the other cluster may receive nothing. Its WAL receiver comes back
// within seconds after the demoted server has started again.
const sourceStallTimeout = 30 * time.Second

// awaitSourceCaughtUp waits, after a demotion, while the other cluster still receives the WAL of
// the leader in before. It fails unless that cluster is seen to have all of it: its promotion could
// lose rows. One that is a primary from the start gets nothing from here, and this cluster is
// rewound.
func (a *app) awaitSourceCaughtUp(ctx context.Context, before dcs.Cluster) error {
	client, err := a.restClient()
	if err != nil {
		return err
	}
	at := slices.IndexFunc(before.Members, func(m dcs.Member) bool { return m.Name == leaderOf(before) })
	if at < 0 {
		return unknownSourceError("the former leader has no member key")
	}
	ticks := time.NewTicker(storePollInterval)
	defer ticks.Stop()
	var behind *doctor.SourceFacts // the last answer that showed progress
	for advanced, isFirst := time.Now(), true; ; isFirst = false {
		f := sourceFacts(doctor.Ask(ctx, getWith(client), before.Members[at:at+1], doctor.Source)[0])
		switch {
		case ctx.Err() != nil:
			return errAborted
		case f.IsComplete(), isFirst && f.IsPromoted:
			return nil
		case f.IsPromoted && behind == nil:
			return unknownSourceError("it was promoted before it could be asked")
		case f.IsPromoted:
			return refuse("the cluster is demoted, but the other one was promoted while it was still behind: "+
				"rows between %s and %s may be lost", behind.Reached.LSN, behind.End.LSN)
		case f.End.LSN != 0 && f.Reached.LSN != 0 && (behind == nil || f.Reached != behind.Reached):
			if behind == nil {
				fmt.Fprintf(a.out, "%s the other cluster has the WAL up to %s: waiting until it has reached %s\n",
					a.timestamp(), f.Reached.LSN, f.End.LSN)
			}
			behind, advanced = f, time.Now()
		case time.Since(advanced) >= cmp.Or(a.changeTimeout, sourceStallTimeout):
			return sourceStallError(behind, f)
		case isFirst && f.Problem != "":
			fmt.Fprintf(a.out, "%s the other cluster cannot be asked, trying again: %s\n", a.timestamp(), f.Problem)
		}
		select {
		case <-ctx.Done():
			return errAborted
		case <-ticks.C:
		}
	}
}

// sourceFacts are those of a reply, or say why it has none.
func sourceFacts(r doctor.Reply) *doctor.SourceFacts {
	if r.Source == nil {
		return &doctor.SourceFacts{Problem: r.Member.Name + " does not report it (that needs tanist 0.4.0, " +
			"and an agent that answers)"}
	}
	return r.Source
}

func unknownSourceError(why string) error {
	return &hintedError{
		refuse("the cluster is demoted, but it is unknown whether the other one has all WAL: %s", why),
		"before you promote it, compare the positions of both leaders: xlog in GET /patroni; " +
			"where it can never be asked, as when its address leads to a primary only, use --no-wait",
	}
}

// sourceStallError describes a wait that has ended without success. behind is nil if no answer had
// both positions.
func sourceStallError(behind, last *doctor.SourceFacts) error {
	if behind == nil {
		return unknownSourceError(cmp.Or(last.Problem, "the demoted server does not tell where its WAL ends"))
	}
	return &hintedError{
		refuse("the cluster is demoted, but the other one receives no more WAL: it has %s, this one %s",
			behind.Reached, behind.End),
		"do not promote the other cluster before it has caught up: it would lack rows; " +
			"if it cannot stream from a standby, run promote-cluster here, let it catch up, and demote again",
	}
}
