package rest

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/internal/statuspage"
)

const (
	// reportLifetime is how long all open pages share one report. The store is read, and each
	// member polled, at most once in that time.
	reportLifetime = 2 * time.Second
	// reportStoreTimeout bounds the read for a report. With absentTimeout for the poll, it must
	// stay below requestTimeout of page.js, or a lost store would look like a lost agent.
	reportStoreTimeout = 4 * time.Second
)

// sharedReport is the last report of the status page. Nothing is collected while no page is open.
type sharedReport struct {
	mu       sync.Mutex // held during a collection, which has its own timeouts
	snapshot statuspage.Snapshot
	report   statuspage.Report
	expires  time.Time
}

// getUI serves the status page and its data.
func (h *Handler) getUI(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	switch r.URL.Path {
	case "/ui", "/ui/":
		html, policy := statuspage.Page()
		header.Set("Content-Type", "text/html; charset=utf-8")
		header.Set("Content-Security-Policy", policy)
		header.Set("Referrer-Policy", "no-referrer")
		_, _ = io.WriteString(w, html) // a client that has gone needs no answer
	case "/ui/data":
		// Other pages wait for this report, so it must not end with this request.
		report := h.currentReport(context.WithoutCancel(r.Context()))
		report.Now = h.Node.Now()
		writeJSON(w, http.StatusOK, report)
	default:
		h.serveHealth(w, r) // as for any path without a route
	}
}

func (h *Handler) currentReport(ctx context.Context) statuspage.Report {
	shared := &h.pageReport
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if !h.Node.Now().Before(shared.expires) {
		shared.snapshot = h.takeSnapshot(ctx, shared.snapshot)
		shared.report = statuspage.ReportOf(shared.snapshot)
		shared.expires = h.Node.Now().Add(reportLifetime)
	}
	return shared.report
}

// takeSnapshot reads the store and polls the members. The node's own copy of the cluster would not
// do: it reads what no decision depends on only every few loops.
func (h *Handler) takeSnapshot(ctx context.Context, last statuspage.Snapshot) statuspage.Snapshot {
	loadCtx, cancel := context.WithTimeout(ctx, reportStoreTimeout)
	defer cancel()
	c, err := h.load(loadCtx)
	s := statuspage.Snapshot{At: h.Node.Now(), Self: h.status(), Cluster: c}
	s.ClusterAt = s.At
	if err != nil {
		s.StoreProblem, s.Cluster, s.ClusterAt = err.Error(), last.Cluster, last.ClusterAt
		if s.Self.ClusterAt.After(s.ClusterAt) {
			s.Cluster, s.ClusterAt = s.Self.Cluster, s.Self.ClusterAt
		}
	}
	s.Absent = slices.Clone(h.Node.Explain().Absent)
	for _, m := range s.Self.Cluster.Members { // the node may not have seen yet that one is gone
		if s.Cluster.Member(m.Name) == nil {
			s.Absent = append(s.Absent, ha.Absent{Name: m.Name, Since: s.At, Last: m.Data})
		}
	}
	asked := s.Cluster.Members
	if err != nil && len(asked) == 0 {
		for name, apiURL := range h.remembered() {
			asked = append(asked, dcs.Member{Name: name, Data: dcs.MemberData{APIURL: apiURL}})
		}
	}
	var polls sync.WaitGroup
	if err == nil && h.Doctor != nil {
		polls.Go(func() { s.Refusals = h.Doctor.RefusedWrites(loadCtx) })
	}
	polls.Go(func() { s.Absent = h.pollAbsent(ctx, s.Absent) })
	s.Answers = h.pollMembers(ctx, asked)
	polls.Wait()
	return s
}

func (h *Handler) pollMembers(ctx context.Context, members []dcs.Member) map[string]ha.PeerAnswer {
	ctx, cancel := context.WithTimeout(ctx, absentTimeout)
	defer cancel()
	answers := map[string]ha.PeerAnswer{}
	for _, a := range h.Peers.Poll(ctx, members) {
		answers[a.Name] = a
	}
	return answers
}
