package rest

import (
	"context"
	"io"
	"net/http"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres"
)

// postWAL has this standby fetch the last WAL of its leader. The node takes the leader's address
// from the DCS, so a client cannot make it accept WAL from anywhere else.
func (h *Handler) postWAL(w http.ResponseWriter, r *http.Request) {
	offer, ok := readBody[restapi.WALOffer](w, r)
	if !ok {
		return
	}
	if offer.Leader == "" || offer.Timeline == 0 || offer.End == 0 || offer.Token == "" {
		writeErrorPage(w, http.StatusBadRequest, "an offer of WAL needs leader, timeline, end and token")
		return
	}
	end := postgres.Position{Timeline: postgres.Timeline(offer.Timeline), LSN: postgres.LSN(offer.End)}
	reply, err := ha.Ask(r.Context(), h.Node, ha.FetchWAL{Leader: offer.Leader, End: end, Token: offer.Token})
	switch w = (&longResponse{ResponseWriter: w}); {
	case err != nil:
		writeText(w, http.StatusServiceUnavailable, err.Error())
	case reply.Refused != "":
		writeText(w, http.StatusServiceUnavailable, redact.Text(reply.Refused))
	default:
		writeText(w, http.StatusOK, "replayed")
	}
}

// getWAL sends the WAL that this leader has offered. It breaks the connection after a late failure.
func (h *Handler) getWAL(w http.ResponseWriter, r *http.Request) {
	node, ok := h.Node.(interface {
		SendWAL(ctx context.Context, token string, from postgres.LSN, out io.Writer) error
	})
	if !ok {
		writeErrorPage(w, http.StatusNotImplemented, "this node does not send WAL")
		return
	}
	q := query(r.URL.RawQuery)
	from, ok := parseLSN(q.get("from"))
	if !ok {
		writeErrorPage(w, http.StatusBadRequest, "from is not a position such as 0/3000060")
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	out := &longResponse{ResponseWriter: w}
	switch err := node.SendWAL(r.Context(), q.get("token"), from, out); {
	case err != nil && !out.hasBegun:
		writeText(out, http.StatusConflict, redact.Text(err.Error()))
	case err != nil:
		h.Logger.Warn("the last WAL could not be sent to a standby", "client", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler)
	}
}
