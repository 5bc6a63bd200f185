package rest

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/restjson"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// lateNode has missed a change of shared_buffers. It finds the change when it reads the store, and
// its observations show it only after it was applied.
func lateNode() *resttest.Node {
	st := with(replica(), func(st *ha.Status) { st.Observed.Postmaster = &postgres.Postmaster{PID: 7} })
	node, hasRead := resttest.NewNode(now, st), false
	node.OnSubmit = func(_ context.Context, c ha.Command) (ha.Answer, error) {
		switch c.(type) {
		case ha.Refresh:
			hasRead = true
			node.Publish(with(st, func(st *ha.Status) { st.Unapplied = "it is applying its settings" }))
			go func(applied ha.Status) {
				synctest.Wait()
				node.Publish(applied)
			}(st)
		case ha.Look:
			if hasRead && node.Status().Unapplied == "" {
				st.Observed.PendingRestart = map[string][2]string{"shared_buffers": {"16MB", "32MB"}}
			}
		case ha.Restart:
			if len(st.Observed.PendingRestart) == 0 {
				return ha.Answer{Refused: "restart conditions are not satisfied"}, nil
			}
		}
		return ha.Answer{Observed: st.Observed}, nil
	}
	return node
}

func TestRestartIsJudgedByTheLatestSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := resttest.NewStore(replica().Cluster)
		w := send(newHandler(t, testConfig(lateNode(), store)), "GET", "/pending_restart", "")
		if p := decode[restjson.PendingRestart](t, w); !p.Confirmed || p.Changes["shared_buffers"].NewValue != "32MB" {
			t.Errorf("GET: %s", w.Body)
		}
		w = send(newHandler(t, testConfig(lateNode(), store)), "POST", "/restart", `{"restart_pending":true}`)
		if w.Code != http.StatusOK {
			t.Errorf("POST: %d %s", w.Code, w.Body)
		}
	})
}

// What a member does not know, it does not confirm.
func TestPendingRestartIsUnconfirmed(t *testing.T) {
	for problem, edit := range map[string]func(*ha.Status){
		"it has not read the DCS: no route": func(st *ha.Status) { st.StoreProblem = "no route" },
		"not applied":                       func(st *ha.Status) { st.Unapplied = "not applied" },
		"its server does not answer":        func(st *ha.Status) { st.Observed.SQL = nil },
		"not read the settings":             func(st *ha.Status) { st.Observed.PendingUnknown = true },
		"changes of archive_mode": func(st *ha.Status) {
			st.Observed.LeftOut = []string{"changes of archive_mode " + inspection.PostponedPhrase}
		},
		"its server is starting": func(st *ha.Status) {
			st.Observed, st.Task = postgres.Observation{}, string(postgres.TaskStart)
		},
		"": func(st *ha.Status) { st.Observed, st.Task = postgres.Observation{}, string(postgres.TaskClone) },
	} {
		synctest.Test(t, func(t *testing.T) {
			st := replica()
			st.Observed.Postmaster = &postgres.Postmaster{PID: 7}
			edit(&st)
			node := resttest.NewNode(now, st)
			node.OnSubmit = func(_ context.Context, c ha.Command) (ha.Answer, error) {
				if c == (ha.Refresh{}) && st.StoreProblem != "" {
					return ha.Answer{}, errors.New("too late")
				}
				return ha.Answer{Observed: st.Observed, Refused: "restart conditions are not satisfied"}, nil
			}
			h := newHandler(t, testConfig(node, resttest.NewStore(st.Cluster)))
			p := decode[restjson.PendingRestart](t, send(h, "GET", "/pending_restart", ""))
			if p.Confirmed != (problem == "") || !contains(p.Problem, problem) {
				t.Errorf("%q: %+v", problem, p)
			}
			if w := send(h, "POST", "/restart", `{"restart_pending":true}`); !contains(w.Body.String(), problem) {
				t.Errorf("%q is not in the refusal %q", problem, w.Body)
			}
		})
	}
}
