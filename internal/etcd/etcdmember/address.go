package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
	"github.com/tanist-ha/tanist/internal/etcd/etcdprocess"
	"github.com/tanist-ha/tanist/internal/etcd/etcdsocket"
)

// movedMember takes an operator's decisions while each start fails with embedetcd.ErrMoved. Run
// carries them out between two starts, because both need the data directory and the peer port.
type movedMember struct {
	stopped embedetcd.MovedMember
	jobs    chan<- func()
	ended   <-chan struct{}
}

// offerMove serves the socket until endMove is called. A start has just locked the data directory,
// so no other process runs a member there.
func (m *Member) offerMove(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cancelMove == nil {
		offer, cancel := context.WithCancel(ctx)
		m.cancelMove = cancel
		moved := movedMember{embedetcd.MovedMember{Config: m.config}, m.jobs, offer.Done()}
		go m.serveSocket(ctx, offer.Done(), moved)
	}
}

func (m *Member) endMove() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cancelMove != nil {
		m.cancelMove()
		m.cancelMove = nil
	}
}

func (m movedMember) betweenStarts(ctx context.Context, job func() error) error {
	done := make(chan error, 1)
	select {
	case m.jobs <- func() { done <- job() }:
		return <-done
	case <-m.ended:
		return errChanged
	case <-ctx.Done():
		return errStartHangs
	}
}

func (m movedMember) CheckRecovery(ctx context.Context) (lost []embedetcd.Peer, _ error) {
	err := m.betweenStarts(ctx, func() (err error) {
		lost, err = m.stopped.CheckRecovery(ctx)
		return err
	})
	return lost, err
}

func (m movedMember) Recover(ctx context.Context) error {
	return m.betweenStarts(ctx, func() error { return m.stopped.Recover(ctx) })
}

// updateAddress answers tanistctl etcd update-address. It returns when the member is ready.
func (m *Member) updateAddress(ctx context.Context, s survivor, r etcdsocket.Move) error {
	if own := m.config.AdvertisePeerURLs; !slices.Equal(r.PeerURLs, own) {
		return fmt.Errorf("the agent runs with the peer address %s, and the configuration has %s (hint: restart the "+
			"agent first)", strings.Join(own, ","), strings.Join(r.PeerURLs, ","))
	}
	switch s := s.(type) {
	case movedMember:
		err := s.betweenStarts(ctx, func() error { return s.stopped.Confirm(ctx, r.IsOnlyCopy) })
		if err != nil && !errors.Is(err, errChanged) { // then it is joining by itself
			return err
		}
	case *etcdprocess.Process:
		stale := staleAddresses(s.Members(ctx))
		isOwn := func(f finding.Finding) bool { return f.Member == m.config.Name }
		if len(stale) > 0 && !slices.ContainsFunc(stale, isOwn) {
			return fmt.Errorf("the address of %s is up to date; %s", m.config.Name, stale[0])
		}
	}
	return m.awaitAddress(ctx)
}

// awaitAddress has the current or the next server store its address.
func (m *Member) awaitAddress(ctx context.Context) error {
	for ticks := time.Tick(membersInterval / 10); ; {
		if server := m.currentServer(); server != nil {
			if err := server.UpdateAddress(ctx); err == nil || server.Err() == nil {
				return err
			}
		}
		select {
		case <-ticks:
		case <-ctx.Done():
			down := m.currentDowntime()
			return fmt.Errorf("the member is not running yet, and keeps trying: %w",
				cmp.Or(down.failure, down.waitsFor, errStartHangs))
		}
	}
}

// staleAddresses has a finding for each member that advertises another address than etcd has.
func staleAddresses(all []members.Member) (found []finding.Finding) {
	for _, o := range all {
		if len(o.NewPeerURLs) > 0 {
			message := etcdlist.DescribeMove(o.Name, o.PeerURLs, o.NewPeerURLs)
			found = append(found, finding.New(finding.StoreAddressStale, o.Name, message))
		}
	}
	return found
}
