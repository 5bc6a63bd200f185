package rest

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/internal/output/redact"
	"github.com/tanist-ha/tanist/internal/server/upgrading"
)

// canUpgrade responds with 501 if this node has no such service.
func (h *Handler) canUpgrade(w http.ResponseWriter) bool {
	if h.Upgrade == nil {
		writeErrorPage(w, http.StatusNotImplemented, "this node does not upgrade PostgreSQL")
	}
	return h.Upgrade != nil
}

func (h *Handler) postUpgrade(w http.ResponseWriter, r *http.Request) {
	raw, ok := readJSONObject(w, r)
	if !ok || !h.canUpgrade(w) {
		return
	}
	var check upgrading.Check
	if err := json.Unmarshal(raw, &check); err != nil {
		writeErrorPage(w, http.StatusBadRequest, "the body is not valid for /upgrade: "+err.Error())
		return
	}
	h.writeUpgradeOutcome(w, r, h.Upgrade.Check(r.Context(), check))
}

func (h *Handler) getUpgrade(w http.ResponseWriter, r *http.Request) {
	if !h.canUpgrade(w) {
		return
	}
	q := query(r.URL.RawQuery)
	if token := q.get("catalog"); token != "" {
		h.sendCatalog(w, r, token)
		return
	}
	status := h.Upgrade.Status(r.Context())
	if major, err := strconv.Atoi(q.get("major")); err == nil {
		if err := h.Upgrade.CheckStartable(r.Context(), major); err != nil {
			status.Unstartable = redact.Text(err.Error())
		}
	}
	writeJSON(w, http.StatusOK, status)
}

// sendCatalog breaks the connection after a late failure, so that the client sees no end of file.
func (h *Handler) sendCatalog(w http.ResponseWriter, r *http.Request, token string) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	out := &longResponse{ResponseWriter: w}
	switch err := h.Upgrade.Send(r.Context(), token, out); {
	case err != nil && !out.hasBegun:
		writeText(w, http.StatusConflict, redact.Text(err.Error()))
	case err != nil:
		h.Logger.Warn("the new catalog could not be sent to a standby", "client", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler)
	}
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

func (h *Handler) deleteUpgrade(w http.ResponseWriter, r *http.Request) {
	switch q := query(r.URL.RawQuery); {
	case !h.canUpgrade(w):
	case q.get("former") != "":
		h.writeUpgradeOutcome(w, r, h.Upgrade.RemoveFormer(r.Context()))
	default:
		h.writeUpgradeOutcome(w, r, h.Upgrade.Discard(r.Context(), q.get("id")))
	}
}

func (h *Handler) writeUpgradeOutcome(w http.ResponseWriter, r *http.Request, err error) {
	w = &longResponse{ResponseWriter: w} // a deletion may have taken minutes
	if err != nil {
		writeText(w, http.StatusConflict, redact.Text(err.Error()))
		return
	}
	writeJSON(w, http.StatusOK, h.Upgrade.Status(r.Context()))
}
