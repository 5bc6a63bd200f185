package rest

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// The token replaces the password, and none of the other checks.
func TestJoinAccess(t *testing.T) {
	for name, c := range map[string]struct {
		access  Access
		isPlain bool
		want    int
	}{
		"a password":     {Access{Username: "u", Password: "p"}, false, http.StatusTeapot},
		"plain HTTP":     {Access{}, true, http.StatusForbidden},
		"listed":         {Access{Allowlist: []string{"192.0.2.0/24"}}, false, http.StatusTeapot},
		"not listed":     {Access{Allowlist: []string{"10.0.0.0/8"}}, false, http.StatusForbidden},
		"only members":   {Access{AllowlistIncludeMembers: true}, false, http.StatusForbidden},
		"no certificate": {Access{Verify: VerifyOptional}, false, http.StatusForbidden},
	} {
		cfg := testConfig(resttest.NewNode(now, ha.Status{}), resttest.NewStore(primary().Cluster))
		cfg.Access = c.access
		cfg.Join = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/join", nil) // from 192.0.2.1
		if !c.isPlain {
			r.TLS = &tls.ConnectionState{}
		}
		if newHandler(t, cfg).ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
}
