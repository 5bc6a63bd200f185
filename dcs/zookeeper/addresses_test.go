package zookeeper_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

func TestFirstAddressOfNameHangs(t *testing.T) {
	servertest.SkipIfShort(t)
	sound := proxy(t, startLongSessionServer(t, servertest.ZooKeeperOptions{}))
	_, name := storetest.ListenBeside(t, "127.0.0.2", sound.Addr())
	b := open(t, zookeeper.Config{Hosts: []string{name}})
	b.SetResolver(storetest.NewNames("127.0.0.2", "127.0.0.1").Resolver())
	_, err := b.Read(within(t, 30*time.Second), folder)
	must(t, err)
	put(t, b, "leader", "a", session(t, b, time.Minute))
}
