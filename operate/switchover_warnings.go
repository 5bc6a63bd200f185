package operate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
)

// warn reports what the change may lose, and what may fail after it.
func (c leaderChange) warn(ctx context.Context, keys dcs.Cluster) {
	if c.action == handover.Failover {
		if loss := c.dataLoss(ctx, keys); loss != "" {
			c.report().printf(Warning, c.Candidate, "%s", loss)
		}
	}
	for _, name := range c.AssumeStopped {
		c.report().printf(Warning, name, "%s is assumed to be stopped: if it still runs as the primary, this "+
			"causes split brain", name)
	}
	c.warnOfSlotLoss(ctx, keys)
	c.warnOfSelfChecks(keys)
	warnOfScheduledSwitchover(keys, c.report())
}

// warnOfScheduledSwitchover is for a caller that is about to request a change of leader. The store
// holds only one request.
func warnOfScheduledSwitchover(keys dcs.Cluster, report reporter) {
	if f := keys.Failover; f != nil && f.ScheduledAt != nil {
		report.printf(Warning, "", "this cancels the switchover that is scheduled for %s",
			f.ScheduledAt.Format(time.RFC3339))
	}
}

// mayLoseSlots reports whether the change goes ahead although the candidate lacks logical slots.
func (c leaderChange) mayLoseSlots() bool { return c.action == handover.Failover || c.AllowSlotLoss }

// warnOfSlotLoss reports the logical slots that the change would lose.
func (c leaderChange) warnOfSlotLoss(ctx context.Context, keys dcs.Cluster) {
	m, ok := memberNamed(keys, c.Candidate)
	if !ok || !c.mayLoseSlots() || len(keys.Status.Slots) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	answer := c.client.Poll(ctx, []dcs.Member{m})[0]
	if lack := takeover.SlotLoss(ha.CandidateIn(&keys, &m, &answer).MissingSlots()); lack != "" {
		c.report().printf(Warning, m.Name, "%s %s", m.Name, lack)
	}
}

// warnOfSelfChecks reports what the members have found out about their logins and certificates,
// except for the kinds in skip.
func (c leaderChange) warnOfSelfChecks(keys dcs.Cluster, skip ...finding.Kind) {
	for _, m := range keys.Members {
		for _, f := range m.Data.TanistFindings {
			isDefect := f.Kind == finding.LocaleMissing || f.Kind == finding.ReloadsIgnored ||
				f.Kind == finding.PrePromoteMissing
			if isDefect || doctor.IsSelfChecked(f.Kind) && !slices.Contains(skip, f.Kind) {
				c.report().printf(Warning, m.Name, "%v", f)
			}
		}
	}
}

// dataLoss describes what a failover to the candidate may lose, as far as the members and the
// store know. It returns "" if nothing is lost: a running leader hands over cleanly, and a
// synchronous standby has all acknowledged commits, unless its data were replaced.
func (c leaderChange) dataLoss(ctx context.Context, keys dcs.Cluster) string {
	s, candidate := keys.Sync, c.Candidate
	synchronous := s != nil && s.Leader != "" && overview.InForce(keys).Sync.On()
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	known, has := postgres.LSN(keys.Status.Optime), postgres.LSN(0)
	exact, isVoter := false, synchronous && !handover.IsAsynchronous(keys, candidate)
	for i, answer := range c.client.Poll(ctx, keys.Members) {
		m := &keys.Members[i]
		if m.Name == keys.LeaderName() && answer.Writable {
			return ""
		}
		position := answer.Position.LSN
		if position == 0 { // no response: use the position in its member key
			position = postgres.LSN(m.Data.XLogLocation)
		}
		known = max(known, position)
		if m.Name == candidate && answer.Replaced && keys.Leader == nil {
			return fmt.Sprintf("the data directory of %s was copied, restored or rolled back: any acknowledged "+
				"commits that it is missing will be lost", candidate)
		}
		if m.Name == candidate {
			has, exact = position, answer.Position.LSN != 0 && !answer.LowerBound
		}
	}
	if isVoter {
		return ""
	}
	return formatDataLoss(candidate, has, known, exact, synchronous)
}

// formatDataLoss compares the candidate's WAL position with the known end of WAL. Unless exact is
// set, the candidate may have more: it is still replaying its own WAL, or the position comes from
// its member key.
func formatDataLoss(candidate string, has, known postgres.LSN, exact, synchronous bool) string {
	acknowledged := ""
	if synchronous {
		acknowledged = ". It is not a synchronous standby: acknowledged commits may be lost"
	}
	switch {
	case has == 0:
		return fmt.Sprintf("it is unknown how much WAL %s has: any WAL that it is missing will be "+
			"lost%s", candidate, acknowledged)
	case !exact && (has < known || synchronous):
		return fmt.Sprintf("%s has WAL up to %s at least, and the known WAL ends at %s: any WAL that it is missing "+
			"will be lost%s",
			candidate, has, known, acknowledged)
	case has < known:
		return fmt.Sprintf("%s is missing the last %d bytes of the known WAL (%s to %s), which will be lost%s",
			candidate, known-has, has, known, acknowledged)
	case synchronous:
		return fmt.Sprintf("%s has WAL up to %s; anything that the last leader wrote after that will be lost%s",
			candidate, has, acknowledged)
	}
	return ""
}
