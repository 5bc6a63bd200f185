package ha

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/postgres"
)

// The optional interfaces with which a standby gets the last WAL of a stopped leader (safety 7.10).
// Without them, only a standby that has streamed all WAL takes over.
type (
	walServer interface {
		SendWAL(ctx context.Context, from postgres.LSN, end postgres.Position, out io.Writer) error
		FetchWAL(ctx context.Context, end postgres.Position, download func(postgres.LSN) (io.ReadCloser, error)) error
	}
	walPeers interface {
		OfferWAL(ctx context.Context, m dcs.Member, offer FetchWAL) error
		DownloadWAL(ctx context.Context, m dcs.Member, token string, from postgres.LSN) (io.ReadCloser, error)
	}
)

// offerWAL carries out OfferWAL. The token goes only to the member's address, and is valid until
// the member has responded. A failure is logged here: the rules go by the position alone.
func (n *Node) offerWAL(ctx context.Context, a OfferWAL) PeerAnswer {
	_, canSend := wrapper.As[walServer](n.cfg.Postgres)
	if peers, canOffer := wrapper.As[walPeers](n.cfg.Peers); canSend && canOffer {
		token := rand.Text()
		n.walOffers.Store(token, a.End)
		err := peers.OfferWAL(ctx, a.Member, FetchWAL{Leader: n.cfg.Name, End: a.End, Token: token})
		n.walOffers.Delete(token)
		switch {
		case err == nil || errors.Is(ctx.Err(), context.Canceled):
		case errors.Is(err, errors.ErrUnsupported):
			n.cfg.Logger.Info("the standby cannot fetch our last WAL", "member", a.Member.Name, "cause", err)
		default:
			n.cfg.Logger.Warn("the standby has not fetched our last WAL", "member", a.Member.Name, "error", err)
		}
	}
	return n.poll(ctx, PollPeer{Member: a.Member})
}

// SendWAL writes the WAL that this node has offered to a standby with [FetchWAL], from a position
// on. It fails for any other token. Package rest calls it.
func (n *Node) SendWAL(ctx context.Context, token string, from postgres.LSN, out io.Writer) error {
	offered, _ := n.walOffers.Load(token)
	end, isOffered := offered.(postgres.Position)
	server, canSend := wrapper.As[walServer](n.cfg.Postgres)
	switch {
	case !isOffered || !canSend:
		return errors.New("no WAL is offered for this token")
	case from >= end.LSN:
		return fmt.Errorf("the WAL ends at %s", end.LSN)
	}
	return server.SendWAL(ctx, from, end, out)
}

// fetchWAL carries out postgres.TaskFetchWAL, which needs two ports.
func (n *Node) fetchWAL(ctx context.Context, a RunTask) error {
	server, canFetch := wrapper.As[walServer](n.cfg.Postgres)
	peers, canDownload := wrapper.As[walPeers](n.cfg.Peers)
	if !canFetch || !canDownload {
		return errors.New("this node cannot fetch WAL")
	}
	end := postgres.Position{Timeline: a.Task.Timeline, LSN: a.Task.End}
	return server.FetchWAL(ctx, end, func(from postgres.LSN) (io.ReadCloser, error) {
		return peers.DownloadWAL(ctx, *a.Source, a.Token, from)
	})
}
