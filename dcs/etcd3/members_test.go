package etcd3_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestMemberReplaced: a dead member is removed and replaced by an empty one at another address. A
// client configured with only the dead member continues, discovers the new one, and is served when
// that one is needed for a majority. The store id stays the same, and the leader's confirmations
// keep succeeding.
//
//evidence:dcs-member
func TestMemberReplaced(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a look at etcd's members")
	}
	t.Parallel()
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{Members: 3})
	b := open(t, etcd3.Config{Endpoints: servertest.EtcdEndpoints(servers)[:1], FollowMembers: true})
	leader := open(t, etcd3.Config{Endpoints: servertest.EtcdEndpoints(servers)})
	x := session(t, leader, 1000*time.Second)
	tx := dcs.Txn{If: []dcs.Cond{{Key: "/leader", Created: put(t, leader, "/leader", "a", x), Session: x.ID()}}}
	before, err := b.Read(within(t, limit), "/")
	if err != nil {
		t.Fatal(err)
	}
	awaitDiscovery(t, b, servers[1].Endpoint)
	awaitDiscovery(t, b, servers[2].Endpoint)

	admin := newEtcdClient(t, clientv3.Config{Endpoints: servertest.EtcdEndpoints(servers)[1:]})
	list, err := admin.MemberList(within(t, limit))
	if err != nil {
		t.Fatal(err)
	}
	servers[0].Kill()
	for _, m := range list.Members {
		if slices.Contains(m.ClientURLs, servers[0].Endpoint) {
			changeMembership(t, rpctypes.ErrMemberNotFound, func(ctx context.Context) error {
				_, err := admin.MemberRemove(ctx, m.ID)
				return err
			})
		}
	}
	mustConfirm(t, x, tx)
	fresh := servertest.JoinEtcd(t, servers[1:], func(peer string) error {
		changeMembership(t, rpctypes.ErrPeerURLExist, func(ctx context.Context) error {
			_, err := admin.MemberAdd(ctx, []string{peer})
			return err
		})
		return nil
	})
	mustConfirm(t, x, tx)
	awaitDiscovery(t, b, fresh.Endpoint)

	servers[1].Kill() // the newcomer and one of the old are the majority
	mustConfirm(t, x, tx)
	put(t, b, "/k", "v", nil)
	after, err := b.Read(within(t, limit), "/")
	if err != nil || after.StoreID != before.StoreID || after.Version <= before.Version {
		t.Errorf("store %q at %d, then %q at %d, %v", before.StoreID, before.Version, after.StoreID, after.Version, err)
	}
}

// changeMembership retries change while etcd is unhealthy or does not respond: members must have
// been connected for 5 s. The error errAlreadyDone counts as success.
func changeMembership(t *testing.T, errAlreadyDone error, change func(context.Context) error) {
	t.Helper()
	ctx := within(t, 2*limit)
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for {
		bounded, cancel := context.WithTimeout(ctx, limit/6)
		err := change(bounded)
		cancel()
		switch {
		case err == nil, errors.Is(err, errAlreadyDone):
			return
		case ctx.Err() != nil:
			t.Fatal(err)
		}
		<-again.C
	}
}

// awaitDiscovery keeps short sessions alive until the backend knows endpoint. That refreshes the
// member list every 20 s.
func awaitDiscovery(t *testing.T, b *etcd3.Backend, endpoint string) {
	t.Helper()
	ctx := within(t, 2*limit)
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for x := session(t, b, 2*time.Second); ; {
		if _, err := x.KeepAlive(ctx); errors.Is(err, dcs.ErrSessionLost) {
			x = session(t, b, 2*time.Second)
		}
		bounded, cancel := context.WithTimeout(ctx, time.Second) // some are gone, and do not answer
		_, reported, err := b.AskLegacy(bounded, "/")
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(reported, func(a etcd3.LegacyAnswer) bool { return a.Endpoint == endpoint }) {
			return
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			t.Fatalf("%s was not learned of: %+v", endpoint, reported)
		}
	}
}
