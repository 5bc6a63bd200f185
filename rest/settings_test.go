package rest

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// The response shows the source of each value, and no secrets.
func TestSettings(t *testing.T) {
	st := with(primary(), func(st *ha.Status) {
		st.Cluster.Config = &dcs.Config{Version: 90, Raw: []byte(`{"postgresql":{
			"parameters":{"Work_Mem":"4MB","jit":false,"max_connections":50,"temp_buffers":"8MB"},
			"parameters_primary":{"geqo":"off"}}}`)}
		st.Settings.Postgres.Controlled = map[string]string{"max_connections": "50", "max_wal_senders": "10"}
		st.Settings.Postgres.Parameters = map[string]string{
			"work_mem": "4MB", "jit": "off", "temp_buffers": "9MB", "archive_command": "x --token=y",
		}
		st.Settings.Postgres.Roles = map[string]postgres.RoleSettings{
			"primary": {Parameters: map[string]string{"geqo": "off"}},
		}
	})
	cfg := testConfig(resttest.NewNode(now, st), resttest.NewStore(st.Cluster))
	if w := send(newHandler(t, cfg), "GET", "/settings", ""); w.Code != http.StatusNotImplemented {
		t.Errorf("a node that cannot tell answers %d", w.Code)
	}
	var parameters []postgres.Parameter
	for _, name := range []string{"work_mem", "jit", "max_connections", "max_wal_senders", "temp_buffers", "geqo"} {
		parameters = append(parameters,
			postgres.Parameter{Name: name, RunsFrom: postgres.FromSettings, WantedFrom: postgres.FromSettings})
	}
	parameters = append(parameters, postgres.Parameter{
		Name: "archive_command", Runs: "x --token=z", RunsFrom: postgres.FromAlterSystem,
		Wanted: "x --token=y", WantedFrom: postgres.FromSettings, Differs: true, Restart: true, FreeText: true,
	})
	var failed error
	cfg.Parameters = func(context.Context) ([]postgres.Parameter, error) { return parameters, failed }
	h := newHandler(t, cfg)
	want := []restapi.Setting{
		{Name: "work_mem", RunsFrom: "cluster", ConfiguredFrom: "cluster"},
		{Name: "jit", RunsFrom: "cluster", ConfiguredFrom: "cluster"},
		{Name: "max_connections", RunsFrom: "cluster", ConfiguredFrom: "cluster"},
		{Name: "max_wal_senders", RunsFrom: "default", ConfiguredFrom: "default"},
		{Name: "temp_buffers", RunsFrom: "member", ConfiguredFrom: "member"},
		{Name: "geqo", RunsFrom: "cluster", ConfiguredFrom: "cluster"},
		{
			Name:           "archive_command",
			Runs:           "(not shown)",
			RunsFrom:       "ALTER SYSTEM",
			Configured:     "(not shown)",
			ConfiguredFrom: "member",
			Differs:        true, PendingRestart: true,
		},
	}
	if diff := cmp.Diff(want, decode[[]restapi.Setting](t, send(h, "GET", "/settings", ""))); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	failed = errors.New("it is down")
	w := send(h, "GET", "/settings", "")
	if w.Code != http.StatusServiceUnavailable || !contains(w.Body.String(), "it is down") {
		t.Errorf("without a server: %d %s", w.Code, w.Body)
	}
}
