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
	if query(r.URL.RawQuery).get("check_stream") != "" {
		command = ha.CheckStream{}
	}
	if requested := query(r.URL.RawQuery).get("wait_lsn"); requested != "" {
		lsn, ok := parseLSN(requested)
		if !ok {
			writeErrorPage(w, http.StatusBadRequest, "wait_lsn is not a position such as 0/3000060")
			return
		}
		command = ha.Await{LSN: lsn}
	}
	answer, err := h.observe(r.Context(), command)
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

// observe asks the node for an observation. Long polls have a limit of their own, so that they do
// not delay an election. One beyond it gets the present position, as from Patroni, and asks again.
func (h *Handler) observe(ctx context.Context, command ha.CommandFor[ha.LookReply]) (ha.LookReply, error) {
	if _, isLongPoll := command.(ha.Await); isLongPoll {
		if !h.limits.awaits.tryAcquire() {
			return h.observe(ctx, ha.Look{})
		}
		defer h.limits.awaits.release()
		ctx, cancel := context.WithTimeout(ctx, waitLSNTimeout)
		defer cancel()
		return ha.Ask(ctx, h.Node, command)
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if err := h.limits.observations.acquire(ctx); err != nil {
		return ha.LookReply{}, err
	}
	defer h.limits.observations.release()
	return ha.Ask(ctx, h.Node, command)
}

// parseLSN reads a position as PostgreSQL prints it, or in bytes.
func parseLSN(s string) (postgres.LSN, bool) {
	if lsn, err := postgres.ParseLSN(s); err == nil {
		return lsn, true
	}
	n, err := strconv.ParseUint(s, 10, 64)
	return postgres.LSN(n), err == nil
}

// getExplain reports why the node does what it does. Beyond the limit of polls, absent members
// are listed without an answer.
func (h *Handler) getExplain(w http.ResponseWriter, r *http.Request) {
	e := h.Node.Explain()
	if query(r.URL.RawQuery).get("absent") != "" && h.limits.memberPolls.tryAcquire() {
		e.Absent = h.pollAbsent(r.Context(), e.Absent)
		h.limits.memberPolls.release()
	}
	reply := struct {
		ha.Explanation
		Members map[string]string `json:"members,omitempty"`
	}{Explanation: e}
	if query(r.URL.RawQuery).get("members") != "" {
		if reply.Members = withMembers(restapi.Route{}, h.status()).Members; len(reply.Members) == 0 {
			reply.Members = h.remembered()
		}
	}
	writeJSON(w, http.StatusOK, reply)
}

// getEvents lists the last changed decisions.
func (h *Handler) getEvents(w http.ResponseWriter, _ *http.Request) {
	events := h.Node.Explain().Events
	if events == nil {
		events = []ha.HistoryItem{}
	}
	writeJSON(w, http.StatusOK, events)
}
