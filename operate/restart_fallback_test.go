package operate

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
)

// clusterWithFindings has the leader n1, which has a pending restart, and accepts each request.
func clusterWithFindings(t *testing.T, findings []finding.Finding) *Cluster {
	encoded, err := json.Marshal(findings)
	if err != nil {
		t.Fatal(err)
	}
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/pending_restart" {
			fmt.Fprint(w, saysPending)
		} else {
			fmt.Fprintf(w, `{"state":"running","role":"primary","tanist_findings":%s}`, encoded)
		}
	}))
	t.Cleanup(member.Close)
	store := memory.New(memory.Options{}).Backend()
	t.Cleanup(func() { store.Close() })
	key := fmt.Sprintf(`{"api_url":"%s/patroni","state":"running","tanist":"0.8.0"}`, member.URL)
	_, err = store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{
		{Key: "/service/demo/leader", Value: []byte("n1")}, {Key: "/service/demo/members/n1", Value: []byte(key)},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return New(store, Options{}).Cluster("demo")
}

// The matrix has shown that in call/lost-hosts-by-hand/postgres-start-2/fails-before.
func TestRestartWithPreviousSettingsIsReported(t *testing.T) {
	fallback := []finding.Finding{finding.New(finding.ConfigNotApplied, "n1", inspection.FallbackPrefix)}
	for name, tc := range map[string]struct {
		findings              []finding.Finding
		pending, fails, warns bool
	}{
		"the settings are applied":       {pending: true},
		"it was meant to apply settings": {findings: fallback, pending: true, fails: true},
		"another restart":                {findings: fallback, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			warnings := ""
			o := RestartOptions{Pending: tc.pending, Progress: func(p Progress) {
				if p.Kind == Warning {
					warnings += p.Message
				}
			}}
			err := clusterWithFindings(t, tc.findings).Restart(t.Context(), o)
			if (err != nil) != tc.fails || tc.fails && !strings.Contains(err.Error(), inspection.FallbackPrefix) {
				t.Errorf("the error is %v", err)
			}
			if (warnings != "") != tc.warns || tc.warns && !strings.Contains(warnings, inspection.FallbackPrefix) {
				t.Errorf("the warnings are %q", warnings)
			}
		})
	}
}
