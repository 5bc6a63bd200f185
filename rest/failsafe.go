package rest

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
)

// getFailsafe uses the last view of the store, so that it works while the store is unreachable.
func (h *Handler) getFailsafe(w http.ResponseWriter, _ *http.Request) {
	members := h.status().Cluster.Failsafe
	if len(members) == 0 {
		writeErrorPage(w, http.StatusBadGateway, "failsafe mode is off")
		return
	}
	writeJSON(w, http.StatusOK, members)
}

// failsafeTimeout bounds the node's decision on a failsafe request. The leader waits no longer.
const failsafeTimeout = 2 * time.Second

// failsafeAccepted is the exact body that a leader treats as consent.
const failsafeAccepted = "Accepted"

// postFailsafe responds to a leader that asks to be accepted while the store is unreachable. The
// promise starts before the response is sent.
func (h *Handler) postFailsafe(w http.ResponseWriter, r *http.Request) {
	raw, ok := readJSONObject(w, r)
	if !ok {
		return
	}
	var ask ha.FailsafeAsk
	if err := json.Unmarshal(raw, &ask); err != nil || ask.Name == "" {
		writeErrorPage(w, http.StatusBadRequest, "the body does not name the requesting member")
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), failsafeTimeout)
	defer cancel()
	a, err := ha.Ask(ctx, h.Node, ha.Failsafe{Ask: ask})
	switch {
	case err != nil:
		writeText(w, http.StatusServiceUnavailable, "the node does not answer: "+err.Error())
	case a.Off:
		writeErrorPage(w, http.StatusBadGateway, "failsafe mode is off")
	case a.Promise <= 0:
		writeText(w, http.StatusInternalServerError, a.Refused)
	default:
		if s := a.Observed.SQL; s != nil {
			w.Header().Set("lsn", strconv.FormatUint(uint64(s.Position().LSN), 10))
		}
		w.Header().Set(restapi.PromiseHeader, strconv.FormatFloat(a.Promise.Seconds(), 'f', 3, 64))
		writeText(w, http.StatusOK, failsafeAccepted)
	}
}
