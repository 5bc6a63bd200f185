package rest

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/wrapper"
)

// awaitLeaderChange waits until another leader runs, or the request is gone without one. It wakes
// when the node publishes a new view of the store, which a watch keeps up to date. After idleLimit
// it continues only if a member may still be working on the request. It returns the keys
// that it ends with.
func (h *Handler) awaitLeaderChange(
	ctx context.Context, before dcs.Cluster, req leaderChange, idleLimit time.Duration,
) dcs.Cluster {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	idle := time.AfterFunc(idleLimit, func() {
		if st := h.status(); st.StoreProblem != "" || before.Leader == nil && st.Cluster.Leader == nil {
			giveUp()
		}
	})
	defer idle.Stop()
	// A missing request is meaningful only in a view that was read after the request was written.
	// That holds if the view has at least the version of a read made now, or if an earlier view
	// showed the request.
	after, err := h.load(ctx)
	known := err == nil && after.Version != 0
	if err == nil && req.hasEnded(before, after) {
		return after
	}
	seen := false
	var end dcs.Cluster
	_, err = h.Node.Wait(ctx, func(st *ha.Status) bool {
		c := st.Cluster
		if c.Version != 0 && c.Version < before.Version {
			return false // older than the request
		}
		seen = seen || c.Failover != nil
		mayBeOlder := c.LeaderName() == before.LeaderName() && !seen && (!known || c.Version < after.Version)
		if mayBeOlder || !req.hasEnded(before, c) {
			return false
		}
		end = c
		return true
	})
	if err == nil {
		return end
	}
	// The wait timed out or the node is stopping. Read the store once more instead of guessing.
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	c, err := h.Store.Load(last)
	if err != nil {
		c = dcs.Cluster{Failover: &dcs.Failover{}} // as far as is known, the request is still there
	}
	return c
}

// whileLeaderWorks returns a context that ends limit after the leader was last seen to work on the
// request. Its checkpoints, and the replay of its candidate, take as long as they need.
func (h *Handler) whileLeaderWorks(
	ctx context.Context, before dcs.Cluster, interval, limit time.Duration,
) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		end, look := time.NewTimer(limit), time.NewTicker(interval)
		for {
			select {
			case <-ctx.Done():
				return
			case <-end.C:
				return
			case <-look.C:
				if st := h.status(); st.StoreProblem == "" && handover.IsUnderWay(before, st.Cluster) {
					end.Reset(limit)
				}
			}
		}
	}()
	return ctx, cancel
}

// explainer is implemented by Peers that can ask a member why it does what it does, such as
// restclient.Client.
type explainer interface {
	Explain(ctx context.Context, apiURL string) (ha.Explanation, error)
}

// explainTimeout bounds the question to the member that has refused a request.
const explainTimeout = 2 * time.Second

// whyRefused returns the reason for which a request was cleared since started, by this node or by
// the member that had to carry it out, which may be nil. It returns "" if that is not known.
func (h *Handler) whyRefused(ctx context.Context, responsible *dcs.Member, started time.Time) string {
	why := lastRefusal(h.Node.Explain().Events, started)
	peers, canAsk := wrapper.As[explainer](h.Peers)
	if why != "" || !canAsk || responsible == nil || responsible.Name == h.status().Name {
		return why
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	e, err := peers.Explain(ctx, responsible.Data.APIURL)
	if err != nil { // Patroni has no such route
		h.Logger.Info("the reason of a refusal could not be fetched", "member", responsible.Name, "err", err)
		return ""
	}
	return lastRefusal(e.Events, e.At.Add(-h.Node.Now().Sub(started))) // by that member's clock
}

func lastRefusal(events []ha.HistoryItem, since time.Time) string {
	for i := len(events) - 1; i >= 0 && !events[i].At.Before(since); i-- {
		if events[i].ClearsRequest {
			return events[i].Sentence
		}
	}
	return ""
}

func (req leaderChange) request() handover.Request {
	return handover.Request{Action: req.action, Candidate: req.candidate}
}

// hasEnded reports whether c shows a result. c must have been read after the request was written.
func (req leaderChange) hasEnded(before, c dcs.Cluster) bool {
	result, _ := handover.Outcome(before, c, req.request())
	return result != handover.Pending
}

// handoverAllowance is the extra time for a request that a leader is working on. The leader waits
// for a candidate to become synchronous, and for WAL to arrive before and after its stop.
func handoverAllowance(s *ha.Settings) time.Duration { return 3*s.HandoverTimeout + 2*time.Minute }
