package kubetest_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// Other tests prove that the least rights suffice. That needs a server that refuses the rest.
func TestMemberHasOnlyItsRights(t *testing.T) {
	server := kubetest.Shared(t)
	ns := server.Namespace(t, kubetest.Endpoints)
	pod, err := ns.CreatePod(t.Context(), "demo-0", nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := ns.Token(t.Context(), pod)
	if err != nil {
		t.Fatal(err)
	}
	expect := func(c kubetest.Client, method, path string, want int) {
		t.Helper()
		if err := c.Do(t.Context(), method, path, nil, nil); kubetest.Status(err) != want || want == 0 && err != nil {
			t.Errorf("%s %s: %v, want status %d", method, path, err, want)
		}
	}
	expect(ns.Member, http.MethodGet, ns.Path(kubetest.Endpoints, ""), 0)
	expect(server.Client(t, token), http.MethodGet, ns.Path(kubetest.Pods, pod.Name), 0)
	expect(server.Client(t, "wrong"), http.MethodGet, ns.Path(kubetest.Pods, pod.Name), http.StatusUnauthorized)
	expect(ns.Member, http.MethodGet, ns.Path(kubetest.ConfigMaps, ""), http.StatusForbidden)
	expect(ns.Member, http.MethodDelete, ns.Path(kubetest.Endpoints, "demo"), http.StatusForbidden)
	if err := ns.Grant(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	expect(ns.Member, http.MethodGet, ns.Path(kubetest.Endpoints, ""), http.StatusForbidden)
}
