package rest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestTargets(t *testing.T) {
	st := with(replica(), func(st *ha.Status) {
		st.Scope, st.StoreProblem = "demo", "the DCS is down"
		st.Cluster.Members = []dcs.Member{
			{Name: "a", Data: dcs.MemberData{APIURL: "https://[fd00::1]:8008/patroni", ConnURL: "postgres://a"}},
		}
		st.Cluster.Roster = []dcs.RosterEntry{{Name: "lost", APIURL: "http://b:8008/db/b/patroni"}}
	})
	w := send(handlerFor(t, st), http.MethodGet, "/targets", "")
	const want = `[{"targets":["[fd00::1]:8008"],"labels":{"__meta_tanist_name":"a","__meta_tanist_scope":"demo"}},` +
		`{"targets":["b:8008"],"labels":{"__meta_tanist_name":"lost","__meta_tanist_scope":"demo",` +
		`"__metrics_path__":"/db/b/metrics"}}]`
	got := strings.Join(strings.Fields(w.Body.String()), "")
	if w.Code != http.StatusOK || got != want || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("%d %v %s", w.Code, w.Header(), got)
	}
	st.Cluster = dcs.Cluster{}
	if w := send(handlerFor(t, st), http.MethodGet, "/targets", ""); w.Code != http.StatusServiceUnavailable {
		t.Errorf("Prometheus would drop all targets: %d %s", w.Code, w.Body)
	}
}
