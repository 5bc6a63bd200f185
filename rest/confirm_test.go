package rest

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// A change is confirmed only when the node has read the store after it.
func TestChangeTakesEffectFirst(t *testing.T) {
	for _, tc := range []struct {
		method, path, body string
		writes             bool
	}{
		{"PATCH", "/config", `{"ttl":20}`, true},
		{"PATCH", "/config", `{"ttl":30}`, false}, // as when a client repeats its request
		{"PUT", "/config", `{"ttl":20}`, true},
		{"DELETE", "/switchover", "", true},
	} {
		codes := map[error]int{nil: http.StatusOK, context.DeadlineExceeded: http.StatusServiceUnavailable}
		for fault, code := range codes {
			st := primary()
			st.Cluster.Failover = &dcs.Failover{Version: 1, Leader: "n1", ScheduledAt: new(now.Add(time.Second))}
			node, store := resttest.NewNode(now, st), resttest.NewStore(st.Cluster)
			written, read := false, false
			store.Written = func(dcs.Cluster) { written = true }
			node.OnSubmit = func(_ context.Context, c ha.Command) (ha.Answer, error) {
				read = c == ha.Refresh{} && written == tc.writes
				return ha.Answer{}, fault
			}
			if w := send(newHandler(t, testConfig(node, store)), tc.method, tc.path, tc.body); w.Code != code || !read {
				t.Errorf("%+v with fault %v: %d %s; read afterwards: %v", tc, fault, w.Code, w.Body, read)
			}
		}
	}
}

// A configuration that another client has written is shown only when the node has read it.
func TestConfigIsShownInEffect(t *testing.T) {
	st := primary()
	node, store := resttest.NewNode(now, st), resttest.NewStore(st.Cluster)
	reads := 0
	node.OnSubmit = func(context.Context, ha.Command) (ha.Answer, error) { reads++; return ha.Answer{}, nil }
	h := newHandler(t, testConfig(node, store))
	if send(h, "GET", "/config", ""); reads != 0 {
		t.Error("the node reads what it knows")
	}
	if err := store.PutConfig(t.Context(), st.Cluster.Config.Version, []byte(`{"ttl":20}`)); err != nil {
		t.Fatal(err)
	}
	if w := send(h, "GET", "/config", ""); reads != 1 || !contains(w.Body.String(), "20") {
		t.Errorf("%s after %d reads", w.Body, reads)
	}
}

// An agent that has ended in maintenance mode guards nothing when that mode ends.
//
//evidence:c18
func TestStoppedNodeConfirmsNoResume(t *testing.T) {
	for paused, code := range map[bool]int{false: http.StatusOK, true: http.StatusServiceUnavailable} {
		st := primary()
		st.Settings.Paused = paused
		node := resttest.NewNode(now, st)
		node.OnSubmit = func(context.Context, ha.Command) (ha.Answer, error) { return ha.Answer{}, ha.ErrStopped }
		h := newHandler(t, testConfig(node, resttest.NewStore(st.Cluster)))
		if w := send(h, "PATCH", "/config", `{"pause":null}`); w.Code != code {
			t.Errorf("paused %v: %d %s", paused, w.Code, w.Body)
		}
	}
}
