package zookeeper_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestFrozenFollower: a follower that freezes right after acknowledging a write never reports the
// activity to the leader. The session then ends less than its TTL after that write was sent. Proven
// must still be right (safety 2.4).
//
// The follower freezes a moment after the reply, and the leader may ping it in that moment. So one
// try may fail to show the early end.
//
//evidence:renewal
func TestFrozenFollower(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for sessions to end")
	}
	servers := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{Members: 3, Tick: 400 * time.Millisecond})
	var follower *servertest.ZooKeeper
	var others []string
	for _, s := range servers {
		if follower == nil && !s.IsLeader(within(t, limit)) {
			follower = s
		} else {
			others = append(others, s.Addr)
		}
	}
	watcher := open(t, zookeeper.Config{Hosts: others})
	const tries = 12
	for i := range tries {
		b := open(t, zookeeper.Config{Hosts: []string{follower.Addr}})
		key := "members/" + string(rune('a'+i))
		var sent time.Time
		x := withPreparedSession(t, b, 4*time.Second, func(x dcs.Session) error {
			a, err := b.Apply(within(t, limit), putTxn(key, "{}", x))
			if err != nil {
				return err
			}
			if get(t, watcher, key) == nil {
				return fmt.Errorf("the other servers do not have %s: %w", key, dcs.ErrSessionLost)
			}
			stillOurs := dcs.Txn{If: []dcs.Cond{{Key: folder + key, Created: a.Version, Session: x.ID()}}}
			if _, err := x.Confirm(within(t, limit), stillOurs); err != nil {
				return err
			}
			<-time.After(x.TTL() / 2) // the session grows old, which is what is measured
			sent = time.Now()
			_, err = x.KeepAlive(within(t, limit))
			return err
		})
		if err := follower.Pause(); err != nil {
			t.Fatal(err)
		}
		proven := time.Now().Add(-x.(dcs.Dated).Proven())
		ended := awaitGone(t, watcher, key)
		if err := follower.Resume(); err != nil {
			t.Fatal(err)
		}
		t.Logf("timeout %s: ended %s after the last write was sent, %s after what was proven",
			x.TTL(), ended.Sub(sent), ended.Sub(proven))
		if !proven.Before(sent) {
			t.Fatal("the last write was taken for its own proof")
		}
		if ended.Sub(proven) < x.TTL() {
			t.Fatal("what was proven was wrong")
		}
		if ended.Sub(sent) < x.TTL() {
			return
		}
	}
	t.Fatalf("in %d tries the write before the freeze always counted", tries)
}

// awaitGone waits until a key is gone and returns when that was noticed.
func awaitGone(t testing.TB, b dcs.Backend, key string) time.Time {
	t.Helper()
	for {
		hints, err := b.Watch(within(t, limit), folder)
		if err != nil {
			t.Fatal(err)
		}
		for at := time.Now(); ; at = time.Now() {
			if get(t, b, key) == nil {
				return at
			}
			if _, open := <-hints; !open {
				break
			}
		}
	}
}

// TestConfirmTakesATick: a confirmation is a pair of writes a tick apart. If its context ends
// earlier, the outcome is unknown. If it succeeds, it proves its first write.
func TestConfirmTakesATick(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	s := startLongSessionServer(t, servertest.ZooKeeperOptions{Tick: 600 * time.Millisecond})
	b := open(t, zookeeper.Config{Hosts: []string{s.Addr}})
	x := session(t, b, time.Minute)
	put(t, b, "leader", "a", x)
	mine := dcs.Txn{If: []dcs.Cond{{Key: folder + "leader", Session: x.ID()}}}
	_, err := x.Confirm(within(t, 300*time.Millisecond), mine)
	if !errors.Is(err, dcs.ErrUnknown) && !errors.Is(err, dcs.ErrUnavailable) {
		t.Fatalf("a confirmation in half a tick: %v", err)
	}
	if p := x.(dcs.Paced).Pace(); p != (dcs.Pace{Takes: 600 * time.Millisecond}) {
		t.Fatalf("a confirmation is said to take %+v", p)
	}
	before := time.Now()
	if _, err := x.Confirm(within(t, limit), mine); err != nil {
		t.Fatal(err)
	}
	age := x.(dcs.Dated).Proven() // first, so that a stall between the two does not age the proof alone
	took := time.Since(before)
	if age > took+10*time.Millisecond || took < 600*time.Millisecond {
		t.Fatalf("confirmed in %s, and the proof is %s old", took, age)
	}
}

// The follower's reply to the leader's ping may be lost although the second write was acknowledged.
// So two writes prove nothing until a third request has been answered (safety 2.4).
func TestTwoWritesAreNoProof(t *testing.T) {
	servertest.SkipIfShort(t)
	p := proxy(t, startLongSessionServer(t, servertest.ZooKeeperOptions{}))
	b := open(t, zookeeper.Config{Hosts: []string{p.Addr()}})
	x := session(t, b, time.Minute)
	put(t, b, "leader", "a", x)
	ctx, cancel := context.WithCancel(within(t, limit))
	defer cancel()
	p.Watch(func(request []byte) {
		const opSync = "\x00\x00\x00\x09"
		if len(request) >= 12 && string(request[8:12]) == opSync {
			cancel()
			<-t.Context().Done()
		}
	})
	began := time.Now()
	_, err := x.Confirm(ctx, ifLeader(x))
	wantError(t, err, dcs.ErrUnknown, "")
	if time.Since(began) > x.(dcs.Dated).Proven() {
		t.Error("the first write counts as proven")
	}
}

// TestGrantedTimeout: TTL returns the timeout that ZooKeeper granted, and a difference from the
// requested one is logged.
func TestGrantedTimeout(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	s := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{})[0] // a tick of 200 ms: 400 ms to 4 s
	for _, tc := range []struct{ ask, want time.Duration }{
		{100 * time.Millisecond, time.Second}, {2 * time.Second, 2 * time.Second}, {time.Minute, 4 * time.Second},
	} {
		var log servertest.Log
		b := open(t, zookeeper.Config{Hosts: []string{s.Addr}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		x := session(t, b, tc.ask)
		isLogged := strings.Contains(log.String(), "grants a session timeout that differs from the ttl")
		if x.TTL() != tc.want || isLogged != (tc.ask != tc.want) {
			t.Errorf("asked for %s: granted %s, want %s; log:\n%s", tc.ask, x.TTL(), tc.want, log.String())
		}
	}
}

// TestTimeoutShrinksOnAnotherServer: a session that moves to a server with a shorter tick gets that
// server's shorter timeout.
func TestTimeoutShrinksOnAnotherServer(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	servers := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
		Members: 3, Ticks: []time.Duration{time.Second, 500 * time.Millisecond, 500 * time.Millisecond},
	})
	other := proxy(t, servers[1])
	other.Set(faultproxy.Cut) // until the first one fails: on a busy machine it might answer earlier
	b := open(t, zookeeper.Config{Hosts: []string{servers[0].Addr, other.Addr()}, InOrder: true})
	x := session(t, b, 20*time.Second)
	if x.TTL() != 20*time.Second {
		t.Fatalf("granted %s", x.TTL())
	}
	other.Set(faultproxy.Pass)
	servers[0].Kill()
	if _, err := x.KeepAlive(within(t, limit)); err != nil {
		t.Fatal(err)
	}
	if x.TTL() != 10*time.Second {
		t.Errorf("behind a server that grants 10 s, the session is said to live for %s", x.TTL())
	}
}

// TestTickWithoutConf: if a server refuses `conf`, as it does by default, its tick is derived from
// the sessions that it grants. The smallest ttl is five ticks.
func TestTickWithoutConf(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	for name, tc := range map[string]struct {
		tick   time.Duration
		limits []string      // of sessions
		set    time.Duration // zookeeper.tick_time
		want   time.Duration // what a ttl of a second becomes
		warned bool
		auth   []zookeeper.Auth
	}{
		"login required": {
			tick: 4 * time.Second, want: 20 * time.Second,
			auth:   []zookeeper.Auth{{Scheme: "digest", Credential: "a:b"}},
			limits: []string{"enforce.auth.enabled=true", "enforce.auth.schemes=digest"},
		},
		"long":       {tick: 5 * time.Second, want: 25 * time.Second},
		"short":      {tick: 300 * time.Millisecond, want: 1500 * time.Millisecond},
		"configured": {tick: 300 * time.Millisecond, set: time.Second, want: 5 * time.Second},
		"longer sessions": {
			tick: 2 * time.Second, limits: []string{"maxSessionTimeout=600000"}, want: 10 * time.Second,
		},
		"shorter sessions": {
			tick: 2 * time.Second, limits: []string{"minSessionTimeout=200"}, want: time.Second, warned: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
				Tick: tc.tick, Config: append(tc.limits, "4lw.commands.whitelist=srvr,mntr"),
			})[0]
			var log servertest.Log
			logger := slog.New(slog.NewTextHandler(&log, nil))
			b := open(t, zookeeper.Config{Hosts: []string{s.Addr}, Tick: tc.set, Auth: tc.auth, Logger: logger})
			x := session(t, b, time.Second)
			warned := strings.Contains(log.String(), "does not report its tickTime")
			if x.TTL() != tc.want || warned != tc.warned {
				t.Errorf("granted %s, want %s; log:\n%s", x.TTL(), tc.want, log.String())
			}
		})
	}
}

// TestTicksDiffer: any server of an ensemble may come to lead it, so the longest tick counts. That
// includes a server that does not answer while the session is opened, and is slow when it is asked
// next: its raised session limit must not be taken for a tick of 3 s.
func TestTicksDiffer(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	const usual, longest = 500 * time.Millisecond, 700 * time.Millisecond
	servers := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
		Members: 3, Ticks: []time.Duration{usual, longest, usual}, Config: []string{"maxSessionTimeout=60000"},
	})
	late := proxy(t, servers[1])
	late.Set(faultproxy.Cut)
	b := open(t, zookeeper.Config{Hosts: []string{servers[0].Addr, late.Addr(), servers[2].Addr}, InOrder: true})
	x := session(t, b, time.Minute)
	holdFirstRequest(t, late)
	late.Set(faultproxy.Pass)
	for ctx := within(t, limit); x.(dcs.Paced).Pace().Takes != longest; {
		if _, err := x.Confirm(ctx, dcs.Txn{}); ctx.Err() != nil || x.(dcs.Paced).Pace().Takes > longest {
			t.Fatalf("a confirmation takes %s: %v", x.(dcs.Paced).Pace().Takes, err)
		}
	}
	if ttl := session(t, b, time.Second).TTL(); ttl != 5*longest {
		t.Errorf("the shortest session lives for %s", ttl)
	}
}

// holdFirstRequest leaves the next request through p without an answer.
func holdFirstRequest(t *testing.T, p *faultproxy.Proxy) {
	var held atomic.Bool
	p.Watch(func([]byte) {
		if !held.Swap(true) {
			<-t.Context().Done()
		}
	})
}

// TestConfUnanswered: `conf` gets no answer at all, as behind a proxy that only passes the client
// protocol. The tick is then estimated, with a warning. The default of 2 s would make the proof
// false.
func TestConfUnanswered(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server of its own")
	}
	t.Parallel()
	const tick = 5 * time.Second
	s := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
		Tick: tick, Config: []string{"maxSessionTimeout=600000"},
	})[0]
	p := proxy(t, s)
	p.Watch(func(request []byte) {
		if string(request) == "conf" {
			<-t.Context().Done()
		}
	})
	var log servertest.Log
	logger := slog.New(slog.NewTextHandler(&log, nil))
	x := session(t, open(t, zookeeper.Config{Hosts: []string{p.Addr()}, Logger: logger}), 30*time.Second)
	got := x.(dcs.Paced).Pace().Takes
	if got < tick || !strings.Contains(log.String(), "does not report its tickTime") {
		t.Errorf("the tick is taken for %s; log:\n%s", got, log.String())
	}
}
