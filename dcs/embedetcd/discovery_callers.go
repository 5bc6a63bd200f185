package embedetcd

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/tanist-ha/tanist/internal/server/etcdlist"
)

// A reinstalled host has no saved member list, and its initial cluster may list only itself, or
// members that are long gone. But the running members keep calling its address, and name theirs.

// tokenPath returns Config.Token of a running member. Earlier releases reply "not found".
const tokenPath = "/tanist/token" //nolint:gosec // the token only tells clusters apart

// maxCallers bounds the addresses that are asked in one round.
const maxCallers = 8

func (s *Server) handleToken(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, s.cfg.token()) // if the reply is lost, the caller asks again
}

// noteCaller records the address of a running member from one of etcd's requests. Members that may
// bootstrap ignore it: they are also called by those that have just bootstrapped with them.
func (d *discovery) noteCaller(r *http.Request) {
	url, _, _ := strings.Cut(r.Header.Get("X-PeerURLs"), ",")
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ownHello.Joins && url != "" && len(d.callers) < maxCallers && !slices.Contains(d.callers, url) {
		d.callers = append(d.callers, url)
	}
}

// queryCallers returns a cluster that has called since the last round, if it has this member's
// token, and knows its name. The address alone may have been given away.
func (d *discovery) queryCallers(ctx context.Context) *clusterView {
	d.mu.Lock()
	callers := d.callers
	d.callers = nil
	d.mu.Unlock()
	isOurs := func(m membership.Member) bool { return m.Name == d.ownHello.Name }
	for _, url := range callers {
		view, err := d.fetchMembers(ctx, url)
		if err == nil && slices.ContainsFunc(view.members, isOurs) && d.hasOurToken(ctx, url) {
			d.adopt(ctx, view)
			return view
		}
	}
	return nil
}

// adopt saves the members of the view, which stop calling once our former identity is removed.
func (d *discovery) adopt(ctx context.Context, view *clusterView) {
	list := etcdlist.List{Token: d.cfg.token(), ClusterID: view.id}
	for _, m := range view.members {
		list.Members = append(list.Members, asSaved(&m))
	}
	d.mu.Lock()
	d.formerID, d.unlisted = view.id, unlistedMembers(list, d.cfg)
	d.mu.Unlock()
	if err := onDisk(ctx, func() error { return d.cfg.saveMembers(list) }); err != nil {
		d.cfg.logger().Warn(notSavedMessage, "error", err)
	}
}

func (d *discovery) hasOurToken(ctx context.Context, base string) bool {
	resp, err := d.do(ctx, http.MethodGet, base+tokenPath, nil)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	token, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
	return err == nil && resp.StatusCode == http.StatusOK && string(token) == d.ownHello.Token
}
