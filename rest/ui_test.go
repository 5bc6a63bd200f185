package rest

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/internal/statuspage"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// countedPeers counts the requests to members.
type countedPeers struct {
	resttest.Peers
	requests atomic.Int64
}

func (p *countedPeers) Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer {
	p.requests.Add(int64(len(members)))
	return p.Peers.Poll(ctx, members)
}

func TestOpenPagesShareOneReport(t *testing.T) {
	const seconds = 60
	for _, pages := range []int{0, 1, 20} {
		node, store, peers := resttest.NewNode(now, primary()), resttest.NewStore(primary().Cluster), &countedPeers{}
		var reads atomic.Int64
		store.Fail = func(string) error { reads.Add(1); return nil }
		cfg := testConfig(node, store)
		cfg.Peers = peers
		h := newHandler(t, cfg)
		for range seconds {
			var requests sync.WaitGroup
			for range pages {
				requests.Go(func() {
					if w := send(h, "GET", "/ui/data", ""); w.Code != http.StatusOK {
						t.Errorf("status %d", w.Code)
					}
				})
			}
			requests.Wait()
			node.Advance(time.Second)
		}
		want := int64(min(pages, 1)) * seconds / 2
		if reads.Load() != want || peers.requests.Load() != 3*want {
			t.Errorf("%d pages for %d s: %d reads of the store and %d polls, want %d and %d",
				pages, seconds, reads.Load(), peers.requests.Load(), want, 3*want)
		}
	}
}

func TestPageWithoutStore(t *testing.T) {
	own := finding.New("disk-full", "n1", "the disk is full")
	node := resttest.NewNode(now, with(primary(), func(st *ha.Status) { st.Findings = []finding.Finding{own} }))
	store := resttest.NewStore(primary().Cluster)
	h := newHandler(t, testConfig(node, store))
	node.Advance(time.Minute)
	send(h, "GET", "/ui/data", "")

	store.Fail = func(string) error { return errors.New("no route to the store") }
	node.Advance(time.Hour)
	r := decode[statuspage.Report](t, send(h, "GET", "/ui/data", ""))
	if r.StoreProblem != "no route to the store" || !r.StoreAt.Equal(now.Add(time.Minute)) {
		t.Errorf("the store: %q, read at %v; want the error, and the time of the last read", r.StoreProblem, r.StoreAt)
	}
	if r.Verdict.Level != statuspage.Critical || len(r.Members) != 3 {
		t.Errorf("verdict %+v and %d members; want a critical one, and those last read", r.Verdict, len(r.Members))
	}
	if len(r.Cards) == 0 || r.Cards[0].Causes[0] != own {
		t.Errorf("findings %v; want the one that the agent could not publish", r.Cards)
	}
}

// The page needs no password, so it must not show a secret that a member key or the configuration
// holds.
func TestPageShowsNoSecrets(t *testing.T) {
	st := primary()
	st.Cluster.Members[1].Data.ConnURL = "postgres://user:hidden@10.0.0.2:5432/postgres"
	st.Cluster.Members[1].Data.APIURL = "http://user:hidden@10.0.0.2:8008/patroni"
	st.Cluster.Config.Raw = []byte(`{"postgresql":{"parameters":{"archive_command":"send --key hidden"}}}`)
	body := send(handlerFor(t, st), "GET", "/ui/data", "").Body.String()
	if contains(body, "hidden") || !contains(body, "10.0.0.2:5432") {
		t.Errorf("want the address and no secret: %s", body)
	}
}

func TestPageHeaders(t *testing.T) {
	cfg := testConfig(resttest.NewNode(now, primary()), resttest.NewStore(primary().Cluster))
	cfg.HTTPHeaders = map[string]string{"Content-Security-Policy": "default-src *"}
	h := newHandler(t, cfg)
	for _, path := range []string{"/ui", "/ui/"} {
		w := send(h, "GET", path, "")
		policy := strings.Join(w.Header().Values("Content-Security-Policy"), ",")
		if w.Code != http.StatusOK || !strings.HasPrefix(policy, "default-src 'none'") || contains(policy, "unsafe") {
			t.Errorf("%s: status %d, policy %s", path, w.Code, policy)
		}
	}
	if w := send(h, "GET", "/ui/primary", ""); w.Code != http.StatusOK || !contains(w.Body.String(), `"role"`) {
		t.Errorf("a health check below /ui: %d %s", w.Code, w.Body)
	}
}
