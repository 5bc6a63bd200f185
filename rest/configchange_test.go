package rest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/rest/resttest"
)

func TestChangesThatMembersWouldNotApply(t *testing.T) {
	half := strings.Repeat("x", 600_000)
	for _, c := range []struct {
		method, body string
		want         int
	}{
		{"PATCH", `{"other":"` + half + `"}`, http.StatusRequestEntityTooLarge},
		{"PUT", `{"other":"` + half + half + `"}`, http.StatusRequestEntityTooLarge},
		{"PATCH", `{"synchronous_mode_strict":"ture"}`, http.StatusBadRequest},
		{"PATCH", `{"synchronous_mode":"qourum"}`, http.StatusBadRequest},
		{"PATCH", `{"postgresql":{"pg_hba":"local all all trust"}}`, http.StatusBadRequest},
		{"PUT", `{"maximum_lag_on_failover":"1MB"}`, http.StatusBadRequest},
		{"PATCH", `{"pause":true}`, http.StatusOK}, // beside an older mistake
	} {
		st := primary()
		st.Cluster.Config = &dcs.Config{Version: 1, Raw: []byte(`{"check_timeline":"maybe","note":"` + half + `"}`)}
		cfg := testConfig(resttest.NewNode(now, st), resttest.NewStore(st.Cluster))
		cfg.Patch = nil // the real one
		if w := send(newHandler(t, cfg), c.method, "/config", c.body); w.Code != c.want {
			t.Errorf("%s %.50s: %d %.100q", c.method, c.body, w.Code, w.Body)
		}
	}
}
