package embedetcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// maxApplyLag is how many entries etcd may have left to apply before it refuses to propose any.
const maxApplyLag = 5000

// awaitCaughtUp returns true when the member is ready, and false if it ends before.
//
// etcd 3.7 does not count a snapshot from the leader as applied until another entry follows. So a
// member that starts far behind refuses its own announcement, in a busy loop, for as long as nobody
// writes. In an idle cluster nobody does, so we ask another member for a write without effect.
func (s *Server) awaitCaughtUp() bool {
	srv := s.etcd.Server
	for ticks := time.Tick(helloInterval); ; {
		select {
		case <-srv.ReadyNotify():
			return true
		case <-s.done:
			return false
		case <-ticks:
		}
		if srv.CommittedIndex() <= srv.AppliedIndex()+maxApplyLag {
			continue
		}
		for _, address := range clientURLs(s.otherMembers()) {
			if _, err := callAt(s.streamCtx, s.cfg, address, writeNothing); err == nil {
				break // otherwise the next tick tries again
			}
		}
	}
}

func writeNothing(ctx context.Context, conn *grpc.ClientConn) (*pb.DeleteRangeResponse, error) {
	return pb.NewKVClient(conn).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("tanist/nothing")})
}
