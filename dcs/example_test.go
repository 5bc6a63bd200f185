package dcs_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// Two nodes race for the leader key. The loser gets a definite ErrConflict. The winner renews the
// key and then releases it.
func Example() {
	ctx := context.Background()
	store := memory.New(memory.Options{})
	a := dcs.NewClient(store.Backend(), dcs.Options{Scope: "main", Name: "a"})
	b := dcs.NewClient(store.Backend(), dcs.Options{Scope: "main", Name: "b"})

	replica := dcs.MemberData{State: dcs.StateRunning, Role: dcs.RoleReplica, Version: "4.1.4"}
	for _, c := range []*dcs.Client{a, b} {
		if _, err := c.KeepAlive(ctx, dcs.KeepAlive{TTL: 30 * time.Second, Member: replica}); err != nil {
			fmt.Println(err)
		}
	}

	race := dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}, Member: replica}
	held, err := a.Acquire(ctx, race)
	fmt.Println("a:", err, held.TTL)
	_, err = b.Acquire(ctx, race)
	fmt.Println("b has lost:", errors.Is(err, dcs.ErrConflict))
	fmt.Println(err)

	cluster, _ := b.Load(ctx)
	fmt.Println("leader:", cluster.Leader.Name, "members:", len(cluster.Members))

	status := &dcs.Status{Optime: 50331976}
	held, err = a.Renew(ctx, dcs.Renew{Leader: held.Leader, TTL: 30 * time.Second, Status: status})
	fmt.Println("renewed:", err)
	err = a.Release(ctx, dcs.Release{Leader: held.Leader, Member: replica})
	fmt.Println("released:", err)
	_, err = a.Renew(ctx, dcs.Renew{Leader: held.Leader, TTL: 30 * time.Second})
	fmt.Println("no longer the leader:", errors.Is(err, dcs.ErrConflict))

	// Output:
	// a: <nil> 30s
	// b has lost: true
	// acquire /service/main/leader: confirm: "/service/main/leader": condition does not hold
	// leader: a members: 2
	// renewed: <nil>
	// released: <nil>
	// no longer the leader: true
}

// A control plane follows the changes of leader.
func ExampleClient_Watch() {
	ctx := context.Background()
	store := memory.New(memory.Options{})
	leads := func(name string) {
		// as an agent does
		write := dcs.Write{Key: "/service/main/leader", Value: []byte(name)}
		_, err := store.Backend().Apply(ctx, dcs.Txn{Do: []dcs.Write{write}})
		if err != nil {
			fmt.Println(err)
		}
	}
	leads("a")
	for now, err := range dcs.NewClient(store.Backend(), dcs.Options{Scope: "main"}).Watch(ctx) {
		fmt.Println(now.Leaders, err)
		if now.LeaderName() == "b" {
			break
		}
		leads("b")
	}
	// Output:
	// [a] <nil>
	// [b] <nil>
}

// An invalid value does not make decoding fail: it counts as absent and is listed in Problems.
func ExampleDecode() {
	c := dcs.Decode("/service/main/", dcs.Snapshot{Entries: []dcs.Entry{
		{Key: "/service/main/history", Value: []byte(`garbage`), Version: 4, Created: 4},
		{
			Key:     "/service/main/members/a",
			Value:   []byte(`{"state":"running","timeline":"three"}`),
			Version: 6,
			Created: 5,
			Session: "9",
		},
		{Key: "/service/main/optime/leader", Value: []byte(`50331976`), Version: 7, Created: 7},
	}})
	fmt.Println(c.History == nil, c.Members[0].Data.State, c.Status.Optime)
	for _, p := range c.Problems {
		fmt.Println(p)
	}
	// Output:
	// true running 50331976
	// key "/service/main/history": its value is not a JSON array; it is ignored
	// key "/service/main/members/a": its field "timeline" cannot be understood and is ignored
}
