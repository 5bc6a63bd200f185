package rest

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// getDoctor makes this member's checks. It is guarded because it logs in to the other members, and
// shows access rules and paths.
func (h *Handler) getDoctor(w http.ResponseWriter, r *http.Request) {
	only := doctor.Selection(query(r.URL.RawQuery).get("only"))
	switch {
	case h.Doctor == nil:
		writeErrorPage(w, http.StatusNotImplemented, "this node makes no checks")
	case !only.Valid():
		writeErrorPage(w, http.StatusBadRequest, "only is not one of replication, source and access")
	default:
		request := doctor.Request{Only: only, OpenAPI: h.policy.Load().access.isOpen(r)}
		writeJSON(w, http.StatusOK, h.Doctor.Report(r.Context(), request))
	}
}

// isOpen reports whether anybody who reaches the API as r did may change something.
func (g *accessPolicy) isOpen(r *http.Request) bool {
	needsCert := r.TLS != nil && (g.Verify == VerifyOptional || g.Verify == VerifyRequired)
	return g.Username == "" && !needsCert && len(g.Allowlist) == 0 && !g.AllowlistIncludeMembers
}

// certificates lists this member's certificates as they were last read, about once a minute.
func (h *Handler) certificates() []doctor.Certificate {
	if h.Doctor == nil {
		return nil
	}
	return h.Doctor.Certificates()
}

// keepFollowable removes the candidates that nobody could follow, and adds why to reasons. If it
// removes one, it puts the best remaining one into the request.
func (h *Handler) keepFollowable(
	ctx context.Context, c dcs.Cluster, req *leaderChange, fit []handover.CandidateStatus, reasons map[string]string,
) []handover.CandidateStatus {
	if h.Doctor == nil || len(fit) == 0 {
		return fit
	}
	var names []string
	for _, p := range fit {
		names = append(names, p.Name)
	}
	why := h.Doctor.Unfollowable(ctx, c, names)
	kept := slices.DeleteFunc(slices.Clone(fit), func(p handover.CandidateStatus) bool {
		if why[p.Name] != "" {
			reasons[p.Name] = why[p.Name]
		}
		return why[p.Name] != ""
	})
	if len(kept) > 0 && len(kept) < len(fit) {
		req.candidate = slices.MaxFunc(kept, func(a, b handover.CandidateStatus) int {
			return cmp.Or(cmp.Compare(a.Answer.Tags.FailoverPriority, b.Answer.Tags.FailoverPriority),
				cmp.Compare(a.Answer.Position.LSN, b.Answer.Position.LSN))
		}).Name
	}
	return kept
}
