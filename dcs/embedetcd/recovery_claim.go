package embedetcd

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
)

// A member that is about to continue alone runs no etcd yet, so another one would take it for lost.
// It therefore publishes a claim on its peer ports before it asks the others, and keeps it there
// until its etcd is ready. Of two that reach each other, the later one finds the claim or the etcd
// of the earlier one (safety 2.10).

// recoveringPath returns a recoveryClaim. Any other status than 200 means that there is none.
const recoveringPath = "/tanist/recovering"

// withdrawalTimeout is how long one start waits for another member to withdraw its claim.
const withdrawalTimeout = 5 * helloTimeout

// recoveryClaim is sent as JSON, so its field names are part of the protocol.
type recoveryClaim struct {
	Name    string
	StartID string // random, as a clone has the same name
	IsEmpty bool   // it would bootstrap a DCS without the keys
}

func (c recoveryClaim) compare(other recoveryClaim) int {
	switch {
	case c.IsEmpty && !other.IsEmpty:
		return 1
	case other.IsEmpty && !c.IsEmpty:
		return -1
	}
	return cmp.Or(cmp.Compare(c.Name, other.Name), cmp.Compare(c.StartID, other.StartID))
}

// claimRecovery publishes this member's claim, and returns when no other is left at urls or in the
// initial cluster. Only after that may the caller conclude that no other member runs etcd. If two
// see each other's claims, one keeps its own: the one with data, or else the first by name.
func (s *Server) claimRecovery(ctx context.Context, e *embed.Config, urls []string, isEmpty bool) error {
	d, err := newCaller(s.cfg, helloTimeout)
	if err != nil {
		return err
	}
	if err := s.openPeerPorts(e); err != nil {
		return err
	}
	own := recoveryClaim{s.cfg.Name, rand.Text(), isEmpty}
	s.peers.serveClaim(own, s.caughtUp)
	for _, p := range s.cfg.peers() {
		urls = append(urls, p.URL)
	}
	for deadline := time.Now().Add(withdrawalTimeout); ; {
		rivals := slices.DeleteFunc(d.fetchClaims(ctx, urls), func(c recoveryClaim) bool { return c == own })
		if len(rivals) == 0 {
			return context.Cause(ctx) // a request that was cancelled is no silence
		}
		first := slices.MinFunc(rivals, recoveryClaim.compare)
		if first.compare(own) < 0 || time.Now().After(deadline) {
			return s.giveWay(ctx, first)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(helloInterval):
		}
	}
}

// giveWay returns the error that ends this start. An empty member loses its permit, because its
// next start may not know the winner's address. One with data must keep its decision: an earlier
// attempt may have changed its log.
func (s *Server) giveWay(ctx context.Context, winner recoveryClaim) error {
	if err := onDisk(ctx, func() error { return removeDurably(s.dir.permitFile()) }); err != nil {
		return fmt.Errorf("give way to the recovery on %s: %w", winner.Name, err)
	}
	return fmt.Errorf("%s is recovering the DCS too (hint: this member joins it when that is done; "+
		"if that recovery hangs, see the log of %[1]s; if it is lost, run the recovery here again)", winner.Name)
}

// fetchClaims asks all addresses at once. The operator has confirmed that silent hosts are off.
func (d *discovery) fetchClaims(ctx context.Context, urls []string) []recoveryClaim {
	claims := make([]recoveryClaim, len(urls))
	var asking sync.WaitGroup
	for i, u := range urls {
		asking.Go(func() {
			resp, err := d.do(ctx, http.MethodGet, u+recoveringPath, nil)
			if err != nil {
				return
			}
			defer resp.Body.Close()
			if resp.StatusCode == http.StatusOK { // another program's reply leaves the claim empty
				_ = json.NewDecoder(io.LimitReader(resp.Body, 1<<16)).Decode(&claims[i])
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(claims, func(c recoveryClaim) bool { return c.StartID == "" })
}

// serveClaim publishes c until ready is closed.
func (p *peerPorts) serveClaim(c recoveryClaim, ready <-chan struct{}) {
	p.mux.HandleFunc("GET "+recoveringPath, func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-ready:
			http.NotFound(w, r)
		default:
			_ = json.NewEncoder(w).Encode(c) // a lost reply is a network partition
		}
	})
	p.accept()
}
