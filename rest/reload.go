package rest

import "net/http"

// postReload reloads the agent's configuration file.
func (h *Handler) postReload(w http.ResponseWriter, r *http.Request) {
	if h.Reload == nil {
		writeText(w, http.StatusNotImplemented, "the program of this node has no configuration file to reload")
		return
	}
	h.Logger.Info("configuration reload requested", "client", r.RemoteAddr)
	if err := h.Reload(); err != nil {
		writeText(w, http.StatusInternalServerError, err.Error())
		return
	}
	// The next command may judge by the tags or the pending restart in the member key. 202 promises
	// neither, so a problem is not an error here.
	h.pendingRestart(r.Context())
	h.awaitPublished(r.Context())
	writeText(w, http.StatusAccepted, "reload scheduled")
}
