package rest

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/input/moment"
	"github.com/tanist-ha/tanist/postgres"
)

// change is a request for another leader.
type change struct {
	action            string
	leader, candidate string
	scheduledAt       *time.Time
	allowSlotLoss     bool
}

// refusal is an answer that ends a request; the zero value lets it go on.
type refusal struct {
	code    int
	text    string
	reasons string // of each member, as restapi.ReasonsHeader has them; "": it is not about members
}

func (h *Handler) postSwitchover(w http.ResponseWriter, r *http.Request) {
	h.handOver(w, r, handover.Switchover)
}

func (h *Handler) postFailover(w http.ResponseWriter, r *http.Request) {
	h.handOver(w, r, handover.Failover)
}

// handOver checks the request, writes it to the store, and waits there for what becomes of it.
func (h *Handler) handOver(w http.ResponseWriter, r *http.Request, action string) {
	raw, ok := readObject(w, r)
	if !ok {
		return
	}
	var body struct {
		Leader      string `json:"leader"`
		Candidate   string `json:"candidate"`
		Member      string `json:"member"` // an older name of candidate
		ScheduledAt string `json:"scheduled_at"`
		SlotLoss    bool   `json:"allow_slot_loss"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		page(w, http.StatusBadRequest, "read the request: "+err.Error())
		return
	}
	if body.Candidate == "" {
		body.Candidate = body.Member
	}
	h.Logger.Info("received a request", "action", action, "leader", body.Leader, "candidate", body.Candidate,
		"scheduled_at", body.ScheduledAt, "client", r.RemoteAddr)
	c, err := h.load(r.Context())
	if err != nil {
		text(w, http.StatusServiceUnavailable, "the store does not answer: "+err.Error())
		return
	}
	req, no := h.newChange(action, body.Leader, body.Candidate, body.ScheduledAt, overview.ModeOf(c.Config))
	req.allowSlotLoss = body.SlotLoss
	if no == (refusal{}) && req.scheduledAt == nil {
		no = h.possible(r.Context(), c, req)
	}
	if no == (refusal{}) {
		no = h.carryOut(w, r, c, req)
	}
	h.Logger.Info("answered a request", "action", req.action, "code", no.code, "answer", no.text, "reasons", no.reasons)
	if no.reasons != "" {
		w.Header().Set(restapi.ReasonsHeader, no.reasons)
	}
	text(w, no.code, no.text)
}

// newChange checks the request for itself. The order of the checks is part of the API.
func (h *Handler) newChange(action, leader, candidate, at string, mode overview.Mode) (change, refusal) {
	req := change{action: action, leader: leader, candidate: candidate}
	bad := func(s string) (change, refusal) { return req, refusal{code: http.StatusBadRequest, text: s} }
	if action == handover.Failover && candidate == "" {
		return bad("Failover could be performed only to a specific candidate")
	}
	if action == handover.Switchover && leader == "" {
		return bad("Switchover could be performed only from a specific leader")
	}
	if at != "" {
		if action == handover.Failover {
			return bad("Failover can't be scheduled")
		}
		if mode.Paused {
			return bad("Can't schedule switchover in the paused state")
		}
		t, no := parseSchedule(handover.Switchover, at, h.Node.Now())
		if no != (refusal{}) {
			return req, no
		}
		req.scheduledAt = &t
	}
	if mode.Paused && candidate == "" {
		return bad("Switchover is possible only to a specific candidate in a paused state")
	}
	if action == handover.Failover && leader != "" {
		h.Logger.Warn("a failover that names the leader is a switchover: use POST /switchover", "leader", leader)
		req.action = handover.Switchover
	}
	if leader == candidate {
		return bad("Switchover target and source are the same")
	}
	return req, refusal{}
}

// parseSchedule reads when something is to be done.
func parseSchedule(action, at string, now time.Time) (time.Time, refusal) {
	t, zoned, err := moment.Parse(at, time.UTC)
	switch {
	case err != nil:
		return time.Time{}, refusal{code: http.StatusUnprocessableEntity, text: "Unable to parse scheduled timestamp. It should be in an unambiguous format, e.g. ISO 8601"}
	case !zoned:
		return time.Time{}, refusal{code: http.StatusBadRequest, text: "Timezone information is mandatory for the scheduled " + action}
	case t.Before(now):
		return t, refusal{code: http.StatusUnprocessableEntity, text: "Cannot schedule " + action + " in the past"}
	}
	return t, refusal{}
}

// possible says why no candidate could take over now.
func (h *Handler) possible(ctx context.Context, c dcs.Cluster, req change) refusal {
	no := func(s string) refusal { return refusal{code: http.StatusPreconditionFailed, text: s} }
	if req.leader != "" && leaderName(c) != req.leader {
		return no("leader name does not match")
	}
	candidates, why := handover.Candidates(c, handover.Request{Action: req.action, Candidate: req.candidate})
	if why != "" {
		return no(why)
	}
	reasons := map[string]string{}
	for _, p := range handover.Ask(ctx, h.Peers, c, candidates) {
		if p.Why == "" && req.action == handover.Switchover && !req.allowSlotLoss {
			p.Why = handover.LacksSlots(c, p.Answer)
		}
		if p.Why == "" {
			return refusal{}
		}
		reasons[p.Name] = p.Why
	}
	nobody := no(req.action + " is not possible: no good candidates have been found") // clients compare the whole text
	told, _ := json.Marshal(reasons)                                                  // strings: cannot fail
	nobody.reasons = string(told)
	return nobody
}

func leaderName(c dcs.Cluster) string {
	if c.Leader == nil {
		return ""
	}
	return c.Leader.Name
}

// carryOut writes the request to the store and waits for its end.
func (h *Handler) carryOut(w http.ResponseWriter, r *http.Request, before dcs.Cluster, req change) refusal {
	wish := dcs.Failover{Leader: req.leader, Candidate: req.candidate, ScheduledAt: req.scheduledAt}
	wish.AllowSlotLoss = req.allowSlotLoss
	started := h.Node.Now() // the node may refuse before the write returns
	if err := h.putFailover(r.Context(), before, wish); err != nil {
		h.Logger.Warn("the failover key was not written", "err", err)
		return refusal{code: http.StatusServiceUnavailable, text: "failed to write failover key into DCS"}
	}
	if req.scheduledAt != nil {
		return refusal{code: http.StatusAccepted, text: "Switchover scheduled"}
	}
	settings := h.status().Settings
	patience := handover.Patience(settings.LoopWait)
	limit := patience + slowLink(&settings)
	// A server's write timeout is meant for answers that are made at once.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(limit + lookTimeout + 10*time.Second))
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	end := h.await(ctx, before, req, patience)
	if why := h.whyRefused(started); why != "" && end.code != http.StatusOK {
		end.text += ": " + why
	}
	return end
}

// putFailover writes the request over the one that was read. A write of unknown fate counts if it
// is there afterwards.
func (h *Handler) putFailover(ctx context.Context, before dcs.Cluster, wish dcs.Failover) error {
	var prev dcs.Version
	if before.Failover != nil {
		prev = before.Failover.Version
	}
	put, cancel := h.storeContext(ctx)
	defer cancel()
	err := h.Store.PutFailover(put, prev, wish)
	if !errors.Is(err, dcs.ErrUnknown) {
		return err
	}
	c, readErr := h.load(ctx)
	if readErr != nil {
		return errors.Join(err, readErr)
	}
	if f := c.Failover; f != nil && f.Leader == wish.Leader && f.Candidate == wish.Candidate {
		return nil
	}
	if leaderName(c) != leaderName(before) {
		return nil // it was there, and has been carried out
	}
	return err
}

// deleteSwitchover withdraws a scheduled switchover.
func (h *Handler) deleteSwitchover(w http.ResponseWriter, r *http.Request) {
	c, err := h.load(r.Context())
	if err != nil {
		text(w, http.StatusServiceUnavailable, "the store does not answer: "+err.Error())
		return
	}
	if c.Failover == nil || c.Failover.ScheduledAt == nil {
		text(w, http.StatusNotFound, "no switchover is scheduled")
		return
	}
	if h.hasBegun(c.Failover) {
		text(w, http.StatusConflict, "the switchover has begun")
		return
	}
	ctx, cancel := h.storeContext(r.Context())
	defer cancel()
	switch err := h.Store.ClearFailover(ctx, c.Failover.Version); {
	case errors.Is(err, dcs.ErrConflict):
		page(w, http.StatusConflict, "somebody else changed it meanwhile: read it again")
	case err != nil:
		text(w, http.StatusServiceUnavailable, "delete the scheduled switchover: "+err.Error())
	case !h.takeEffect(w, r):
	case h.hasBegun(c.Failover):
		text(w, http.StatusConflict, "the switchover has begun")
	default:
		h.Logger.Info("scheduled switchover deleted", "client", r.RemoteAddr)
		text(w, http.StatusOK, "scheduled switchover deleted")
	}
}

// hasBegun reports whether this node stops its server for the scheduled switchover f.
func (h *Handler) hasBegun(f *dcs.Failover) bool {
	st := h.status()
	return st.Name == f.Leader && st.Task == string(postgres.TaskStop) && !f.ScheduledAt.After(h.Node.Now())
}
