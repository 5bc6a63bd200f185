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

// takeEffect waits until the node decides by what the request has written to the store. A watch
// may tell it much later, and the client counts on the change as soon as it has the answer. If the
// node cannot read the store in time, takeEffect answers the request and returns false.
func (h *Handler) takeEffect(w http.ResponseWriter, r *http.Request) bool {
	err := h.refresh(r)
	if err == nil || errors.Is(err, ha.ErrStopped) { // a node that has stopped decides nothing
		return true
	}
	page(w, http.StatusServiceUnavailable,
		"the change is in the store, but this member has not read it yet ("+err.Error()+"): repeat the request")
	return false
}

// confirmConfig answers with the dynamic configuration raw, once it is in effect here.
func (h *Handler) confirmConfig(w http.ResponseWriter, r *http.Request, raw []byte) {
	if h.takeEffect(w, r) {
		rawJSON(w, http.StatusOK, raw)
	}
}
