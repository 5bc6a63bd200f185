package etcd3_test

import (
	"math"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
)

func TestFirstAddressOfNameFails(t *testing.T) {
	for _, fault := range []string{"hangs", "is alone"} {
		t.Run(fault, func(t *testing.T) {
			l, name := storetest.ListenBeside(t, "127.0.0.2", new(scriptedServer).serve(t))
			if fault == "is alone" {
				alone := &scriptedServer{}
				alone.leaderless.Store(math.MaxInt32)
				alone.serveOn(t, l)
			}
			names := storetest.NewNames("127.0.0.2", "127.0.0.1")
			b := open(t, etcd3.Config{Endpoints: []string{name}, Resolver: names.Resolver()})
			if _, err := b.OpenSession(within(t, limit), time.Minute); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestAddressesOfNameChange(t *testing.T) {
	_, name := storetest.ListenBeside(t, "127.0.0.2", new(scriptedServer).serve(t))
	names := storetest.NewNames("127.0.0.3", "127.0.0.4")
	b := open(t, etcd3.Config{Endpoints: []string{name}, Resolver: names.Resolver()})
	if _, err := b.OpenSession(within(t, short), time.Minute); err == nil {
		t.Fatal("a session was opened where nothing listens")
	}
	names.Set("127.0.0.2", "127.0.0.1")
	if _, err := b.OpenSession(within(t, limit), time.Minute); err != nil {
		t.Fatal(err)
	}
}
