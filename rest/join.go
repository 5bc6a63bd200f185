package rest

import "net/http"

func (h *Handler) postJoin(w http.ResponseWriter, r *http.Request) {
	if h.Join == nil {
		writeText(w, http.StatusNotImplemented, "this node does not support joining with a token")
		return
	}
	h.Join.ServeHTTP(w, r)
}
