package embedetcd_test

import (
	"context"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// After an outage of the network new connections work at once, while the old ones stay silent until
// TCP sends again, or for good if an address has changed. The members must replace them.
func TestSilentConnectionsAreReplaced(t *testing.T) {
	servertest.SkipIfShort(t)
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		configs, err := embedetcd.Local(3, t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		writeAfterSilence(t, configs, nil)
	})
	t.Run("TLS", func(t *testing.T) {
		t.Parallel()
		configs, ca, files := tlsConfigs(t, 3)
		writeAfterSilence(t, configs, &etcd3.TLS{CAFile: ca.File, CertFile: files.Cert, KeyFile: files.Key})
	})
}

func writeAfterSilence(t *testing.T, configs []embedetcd.Config, clientTLS *etcd3.TLS) {
	proxies := behindProxies(t, configs)
	var backends []*etcd3.Backend
	for _, s := range startAll(t, configs) {
		b := open(t, etcd3.Config{Endpoints: s.Endpoints(), TLS: clientTLS})
		put(t, b, "/k", "before")
		backends = append(backends, b)
	}
	for _, proxy := range proxies {
		proxy.DropRepliesOfOpen()
	}
	ctx := within(t, testTimeout)
	write := func(b *etcd3.Backend) error {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_, err := b.Apply(attempt, dcs.Txn{Do: []dcs.Write{{Key: "/k", Value: []byte("after")}}})
		return err
	}
	for i, b := range backends {
		for tick := time.Tick(100 * time.Millisecond); ; <-tick {
			err := write(b)
			if err == nil {
				break
			}
			if ctx.Err() != nil {
				t.Fatalf("%s takes no writes: %v", configs[i].Name, err)
			}
		}
	}
}
