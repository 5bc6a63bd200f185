package operate

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// Responses to GET /pending_restart.
const (
	saysPending  = `{"confirmed":true,"pending_restart_reason":{"max_connections":{"old_value":"9","new_value":"8"}}}`
	saysNothing  = `{"confirmed":true}`
	saysUnknown  = `{"confirmed":false,"problem":"its server is starting"}`
	saysHealth   = `{"state":"running","role":"replica"}` // as Patroni and earlier releases do
	saysProxyErr = `Bad Gateway`
)

// clusterOfOne has the leader n1, which gives the answers in turn, and repeats the last.
func clusterOfOne(t *testing.T, keyIsPending bool, answers ...string) (_ *Cluster, requests func() []string) {
	var mu sync.Mutex
	var got []string
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, r.Method+" "+r.URL.Path)
		if r.URL.Path == "/pending_restart" {
			fmt.Fprint(w, answers[0])
			answers = answers[min(1, len(answers)-1):]
		}
	}))
	t.Cleanup(member.Close)
	store := memory.New(memory.Options{}).Backend()
	t.Cleanup(func() { store.Close() })
	key := fmt.Sprintf(`{"api_url":"%s/patroni","state":"running","pending_restart":%v}`, member.URL, keyIsPending)
	_, err := store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{
		{Key: "/service/demo/leader", Value: []byte("n1")}, {Key: "/service/demo/members/n1", Value: []byte(key)},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return New(store, Options{}).Cluster("demo"), func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(got)
	}
}

func TestPendingRestartsAreConfirmed(t *testing.T) {
	for name, tc := range map[string]struct {
		keyIsPending   bool
		answers        []string
		patient        bool
		restarts       bool
		warning, error string
	}{
		"the key is late":     {answers: []string{saysPending}, restarts: true},
		"the key is outdated": {keyIsPending: true, answers: []string{saysNothing}},
		"the member is slow":  {answers: []string{saysUnknown, saysPending}, patient: true, restarts: true},
		"it never confirms":   {answers: []string{saysUnknown}, warning: "is starting", error: "is not known"},
		"a proxy answers":     {answers: []string{saysProxyErr}, warning: "Bad Gateway", error: "is not known"},
		"it confirms late":    {answers: []string{saysUnknown, saysNothing}, warning: "is starting"},
		"it applies late": {
			answers: []string{saysUnknown, saysPending}, warning: "is starting", error: "pending for: max_connections",
		},
		"Patroni, pending":     {keyIsPending: true, answers: []string{saysHealth}, patient: true, restarts: true},
		"Patroni, not pending": {answers: []string{saysHealth}, warning: "It is skipped"},
	} {
		t.Run(name, func(t *testing.T) {
			c, requests := clusterOfOne(t, tc.keyIsPending, tc.answers...)
			warnings := ""
			o := RestartOptions{Pending: true, ApplyTimeout: askOnce, Progress: func(p Progress) {
				if p.Kind == Warning {
					warnings += p.Message
				}
			}}
			if tc.patient {
				o.ApplyTimeout = time.Hour
			}
			err := c.Restart(t.Context(), o)
			if _, ok := errors.AsType[*MembersError](err); ok != (tc.error != "") || ok != (err != nil) ||
				ok && !strings.Contains(err.Error(), tc.error) {
				t.Errorf("error %v, want %q", err, tc.error)
			}
			if (warnings == "") != (tc.warning == "") || !strings.Contains(warnings, tc.warning) {
				t.Errorf("warnings %q, want %q", warnings, tc.warning)
			}
			if got := requests(); slices.Contains(got, "POST /restart") != tc.restarts {
				t.Errorf("requests %v, want a restart: %v", got, tc.restarts)
			}
		})
	}
}

// The order of a rolling restart follows what the leader says, also without the option Pending.
func TestLoweredSettingIsSeenBeforeItsKey(t *testing.T) {
	c, _ := clusterOfOne(t, false, saysPending)
	notices := ""
	o := RestartOptions{Rolling: true, Progress: func(p Progress) { notices += p.Message }}
	_, err := c.PlanRestart(t.Context(), o)
	if err != nil || !strings.Contains(notices, "max_connections: lowered") {
		t.Errorf("%q, %v", notices, err)
	}
}

func TestScheduledRestartIsCancelledBeforeItsKey(t *testing.T) {
	c, requests := clusterOfOne(t, false, saysNothing)
	err := c.CancelRestart(t.Context(), MemberOptions{})
	if err != nil || !slices.Contains(requests(), "DELETE /restart") {
		t.Errorf("%v, %v", requests(), err)
	}
}
