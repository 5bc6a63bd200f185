package rest

import (
	"encoding/json"
	"net/http"

	"github.com/tanist-ha/tanist/postgres"
)

// postWarm loads pages that the leader has in its cache, before it hands over to this member.
func (h *Handler) postWarm(w http.ResponseWriter, r *http.Request) {
	raw, ok := readJSONObject(w, r)
	if !ok {
		return
	}
	if h.Warm == nil {
		writeErrorPage(w, http.StatusNotImplemented, "this node does not warm its cache")
		return
	}
	var pages postgres.CachedPages
	if err := json.Unmarshal(raw, &pages); err != nil {
		writeErrorPage(w, http.StatusBadRequest, "the body is not a list of pages: "+err.Error())
		return
	}
	warmed, err := h.Warm(r.Context(), pages)
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	writeJSON(w, http.StatusOK, warmed)
}
