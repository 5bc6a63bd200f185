package rest

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

// serveRestore serves all methods of /restore.
func (h *Handler) serveRestore(w http.ResponseWriter, r *http.Request) {
	if h.Restore == nil {
		writeErrorPage(w, http.StatusNotImplemented, "this node does not restore backups")
		return
	}
	ctx, q, status := r.Context(), query(r.URL.RawQuery), h.Restore.Status
	switch {
	case r.Method == http.MethodPost:
		if request, ok := readBody[restore.Request](w, r); ok {
			begun, err := h.Restore.Begin(ctx, request)
			writeOutcome(w, http.StatusAccepted, err, func() restore.Status { return begun })
		}
	case r.Method == http.MethodPut:
		if branch, ok := readBody[restore.Branch](w, r); ok {
			writeOutcome(w, http.StatusOK, h.Restore.Branch(ctx, q.get("id"), branch), status)
		}
	case r.Method == http.MethodDelete:
		writeOutcome(w, http.StatusOK, deleteDirectories(r, h.Restore), status)
	default:
		writeOutcome(w, http.StatusOK, nil, func() restore.Status {
			s := status()
			if q.get("inventory") != "" {
				s.Inventory = h.Restore.Inventory(ctx)
			}
			if q.get("replication") != "" {
				s.Replication = h.Restore.Replication(ctx)
			}
			return s
		})
	}
}

// serveUpgrade serves all methods of /upgrade.
func (h *Handler) serveUpgrade(w http.ResponseWriter, r *http.Request) {
	if h.Upgrade == nil {
		writeErrorPage(w, http.StatusNotImplemented, "this node does not upgrade PostgreSQL")
		return
	}
	ctx, q := r.Context(), query(r.URL.RawQuery)
	status := func() upgrade.Status {
		s := h.Upgrade.Status(ctx)
		if major, err := strconv.Atoi(q.get("major")); err == nil {
			if err := h.Upgrade.CheckStartable(ctx, major); err != nil {
				s.Unstartable = redact.Text(err.Error())
			}
		}
		return s
	}
	switch {
	case r.Method == http.MethodPost:
		if check, ok := readBody[upgrade.Check](w, r); ok {
			writeOutcome(w, http.StatusOK, h.Upgrade.Check(ctx, check), status)
		}
	case r.Method == http.MethodDelete:
		writeOutcome(w, http.StatusOK, deleteDirectories(r, h.Upgrade), status)
	case q.get("catalog") != "":
		h.sendCatalog(w, r, q.get("catalog"))
	default:
		writeOutcome(w, http.StatusOK, nil, status)
	}
}

// sendCatalog breaks the connection after a late failure, so that the client sees no end of file.
func (h *Handler) sendCatalog(w http.ResponseWriter, r *http.Request, token string) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	out := &longResponse{ResponseWriter: w}
	switch err := h.Upgrade.Send(r.Context(), token, out); {
	case err != nil && !out.hasBegun:
		writeText(out, http.StatusConflict, redact.Text(err.Error()))
	case err != nil:
		h.Logger.Warn("the new catalog could not be sent to a standby", "client", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler)
	}
}

// deleteDirectories carries out DELETE /restore or /upgrade.
func deleteDirectories(r *http.Request, service interface {
	Discard(ctx context.Context, id string) error
	RemoveFormer(ctx context.Context) error
}) error {
	q := query(r.URL.RawQuery)
	if q.get("former") != "" {
		return service.RemoveFormer(r.Context())
	}
	return service.Discard(r.Context(), q.get("id"))
}

// readBody decodes the JSON of a request, or responds with an error.
func readBody[Body any](w http.ResponseWriter, r *http.Request) (body Body, ok bool) {
	raw, ok := readJSONObject(w, r)
	if err := json.Unmarshal(raw, &body); ok && err != nil {
		writeErrorPage(w, http.StatusBadRequest, "the body is not valid for "+r.URL.Path+": "+err.Error())
		return body, false
	}
	return body, ok
}

// writeOutcome responds after work that may have taken minutes: with 409 and err, or else with code
// and the status.
func writeOutcome[Status any](w http.ResponseWriter, code int, err error, status func() Status) {
	if w = (&longResponse{ResponseWriter: w}); err != nil {
		writeText(w, http.StatusConflict, redact.Text(err.Error()))
		return
	}
	writeJSON(w, code, status())
}

// longResponse gives each write its own writeTimeout.
type longResponse struct {
	http.ResponseWriter
	hasBegun bool
}

func (w *longResponse) Write(p []byte) (int, error) {
	w.hasBegun = true
	// Without deadlines, as under some wrappers, a write that blocks ends with its connection.
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(writeTimeout))
	return w.ResponseWriter.Write(p)
}
