package etcd3_test

import (
	"reflect"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestLongHistoryIsSentOnce compares each read with that of a backend that has no copy.
func TestLongHistoryIsSentOnce(t *testing.T) {
	const size = 449_000 // 5,000 timelines
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{})
	endpoints := servertest.EtcdEndpoints(servers)
	fresh := func() dcs.Backend { return open(t, etcd3.Config{Endpoints: endpoints}) }
	b, proxies := openViaProxies(t, servers)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expectCopies := func(after string, copies int64) {
		t.Helper()
		want, err := fresh().Read(within(t, limit), "/c/")
		must(err)
		_, before := proxies[0].Bytes()
		for range 30 {
			got, err := b.Read(within(t, limit), "/c/")
			if must(err); !reflect.DeepEqual(got.Entries, want.Entries) || got.Version != want.Version {
				t.Fatalf("after %s: the read differs from what the store has", after)
			}
		}
		_, sent := proxies[0].Bytes()
		if sent -= before; sent/size != copies {
			t.Errorf("after %s: etcd sent %d bytes, want %d copies of the history", after, sent, copies)
		}
	}
	putHistory := func(letter string) { put(t, fresh(), "/c/history", strings.Repeat(letter, size), nil) }

	putHistory("a")
	expectCopies("the first write", 1)
	for _, key := range []string{"/c", "/c/", "/c/config", "/c/history\x00", "/c/history/x", "/c/leader", "/c0"} {
		put(t, b, key, "v", nil)
	}
	expectCopies("writes of other keys", 0)
	setNoSpaceAlarm(t, newEtcdClient(t, clientv3.Config{Endpoints: endpoints}), pb.AlarmRequest_ACTIVATE)
	expectCopies("the end of the quota", 0)

	servers[0].Kill()
	must(servers[0].Wipe())
	must(servers[0].Restart(within(t, limit)))
	putHistory("b")
	expectCopies("a wipe that reuses the revision", 1)
	putHistory("c")
	expectCopies("a change", 1)
	_, err := b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: "/c/history", Delete: true}}})
	must(err)
	expectCopies("its deletion", 0)
}
