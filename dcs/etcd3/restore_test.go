package etcd3_test

import (
	"context"
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/tanist-ha/tanist/dcs/etcd3"
)

// leaderRead is an answer to a read: the raft term, the store's revision and the leader key's.
type leaderRead struct {
	term          uint64
	revision, key int64
}

// readServer lets the test answer each read, in any order.
type readServer struct {
	pb.UnimplementedKVServer

	reads chan chan leaderRead
}

func (s readServer) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	answer := make(chan leaderRead, 1)
	s.reads <- answer
	select {
	case a := <-answer:
		return &pb.RangeResponse{
			Header: &pb.ResponseHeader{ClusterId: 1, RaftTerm: a.term, Revision: a.revision},
			Kvs:    []*mvccpb.KeyValue{{Key: []byte("/c/leader"), ModRevision: a.key}},
		}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// TestRestoreWithRaisedRevision (safety 2.7): the term or a key shows such a restore, once. A late
// answer has the same numbers, and is none.
func TestRestoreWithRaisedRevision(t *testing.T) {
	before := leaderRead{term: 5, revision: 20, key: 15}
	for name, c := range map[string]struct {
		answer     leaderRead
		late, want bool
	}{
		"nothing went back":          {answer: leaderRead{6, 1000, 15}},
		"the key went back":          {answer: leaderRead{5, 1000, 10}, want: true},
		"the term went back":         {answer: leaderRead{2, 1000, 999}, want: true},
		"both went back":             {answer: leaderRead{2, 1000, 10}, want: true},
		"a late answer":              {answer: leaderRead{5, 12, 10}, late: true},
		"one from before a new term": {answer: leaderRead{4, 12, 10}, late: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, b := openOnReadServer(t)
			begin := func() <-chan string {
				id := make(chan string, 1)
				go func() {
					snap, err := b.Read(within(t, limit), "/c/")
					if err != nil {
						t.Error(err)
					}
					id <- snap.StoreID
				}()
				return id
			}
			finish := func(id <-chan string, a leaderRead) string {
				for {
					select {
					case answer := <-s.reads:
						answer <- a
					case got := <-id:
						return got
					}
				}
			}
			was, now := "", c.answer
			if c.late {
				id := begin()
				answer := <-s.reads
				was, now = finish(begin(), before), before
				answer <- c.answer
				finish(id, now)
			} else {
				was = finish(begin(), before)
			}
			is := finish(begin(), now)
			if again := finish(begin(), now); (is != was) != c.want || again != is {
				t.Errorf("the store is called %q, %q and %q; want one change: %t", was, is, again, c.want)
			}
		})
	}
}

func openOnReadServer(t *testing.T) (readServer, *etcd3.Backend) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, server := readServer{reads: make(chan chan leaderRead, 16)}, grpc.NewServer()
	pb.RegisterKVServer(server, s)
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	t.Cleanup(func() { server.Stop(); <-ended })
	return s, open(t, etcd3.Config{Endpoints: []string{l.Addr().String()}})
}
