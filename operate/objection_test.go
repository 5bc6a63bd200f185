package operate_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// status is the body of GET /patroni. An edit that empties it makes the request fail.
type status map[string]any

func set(key string, value any) func(status) { return func(s status) { s[key] = value } }

func shiftTimeline(by float64) func(status) {
	return func(s status) { s["timeline"] = s["timeline"].(float64) + by }
}

func lagBy(bytes float64) func(status) {
	return func(s status) {
		xlog := s["xlog"].(map[string]any)
		for _, key := range []string{"received_location", "replayed_location"} {
			xlog[key] = xlog[key].(float64) - bytes
		}
	}
}

// pair is a cluster of the leader a and the standby b, whose answers to polls can be edited.
type pair struct {
	*testing.T
	nodes   *nodetest.Cluster
	cluster *operate.Cluster
	client  *restclient.Client
	edit    atomic.Pointer[func(status)]
}

func startPair(t *testing.T, handoverTimeout int) *pair {
	t.Helper()
	client, err := restclient.New(restclient.Options{})
	must(t, err)
	p := &pair{T: t, client: client}
	p.nodes, err = nodetest.StartCluster(t.Context(), nodetest.Options{
		Members: []string{"a", "b"}, REST: true,
		Config: fmt.Sprintf(`{"loop_wait":1,"check_timeline":true,"tanist":{"handover_timeout":%d}}`, handoverTimeout),
		Adjust: func(cfg *ha.Config) {
			if cfg.Peers = client; cfg.Name == "b" {
				cfg.APIURL = p.proxy(cfg.APIURL)
			}
		},
	})
	must(t, err)
	t.Cleanup(func() { must(t, p.nodes.Close()) })
	p.cluster = operate.New(p.nodes.Backend(), operate.Options{}).Cluster("main")
	return p
}

func (p *pair) proxy(apiURL string) string {
	target, err := url.Parse(strings.TrimSuffix(apiURL, "/patroni"))
	must(p.T, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy.ModifyResponse = func(r *http.Response) error {
		edit, s := p.edit.Load(), status{}
		if edit == nil || r.Request.URL.Path != "/patroni" {
			return nil
		}
		if err := errors.Join(json.NewDecoder(r.Body).Decode(&s), r.Body.Close()); err != nil {
			return err
		}
		if (*edit)(s); len(s) == 0 {
			return errors.New("no answer")
		}
		body, err := json.Marshal(s)
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		r.Header.Del("Content-Length")
		return err
	}
	server := httptest.NewServer(proxy)
	p.Cleanup(server.Close)
	return server.URL + "/patroni"
}

func (p *pair) await(member string, ok func(*ha.Status) bool) *ha.Status {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), time.Minute)
	defer cancel()
	st, err := p.nodes.Node(member).Wait(ctx, ok)
	must(p.T, err)
	return st
}

// switchBack makes a the leader again, and waits until it has published its position.
func (p *pair) switchBack() {
	p.Helper()
	must(p.T, p.cluster.Switchover(p.Context(), operate.HandoverOptions{Candidate: "a"}))
	_, err := p.nodes.WaitForLeader(p.Context(), "a")
	must(p.T, err)
	p.await("a", func(st *ha.Status) bool { return st.Cluster.Failover == nil && st.Cluster.Status.Leader == "a" })
}

// byLeader writes the request to the store, so that nobody else judges it.
func (p *pair) byLeader() (refusal string) {
	before := p.nodes.Node("a").Status().Cluster.Version
	must(p.T, p.nodes.Client().PutFailover(p.Context(), 0, dcs.Failover{Leader: "a", Candidate: "b"}))
	keys, err := p.cluster.Keys(p.Context())
	must(p.T, err)
	st := p.await("a", func(st *ha.Status) bool {
		return st.Cluster.Version > before && st.Cluster.Version >= keys.Version && st.Cluster.Failover == nil
	})
	if st.Cluster.LeaderName() != "a" {
		p.switchBack()
		return ""
	}
	for _, e := range slices.Backward(p.nodes.Node("a").Explain().Events) {
		if e.ClearsRequest {
			return e.Sentence
		}
	}
	return "no reason was recorded"
}

// byREST asks b, which does not lead.
func (p *pair) byREST() operate.Objection {
	op := p.client.Operator(p.nodes.Node("b").Status().Cluster.Member("b").Data.APIURL)
	_, err := op.Switchover(p.Context(), restclient.HandoverRequest{Leader: "a", Candidate: "b"})
	if no, ok := errors.AsType[*restclient.Refusal](err); ok && no.Code == http.StatusPreconditionFailed {
		return operate.Objection{Kind: operate.ObjectionKind(no.Kinds["b"]), Text: no.Members["b"]}
	}
	must(p.T, err)
	p.switchBack()
	return operate.Objection{}
}

func (p *pair) byLibrary() operate.Objection {
	err := p.cluster.Switchover(p.Context(), operate.HandoverOptions{Candidate: "b"})
	if no, ok := errors.AsType[*operate.Refusal](err); ok && no.Kind == operate.NoCandidate {
		return no.Objections["b"]
	}
	must(p.T, err)
	p.switchBack()
	return operate.Objection{}
}

func (p *pair) byDryRun() operate.Objection {
	plan, err := p.cluster.PlanSwitchover(p.Context(), operate.HandoverOptions{Candidate: "b"})
	must(p.T, err)
	if plan.Refusal == nil {
		return plan.Standbys[0].Objection
	}
	return plan.Refusal.Objections["b"]
}

func (p *pair) byDoctor() (refusal string) {
	d, err := p.cluster.Doctor(p.Context())
	must(p.T, err)
	if slices.Contains(d.Candidates, "b") {
		return ""
	}
	isOther := func(f finding.Finding) bool { return f.Kind != finding.NoCandidate }
	return fmt.Sprint(slices.DeleteFunc(d.Findings, isOther))
}

// One table of candidates gets the same answer from the leader, REST, a dry run and doctor.
//
//evidence:c7 may-skip
func TestAllAgreeOnCandidates(t *testing.T) {
	tier.NeedAll(t)
	p := startPair(t, 1)
	for _, tc := range []struct {
		name string
		edit func(status)
		kind operate.ObjectionKind
		text string
	}{
		{"sound", nil, "", ""}, // it also leaves an older timeline for a later row
		{"nofailover", set("tags", status{"nofailover": true}), operate.Excluded, "is tagged as nofailover"},
		{"silent", func(s status) { clear(s) }, operate.Unreachable, "does not answer"},
		{"a primary", set("xlog", status{"location": 1 << 24}), operate.NotReady, "is not a standby"},
		{"no position", set("xlog", nil), operate.NotReady, "reports no WAL position"},
		{"stays starting", func(s status) { s["xlog"], s["state"] = nil, "starting" }, operate.NotReady, "is starting"},
		{"server hangs", set("tanist_age", 60), operate.NotReady, "has a server that does not respond"},
		{"shuts down", set("tanist_leaving", true), operate.NotReady, "is shutting down"},
		{"watchdog failed", set("watchdog_failed", true), operate.Unfit, "stays out of the election"},
		{"no store", set("tanist_no_store", true), operate.Unfit, "cannot reach the DCS"},
		{"foreign data", set("database_system_identifier", "8"), operate.OtherCluster, "of another cluster"},
		{"later timeline", shiftTimeline(1), operate.OtherTimeline, "is on timeline"},
		{"stays on an older timeline", shiftTimeline(-1), operate.OtherTimeline, "is on timeline"},
		{"lags", lagBy(2 << 20), operate.Lagging, "is 2097152 bytes behind"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if p.T = t; tc.edit != nil {
				p.edit.Store(&tc.edit)
				defer p.edit.Store(nil)
			}
			for who, says := range map[string]string{"doctor": p.byDoctor(), "the leader": p.byLeader()} {
				if (says == "") != (tc.text == "") || !strings.Contains(says, tc.text) {
					t.Errorf("%s says %q, want %q", who, says, tc.text)
				}
			}
			typed := map[string]operate.Objection{"dry run": p.byDryRun(), "REST": p.byREST(), "call": p.byLibrary()}
			for who, o := range typed {
				if o.Kind != tc.kind || !strings.Contains(o.Text, tc.text) {
					t.Errorf("%s: %+v, want %s, %q", who, o, tc.kind, tc.text)
				}
			}
		})
	}
}

// A member that does not lead reports why the leader has refused after the checks had passed.
func TestStandbyReportsTheLeadersRefusal(t *testing.T) {
	p := startPair(t, 1)
	op := p.client.Operator(p.nodes.Node("b").Status().Cluster.Member("b").Data.APIURL)
	for range 2 { // the second refusal has the same words as the first
		var polls atomic.Int32
		p.edit.Store(new(func(s status) { s["tanist_no_store"] = polls.Add(1) > 1 }))
		_, err := op.Switchover(t.Context(), restclient.HandoverRequest{Leader: "a", Candidate: "b"})
		if err == nil || !strings.Contains(err.Error(), "Switchover failed: ") ||
			!strings.Contains(err.Error(), "b cannot reach the DCS") {
			t.Fatal(err)
		}
	}
}

// A request is not refused for a candidate that is on its way to the leader's timeline.
func TestCandidateIsWaitedFor(t *testing.T) {
	p := startPair(t, 5)
	must(t, p.cluster.Switchover(t.Context(), operate.HandoverOptions{Candidate: "b"}))
	p.switchBack() // with no pause
	var polls atomic.Int32
	p.edit.Store(new(func(s status) {
		if polls.Add(1) <= 3 {
			shiftTimeline(-1)(s)
		}
	}))
	must(t, p.cluster.Failover(t.Context(), operate.HandoverOptions{Candidate: "b"}))
	if leader := overviewOf(t, p.cluster).Leader; leader != "b" || polls.Load() <= 3 {
		t.Errorf("%s leads after %d polls", leader, polls.Load())
	}
}
