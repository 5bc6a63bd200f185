package rest

import (
	"errors"
	"net/http"

	"github.com/tanist-ha/tanist/ha"
)

// refresh waits until the node has read the store.
func (h *Handler) refresh(r *http.Request) error {
	ctx, cancel := h.storeContext(r.Context())
	defer cancel()
	_, err := h.Node.Submit(ctx, ha.Refresh{})
	return err
}

// awaitInEffect waits until the node acts on what the request has written to the store. A watch may
// deliver it much later, and the client relies on the change as soon as it has the response. If the
// node cannot read the store in time, it sends an error response and returns false.
func (h *Handler) awaitInEffect(w http.ResponseWriter, r *http.Request) bool {
	err := h.refresh(r)
	// A node that has stopped decides nothing. In maintenance mode its server is unguarded.
	if err == nil || errors.Is(err, ha.ErrStopped) && !h.status().Settings.Paused {
		return true
	}
	writeErrorPage(w, http.StatusServiceUnavailable,
		"the change is in the store, but not yet in effect on this member ("+err.Error()+"): repeat the request")
	return false
}

// confirmConfig responds with the dynamic configuration raw, once it is in effect on this node.
func (h *Handler) confirmConfig(w http.ResponseWriter, r *http.Request, raw []byte) {
	if h.awaitInEffect(w, r) {
		writeRawJSON(w, http.StatusOK, raw)
	}
}
