package rest

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
)

const (
	// observeTimeout bounds how long GET /patroni waits for a fresh observation. After that it
	// returns the last one with its age.
	observeTimeout = 500 * time.Millisecond
	// waitLSNTimeout bounds the long poll of ?wait_lsn. The client then repeats the request.
	waitLSNTimeout = time.Second
)

// getPatroni answers the poll of an election.
func (h *Handler) getPatroni(w http.ResponseWriter, r *http.Request) {
	var command ha.CommandFor[ha.LookReply] = ha.Look{}
	timeout := observeTimeout
	if query(r.URL.RawQuery).get("check_stream") != "" {
		command = ha.CheckStream{}
	}
	if requested := query(r.URL.RawQuery).get("wait_lsn"); requested != "" {
		lsn, ok := parseLSN(requested)
		if !ok {
			writeErrorPage(w, http.StatusBadRequest, "wait_lsn is not a position such as 0/3000060")
			return
		}
		command, timeout = ha.Await{LSN: lsn}, waitLSNTimeout
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	answer, err := ha.Ask(ctx, h.Node, command)
	st := h.status() // read after the reply, since the new observation may be published by now
	obs, at := st.Observed, st.ObservedAt
	if err == nil && answer.ObservedAt.After(at) {
		obs, at = answer.Observed, answer.ObservedAt
	}
	v := h.currentHealth()
	if v.st != st {
		v = newHealth(st)
	}
	doc := h.statusDocument(v, obs)
	if !at.IsZero() {
		doc.TanistAge = max(h.Node.Now().Sub(at), 0).Seconds()
	}
	w.Header().Set(restapi.StartHeader, st.StartID)
	writeJSON(w, http.StatusOK, doc)
}

// parseLSN reads a position as PostgreSQL prints it, or in bytes.
func parseLSN(s string) (postgres.LSN, bool) {
	if lsn, err := postgres.ParseLSN(s); err == nil {
		return lsn, true
	}
	n, err := strconv.ParseUint(s, 10, 64)
	return postgres.LSN(n), err == nil
}

// getExplain reports why the node does what it does.
func (h *Handler) getExplain(w http.ResponseWriter, r *http.Request) {
	e := h.Node.Explain()
	if query(r.URL.RawQuery).get("absent") != "" {
		e.Absent = h.pollAbsent(r.Context(), e.Absent)
	}
	writeJSON(w, http.StatusOK, e)
}

// getEvents lists the last changed decisions.
func (h *Handler) getEvents(w http.ResponseWriter, _ *http.Request) {
	events := h.Node.Explain().Events
	if events == nil {
		events = []ha.HistoryItem{}
	}
	writeJSON(w, http.StatusOK, events)
}
