package etcdmember

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/etcd/etcdsocket"
)

// recoveryTimeout bounds the reply to one request. A recovery that was decided continues after it.
const recoveryTimeout = time.Minute

var errRecoverySlow = errors.New("the recovery was decided, and the DCS is not running yet (hint: the member keeps " +
	"trying, and its log says why)")

var errChanged = errors.New("the member's state has changed since the question (hint: run the command again)")

// survivor is a member that can continue without the others.
type survivor interface {
	CheckRecovery(context.Context) (lost []embedetcd.Peer, err error)
	Recover(context.Context) error
}

// emptyMember waits for a cluster, and has no data. It recovers by bootstrapping a new one.
type emptyMember struct{ config embedetcd.Config }

func (e emptyMember) CheckRecovery(ctx context.Context) ([]embedetcd.Peer, error) {
	return embedetcd.CheckBootstrap(ctx, e.config)
}

func (e emptyMember) Recover(ctx context.Context) error {
	if _, err := e.CheckRecovery(ctx); err != nil {
		return err
	}
	return embedetcd.PermitBootstrap(e.config.DataDir)
}

// serveSocket answers tanistctl etcd recover and update-address until ended is closed.
func (m *Member) serveSocket(ctx context.Context, ended <-chan struct{}, s survivor) {
	l, err := etcdsocket.Listen(m.config.DataDir)
	if err == nil {
		go func() {
			<-ended
			_ = l.Close()
		}()
		err = etcdsocket.Serve(l, func(r etcdsocket.Request) (etcdsocket.Plan, error) {
			ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
			defer cancel()
			if r.Move != nil {
				if err := m.updateAddress(ctx, s, *r.Move); !errors.Is(err, embedetcd.ErrVoteNeeded) {
					return etcdsocket.Plan{}, err
				}
				return etcdsocket.Plan{IsVoteNeeded: true}, nil
			}
			lost, err := s.CheckRecovery(ctx)
			plan := planRecovery(s, lost)
			switch {
			case err != nil || !r.Confirmed:
				return plan, err
			case plan.IsEmpty != r.IsEmpty:
				return plan, errChanged
			}
			return plan, m.recoverStore(ctx, s, lost)
		})
	}
	if !errors.Is(err, net.ErrClosed) {
		m.log.Warn("tanistctl etcd recover cannot reach this member until it is restarted", "error", err)
	}
}

func planRecovery(s survivor, lost []embedetcd.Peer) (plan etcdsocket.Plan) {
	_, plan.IsEmpty = s.(emptyMember)
	for _, p := range lost {
		plan.Lost = append(plan.Lost, strings.TrimPrefix(p.Name+" at "+p.URL, " at "))
	}
	return plan
}

// recoverStore returns when the successor of s serves requests.
func (m *Member) recoverStore(ctx context.Context, s survivor, lost []embedetcd.Peer) error {
	restarted := m.nextStart()
	if err := s.Recover(ctx); err != nil {
		return err
	}
	if !m.awaitReady(ctx, restarted) {
		return errRecoverySlow
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropped = lost
	return nil
}
