package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

const (
	secretInterval = 5 * time.Second
	secretTimeout  = 2 * time.Second
)

// watchSecret logs the members that have another secret, until ctx ends. etcd itself reports only
// rejected connections. It asks while this member has no majority, which is what a wrong secret
// does to it.
func (m *Member) watchSecret(ctx context.Context) {
	var reported []string
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(secretInterval):
		}
		if m.isReady(ctx) {
			return // the secret cannot change while this process runs
		}
		strangers := m.membersWithAnotherSecret(ctx)
		if len(strangers) > 0 && !slices.Equal(strangers, reported) {
			m.log.Error("this member and "+strings.Join(strangers, ", ")+" have different values in tls.secret "+
				"(hint: copy the section tls from a member that works, and restart)", "event", "wrong-secret")
		}
		reported = strangers
	}
}

// isReady reports whether the member has been part of a majority.
func (m *Member) isReady(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, secretTimeout)
	defer cancel()
	s := m.currentServer()
	return s != nil && s.WaitReady(ctx) == nil
}

func (m *Member) membersWithAnotherSecret(ctx context.Context) (names []string) {
	files := m.config.PeerTLS
	cfg, err := tlsfile.Client(files.CAFile, tlsfile.Pair{CertFile: files.CertFile, KeyFile: files.KeyFile})
	if err != nil {
		return nil // the member's start reports that
	}
	for _, peer := range m.config.InitialCluster {
		u, err := url.Parse(peer.URL)
		if err != nil || peer.Name == m.config.Name {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, secretTimeout)
		conn, err := (&tls.Dialer{Config: cfg}).DialContext(bounded, "tcp", u.Host)
		cancel()
		if err == nil {
			_ = conn.Close()
		} else if authority.IsOfAnotherSecret(err) {
			names = append(names, peer.Name)
		}
	}
	return names
}

// OtherClientURLs returns a client URL of each other member that has ever run, by its name. It
// prefers https, because a member has both protocols while the cluster switches to TLS.
func (m *Member) OtherClientURLs(ctx context.Context) (map[string]string, error) {
	server := m.currentServer()
	if server == nil {
		return nil, errors.New("its etcd member is not running, so the other etcd members are unknown")
	}
	// The list is local. This bounds only the health checks that come with it.
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	others, err := server.Others(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the members of the embedded etcd: %w", err)
	}
	urls := map[string]string{}
	for _, o := range others {
		for _, u := range o.ClientURLs {
			if urls[o.Name] == "" || strings.HasPrefix(u, "https://") {
				urls[o.Name] = u
			}
		}
	}
	return urls, nil
}
