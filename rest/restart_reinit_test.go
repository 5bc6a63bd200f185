package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// Patroni's tools print and test these codes and texts. The node's command must match the body.
func TestRestartAndReinitialize(t *testing.T) {
	later := time.Date(2027, 1, 1, 0, 0, 0, 0, time.FixedZone("", 9*3600))
	scheduled := func(st *ha.Status) { st.ScheduledRestart = &ha.ScheduledRestart{} }
	paused := func(st *ha.Status) { st.Settings.Paused = true }
	for name, tc := range map[string]struct {
		method, target, body string
		edit                 func(*ha.Status)
		refused              string
		want                 ha.Command // nil: the node is not asked
		code                 int
		text                 string
	}{
		"restart":             {"POST", "/restart", "", nil, "", ha.Restart{}, 200, "restarted successfully"},
		"restart, empty body": {"POST", "/restart", "{}", nil, "", ha.Restart{}, 200, "restarted successfully"},
		"restart, if": {
			"POST", "/restart",
			`{"role":"replica","restart_pending":false,"postgres_version":"17.6","timeout":"5min"}`, nil, "",
			ha.Restart{If: ha.RestartIf{Role: dcs.RoleReplica, Below: 170006, Pending: true}, Timeout: 5 * time.Minute},
			200, "restarted successfully",
		},
		"restart refused": {
			"POST", "/restart", "", nil, "restart conditions are not satisfied", ha.Restart{}, 503,
			"restart conditions are not satisfied",
		},
		"restart later": {
			"POST", "/restart", `{"schedule":"2027-01-01T00:00:00+09:00"}`, nil, "", ha.Restart{At: later}, 202,
			"Restart scheduled",
		},
		"restart later, twice": {
			"POST", "/restart", `{"schedule":"2027-01-01T00:00:00+09:00"}`, scheduled,
			"Another restart is already scheduled", ha.Restart{At: later}, 409,
			"Another restart is already scheduled",
		},
		"restart later, paused": {
			"POST", "/restart", `{"schedule":"2027-01-01T00:00:00+09:00"}`, paused, "", nil, 500,
			"Can't schedule restart in the paused state",
		},
		"restart without zone": {
			"POST", "/restart", `{"schedule":"2027-01-01T00:00:00"}`, nil, "", nil, 400,
			"Timezone information is mandatory for the scheduled restart",
		},
		"restart in the past": {
			"POST", "/restart", `{"schedule":"2020-01-01T00:00:00Z"}`, nil, "", nil, 422,
			"Cannot schedule restart in the past",
		},
		"restart, unknown": {
			"POST", "/restart", `{"rolle":"replica"}`, nil, "", nil, 400,
			"Unknown filter for the scheduled restart: rolle",
		},
		"restart, wrong role": {
			"POST", "/restart", `{"role":"boss"}`, nil, "", nil, 400,
			"PostgreSQL role should be either primary, standby_leader, or replica",
		},
		"restart, wrong version": {
			"POST", "/restart", `{"postgres_version":"17"}`, nil, "", nil, 400,
			"Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: 17",
		},
		"restart, wrong timeout": {
			"POST", "/restart", `{"timeout":0}`, nil, "", nil, 400,
			"Timeout should be a positive number of seconds",
		},
		"flush": {"DELETE", "/restart", "", nil, "", ha.CancelRestart{}, 200, "scheduled restart deleted"},
		"flush nothing": {
			"DELETE", "/restart", "", nil, "no restart is scheduled", ha.CancelRestart{}, 404,
			"no restart is scheduled",
		},
		"reinitialize": {"POST", "/reinitialize", "", nil, "", ha.Reinitialize{}, 200, "reinitialize started"},
		"reinitialize, forced": {
			"POST", "/reinitialize", `{"force":true,"from_leader":"on"}`, nil, "",
			ha.Reinitialize{Force: true, FromLeader: true}, 200, "reinitialize started",
		},
		"reinitialize the leader": {
			"POST", "/reinitialize", `{"force":false}`, nil, "I am the leader, can not reinitialize",
			ha.Reinitialize{}, 503, "I am the leader, can not reinitialize",
		},
		"a body that is no object": {"POST", "/reinitialize", `[]`, nil, "", nil, 400, ""},
	} {
		t.Run(name, func(t *testing.T) {
			st := primary()
			if tc.edit != nil {
				tc.edit(&st)
			}
			var asked ha.Command
			node := resttest.NewNode(now, st)
			node.OnSubmit = func(_ context.Context, c ha.Command) (ha.Answer, error) {
				asked = c
				return ha.Answer{Refused: tc.refused}, nil
			}
			w := send(newHandler(t, testConfig(node, resttest.NewStore(st.Cluster))), tc.method, tc.target, tc.body)
			if w.Code != tc.code || tc.text != "" && w.Body.String() != tc.text {
				t.Errorf("%d %q, want %d %q", w.Code, w.Body, tc.code, tc.text)
			}
			if diff := cmp.Diff(tc.want, asked); diff != "" {
				t.Errorf("the node was asked for, want -, got +:\n%s", diff)
			}
		})
	}
}

func TestCommandsToStoppedNode(t *testing.T) {
	node := resttest.NewNode(now, primary())
	node.OnSubmit = func(context.Context, ha.Command) (ha.Answer, error) {
		return ha.Answer{}, errors.New("the node has ended")
	}
	h := newHandler(t, testConfig(node, resttest.NewStore(primary().Cluster)))
	for _, request := range [][2]string{{"POST", "/restart"}, {"DELETE", "/restart"}, {"POST", "/reinitialize"}} {
		if w := send(h, request[0], request[1], ""); w.Code != http.StatusServiceUnavailable {
			t.Errorf("%v: %d %q", request, w.Code, w.Body)
		}
	}
}

// A server may take longer to restart than a request may take to be read.
func TestRestartOutlastsTheTimeoutsOfItsConnection(t *testing.T) {
	for timeout := 100 * time.Millisecond; timeout < testTimeout; timeout *= 4 {
		if restartOutlasts(t, timeout) {
			return
		}
	}
	t.Error("the request never reached the node in time")
}

// restartOutlasts reports false if the request did not reach the node within timeout, as on a busy
// machine.
func restartOutlasts(t *testing.T, timeout time.Duration) bool {
	var inTime atomic.Bool
	began := time.Now()
	node := resttest.NewNode(now, primary())
	node.OnSubmit = func(ctx context.Context, c ha.Command) (ha.Answer, error) {
		if _, ok := c.(ha.Restart); !ok {
			return ha.Answer{}, nil
		}
		inTime.Store(time.Since(began) < timeout)
		restarted := time.NewTimer(5 * timeout)
		defer restarted.Stop()
		select {
		case <-restarted.C:
			return ha.Answer{}, nil
		case <-ctx.Done():
			return ha.Answer{}, context.Cause(ctx)
		}
	}
	s := httptest.NewUnstartedServer(newHandler(t, testConfig(node, resttest.NewStore(primary().Cluster))))
	s.Config.ReadTimeout, s.Config.WriteTimeout = timeout, timeout
	s.Start()
	defer s.Close()
	resp, err := s.Client().Post(s.URL+"/restart", "application/json", strings.NewReader(`{"role":"primary"}`))
	if err == nil {
		defer resp.Body.Close()
	}
	if !inTime.Load() {
		return false
	}
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK || err != nil {
		t.Errorf("%s %s %v", resp.Status, body, err)
	}
	return true
}

func TestStatusShowsScheduledRestartAndProgress(t *testing.T) {
	h := handlerFor(t, with(replica(), func(st *ha.Status) {
		st.Task, st.Progress = "clone", "1.2 of 5.0 GB"
		st.Member.ScheduledRestart = json.RawMessage(
			`{"schedule":"2027-01-01T00:00:00+09:00","postmaster_start_time":"x"}`)
	}))
	got := decode[map[string]any](t, send(h, "GET", "/patroni", ""))
	want := map[string]any{
		"scheduled_restart": map[string]any{"schedule": "2027-01-01T00:00:00+09:00"}, "tanist_task": "clone",
		"tanist_progress": "1.2 of 5.0 GB",
	}
	for k, v := range want {
		if diff := cmp.Diff(v, got[k]); diff != "" {
			t.Errorf("%s: want -, got +:\n%s", k, diff)
		}
	}
}
