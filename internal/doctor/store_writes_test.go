package doctor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestStoreWithoutRoom fills a real etcd, which then still answers reads and renewals.
//
//evidence:wrong-setting
func TestStoreWithoutRoom(t *testing.T) {
	smallQuota := []string{"--quota-backend-bytes", "262144", "--backend-batch-limit", "1"}
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{Args: smallQuota})
	store, err := etcd3.New(etcd3.Config{Endpoints: servertest.EtcdEndpoints(servers)})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	client := dcs.NewClient(store, dcs.Options{Scope: "demo"})
	m, node, _ := newMember()
	node.status.Settings.RetryTimeout = time.Hour
	m.Load = client.Load
	m.TryWrite = func(ctx context.Context) error { return TryWrite(ctx, store, client.Prefix()) }

	if check := m.checkStore(t.Context(), node.Status()); check.Outcome != Passed {
		t.Errorf("with room: %+v", check)
	}
	if keys, err := store.Read(t.Context(), "/"); err != nil || len(keys.Entries) != 0 {
		t.Errorf("the check has written %+v, %v", keys.Entries, err)
	}
	for err == nil {
		_, err = store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{{Key: "/other", Value: make([]byte, 32<<10)}}})
	}
	if !errors.Is(err, dcs.ErrSettled) {
		t.Fatal(err)
	}
	got := m.checkStore(t.Context(), node.Status()).Findings
	if len(got) != 1 || got[0].Severity != finding.Critical || !strings.Contains(got[0].Message, "space exceeded") ||
		!strings.Contains(got[0].Remedy, "alarm disarm") {
		t.Fatalf("without room: %+v", got)
	}
	if left := withoutUnelectable([]string{"a", "b"}, got); len(left) != 1 || left[0] != "b" {
		t.Errorf("candidates: %v", left)
	}
}
