package rest

import "net/http"

// postReload has the agent's configuration file read again.
func (h *Handler) postReload(w http.ResponseWriter, r *http.Request) {
	if h.Reload == nil {
		text(w, http.StatusNotImplemented, "the program of this node has no configuration file to reload")
		return
	}
	h.Logger.Info("configuration reload requested", "client", r.RemoteAddr)
	if err := h.Reload(); err != nil {
		text(w, http.StatusInternalServerError, err.Error())
		return
	}
	text(w, http.StatusAccepted, "reload scheduled")
}
