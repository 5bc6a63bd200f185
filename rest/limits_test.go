package rest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// sendMany sends n requests at once, and returns when all are blocked or answered. The result waits
// for the answers, and counts those with 200. It must run in a bubble.
func sendMany(h http.Handler, n int, target string) (succeeded func() int) {
	answers := make([]*httptest.ResponseRecorder, n)
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i] = send(h, "GET", target, "") })
	}
	synctest.Wait()
	return func() (count int) {
		all.Wait()
		for _, w := range answers {
			if w.Code == http.StatusOK {
				count++
			}
		}
		return count
	}
}

func TestReadersTakeTurnsInTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers = 3 * maxNodeRequests
		node, observed := resttest.NewNode(now, primary()), make(chan struct{})
		var looks, awaits atomic.Int32
		node.OnSubmit = func(ctx context.Context, c ha.Command) (ha.Answer, error) {
			if _, ok := c.(ha.Await); ok {
				awaits.Add(1)
				<-ctx.Done()
				return ha.Answer{}, ctx.Err()
			}
			looks.Add(1)
			<-observed
			return ha.Answer{}, nil
		}
		h := newHandler(t, testConfig(node, resttest.NewStore(primary().Cluster)))
		longPolls := sendMany(h, readers, "/patroni?wait_lsn=FF/0")
		polls := sendMany(h, readers, "/patroni")
		if looks.Load() != maxNodeRequests || awaits.Load() != maxNodeRequests {
			t.Errorf("the node has %d polls and %d long polls", looks.Load(), awaits.Load())
		}
		close(observed)
		synctest.Wait()
		if got := looks.Load(); got != 2*readers-maxNodeRequests {
			t.Errorf("only %d got a fresh observation while the long polls wait", got)
		}
		if got := polls() + longPolls(); got != 2*readers {
			t.Errorf("%d of %d were answered", got, 2*readers)
		}
	})
}

// slowDoctor reports once ready is closed.
type slowDoctor struct {
	doctor.Service
	begun atomic.Int32
	ready chan struct{}
}

func (d *slowDoctor) Report(context.Context, doctor.Request) doctor.Report {
	d.begun.Add(1)
	<-d.ready
	return doctor.Report{}
}

func TestRequestsForTheDoctorTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = 3 * maxDoctorRequests
		slow := &slowDoctor{ready: make(chan struct{})}
		cfg := testConfig(resttest.NewNode(now, primary()), resttest.NewStore(primary().Cluster))
		cfg.Doctor = slow
		h := newHandler(t, cfg)
		checks, logins := sendMany(h, each, "/doctor"), sendMany(h, each, "/doctor?only=replication")
		access := sendMany(h, each, "/doctor?only=access") // another member's checks wait for these
		if got := slow.begun.Load(); got != 2*maxDoctorRequests+1+each {
			t.Errorf("%d requests run", got)
		}
		close(slow.ready)
		if got := checks() + logins() + access(); got != 3*each {
			t.Errorf("%d of %d were answered", got, 3*each)
		}
		if got := slow.begun.Load(); got != maxDoctorRequests+1+2*each {
			t.Errorf("%d requests have run: a full report has waited for its turn", got)
		}
	})
}

// slowStore answers reads once ready is closed.
type slowStore struct {
	Store
	ready chan struct{}
	loads *atomic.Int32
}

func (s slowStore) Load(ctx context.Context) (dcs.Cluster, error) {
	s.loads.Add(1)
	<-s.ready
	return s.Store.Load(ctx)
}

func TestReadersTakeTurnsAtTheStore(t *testing.T) {
	for _, target := range []string{"/cluster", "/history", "/config"} {
		synctest.Test(t, func(t *testing.T) {
			const readers = 3 * maxOutboundRequests
			st := syncStandby("on")
			store := slowStore{resttest.NewStore(st.Cluster), make(chan struct{}), new(atomic.Int32)}
			h := newHandler(t, testConfig(resttest.NewNode(now, st), store))
			succeeded := sendMany(h, readers, target)
			if got := store.loads.Load(); got != maxOutboundRequests {
				t.Errorf("%s: the store has %d reads", target, got)
			}
			go send(h, "DELETE", "/switchover", "")
			if synctest.Wait(); store.loads.Load() != maxOutboundRequests+1 {
				t.Errorf("%s: an operator waits for the readers", target)
			}
			close(store.ready)
			if got := succeeded(); got != readers {
				t.Errorf("%s: %d of %d were answered", target, got, readers)
			}
		})
	}
}
