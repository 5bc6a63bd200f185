package consul_test

import (
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestLayout checks that the names (without the leading slash), values and sessions of a cluster's
// keys match Patroni's, as Consul's own API shows them.
//
//evidence:keys
func TestLayout(t *testing.T) {
	s := sharedConsul(t)
	name := func(key string) string { return key[1:] }
	b := open(t, consul.Config{URL: "http://" + s.Address})
	dcstest.Layout(t, b, name, func(t testing.TB, folder string) map[string]dcstest.Stored {
		var pairs []servertest.ConsulKV
		path := "/v1/kv/" + name(folder) + "?recurse&consistent"
		if err := s.Do(within(t, limit), http.MethodGet, path, nil, &pairs); err != nil {
			t.Fatal(err)
		}
		all := map[string]dcstest.Stored{}
		for _, kv := range pairs {
			all[kv.Key] = dcstest.Stored{Value: string(kv.Value), Bound: kv.Session != ""}
		}
		return all
	})
}
