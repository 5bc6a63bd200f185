package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/moment"
	"github.com/tanist-ha/tanist/postgres"
)

// leaderChange is a request for a switchover or failover.
type leaderChange struct {
	action            string
	leader, candidate string
	site              string // in which a candidate is chosen
	scheduledAt       *time.Time
	allowSlotLoss     bool
	assumeStopped     string // comma-separated names
}

// finalResponse is a response that ends a request. The zero value means that the request continues.
type finalResponse struct {
	code int
	text string
	// The values of restapi.ReasonsHeader and ReasonKindsHeader; empty if it is not about members.
	reasons, kinds string
}

func (h *Handler) postSwitchover(w http.ResponseWriter, r *http.Request) {
	h.serveHandover(w, r, handover.Switchover)
}

func (h *Handler) postFailover(w http.ResponseWriter, r *http.Request) {
	h.serveHandover(w, r, handover.Failover)
}

// serveHandover validates the request, writes it to the store, and waits there for the outcome.
func (h *Handler) serveHandover(w http.ResponseWriter, r *http.Request, action string) {
	raw, ok := readJSONObject(w, r)
	if !ok {
		return
	}
	var body struct {
		Leader      string `json:"leader"`
		Candidate   string `json:"candidate"`
		Member      string `json:"member"` // an older name of candidate
		Site        string `json:"site"`
		ScheduledAt string `json:"scheduled_at"`
		SlotLoss    bool   `json:"allow_slot_loss"`
		Stopped     string `json:"assume_stopped"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		writeErrorPage(w, http.StatusBadRequest, "read the request: "+err.Error())
		return
	}
	if body.Candidate == "" {
		body.Candidate = body.Member
	}
	h.Logger.Info("received a request", "action", action, "leader", body.Leader, "candidate", body.Candidate,
		"scheduled_at", body.ScheduledAt, "assume_stopped", body.Stopped, "client", r.RemoteAddr)
	c, err := h.load(r.Context())
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, "the DCS does not answer: "+err.Error())
		return
	}
	isPaused := overview.SettingsOf(c.Config).Paused
	req := leaderChange{action: action, leader: body.Leader, candidate: body.Candidate, allowSlotLoss: body.SlotLoss}
	if req.assumeStopped = body.Stopped; req.candidate == "" {
		req.site = body.Site
	}
	req, resp := h.parseLeaderChange(req, body.ScheduledAt, isPaused)
	if resp == (finalResponse{}) && (req.scheduledAt == nil || req.site != "") {
		c, resp = h.checkCandidates(w, r, c, &req)
	}
	if resp == (finalResponse{}) {
		resp = checkAssumption(c, req)
	}
	if resp == (finalResponse{}) {
		resp = h.executeLeaderChange(w, r, c, req)
	}
	h.Logger.Info("answered a request", "action", req.action,
		"code", resp.code, "answer", resp.text, "reasons", resp.reasons)
	if resp.reasons != "" {
		w.Header().Set(restapi.ReasonsHeader, resp.reasons)
		w.Header().Set(restapi.ReasonKindsHeader, resp.kinds)
	}
	writeText(w, resp.code, resp.text)
}

// parseLeaderChange validates the request's fields. The order of the checks is part of the API.
func (h *Handler) parseLeaderChange(req leaderChange, at string, isPaused bool) (leaderChange, finalResponse) {
	action, leader, candidate := req.action, req.leader, req.candidate
	bad := func(s string) (leaderChange, finalResponse) {
		return req, finalResponse{code: http.StatusBadRequest, text: s}
	}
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
		if isPaused {
			return bad("Can't schedule switchover in the paused state")
		}
		t, no := parseSchedule(handover.Switchover, at, h.Node.Now())
		if no != (finalResponse{}) {
			return req, no
		}
		req.scheduledAt = &t
	}
	if isPaused && candidate == "" && req.site == "" {
		return bad("Switchover is possible only to a specific candidate in a paused state")
	}
	if action == handover.Failover && leader != "" {
		h.Logger.Warn("a failover that names the leader is a switchover: use POST /switchover", "leader", leader)
		req.action = handover.Switchover
	}
	if leader == candidate {
		return bad("Switchover target and source are the same")
	}
	return req, finalResponse{}
}

// checkAssumption refuses assume_stopped where it cannot apply.
func checkAssumption(c dcs.Cluster, req leaderChange) finalResponse {
	if req.assumeStopped == "" {
		return finalResponse{}
	}
	if why := handover.WhyCannotAssume(c, req.action, req.candidate, strings.Split(req.assumeStopped, ",")); why != "" {
		return finalResponse{code: http.StatusPreconditionFailed, text: why}
	}
	return finalResponse{}
}

// parseSchedule parses the time of a scheduled action.
func parseSchedule(action, at string, now time.Time) (time.Time, finalResponse) {
	t, zoned, err := moment.Parse(at, time.UTC)
	switch {
	case err != nil:
		return time.Time{}, finalResponse{
			code: http.StatusUnprocessableEntity,
			text: "Unable to parse scheduled timestamp. It should be in an unambiguous format, e.g. ISO 8601",
		}
	case !zoned:
		return time.Time{}, finalResponse{
			code: http.StatusBadRequest,
			text: "Timezone information is mandatory for the scheduled " + action,
		}
	case t.Before(now):
		return t, finalResponse{
			code: http.StatusUnprocessableEntity,
			text: "Cannot schedule " + action + " in the past",
		}
	}
	return t, finalResponse{}
}

// executeLeaderChange writes the request to the store and waits for its outcome.
func (h *Handler) executeLeaderChange(
	w http.ResponseWriter, r *http.Request, before dcs.Cluster, req leaderChange,
) finalResponse {
	failover := dcs.Failover{Leader: req.leader, Candidate: req.candidate, ScheduledAt: req.scheduledAt}
	if failover.AllowSlotLoss = req.allowSlotLoss; req.assumeStopped != "" {
		failover.AssumeStopped, failover.AssumedAt = req.assumeStopped, before.Version
	}
	started := h.Node.Now() // the node may refuse before the write returns
	before, err := h.putFailover(r.Context(), before, failover)
	if errors.Is(err, dcs.ErrConflict) {
		return finalResponse{code: http.StatusConflict, text: "another switchover or failover was requested meanwhile"}
	}
	if err != nil {
		h.Logger.Warn("the failover key was not written", "err", err)
		return finalResponse{code: http.StatusServiceUnavailable, text: "failed to write failover key into DCS"}
	}
	if req.scheduledAt != nil {
		return finalResponse{code: http.StatusAccepted, text: "Switchover scheduled"}
	}
	settings := h.status().Settings
	idleLimit := handover.Timeout(settings.LoopWait)
	if before.Leader == nil {
		idleLimit += settings.TTL // the candidate may wait that long for other members
	}
	// The server's write timeout is meant for immediate responses.
	response := http.NewResponseController(w)
	_ = response.SetWriteDeadline(time.Time{})
	ctx, cancel := h.whileLeaderWorks(r.Context(), before, idleLimit, idleLimit+handoverAllowance(&settings))
	defer cancel()
	after := h.awaitLeaderChange(ctx, before, req, idleLimit)
	result, sentence := handover.FinalOutcome(r.Context(), before, after, req.request(), h.load)
	_ = response.SetWriteDeadline(time.Now().Add(explainTimeout + 10*time.Second))
	end := finalResponse{code: http.StatusServiceUnavailable, text: sentence}
	switch result {
	case handover.Done, handover.Elsewhere:
		return finalResponse{code: http.StatusOK, text: sentence}
	case handover.Overtaken:
		return end
	}
	if why := h.withdrawInFailsafeMode(r.Context(), req); why != "" {
		end.text += ": " + why
		return end
	}
	if why := h.whyRefused(r.Context(), before.Member(cmp.Or(before.LeaderName(), req.candidate)), started); why != "" {
		end.text += ": " + why
	}
	return end
}

// withdrawInFailsafeMode deletes a request that waits beside a leader in failsafe mode, and says
// what it did. That leader cannot clear the request, and goes on to acknowledge commits. If it were
// lost later, the candidate would lead without them, even if a synchronous standby has them.
func (h *Handler) withdrawInFailsafeMode(ctx context.Context, req leaderChange) string {
	if st := h.status(); !st.FailsafeActive(h.Node.Now()) {
		return ""
	}
	// The request must also go if the client has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	c, err := h.Store.Load(ctx)
	if err == nil {
		f := c.Failover
		if !handover.WaitsWithoutLeader(c) || f.Leader != req.leader || f.Candidate != req.candidate {
			return ""
		}
		err = h.Store.ClearFailover(ctx, f.Version)
	}
	const cause = "a leader was accepted in failsafe mode, and may still be accepting writes; "
	if err != nil {
		return fmt.Sprintf(cause+"withdraw the request: %v (hint: tanistctl flush CLUSTER switchover)", err)
	}
	return cause + "the request is withdrawn"
}

// withdrawTimeout bounds the read and the write that withdraw a request.
const withdrawTimeout = 5 * time.Second

// putFailover replaces the request that was read, and returns the read that it has written over. A
// new leader clears the request that made it leader, and may do so at this very moment.
func (h *Handler) putFailover(ctx context.Context, before dcs.Cluster, failover dcs.Failover) (dcs.Cluster, error) {
	err := h.replaceFailover(ctx, before, failover)
	if !errors.Is(err, dcs.ErrConflict) || before.Failover == nil {
		return before, err
	}
	c, readErr := h.load(ctx)
	if readErr != nil || c.Failover != nil || c.LeaderName() != before.LeaderName() {
		return before, errors.Join(err, readErr)
	}
	return c, h.replaceFailover(ctx, c, failover)
}

// replaceFailover replaces the request in before. If the result of the write is unknown, it reads
// the store to find out.
func (h *Handler) replaceFailover(ctx context.Context, before dcs.Cluster, failover dcs.Failover) error {
	var prev dcs.Version
	if before.Failover != nil {
		prev = before.Failover.Version
	}
	put, cancel := h.storeContext(ctx)
	defer cancel()
	err := h.Store.PutFailover(put, prev, failover)
	if !errors.Is(err, dcs.ErrUnknown) {
		return err
	}
	c, readErr := h.load(ctx)
	if readErr != nil {
		return errors.Join(err, readErr)
	}
	if f := c.Failover; f != nil && f.Leader == failover.Leader && f.Candidate == failover.Candidate &&
		f.AssumeStopped == failover.AssumeStopped {
		return nil
	}
	if c.LeaderName() != before.LeaderName() {
		return nil // it was there, and has been carried out
	}
	return err
}

// deleteSwitchover withdraws a scheduled switchover.
func (h *Handler) deleteSwitchover(w http.ResponseWriter, r *http.Request) {
	c, err := h.load(r.Context())
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, "the DCS does not answer: "+err.Error())
		return
	}
	if c.Failover == nil || c.Failover.ScheduledAt == nil {
		writeText(w, http.StatusNotFound, "no switchover is scheduled")
		return
	}
	if h.hasSwitchoverBegun(c.Failover) {
		writeText(w, http.StatusConflict, "the switchover has begun")
		return
	}
	ctx, cancel := h.storeContext(r.Context())
	defer cancel()
	switch err := h.Store.ClearFailover(ctx, c.Failover.Version); {
	case errors.Is(err, dcs.ErrConflict):
		writeErrorPage(w, http.StatusConflict, "somebody else changed it meanwhile: read it again")
	case err != nil:
		writeText(w, http.StatusServiceUnavailable, "delete the scheduled switchover: "+err.Error())
	case !h.awaitInEffect(w, r):
	case h.hasSwitchoverBegun(c.Failover):
		writeText(w, http.StatusConflict, "the switchover has begun")
	default:
		h.Logger.Info("scheduled switchover deleted", "client", r.RemoteAddr)
		writeText(w, http.StatusOK, "scheduled switchover deleted")
	}
}

// hasSwitchoverBegun reports whether this node stops its server for the scheduled switchover f.
func (h *Handler) hasSwitchoverBegun(f *dcs.Failover) bool {
	st := h.status()
	return st.Name == f.Leader && st.Task == string(postgres.TaskStop) && !f.ScheduledAt.After(h.Node.Now())
}
