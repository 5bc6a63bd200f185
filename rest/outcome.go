package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
)

// await waits until another leader runs, or the request is gone without one. It wakes when the node
// publishes a new view of the store, which a watch keeps up to date. After patience it goes on only
// while somebody may be at work on the request.
func (h *Handler) await(ctx context.Context, before dcs.Cluster, req change, patience time.Duration) refusal {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	idle := time.AfterFunc(patience, func() {
		if st := h.status(); st.StoreProblem != "" || before.Leader == nil && st.Cluster.Leader == nil {
			giveUp()
		}
	})
	defer idle.Stop()
	// That the request is gone means something only in a view that was read after it was written.
	// Two ways to know: the view has at least the version of a read made now, or an earlier view
	// showed the request.
	after, err := h.load(ctx)
	known := err == nil && after.Version != 0
	if err == nil {
		if end, ok := outcome(before, after, req); ok {
			return end
		}
	}
	seen := false
	var end refusal
	_, err = h.Node.Wait(ctx, func(st *ha.Status) bool {
		c := st.Cluster
		if c.Version != 0 && c.Version < before.Version {
			return false // older than the question
		}
		seen = seen || c.Failover != nil
		last, ok := outcome(before, c, req)
		if !ok || leaderName(c) == leaderName(before) && !seen && (!known || c.Version < after.Version) {
			return false
		}
		end = last
		return true
	})
	if err == nil {
		return end
	}
	// The time is over, or the node stops: a last look, on its own time, rather than a guess.
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	c, err := h.Store.Load(last)
	if err != nil {
		c = dcs.Cluster{Failover: &dcs.Failover{}} // as far as is known, the request is still there
	}
	end, _ = outcome(before, c, req)
	return end
}

// whyRefused is the sentence with which this node has cleared a request since started; "" if it has
// not, as when another member has.
func (h *Handler) whyRefused(started time.Time) string {
	events := h.Node.Explain().Events
	for i := len(events) - 1; i >= 0 && !events[i].At.Before(started); i-- {
		if events[i].ClearsRequest {
			return events[i].Sentence
		}
	}
	return ""
}

// outcome says what became of the request, if c, read after it was written, shows it.
func outcome(before, c dcs.Cluster, req change) (refusal, bool) {
	result, sentence := handover.Outcome(before, c, handover.Request{Action: req.action, Candidate: req.candidate})
	if result == handover.Pending || result == handover.Failed {
		return refusal{code: http.StatusServiceUnavailable, text: sentence}, result == handover.Failed
	}
	return refusal{code: http.StatusOK, text: sentence}, true
}

// slowLink is how much longer a request may take that a leader works on: it waits for a candidate
// to become synchronous, and for WAL to travel before and after its stop.
func slowLink(s *ha.Settings) time.Duration { return 3*s.HandoverTimeout + 2*time.Minute }
