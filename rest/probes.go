package rest

import (
	"net/http"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
)

// serveLiveness reports whether the agent's loop runs.
func (h *Handler) serveLiveness(w http.ResponseWriter, r *http.Request) {
	st, now := h.status(), h.Node.Now()
	limit := 2 * st.Settings.TTL
	if st.Role == dcs.RolePrimary && st.State == dcs.StateRunning {
		limit = st.Settings.TTL
	}
	next := st.NextLoop
	if next.IsZero() {
		next = st.At
	}
	h.writeProbeResult(w, r, st.Settings.Paused || now.Before(next.Add(limit)))
}

// serveReadiness reports whether the node is the leader, or a standby with little lag.
func (h *Handler) serveReadiness(w http.ResponseWriter, r *http.Request) {
	p := probe{h.currentHealth(), h.Node.Now(), query(r.URL.RawQuery)}
	h.writeProbeResult(w, r, p.st.Leads(p.now) || p.isReady())
}

// writeProbeResult responds without a body. For GET it adds the start id, by which an agent
// recognizes its own response.
func (h *Handler) writeProbeResult(w http.ResponseWriter, r *http.Request, ok bool) {
	if r.Method != http.MethodGet {
		writeStatusLine(w, ok)
		return
	}
	w.Header().Set(restapi.StartHeader, h.status().StartID)
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func (p probe) isReady() bool {
	if !p.isFollowing() || p.replication != "streaming" {
		return false
	}
	if p.st.NoSession && p.isStoreFresh(p.now) {
		return false // it may read the store only: a rolling update would go on, and end without a leader
	}
	if !p.isStoreFresh(p.now) && p.st.Observed.SQL.LatestEnd == 0 {
		return false // the leader's position is unknown
	}
	limit := uint64(max(p.st.Settings.MaximumLagOnFailover, 0))
	if requested, ok := parseBytes(p.query.get("lag")); ok {
		limit = requested
	}
	lag, known := p.lag(p.query.get("mode") == "write")
	return !known || lag <= limit
}
