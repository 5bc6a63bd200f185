package embedetcd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// A recovery writes keys, which etcd refuses during its alarm NOSPACE.
//
//tier:norace
func TestRecoveryOfAFullDatabase(t *testing.T) {
	if testing.Short() {
		t.Skip("fills the databases of three members")
	}
	for name, keys := range map[string]int{"old versions": 1, "live keys": 100} {
		t.Run(name, func(t *testing.T) {
			if keys > 1 {
				tier.NeedAll(t)
			}
			configs, err := embedetcd.Local(3, t.TempDir(), nil)
			if err != nil {
				t.Fatal(err)
			}
			for i := range configs {
				configs[i].QuotaBytes = 16 << 20
			}
			servers := startAll(t, configs)
			store := open(t, etcd3.Config{Endpoints: servers[0].Endpoints()})
			put(t, store, "/service/a/tanist", `{"timeline":3}`)
			for n, ctx := 0, within(t, testTimeout); !strings.Contains(fmt.Sprint(err), "space"); n++ {
				write := dcs.Write{Key: fmt.Sprint("/large", n%keys), Value: make([]byte, 512<<10)}
				if _, err = store.Apply(ctx, dcs.Txn{Do: []dcs.Write{write}}); ctx.Err() != nil {
					t.Fatalf("the quota is not in force: %v", err)
				}
			}
			stop(t, servers[1])
			stop(t, servers[2])
			decideRecovery(t, servers[0])
			if keys > 1 {
				configs[0].QuotaBytes *= 2
			}
			store = open(t, etcd3.Config{Endpoints: startOne(t, configs[0]).Endpoints()})
			put(t, store, "/after", "1")
			if got := get(t, store, "/service/a/tanist"); len(got) <= len(`{"timeline":3}`) {
				t.Errorf("the reservation %s was not raised", got)
			}
		})
	}
}
