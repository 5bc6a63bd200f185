package rest

import (
	"context"
	"net/http"
	"sync"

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
			"only is not one of replication, source, access, logins, names, hba and archive")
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

// writeReport bounds the checks that connect to PostgreSQL. A full report can take as long as its
// client waits, so surplus requests for one share their checks instead of waiting for a turn.
func (h *Handler) writeReport(w http.ResponseWriter, r *http.Request, request doctor.Request) {
	switch limit, isLimited := h.limits.doctor[request.Only]; {
	case !isLimited:
	case limit.tryAcquire():
		defer limit.release()
	case request.Only == doctor.Everything:
		writeJSON(w, http.StatusOK, h.limits.doctorRuns.join(request.OpenAPI, func() doctor.Report {
			return h.Doctor.Report(context.WithoutCancel(r.Context()), request)
		}))
		return
	case limit.acquire(r.Context()) == nil:
		defer limit.release()
	default:
		writeErrorPage(w, http.StatusServiceUnavailable, "other requests for /doctor are still running")
		return
	}
	writeJSON(w, http.StatusOK, h.Doctor.Report(r.Context(), request))
}

// doctorRuns are the full reports in progress that several requests wait for.
type doctorRuns struct {
	mu      sync.Mutex
	running map[bool]*doctorRun // by Request.OpenAPI, in which the requests can differ
}

type doctorRun struct {
	done   chan struct{} // closed when report is set
	report doctor.Report
}

// join returns the result of the report in progress, or else that of run.
func (s *doctorRuns) join(openAPI bool, run func() doctor.Report) doctor.Report {
	s.mu.Lock()
	if other := s.running[openAPI]; other != nil {
		s.mu.Unlock()
		<-other.done
		return other.report
	}
	own := &doctorRun{done: make(chan struct{})}
	s.running[openAPI] = own
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.running, openAPI)
		close(own.done)
	}()
	own.report = run()
	return own.report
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
