// Package etcdlist reads the list of members that a member of the embedded etcd saves. It replaces
// edits of initial_cluster: a member without data finds its cluster by it, and tanistctl the DCS.
package etcdlist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// List is the content of the file. Later releases read it, so its fields stay.
type List struct {
	Token     string   `json:"token"`
	ClusterID string   `json:"cluster_id"`
	Self      string   `json:"self,omitempty"` // the ID of the member that wrote the file
	Members   []Member `json:"members"`
}

// Member is one member of the list.
type Member struct {
	Name       string   `json:"name"` // empty if it was added and had not run yet
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls,omitempty"`
}

// String returns the member's name and address.
func (m Member) String() string {
	return strings.TrimPrefix(m.Name+" at "+strings.Join(m.PeerURLs, ","), " at ")
}

// DescribeMove reports a stale peer address. All members use these words, so their findings merge.
func DescribeMove(name string, stored, advertised []string) string {
	list := func(urls []string) string { return strings.Join(slices.Sorted(slices.Values(urls)), ",") }
	return fmt.Sprintf("the embedded etcd knows %s at %s, but it has started at %s (hint: run tanistctl etcd "+
		"update-address on %[1]s; if that host is a clone, stop its agent)", name, list(stored), list(advertised))
}

// InDataDir returns the path of the copy in etcd's data directory. Unlike that of the other copy,
// it follows from the configuration alone.
func InDataDir(dir string) string { return filepath.Join(dir, "tanist.members") }

// Read returns an empty list if there is no file, or if it is about a cluster with another token.
// It gives up with ctx, as the disk may hang.
func Read(ctx context.Context, path, token string) (List, error) {
	var l List
	read := make(chan error, 1)
	go func() {
		raw, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(raw, &l)
		}
		read <- err
	}()
	select {
	case <-ctx.Done():
		return List{}, fmt.Errorf("the disk of %s does not answer: %w", path, context.Cause(ctx))
	case err := <-read:
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return List{}, fmt.Errorf("read the saved members of the embedded etcd: %w (hint: delete %s)", err, path)
		}
	}
	if l.Token != token {
		return List{}, nil
	}
	return l, nil
}

// Endpoints returns the configured client addresses, and those of the members that have the same
// protocol. This host's own stays first, and the members precede addresses that may be obsolete.
func (l List) Endpoints(configured []string) []string {
	if len(configured) == 0 {
		return nil
	}
	scheme, _, _ := strings.Cut(configured[0], "://")
	all := []string{configured[0]}
	add := func(url string) {
		if !slices.Contains(all, url) {
			all = append(all, url)
		}
	}
	for _, m := range l.Members {
		for _, url := range m.ClientURLs {
			if strings.HasPrefix(url, scheme+"://") {
				add(url)
			}
		}
	}
	for _, url := range configured {
		add(url)
	}
	return all
}
