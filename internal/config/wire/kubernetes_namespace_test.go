package wire

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tanist-ha/tanist/dcs/kubernetes"
)

func TestTopLevelNamespaceMovesNoCluster(t *testing.T) {
	for _, c := range []struct {
		name, member, pod string
		code              int    // of the list in "default"
		object            string // in that list
		want              string // empty: an error
	}{
		{"a member in a pod of default", "a", "default", 503, "", "default"},
		{"a member in a pod of shop, beside a namesake", "a", "shop", 200, "demo-tanist", "shop"},
		{"a tool in a pod of shop", "", "shop", 503, "", "shop"},
		{"a tool in a pod of default", "", "default", 200, "other", "shop"},
		{"an existing cluster", "a", "", 200, "demo-tanist", "default"},
		{"a namesake that runs Patroni", "", "", 200, "demo-config", "shop"},
		{"no rights in default", "", "", 403, "", "shop"},
		{"no answer", "a", "", 503, "", ""},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/api/v1/namespaces/default/configmaps" || r.FormValue("labelSelector") != "s=demo,a=b" {
				t.Errorf("%s: the request is %s", c.name, r.URL)
			}
			w.WriteHeader(c.code)
			fmt.Fprintf(w, `{"items": [{"metadata": {"name": %q}}]}`, c.object)
		}))
		got, err := chooseNamespace(kubernetes.Config{
			Client: server.Client(), URL: server.URL, Namespace: "shop", Name: c.member,
			Scope: "demo", ScopeLabel: "s", Labels: map[string]string{"a": "b"},
		}, c.pod)
		if server.Close(); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}
