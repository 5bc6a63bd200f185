package kubeconfig

import (
	"net/http"
	"net/url"
	"testing"

	"k8s.io/client-go/rest"
)

func TestOnlyTheFileSelectsAProxy(t *testing.T) {
	for _, cfg := range []*rest.Config{{}, {Proxy: http.ProxyURL(&url.URL{Host: "127.0.0.1:3128"})}} {
		client, err := newClient(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := client.Transport.(*http.Transport).Proxy != nil, cfg.Proxy != nil; got != want {
			t.Errorf("may use a proxy: %t, want %t", got, want)
		}
	}
}
