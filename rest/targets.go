package rest

import (
	"net/http"
	"net/url"
	"strings"
)

// targetGroup is an element of the response that Prometheus's HTTP service discovery expects.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// getTargets answers from the last read of the DCS, so that monitoring works during an outage.
func (h *Handler) getTargets(w http.ResponseWriter, _ *http.Request) {
	st := h.status()
	var groups []targetGroup
	for _, m := range st.Cluster.AllMembers() {
		api, err := url.Parse(m.APIURL)
		if err != nil || api.Host == "" {
			continue // it cannot be scraped
		}
		// The metrics have the labels scope and name, which Prometheus would rename in a conflict.
		labels := map[string]string{"__meta_tanist_scope": st.Scope, "__meta_tanist_name": m.Name}
		if mount := strings.TrimSuffix(strings.TrimSuffix(api.Path, "/"), "/patroni"); mount != "" {
			labels["__metrics_path__"] = mount + "/metrics"
		}
		groups = append(groups, targetGroup{[]string{api.Host}, labels})
	}
	if len(groups) == 0 { // Prometheus keeps its targets after an error, but not after an empty list
		writeErrorPage(w, http.StatusServiceUnavailable, "this agent has not read any member from the DCS yet")
		return
	}
	writeJSON(w, http.StatusOK, groups)
}
