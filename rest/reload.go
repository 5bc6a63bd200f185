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
	writeText(w, http.StatusAccepted, "reload scheduled")
}
