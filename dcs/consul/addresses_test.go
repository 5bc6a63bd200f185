package consul_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

func TestFirstAddressOfNameFails(t *testing.T) {
	servertest.SkipIfShort(t)
	for _, fault := range []string{"hangs", "is alone"} {
		t.Run(fault, func(t *testing.T) {
			l, name := storetest.ListenBeside(t, "127.0.0.2", proxy(t, sharedConsul(t)).Addr())
			if fault == "is alone" {
				refuse := func(w http.ResponseWriter, _ *http.Request) {
					http.Error(w, "No cluster leader", http.StatusInternalServerError)
				}
				alone := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(refuse)}}
				alone.Start()
				t.Cleanup(alone.Close)
			}
			b := open(t, consul.Config{URL: "http://" + name})
			b.SetResolver(storetest.NewNames("127.0.0.2", "127.0.0.1").Resolver())
			if _, err := b.Read(within(t, 15*time.Second), "/addresses/"); err != nil {
				t.Fatal(err)
			}
		})
	}
}
