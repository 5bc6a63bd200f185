package rest

import (
	"net/http"

	"github.com/tanist-ha/tanist/internal/doctor"
)

// getDoctor makes this member's checks. It is guarded because it logs in to the other members, and
// shows access rules and paths.
func (h *Handler) getDoctor(w http.ResponseWriter, r *http.Request) {
	q := query(r.URL.RawQuery)
	only, file := doctor.Selection(q.get("only")), q.get("file")
	switch {
	case h.Doctor == nil:
		writeErrorPage(w, http.StatusNotImplemented, "this node does not support these checks")
	case !only.Valid():
		writeErrorPage(w, http.StatusBadRequest,
			"only is not one of replication, source, access, logins, names and archive")
	case file != "" && !doctor.IsArchivedFile(file):
		writeErrorPage(w, http.StatusBadRequest, "file is not the name of a WAL file")
	default:
		access := h.policy.Load().access
		request := doctor.Request{
			Only: only, File: file, OpenAPI: access.isOpen(r), HasMonitor: access.MonitorUsername != "",
		}
		h.writeReport(w, r, request)
	}
}

// writeReport makes the checks when it is the request's turn, if they connect to PostgreSQL.
func (h *Handler) writeReport(w http.ResponseWriter, r *http.Request, request doctor.Request) {
	if limit, ok := h.limits.doctor[request.Only]; ok {
		if err := limit.acquire(r.Context()); err != nil {
			writeErrorPage(w, http.StatusServiceUnavailable, "other requests for /doctor are still running")
			return
		}
		defer limit.release()
	}
	writeJSON(w, http.StatusOK, h.Doctor.Report(r.Context(), request))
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
