package nodetest_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func TestTakenNameIsTyped(t *testing.T) {
	for _, name := range []string{"a", "A"} { // the second has the replication slot of a
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, nodetest.Options{Members: []string{"a"}})
			store, host := dcs.NewClient(c.Backend(), dcs.Options{Scope: "main", Name: name}), c.Host("twin")
			defer func() { must(t, store.Close(t.Context())) }()
			twin, err := ha.NewNode(ha.Config{
				Name: name, Scope: "main", APIURL: "http://twin:8008/patroni", Parse: ha.Always(ha.DefaultSettings()),
				Clock: nodetest.Clock{}, Store: store, Postgres: host.Postgres(), Peers: host.Peers(),
				Fence: ha.Unfenced{},
			})
			must(t, err)
			err = twin.Run(withinMinutes(t))
			if !errors.Is(err, ha.ErrNameTaken) || errors.Is(err, ha.ErrOtherCluster) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// slowPeers takes a moment for each poll, as a network does.
type slowPeers struct{ ha.Peers }

func (p slowPeers) Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer {
	time.Sleep(time.Millisecond)
	return p.Peers.Poll(ctx, members)
}

func TestLoserOfTwoSwitchoversGetsAConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nodetest.Options{Adjust: func(cfg *ha.Config) { cfg.Peers = slowPeers{cfg.Peers} }})
		candidates, errs := []string{"b", "c"}, make([]error, 2)
		var both sync.WaitGroup
		for i, candidate := range candidates {
			both.Go(func() {
				errs[i] = c.Operate().Switchover(t.Context(), operate.HandoverOptions{Candidate: candidate})
			})
		}
		both.Wait()
		leader := waitForLeader(t, c, candidates...)
		for i, err := range errs {
			refusal, _ := errors.AsType[*operate.Refusal](err)
			isConflict := refusal != nil && refusal.Kind == operate.Conflict
			if won := candidates[i] == leader; won && err != nil || !won && !isConflict {
				t.Errorf("%s leads, and the switchover to %s returns %#v", leader, candidates[i], err)
			}
		}
	})
}

// lateDialer calls before ahead of its first connection.
type lateDialer struct{ before func() }

func (d *lateDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	d.before()
	return new(net.Dialer).DialContext(ctx, network, address)
}

// The other switchover ends between this call's read of the DCS and its request.
func TestSwitchoverFromAFormerLeaderGetsAConflict(t *testing.T) {
	c := startCluster(t, nodetest.Options{REST: true})
	client, err := restclient.New(restclient.Options{Dialer: &lateDialer{sync.OnceFunc(func() {
		if err := c.Operate().Switchover(t.Context(), operate.HandoverOptions{Candidate: "b"}); err != nil {
			t.Error(err)
		}
	})}})
	must(t, err)
	late := operate.New(c.Backend(), operate.Options{Client: client}).Cluster("main")
	err = late.Switchover(t.Context(), operate.HandoverOptions{Candidate: "c"})
	if refusal, _ := errors.AsType[*operate.Refusal](err); refusal == nil || refusal.Kind != operate.Conflict {
		t.Errorf("%#v", err)
	}
}
