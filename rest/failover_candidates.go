package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// checksWriteTimeout covers the polls and logins of checkCandidates if members hang.
const checksWriteTimeout = 30 * time.Second

// checkCandidates returns a refusal if no candidate could take over, after a wait for one that may
// soon. It also returns its last read of the store.
func (h *Handler) checkCandidates(
	w http.ResponseWriter, r *http.Request, c dcs.Cluster, req *leaderChange,
) (dcs.Cluster, finalResponse) {
	otherLeader := finalResponse{code: http.StatusPreconditionFailed, text: restapi.OtherLeader}
	if req.leader != "" && c.LeaderName() != req.leader {
		return c, otherLeader
	}
	h.awaitSettings(r, c)
	settings := h.status().Settings
	limit := checksWriteTimeout + takeover.Patience(settings.HandoverTimeout)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(limit))
	a, err := handover.Assessor{
		Request: handover.Request{
			Action: req.action, Candidate: req.candidate, Site: req.site, AllowSlotLoss: req.allowSlotLoss,
		},
		Peers: h.Peers, Load: h.load, Settings: &settings,
	}.Assess(r.Context(), c)
	switch {
	case err != nil:
		return c, finalResponse{code: http.StatusServiceUnavailable, text: "check the candidates: " + err.Error()}
	case req.leader != "" && a.Cluster.LeaderName() != req.leader:
		return c, otherLeader
	case req.action == handover.Switchover:
		h.keepFollowable(r.Context(), &a, req)
	}
	if req.site != "" {
		req.candidate = a.Choice()
	}
	if len(a.Fit()) > 0 {
		return a.Cluster, finalResponse{}
	}
	// Clients compare the whole text.
	text := cmp.Or(a.Refusal, req.action+" is not possible: no good candidates have been found")
	return c, refusalWithReasons(text, a.Objections())
}

// keepFollowable objects to the candidates that nobody could follow. The leader might choose one of
// them, so the best remaining one is then put into the request.
func (h *Handler) keepFollowable(ctx context.Context, a *handover.Assessment, req *leaderChange) {
	var names []string
	for _, p := range a.Fit() {
		names = append(names, p.Member.Name)
	}
	if h.Doctor == nil || len(names) == 0 {
		return
	}
	a.ExcludeUnfollowable(h.Doctor.Unfollowable(ctx, a.Cluster, names))
	if kept := a.Fit(); len(kept) > 0 && len(kept) < len(names) {
		req.candidate = handover.Best(kept).Member.Name
	}
}

func refusalWithReasons(text string, objections map[string]takeover.Objection) finalResponse {
	refusal := finalResponse{code: http.StatusPreconditionFailed, text: text}
	if len(objections) == 0 {
		return refusal
	}
	reasons, kinds := map[string]string{}, map[string]string{}
	for name, o := range objections {
		reasons[name], kinds[name] = o.Text, string(o.Kind)
	}
	refusal.reasons, refusal.kinds = encodeByMember(reasons), encodeByMember(kinds)
	return refusal
}

func encodeByMember(values map[string]string) string {
	encoded, _ := json.Marshal(values) // cannot fail for strings
	return string(encoded)
}
