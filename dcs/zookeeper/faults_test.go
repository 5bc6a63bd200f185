package zookeeper_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestLostReply: the request was applied but its reply was lost. The outcome is unknown, never a
// conflict.
//
//evidence:dcs-slow
func TestLostReply(t *testing.T) {
	servertest.SkipIfShort(t)
	s := startLongSessionServer(t, servertest.ZooKeeperOptions{})
	direct := open(t, zookeeper.Config{Hosts: []string{s.Addr}})
	p := proxy(t, s)
	b := open(t, zookeeper.Config{Hosts: []string{p.Addr()}})
	x := session(t, b, time.Minute)
	put(t, b, "members/a", "1", x)
	hints, err := direct.Watch(within(t, limit), folder)
	if err != nil {
		t.Fatal(err)
	}

	onWrite(p, func() { p.Set(faultproxy.DropReplies) })
	_, err = b.Apply(within(t, short), dcs.Txn{
		If: []dcs.Cond{{Key: folder + "leader", Absent: true}},
		Do: []dcs.Write{{Key: folder + "leader", Value: []byte("a"), Session: x}},
	})
	wantError(t, err, dcs.ErrUnknown, "")
	if h := <-hints; h.Key != "" && h.Key != folder+"leader" {
		t.Fatalf("hint of %+v", h)
	}
	if e := get(t, direct, "leader"); e == nil || e.Session != x.ID() {
		t.Fatalf("the write did not go through: %+v", e)
	}
	_, err = b.Read(within(t, short), folder)
	wantError(t, err, dcs.ErrUnavailable, "")

	p.Set(faultproxy.Pass)
	if _, err := x.Confirm(within(t, limit), ifLeader(x)); err != nil {
		t.Fatal(err)
	}
}

// TestNothingListens: what was certainly not sent is unavailable, not unknown, and says why.
//
//evidence:wrong-setting
func TestNothingListens(t *testing.T) {
	servertest.SkipIfShort(t)
	b := open(t, zookeeper.Config{Hosts: []string{servertest.FreeAddress(t), servertest.FreeAddress(t)}})
	const why = "nothing listens there: is ZooKeeper running?"
	_, err := b.Read(within(t, short), folder)
	wantError(t, err, dcs.ErrUnavailable, why)
	_, err = b.Apply(within(t, short), dcs.Txn{Do: []dcs.Write{{Key: folder + "k"}}})
	wantError(t, err, dcs.ErrUnavailable, why)
	if errors.Is(err, dcs.ErrUnknown) {
		t.Fatalf("unknown: %v", err)
	}
	_, err = b.OpenSession(within(t, short), time.Second)
	wantError(t, err, dcs.ErrUnavailable, why)
	_, err = b.Watch(within(t, short), folder)
	wantError(t, err, dcs.ErrUnavailable, why)

	patient, stop := context.WithCancel(within(t, limit))
	ended := make(chan error)
	go func() {
		_, err := b.Read(patient, folder)
		ended <- err
	}()
	for range 2 { // one request connects for all, and those that wait get the same hint
		_, err = b.Read(within(t, short), folder)
		wantError(t, err, dcs.ErrUnavailable, why)
	}
	stop()
	wantError(t, <-ended, dcs.ErrUnavailable, why)
}

// TestUnreachable: a timeout while connecting names the address and the possible causes.
func TestUnreachable(t *testing.T) {
	servertest.SkipIfShort(t)
	where := servertest.Unreachable(t)
	for _, d := range []time.Duration{short, 6 * time.Second} { // an attempt to connect is given up after 5 s
		b := open(t, zookeeper.Config{Hosts: []string{where}})
		_, err := b.Read(within(t, d), folder)
		wantError(t, err, dcs.ErrUnavailable,
			"is the host up and its address right, does a firewall drop what is sent to it, or does the server hang?")
		if !strings.Contains(err.Error(), where) {
			t.Errorf("%q does not say where", err)
		}
	}
}

// TestFailover: whatever is wrong with the server in use, another one serves the request within its
// deadline, sessions move there with their keys, and watches end.
//
//evidence:partition
func TestFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	servers := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
		Members: 3, Config: []string{"maxSessionTimeout=60000"},
	})
	for name, fault := range map[string]faultproxy.Mode{
		"gone": faultproxy.Cut, "silent": faultproxy.HalfOpen, "deaf": faultproxy.DropReplies,
	} {
		t.Run(name, func(t *testing.T) {
			first, second := proxy(t, servers[0]), proxy(t, servers[1])
			second.Set(faultproxy.Cut) // until the first one fails: on a busy machine it might answer earlier
			b := open(t, zookeeper.Config{Hosts: []string{first.Addr(), second.Addr()}, InOrder: true})
			x := session(t, b, 30*time.Second)
			put(t, b, "leader", "a", x)
			hints, err := b.Watch(within(t, limit), folder)
			if err != nil {
				t.Fatal(err)
			}
			second.Set(faultproxy.Pass)
			first.Set(fault)
			if _, err := b.Read(within(t, limit), folder); err != nil {
				t.Fatal(err)
			}
			awaitWatchEnd(t, hints)
			confirm := dcs.Txn{If: []dcs.Cond{{Key: folder + "leader", Value: []byte("a"), Session: x.ID()}}}
			if _, err := x.Confirm(within(t, limit), confirm); err != nil {
				t.Fatal(err)
			}
			again, err := b.Watch(within(t, limit), folder)
			if err != nil {
				t.Fatal(err)
			}
			put(t, b, "leader", "b", x)
			if h := <-again; h.Key != folder+"leader" {
				t.Fatalf("hint of %q", h.Key)
			}
		})
	}
}

// TestLeaderOfZooKeeperDies: while members die and come back one after the other, repeated
// confirmations never report a conflict or a lost session.
//
//evidence:dcs-leader
func TestLeaderOfZooKeeperDies(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts three servers")
	}
	servers := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
		Members: 3, Config: []string{"maxSessionTimeout=120000"},
	})
	b := open(t, zookeeper.Config{Hosts: servertest.ZooKeeperAddrs(servers)})
	x := session(t, b, 100*time.Second)
	put(t, b, "leader", "a", x)
	tx := dcs.Txn{
		If: []dcs.Cond{{Key: folder + "leader", Created: get(t, b, "leader").Created, Session: x.ID()}},
		Do: []dcs.Write{{Key: folder + "status", Value: []byte("1")}},
	}
	stop, ended := make(chan struct{}), make(chan struct{})
	var confirmed atomic.Int32
	go func() {
		defer close(ended)
		for {
			_, err := x.Confirm(within(t, limit), tx)
			if errors.Is(err, dcs.ErrConflict) || errors.Is(err, dcs.ErrSessionLost) {
				t.Errorf("confirmation: %v", err)
			}
			if err == nil {
				confirmed.Add(1)
			}
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	for range servers {
		for _, s := range servers {
			if s.IsLeader(within(t, limit)) {
				s.Kill()
				get(t, b, "leader") // another leads now
				if err := s.Restart(within(t, limit)); err != nil {
					t.Fatal(err)
				}
				break
			}
		}
	}
	close(stop)
	<-ended
	if confirmed.Load() == 0 {
		t.Error("nothing was confirmed in the meantime")
	}
	if _, err := x.Confirm(within(t, limit), tx); err != nil {
		t.Fatal(err)
	}
}

// TestMajorityLost: without a majority no request gets a definite result. With it, everything
// continues.
//
//evidence:partition
//evidence:dcs-restart
func TestMajorityLost(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	servers := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
		Members: 3, Config: []string{"maxSessionTimeout=120000"},
	})
	b := open(t, zookeeper.Config{Hosts: servertest.ZooKeeperAddrs(servers)})
	x := session(t, b, 100*time.Second)
	put(t, b, "leader", "a", x)
	servers[1].Kill()
	servers[2].Kill()
	_, err := b.Read(within(t, short), folder)
	wantError(t, err, dcs.ErrUnavailable, "")
	_, err = b.Apply(within(t, short), putTxn("leader", "b", x))
	if !errors.Is(err, dcs.ErrUnknown) && !errors.Is(err, dcs.ErrUnavailable) {
		t.Fatalf("write to a minority: %v", err)
	}
	_, err = x.Confirm(within(t, short), dcs.Txn{If: []dcs.Cond{{Key: folder + "leader", Value: []byte("b")}}})
	if !errors.Is(err, dcs.ErrUnknown) && !errors.Is(err, dcs.ErrUnavailable) {
		t.Fatalf("confirmation by a minority: %v", err)
	}
	if err := servers[1].Restart(within(t, limit)); err != nil {
		t.Fatal(err)
	}
	if _, err := x.Confirm(within(t, limit), ifLeader(x)); err != nil {
		t.Fatal(err)
	}
}

// TestRestoreBehindNewerTransactions: a restored ensemble has a higher epoch, so its last number
// need not go back. Other writes have the same effect on one server.
//
//evidence:dcs-replaced
func TestRestoreBehindNewerTransactions(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server of its own")
	}
	s := startLongSessionServer(t, servertest.ZooKeeperOptions{})
	config, backup := zookeeper.Config{Hosts: []string{s.Addr}}, t.TempDir()+"/backup"
	whileDown := func(do func(dir string) error) {
		s.Kill()
		if err := errors.Join(do(backup), s.Restart(within(t, limit))); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, config)
	storeID := func() string {
		snap, err := b.Read(within(t, limit), folder)
		if err != nil {
			t.Fatal(err)
		}
		return snap.StoreID
	}
	put(t, b, "sync", "a", nil)
	whileDown(s.Save)
	first := storeID()
	put(t, b, "sync", "b", nil)
	if id := storeID(); id != first {
		t.Fatalf("a write has changed the store from %q to %q", first, id)
	}
	whileDown(s.Load)
	other := open(t, config)
	for range 20 {
		put(t, other, "other", "", nil)
	}
	if id := storeID(); id == first {
		t.Errorf("the store is still %q", id)
	}
}

// TestWiped: a store whose data is gone knows neither key nor session. Requests about the key have
// an unknown outcome, the store id changes, and a keepalive reports the session as lost (safety
// 2.7). A restored backup is a different store too.
//
//evidence:dcs-replaced
func TestWiped(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	s := startLongSessionServer(t, servertest.ZooKeeperOptions{})
	b := open(t, zookeeper.Config{Hosts: []string{s.Addr}})
	put(t, b, "config", "{}", nil)
	s.Kill()
	backup := t.TempDir() + "/backup"
	if err := s.Save(backup); err != nil {
		t.Fatal(err)
	}
	lose := func(t *testing.T, how func() error) {
		if s.IsLeader(within(t, limit)) {
			s.Kill()
		}
		if err := how(); err != nil {
			t.Fatal(err)
		}
		if err := s.Restart(within(t, limit)); err != nil {
			t.Fatal(err)
		}
	}
	lose(t, func() error { return nil })
	for name, how := range map[string]func() error{
		"wiped":    s.Wipe,
		"restored": func() error { return s.Load(backup) },
	} {
		t.Run(name, func(t *testing.T) {
			x := session(t, b, time.Minute)
			for range 5 {
				put(t, b, "leader", "a", x)
			}
			snap, err := b.Read(within(t, limit), folder)
			if err != nil {
				t.Fatal(err)
			}
			mine := ifLeader(x)
			lose(t, how)
			_, err = x.Confirm(within(t, limit), mine)
			wantError(t, err, dcs.ErrUnknown, "")
			_, err = b.Apply(within(t, limit), putTxn("leader", "a", x))
			wantError(t, err, dcs.ErrUnknown, "")
			if _, err := x.KeepAlive(within(t, limit)); !errors.Is(err, dcs.ErrSessionLost) {
				t.Fatalf("keepalive: %v", err)
			}
			now, err := b.Read(within(t, limit), folder)
			if err != nil {
				t.Fatal(err)
			}
			if now.StoreID == snap.StoreID || now.StoreID == "" {
				t.Fatalf("the store was %q and is %q", snap.StoreID, now.StoreID)
			}
			y := session(t, b, time.Minute)
			put(t, b, "leader", "a", y)
		})
	}
}

// TestSessionExpires: a session that is not kept alive ends, and all its requests then report it as
// lost.
//
//evidence:session-end
func TestSessionExpires(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	s := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{})[0]
	b := open(t, zookeeper.Config{Hosts: []string{s.Addr}})
	var hints <-chan dcs.Hint
	x := withPreparedSession(t, b, time.Second, func(x dcs.Session) error {
		_, err := b.Apply(within(t, limit), putTxn("leader", "a", x))
		if err == nil {
			hints, err = b.Watch(within(t, limit), folder)
		}
		if err == nil {
			_, err = x.KeepAlive(within(t, limit)) // it has not ended before the watch began
		}
		return err
	})
	for range hints {
		break // the end of the session is all that happens
	}
	if e := get(t, b, "leader"); e != nil {
		t.Fatalf("the leader key is still there: %+v", e)
	}
	_, err := x.Confirm(within(t, limit), ifLeader(x))
	wantError(t, err, dcs.ErrSessionLost, "")
	_, err = b.Apply(within(t, limit), putTxn("leader", "a", x))
	wantError(t, err, dcs.ErrSessionLost, "")
	if _, err := x.KeepAlive(within(t, limit)); !errors.Is(err, dcs.ErrSessionLost) {
		t.Fatal(err)
	}
}

// TestOtherOwner: a key of the right name and value under another session is not ours, and moving
// it to ours is one transaction (safety 1.3).
func TestOtherOwner(t *testing.T) {
	s := startLongSessionServer(t, servertest.ZooKeeperOptions{})
	b := open(t, zookeeper.Config{Hosts: []string{s.Addr}})
	old, fresh := session(t, b, time.Minute), session(t, b, time.Minute)
	put(t, b, "leader", "a", old)
	_, err := fresh.Confirm(within(t, limit), dcs.Txn{
		If: []dcs.Cond{{Key: folder + "leader", Session: fresh.ID(), Value: []byte("a")}},
	})
	wantError(t, err, dcs.ErrConflict, "")
	before := get(t, b, "leader")
	a, err := b.Apply(within(t, limit), dcs.Txn{
		If: []dcs.Cond{{Key: folder + "leader", Created: before.Created, Session: old.ID()}},
		Do: []dcs.Write{
			{Key: folder + "leader", Value: []byte("a"), Session: fresh},
			{Key: folder + "members/a", Value: []byte("{}"), Session: fresh},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := old.Close(within(t, limit)); err != nil {
		t.Fatal(err)
	}
	e := get(t, b, "leader")
	if e == nil || e.Session != fresh.ID() || e.Created != a.Version || e.Created == before.Created {
		t.Fatalf("after the move: %+v, before it %+v", e, before)
	}
}
