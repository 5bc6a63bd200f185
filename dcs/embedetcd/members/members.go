// Package members lists and changes the members of an embedded etcd cluster. It is separate from
// embedetcd so that a client tool does not link a server.
//
//	c, err := members.Open([]string{"http://10.0.0.1:2379", "http://10.0.0.2:2379"}, nil)
//	defer c.Close()
//	list, err := c.List(ctx)
//
// Everything here is linearizable and so needs a majority of the members.
package members

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// TLS names PEM files. A member reads them at each handshake, and with CAFile requires a client
// certificate from that authority. A client reads them when it opens a connection, and requires a
// server certificate from that authority.
type TLS struct{ CertFile, KeyFile, CAFile string }

// clientConfig returns the TLS configuration of a client with these files.
func (t *TLS) clientConfig() (*tls.Config, error) {
	if t == nil {
		t = &TLS{}
	}
	return tlsfile.Client(t.CAFile, tlsfile.Pair{CertFile: t.CertFile, KeyFile: t.KeyFile})
}

// Cluster queries and changes the membership of an etcd cluster. Create it with Open, and close it
// after use.
type Cluster struct {
	endpoints []string
	conns     []*grpc.ClientConn
	files     *TLS
}

// Member is one member as the cluster knows it.
type Member struct {
	ID         uint64
	Name       string // empty if it was added but has never run
	PeerURLs   []string
	ClientURLs []string
	Learner    bool // it is catching up, and has no vote yet
	Leader     bool
	Healthy    bool   // it answered just now, and knows a leader
	Problem    string // why it is not healthy, or its alarms, such as a full database
	SizeBytes  int64  // size of its database
	InUseBytes int64  // SizeBytes without the free space
	Version    string // its etcd version
	// AppliedIndex is the last entry of etcd's log that it has applied.
	AppliedIndex uint64
	// NewPeerURLs are those that it advertises, if they are not PeerURLs. Only the method Members
	// of embedetcd.Server sets them.
	NewPeerURLs []string
}

// Open prepares connections to the client addresses endpoints. Nothing is sent yet.
func Open(endpoints []string, files *TLS) (*Cluster, error) {
	c := &Cluster{files: files}
	for _, e := range endpoints {
		u, err := url.Parse(e)
		if err != nil || u.Host == "" {
			c.Close()
			return nil, fmt.Errorf("etcd: %q is not an address of etcd", redact.Address(e))
		}
		creds := insecure.NewCredentials()
		if u.Scheme == "https" {
			cfg, err := files.clientConfig()
			if err != nil {
				c.Close()
				return nil, fmt.Errorf("etcd: %w", err)
			}
			creds = credentials.NewTLS(cfg)
		}
		conn, err := grpc.NewClient("passthrough:///"+u.Host, grpc.WithNoProxy(),
			grpc.WithTransportCredentials(creds), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry())
		if err != nil {
			c.Close()
			return nil, fmt.Errorf("etcd: %w", err)
		}
		c.endpoints, c.conns = append(c.endpoints, e), append(c.conns, conn)
	}
	if len(c.conns) == 0 {
		return nil, errors.New("etcd: no client address of a running member is known")
	}
	return c, nil
}

// Close closes the connections.
func (c *Cluster) Close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

// tryAll calls f on one member after the other until it succeeds. f must be safe to repeat.
func tryAll[T any](ctx context.Context, c *Cluster, f func(context.Context, *grpc.ClientConn) (T, error)) (T, error) {
	var none T
	var errs []error
	for i, conn := range c.conns {
		bounded, cancel := context.WithTimeout(ctx, requestTimeout)
		v, err := f(bounded, conn)
		cancel()
		if err == nil {
			return v, nil
		}
		errs = append(errs, fmt.Errorf("%s: %s", c.endpoints[i], status.Convert(err).Message()))
	}
	return none, errors.Join(errs...)
}

// requestTimeout bounds a request about the cluster. It allows for an election, with a margin.
const requestTimeout = 5 * time.Second

// List returns the members of the cluster, sorted by name. It does not report their health: see
// Look.
func (c *Cluster) List(ctx context.Context) ([]Member, error) {
	r, err := tryAll(ctx, c, func(ctx context.Context, conn *grpc.ClientConn) (*pb.MemberListResponse, error) {
		return pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	})
	if err != nil {
		return nil, fmt.Errorf("etcd: list the cluster members (this needs a majority of its members): %w", err)
	}
	return convertMembers(r.Members), nil
}

func convertMembers(list []*pb.Member) []Member {
	out := make([]Member, 0, len(list))
	for _, m := range list {
		out = append(out, Member{
			ID:         m.ID,
			Name:       m.Name,
			PeerURLs:   m.PeerURLs,
			ClientURLs: m.ClientURLs,
			Learner:    m.IsLearner,
		})
	}
	slices.SortFunc(out, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// queryStatus fills in the member's health, size and version.
func (m *Member) queryStatus(ctx context.Context, files *TLS) {
	c, err := Open(m.ClientURLs, files)
	if err != nil {
		m.Problem = "it has not run yet"
		return
	}
	defer c.Close()
	st, err := tryAll(ctx, c, func(ctx context.Context, conn *grpc.ClientConn) (*pb.StatusResponse, error) {
		return pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	})
	if err != nil {
		m.Problem = "it does not answer: " + err.Error()
		return
	}
	if id := st.Header.GetMemberId(); id != m.ID {
		m.Problem = fmt.Sprintf("another member answers at its address, %x: this one has moved, or lost its disk", id)
		return
	}
	m.SizeBytes, m.InUseBytes, m.Version = st.DbSize, st.DbSizeInUse, st.Version
	m.Leader, m.Healthy = st.Leader == m.ID, st.Leader != 0
	m.Problem, m.AppliedIndex = strings.Join(st.Errors, "; "), st.RaftAppliedIndex
}

// Look fills in the health of each of members, querying them in parallel.
func Look(ctx context.Context, members []Member, files *TLS) {
	done := make(chan struct{})
	for i := range members {
		go func() {
			defer func() { done <- struct{}{} }()
			members[i].queryStatus(ctx, files)
		}()
	}
	for range members {
		<-done
	}
}

// Remove takes the member with this id out of the cluster permanently. etcd refuses it when too few
// others run. A member that is gone already is not an error.
func (c *Cluster) Remove(ctx context.Context, id uint64) error {
	_, err := tryAll(ctx, c, func(ctx context.Context, conn *grpc.ClientConn) (struct{}, error) {
		_, err := pb.NewClusterClient(conn).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
		if err != nil && strings.Contains(status.Convert(err).Message(), "member not found") {
			err = nil
		}
		return struct{}{}, err
	})
	if err != nil {
		return fmt.Errorf("etcd: remove member %x: %w", id, err)
	}
	return nil
}

// AddLearner adds a member without a vote and returns its id and all members. An unanswered request
// may have added one: then etcd refuses the next, as the address is taken.
func (c *Cluster) AddLearner(ctx context.Context, peerURLs []string) (uint64, []Member, error) {
	var errs []error
	for i, conn := range c.conns {
		bounded, cancel := context.WithTimeout(ctx, requestTimeout)
		request := &pb.MemberAddRequest{PeerURLs: peerURLs, IsLearner: true}
		r, err := pb.NewClusterClient(conn).MemberAdd(bounded, request)
		cancel()
		if err == nil {
			return r.Member.ID, convertMembers(r.Members), nil
		}
		errs = append(errs, fmt.Errorf("%s: %s", c.endpoints[i], status.Convert(err).Message()))
	}
	return 0, nil, fmt.Errorf("etcd: add a member: %w", errors.Join(errs...))
}

// Promote gives a learner its vote. etcd refuses as long as it has not caught up.
func (c *Cluster) Promote(ctx context.Context, id uint64) error {
	_, err := tryAll(ctx, c, func(ctx context.Context, conn *grpc.ClientConn) (struct{}, error) {
		_, err := pb.NewClusterClient(conn).MemberPromote(ctx, &pb.MemberPromoteRequest{ID: id})
		return struct{}{}, err
	})
	return err
}
