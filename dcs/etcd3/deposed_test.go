package etcd3_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestDeposedLeaderConfirmsNothing (safety 1.1, 2.1): a leader of etcd that was cut off and frozen,
// and has been replaced meanwhile, answers keepalives after its thaw, even of leases that its
// successor has revoked (etcd before 3.4.31 and 3.5.13; later ones ask their peers first). What
// Confirm promises holds all the same: a session that has ended is not confirmed, whatever is
// compared, and one whose time was running out at the successor lives on for its TTL.
//
//evidence:renewal
func TestDeposedLeaderConfirmsNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("three members, elections, leases that end")
	}
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{Members: 3, Isolable: true})
	t.Run("revoked", func(t *testing.T) {
		_, errs := confirmAtDeposedLeader(t, servers, time.Minute, func(d *deposedLeader) {
			for _, x := range d.sessions {
				if _, err := d.successor.Revoke(within(t, limit), leaseID(t, x)); err != nil {
					t.Fatal(err)
				}
			}
			// nothing is compared: the key, which has gone with its lease, would give it away
		}, func(*deposedLeader, int) dcs.Txn { return dcs.Txn{} })
		for _, err := range errs {
			if !errors.Is(err, dcs.ErrSessionLost) && !errors.Is(err, dcs.ErrUnknown) {
				t.Errorf("the session has ended, and Confirm says: %v", err)
			}
		}
	})
	t.Run("running out", func(t *testing.T) {
		const ttl = 8 * time.Second
		for range 3 { // on a busy machine all may be asked too late
			if confirmExpiringSessions(t, servers, ttl) > 0 {
				return
			}
		}
		t.Error("nothing was confirmed: the test shows nothing")
	})
}

// confirmExpiringSessions confirms sessions that are about to expire at the new leader, and waits
// for their end. It returns how many were confirmed.
func confirmExpiringSessions(t *testing.T, servers []*servertest.Etcd, ttl time.Duration) (prolonged int) {
	t.Helper()
	var sent time.Time
	d, errs := confirmAtDeposedLeader(t, servers, ttl, func(*deposedLeader) {
		<-time.After(ttl * 5 / 8) // of the time that the successor has given them
		sent = time.Now()
	}, func(d *deposedLeader, i int) dcs.Txn {
		return dcs.Txn{If: []dcs.Cond{{Key: sessionKey(i), Session: d.sessions[i].ID()}}}
	})
	for i, err := range errs {
		if err != nil {
			continue
		}
		prolonged++
		awaitGone(t, d.watcher, sessionKey(i))
		if lived := time.Since(sent); lived < ttl {
			t.Errorf("a session ended %s after a confirmation was asked for, promised %s", lived, ttl)
		}
	}
	return prolonged
}

const deposedSessions = 8

func sessionKey(i int) string { return fmt.Sprintf("/c/k%d", i) }

// deposedLeader is a leader that is cut off and frozen, and has been replaced.
type deposedLeader struct {
	leader    *servertest.Etcd
	sessions  []dcs.Session    // opened at the leader, each with a key
	direct    *clientv3.Client // at the leader
	successor *clientv3.Client
	watcher   *etcd3.Backend // at the successor
}

func depose(t *testing.T, servers []*servertest.Etcd, ttl time.Duration) *deposedLeader {
	t.Helper()
	d := &deposedLeader{leader: awaitEtcdLeader(t, servers)}
	d.direct = newEtcdClient(t, clientv3.Config{Endpoints: []string{d.leader.Endpoint}})
	if _, err := d.direct.Get(within(t, limit), "/"); err != nil { // connected before the freeze
		t.Fatal(err)
	}
	for i := range deposedSessions {
		b := open(t, etcd3.Config{Endpoints: []string{d.leader.Endpoint}})
		x := session(t, b, ttl)
		put(t, b, sessionKey(i), "", x)
		d.sessions = append(d.sessions, x)
	}
	if err := errors.Join(d.leader.Isolate(within(t, limit)), d.leader.Pause()); err != nil {
		t.Fatal(err)
	}
	var others []*servertest.Etcd
	for _, s := range servers {
		if s != d.leader {
			others = append(others, s)
		}
	}
	endpoint := awaitEtcdLeader(t, others).Endpoint
	d.successor = newEtcdClient(t, clientv3.Config{Endpoints: []string{endpoint}})
	d.watcher = open(t, etcd3.Config{Endpoints: []string{endpoint}})
	return d
}

// confirmAtDeposedLeader deposes a leader, calls meanwhile, and returns the results of
// confirmations sent to the old leader. On a busy machine that leader may notice its isolation
// before it responds, which proves nothing. Then the next leader is deposed.
func confirmAtDeposedLeader(
	t *testing.T, servers []*servertest.Etcd, ttl time.Duration,
	meanwhile func(*deposedLeader), tx func(d *deposedLeader, i int) dcs.Txn,
) (*deposedLeader, []error) {
	t.Helper()
	var err error
	for range 5 {
		d := depose(t, servers, ttl)
		meanwhile(d)
		var errs []error
		if errs, err = d.confirm(t, func(i int) dcs.Txn { return tx(d, i) }); err == nil {
			return d, errs
		}
	}
	t.Fatalf("no deposed leader prolonged each lease, so the test shows nothing "+
		"(etcd 3.4.31, 3.5.13 and newer do not): %v", err)
	return nil, nil
}

// confirm asks the frozen leader to confirm all sessions, and thaws it. When it has answered bare
// keepalives of them all, as one that does not know of its successor, it joins the others again.
// The error is that of the keepalives.
func (d *deposedLeader) confirm(t *testing.T, tx func(i int) dcs.Txn) (errs []error, noticed error) {
	t.Helper()
	errs, bare := make([]error, len(d.sessions)), make([]error, len(d.sessions))
	var confirmations, keepalives sync.WaitGroup
	for i, x := range d.sessions {
		id := leaseID(t, x)
		confirmations.Go(func() { _, errs[i] = x.Confirm(within(t, limit), tx(i)) })
		keepalives.Go(func() { _, bare[i] = d.direct.KeepAliveOnce(within(t, limit), id) })
	}
	if err := d.leader.Resume(); err != nil {
		t.Fatal(err)
	}
	keepalives.Wait()
	d.leader.Rejoin()
	confirmations.Wait()
	return errs, errors.Join(bare...)
}

// awaitEtcdLeader waits until one of servers is etcd's leader.
func awaitEtcdLeader(t *testing.T, servers []*servertest.Etcd) *servertest.Etcd {
	t.Helper()
	c := newEtcdClient(t, clientv3.Config{Endpoints: servertest.EtcdEndpoints(servers)})
	for ctx := within(t, limit); ctx.Err() == nil; <-time.After(50 * time.Millisecond) {
		for _, s := range servers {
			once, cancel := context.WithTimeout(ctx, time.Second)
			r, err := c.Status(once, s.Endpoint)
			cancel()
			if err == nil && r.Leader == r.Header.MemberId {
				return s
			}
		}
	}
	t.Fatal("etcd has no leader")
	return nil
}

func leaseID(t *testing.T, x dcs.Session) clientv3.LeaseID {
	t.Helper()
	var id int64
	if _, err := fmt.Sscanf(x.ID(), "%x", &id); err != nil {
		t.Fatal(err)
	}
	return clientv3.LeaseID(id)
}
