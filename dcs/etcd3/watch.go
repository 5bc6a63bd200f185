package etcd3

import (
	"context"
	"io"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// A watch has no deadline, so these bound the wait for its confirmation. The wait doubles, because
// an overloaded etcd needs more time, and not more logins.
const (
	minWatchPatience = 5 * time.Second
	maxWatchPatience = time.Minute
)

// prefixRange returns the key range [first, end) of the keys with prefix.
func prefixRange(prefix string) (first, end []byte) {
	if prefix == "" {
		prefix = "\x00"
		return []byte(prefix), []byte(prefix)
	}
	return []byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix))
}

// watchStream is an established watch and the means to end it.
type watchStream struct {
	pb.Watch_WatchClient
	ep           *endpoint
	unresponsive <-chan struct{}
	end          context.CancelFunc
	earlyEvents  []*mvccpb.Event // of one range, before the others were watched
}

// Watch establishes a watch on one endpoint and returns when etcd has confirmed it, which counts as
// one request. It ends, and its channel with it, when ctx or the connection ends, when that member
// loses its leader or stops responding, when requests move to another, and when etcd cancels it.
func (b *Backend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	first, last := prefixRange(prefix)
	return b.watch(ctx, adapter.NewHints(), []*pb.WatchCreateRequest{{Key: first, RangeEnd: last}})
}

// WatchQuietly implements dcs.QuietWatcher. One stream carries three watches: the keys before
// quiet, the keys after it, and the deletions in it.
func (b *Backend) WatchQuietly(ctx context.Context, prefix, quiet string) (<-chan dcs.Hint, error) {
	first, last := prefixRange(prefix)
	from, to := prefixRange(quiet)
	return b.watch(ctx, adapter.NewHints(), []*pb.WatchCreateRequest{
		{Key: first, RangeEnd: from},
		{Key: from, RangeEnd: to, Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}},
		{Key: to, RangeEnd: last},
	})
}

// watch is a watch of several ranges.
func (b *Backend) watch(
	ctx context.Context, hints chan dcs.Hint, ranges []*pb.WatchCreateRequest,
) (<-chan dcs.Hint, error) {
	ctx, end, err := b.life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	s, err := b.openWatch(ctx, ranges)
	if err != nil {
		end()
		return nil, err
	}
	b.life.Go(func() { // ends with the stream
		defer end()
		defer close(hints)
		defer s.end()
		s.deliver(hints)
	})
	b.life.Go(func() { // ends the stream
		defer s.end()
		select {
		case <-s.unresponsive:
		case <-s.Context().Done():
		}
	})
	return hints, nil
}

// openWatch goes from endpoint to endpoint until one has confirmed the watch. It logs in again
// whenever the failed attempts have used up its patience.
func (b *Backend) openWatch(ctx context.Context, ranges []*pb.WatchCreateRequest) (*watchStream, error) {
	t := newRotation("watch", b.pool)
	patience, waited := minWatchPatience, time.Duration(0)
	for {
		if !t.hasUntried() {
			select {
			case <-t.backoff():
				t.nextRound()
			case <-ctx.Done():
				return nil, t.timeoutError(ctx, false)
			}
		}
		ep, err := t.next(ctx)
		if err != nil {
			return nil, t.timeoutError(ctx, false)
		}
		began := time.Now()
		a := b.tryWatch(ctx, ep, ranges, patience)
		if a.err == nil {
			t.recordSuccess(ep)
			return a.response, nil
		}
		if err := t.permanentError(ctx, ep, a.err, b.auth.hasUser()); err != nil {
			return nil, err
		}
		t.recordFailure(ep, false, a.err)
		if waited += time.Since(began); waited >= patience {
			b.auth.doubtToken()
			patience, waited = min(2*patience, maxWatchPatience), 0
		}
	}
}

// tryWatch makes one attempt, which may include a login, and gives up after timeout.
func (b *Backend) tryWatch(
	ctx context.Context, ep *endpoint, ranges []*pb.WatchCreateRequest, timeout time.Duration,
) attempt[*watchStream] {
	ctx, end := context.WithCancel(ctx)
	defer time.AfterFunc(timeout, end).Stop()
	a := tryEndpoint(ctx, b.auth, ep, func(ctx context.Context, _ *grpc.ClientConn) (*watchStream, callInfo, error) {
		s, err := b.watchOn(ctx, ep, ranges)
		return s, callInfo{sent: true}, err
	})
	if a.err != nil {
		end()
	}
	return a
}

// watchOn asks ep for a watch and waits for the confirmation, though not for long if there are
// others to ask.
func (b *Backend) watchOn(ctx context.Context, ep *endpoint, ranges []*pb.WatchCreateRequest) (*watchStream, error) {
	silent := b.pool.unresponsiveSignal(ep)
	timeout := thirdOfTimeLeft(ctx)
	ctx, end := context.WithCancel(ctx)
	if b.pool.size() > 1 {
		giveUp := time.AfterFunc(min(hedgeDelay, timeout), end)
		defer giveUp.Stop()
	}
	s := &watchStream{ep: ep, unresponsive: silent, end: end}
	var err error
	if s.Watch_WatchClient, err = pb.NewWatchClient(ep.conn).Watch(ctx, callOptions...); err == nil {
		err = s.create(ranges)
	}
	if err != nil {
		end()
		return nil, err
	}
	return s, nil
}

// create requests a watch of each range and waits until all exist. Events that arrive meanwhile are
// kept for deliver.
func (s *watchStream) create(ranges []*pb.WatchCreateRequest) error {
	for _, r := range ranges {
		err := s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}})
		if err != nil && err != io.EOF { // io.EOF: the stream has ended, and Recv tells why
			return err
		}
	}
	for created := 0; created < len(ranges); {
		r, err := s.Recv()
		switch {
		case err != nil:
			return err
		case r.Canceled:
			return watchRefusalError(r)
		case r.Created:
			created++
		default:
			s.earlyEvents = append(s.earlyEvents, r.Events...)
		}
	}
	return nil
}

// deliver passes the keys of changes on until the stream ends.
func (s *watchStream) deliver(hints chan dcs.Hint) {
	for events := s.earlyEvents; ; {
		for _, e := range events {
			adapter.SendHint(hints, dcs.Hint{
				Key:     string(e.Kv.Key),
				Version: dcs.Version(e.Kv.ModRevision),
				Put:     e.Type == mvccpb.Event_PUT,
				Value:   e.Kv.Value,
			})
		}
		r, err := s.Recv()
		if err != nil || r.Canceled {
			return
		}
		events = r.Events
	}
}

// watchRefusalError turns the reason of a refused watch into one of etcd's errors. For a watch,
// etcd reports a missing permission only this way.
func watchRefusalError(r *pb.WatchResponse) error {
	if strings.Contains(r.CancelReason, "permission denied") {
		return rpctypes.ErrGRPCPermissionDenied
	}
	tokenErrors := []error{
		rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCAuthOldRevision, rpctypes.ErrGRPCUserEmpty,
	}
	for _, known := range tokenErrors {
		if strings.Contains(r.CancelReason, rpctypes.ErrorDesc(known)) {
			return known
		}
	}
	return status.Error(codes.Unavailable, "watch refused: "+r.CancelReason)
}
