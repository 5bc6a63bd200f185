package zookeeper_test

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

func TestMain(m *testing.M) {
	// The library's Close waits up to a second for a reply, which is longer than goleak waits.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("github.com/go-zookeeper/zk.(*Conn).Close.func1"))
}

// limit ends a test that hangs; no test measures with it.
const limit = 3 * time.Minute

// short is the deadline of requests that are meant to run into it.
const short = 1500 * time.Millisecond

// folder is that of most tests.
const folder = "/service/main/"

// Steps that the tests of all stores take.
var (
	within              = storetest.Within
	session             = storetest.Session
	withPreparedSession = storetest.PrepareSession
	wantReadError       = storetest.WantUnreadable
	wantError           = storetest.WantError
	awaitWatchEnd       = storetest.AwaitEnd
)

// open returns a backend. Its folder defaults to the tests' own.
func open(t testing.TB, cfg zookeeper.Config) *zookeeper.Backend {
	t.Helper()
	if cfg.Folder == "" {
		cfg.Folder = folder
	}
	b, err := zookeeper.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return b
}

// startLongSessionServer starts a server that grants sessions of a minute, which outlive a stall of
// the machine.
func startLongSessionServer(t testing.TB, o servertest.ZooKeeperOptions) *servertest.ZooKeeper {
	t.Helper()
	o.Config = append(o.Config, "maxSessionTimeout=60000")
	return servertest.StartZooKeeper(t, o)[0]
}

func proxy(t testing.TB, s *servertest.ZooKeeper) *faultproxy.Proxy {
	t.Helper()
	return servertest.Proxy(t, s.Addr)
}

// put writes a key of the tests' folder.
func put(t testing.TB, b dcs.Backend, key, value string, x dcs.Session) dcs.Version {
	t.Helper()
	return storetest.Put(t, b, folder+key, value, x)
}

// putTxn returns a transaction that writes a key of the tests' folder.
func putTxn(key, value string, x dcs.Session) dcs.Txn {
	return dcs.Txn{Do: []dcs.Write{{Key: folder + key, Value: []byte(value), Session: x}}}
}

// deleteTxn returns a transaction that deletes a key of the tests' folder.
func deleteTxn(key string) dcs.Txn {
	return dcs.Txn{Do: []dcs.Write{{Key: folder + key, Delete: true}}}
}

// ifLeader returns a transaction that only checks that x holds the leader key.
func ifLeader(x dcs.Session) dcs.Txn {
	return dcs.Txn{If: []dcs.Cond{{Key: folder + "leader", Session: x.ID()}}}
}

// get reads a key of the tests' folder. It returns nil if the key is absent.
func get(t testing.TB, b dcs.Backend, key string) *dcs.Entry {
	t.Helper()
	return storetest.Get(t, b, folder+key)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
