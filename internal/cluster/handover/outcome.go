package handover

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Result is the outcome of a request.
type Result int

// The results.
const (
	Pending   Result = iota
	Done             // the candidate leads, or any other member if none was named
	Elsewhere        // a member other than the candidate leads
	Failed           // the request is gone, and the leader is the same
	Overtaken        // another member leads, but after a failover instead of the switchover
)

// Outcome determines the result of a request from the cluster before and after it was written.
// Holding the leader key is not enough: the promotion may still fail, or pre_promote may forbid it.
func Outcome(before, after dcs.Cluster, req Request) (result Result, sentence string) {
	name, did, done := "Switchover", "Switched", "switched"
	if req.Action == Failover {
		name, did, done = "Failover", "Failed", "failed"
	}
	events := eventsSince(before, after)
	failover := slices.IndexFunc(events, func(e dcs.Event) bool { return e.NoHandover })
	switch now := after.LeaderName(); {
	case now == before.LeaderName() && after.Failover == nil:
		return Failed, name + " failed"
	case now == before.LeaderName() || !runsAsLeader(after):
		return Pending, name + " status unknown"
	case req.Action == Switchover && failover >= 0:
		return Overtaken, `Switchover became a failover to "` + now + `", so commits may be lost: ` +
			events[failover].Cause
	case req.Candidate != "" && req.Candidate != now:
		return Elsewhere, did + ` over to "` + now + insteadOf + req.Candidate + `"`
	default:
		return Done, "Successfully " + done + ` over to "` + now + `"`
	}
}

// eventsSince returns the events that other members than the leader of before have added since.
func eventsSince(before, after dcs.Cluster) []dcs.Event {
	return slices.DeleteFunc(slices.Clone(after.Events), func(e dcs.Event) bool {
		isSame := func(old dcs.Event) bool { return old.Leader == e.Leader && old.At.Equal(e.At) }
		return e.Leader == before.LeaderName() || slices.ContainsFunc(before.Events, isSame)
	})
}

const (
	// eventTimeout bounds the wait for an event. After a failover the new leader first polls the
	// former one, and it does not repeat a write that has failed.
	eventTimeout      = 10 * time.Second
	eventPollInterval = 50 * time.Millisecond
)

// FinalOutcome is [Outcome] for a request that has ended with after. Only the new leader's event
// tells a switchover from a failover, and it may come after its member key, so this waits for it.
// Without an event the switchover counts as done, and the sentence says that this is unconfirmed.
func FinalOutcome(
	ctx context.Context, before, after dcs.Cluster, req Request, load func(context.Context) (dcs.Cluster, error),
) (result Result, sentence string) {
	ctx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	for pause := eventPollInterval; req.Action == Switchover && isEventDue(before, after) && ctx.Err() == nil; {
		if c, err := load(ctx); err == nil { // else the next read may succeed
			after.Events = c.Events
		}
		if isEventDue(before, after) {
			select {
			case <-ctx.Done():
			case <-time.After(pause):
				pause = min(2*pause, time.Second)
			}
		}
	}
	result, sentence = Outcome(before, after, req)
	if req.Action == Switchover && result == Done && isEventDue(before, after) {
		sentence += ", but it has not confirmed the handover, so commits may be lost"
	}
	return result, sentence
}

// isEventDue reports whether a new leader runs that has yet to record how it took over. Patroni,
// the first release and a standby leader never do, and no member does in maintenance mode.
func isEventDue(before, after dcs.Cluster) bool {
	m := after.Member(after.LeaderName())
	if !runsAsLeader(after) || m.Name == before.LeaderName() {
		return false
	}
	return m.Data.TanistFormat != 0 && m.Data.Role == dcs.RolePrimary && !m.Data.Pause &&
		!slices.ContainsFunc(eventsSince(before, after), func(e dcs.Event) bool { return e.Leader == m.Name })
}

const insteadOf = `" instead of "`

// WentElsewhere reports whether a member's response stands for the result Elsewhere. Only the text
// shows that: its status is 200, and it may come from Patroni.
func WentElsewhere(sentence string) bool { return strings.Contains(sentence, insteadOf) }

func runsAsLeader(c dcs.Cluster) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool {
		leads := m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RoleStandbyLeader
		return m.Name == c.LeaderName() && leads && m.Data.State == dcs.StateRunning
	})
}

// Timeout is how long the members may take to act on a request.
func Timeout(loopWait time.Duration) time.Duration { return 2 * max(10*time.Second, loopWait) }

// WaitsWithoutLeader reports whether c has a request for now, and no leader key. Nobody may clear
// that request for a long time, and it decides the next election.
func WaitsWithoutLeader(c dcs.Cluster) bool {
	return c.Leader == nil && c.Failover != nil && c.Failover.ScheduledAt == nil
}
