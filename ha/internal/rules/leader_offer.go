package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// offerBeforeRelease lets one standby fetch the WAL of a primary that is down, before the leader
// releases its key without a successor (safety 8). It passes when the fetch has ended, with any
// result: an ordinary election follows, which compares the positions.
func offerBeforeRelease(now time.Time, v *state.View, why string) Verdict {
	l := &v.Local
	since := latest(v.Lease.Since, l.LastAlive, l.Crashed, l.StartFailed)
	switch {
	case v.IsRunning() || l.Unswept || !v.HasAuthority(now) || v.Ailment(postgres.DiskHangs) != nil:
		return pass("the WAL cannot be offered now")
	case v.Lease.Late || l.Obs.Standby || v.Internal.Data.Replaced != "":
		return pass("this data directory may not have the cluster's newest data")
	case l.Sent.Before(since) || observedBeforeTask(v):
		return waitAndObserve(now, v, 0, why+": reading where the WAL ends")
	case l.Obs.LastRecordEnd == 0:
		return pass("the end of the WAL is unknown")
	case v.Store.Sent.Before(since) && v.Store.Problem == "":
		return act(why+": reading the current members", state.LoadCluster{})
	case hasOfferedWAL(v, since):
		return awaitFetch(v, since, why)
	}
	end := postgres.Position{Timeline: l.Obs.Stored.Timeline, LSN: l.Obs.LastRecordEnd}
	s := searchFetcher(now, v, since, end)
	if s.fetcher != nil && mayHaveHarmfulWAL(v) && !canElectWithout(v, s.fetcher.Name, since) {
		s.fetcher = nil
	}
	switch {
	case s.fetcher != nil && (!s.isOpen || !v.Before(now, v.Peers[s.fetcher.Name].At.Add(higherPriorityReplyTimeout))):
		return act(why+": letting "+s.fetcher.Name+" fetch the WAL that it is missing",
			state.OfferWAL{Member: *s.fetcher, End: end})
	case len(s.polls) > 0:
		return act(why+": asking whether a standby has all WAL", s.polls...)
	case s.isOpen:
		return wait("%s: waiting briefly for the standbys to report their WAL positions", why)
	}
	return pass("a standby has all WAL, or none can fetch it")
}

// mayHaveHarmfulWAL reports whether a crash recovery has failed, and nothing on this host explains
// that. The same WAL could then stop the standby that fetches it.
func mayHaveHarmfulWAL(v *state.View) bool {
	c, fault := v.Local.Obs.Control, v.Local.Internal.StartFault
	return c != nil && c.State == postgres.ControlCrashRecovery && diskProblem(v) == "" &&
		fault != state.StartOverdue && fault != state.StartNoSpace
}

// canElectWithout reports whether the other standbys that have answered could elect a leader.
func canElectWithout(v *state.View, member string, since time.Time) bool {
	candidate, votes := countVotes(v, func(name string) bool { return name != member && hasAnswer(v, name, since) })
	return candidate != nil && votes > v.SyncKey().Quorum
}

// searchFetcher finds the eligible standby with the most WAL among those that can fetch more. The
// result is empty if an eligible standby already has the WAL up to end.
func searchFetcher(now time.Time, v *state.View, since time.Time, end postgres.Position) (s successorSearch) {
	var most postgres.LSN
	for _, m := range handoverCandidates(v, "") {
		switch a := v.Peers[m.Name].Answer; {
		case v.ElectionCandidate(&m, nil).Barred() != "":
		case !hasAnswer(v, m.Name, since):
			s.isOpen, s.polls = true, append(s.polls, ask(now, v, &m, since, anyAge)...)
		case !a.InRecovery || a.Position.Timeline != end.Timeline || v.ElectionCandidate(&m, &a).Barred() != "":
		case a.Position.LSN >= end.LSN:
			return successorSearch{}
		case !canFetchWAL(&m) || a.ReplayHeld:
		case !a.NotStreaming: // it may not have flushed all that it was sent
			if mayStillReceive(v, &m, since) && v.Before(now, since.Add(crashSuccessorTimeout)) {
				s.isOpen, s.polls = true, append(s.polls, askAgain(now, v, []dcs.Member{m}, since)...)
			}
		case s.fetcher == nil || a.Position.LSN > most ||
			a.Position.LSN == most && v.IsBetterSuccessor(m.Name, s.fetcher.Name):
			s.fetcher, most = &m, a.Position.LSN
		}
	}
	return s
}

// awaitFetch waits for the standby that was offered our WAL. If the offer has timed out, the
// standby is polled once more, so that a slow fetch does not make it count as unreachable.
func awaitFetch(v *state.View, since time.Time, why string) Verdict {
	for _, m := range v.Store.Cluster.Members {
		switch p := v.Peers[m.Name]; {
		case !wasOfferedWAL(v, m.Name, since):
		case p.Asking != 0:
			return wait("%s: waiting for %s to fetch the WAL that it is missing", why, m.Name)
		case !p.Answer.Reachable && !p.Sent.After(p.Internal.Offered) && p.At.After(p.Internal.Offered):
			return act(why+": "+m.Name+" has not fetched the WAL in time; checking whether it can take over",
				state.PollPeer{Member: m})
		}
	}
	return pass("a standby was offered the WAL")
}

// releaseAfterOffer releases the leader key once offerBeforeRelease has passed.
func releaseAfterOffer(now time.Time, v *state.View, why string, shown dcs.State) Verdict {
	if d := offerBeforeRelease(now, v, "the leader key has to be released"); d.matched {
		return d
	}
	return act(why, Release(v, shown))
}
