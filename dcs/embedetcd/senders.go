package embedetcd

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// Each of etcd's requests to a peer names its sender. So a member also learns of the move of a
// witness, or of a member of an earlier release, neither of which has a finding for it.
const (
	senderHeader   = "X-Server-From"
	peerURLsHeader = "X-PeerURLs"
)

// senderMemory outlasts the pause between two starts of a member that has moved.
const senderMemory = 15 * time.Second

// movedSenders are the members whose requests name another address than the cluster has for them.
type movedSenders struct {
	mu   sync.Mutex
	byID map[types.ID]movedSender
}

type movedSender struct {
	urls     []string
	requests int // in progress; a stream is one
	seenAt   time.Time
}

func (m *movedSenders) count(id types.ID, urls []string, change int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.byID[id] = movedSender{urls, m.byID[id].requests + change, time.Now()}
}

func (m *movedSenders) urlsOf(id types.ID) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.byID[id]; s.requests > 0 || time.Since(s.seenAt) < senderMemory {
		return s.urls
	}
	return nil
}

// newPeerURLs returns the value of members.Member.NewPeerURLs.
func (s *Server) newPeerURLs(m members.Member) []string {
	urls := s.moved.urlsOf(types.ID(m.ID))
	if m.ID == uint64(s.etcd.Server.MemberID()) {
		urls = s.peerURLs()
	}
	if slices.Equal(hosts(urls), hosts(m.PeerURLs)) {
		return nil
	}
	return urls
}

// watchSenders wraps etcd's handler for peers.
func (s *Server) watchSenders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, err := types.IDFromString(r.Header.Get(senderHeader))
		if err == nil && r.Method == http.MethodPost && !s.etcd.Server.IsIDRemoved(uint64(id)) {
			w = notRemovedWriter{w}
		}
		urls := strings.Split(r.Header.Get(peerURLsHeader), ",")
		m := s.etcd.Server.Cluster().Member(id)
		if m != nil && urls[0] != "" && !slices.Equal(hosts(urls), hosts(m.PeerURLs)) {
			s.moved.count(id, urls, +1)
			defer s.moved.count(id, urls, -1)
		}
		next.ServeHTTP(w, r)
	})
}

// notRemovedWriter keeps a sender running whose message was for the member that had our address.
// etcd rejects that message with the status 403, which the sender takes for its own removal.
type notRemovedWriter struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (w notRemovedWriter) WriteHeader(status int) {
	if status == http.StatusForbidden {
		status = http.StatusMisdirectedRequest
	}
	w.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher, which etcd's handlers expect.
func (w notRemovedWriter) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }
