package embedetcd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// A reinstalled host has no saved member list, and its initial cluster may list only itself, or
// members that are long gone. But the running members keep calling its address, and name theirs.
// So do empty members that list it, and one that has bootstrapped a cluster without it.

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
	url, _, _ := strings.Cut(r.Header.Get(peerURLsHeader), ",")
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ownHello.Joins && url != "" && len(d.callers) < maxCallers && !slices.Contains(d.callers, url) {
		d.callers = append(d.callers, url)
	}
}

// noteGreeter records the address of a member whose hello lists this one's name.
func (d *discovery) noteGreeter(h hello) {
	urls := map[string]string{}
	for member := range strings.SplitSeq(h.Members, ",") {
		name, url, _ := strings.Cut(member, "=")
		urls[name] = url
	}
	url, isKnown := urls[h.Name], d.peerURLs[h.Name] != nil || h.Name == d.ownHello.Name
	if !d.ownHello.Joins || h.Token != d.ownHello.Token || urls[d.ownHello.Name] == "" || url == "" || isKnown {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.greeters) < maxCallers && !slices.Contains(d.greeters, url) {
		d.greeters = append(d.greeters, url)
	}
}

// queryCallers returns the cluster of a greeter, or one that has called since the last round. It
// must have this member's token, and know its name: the address alone may have been given away.
func (d *discovery) queryCallers(ctx context.Context) *clusterView {
	d.mu.Lock()
	callers, greeters := d.callers, d.greeters
	d.callers = nil
	d.mu.Unlock()
	isOurs := func(m membership.Member) bool { return m.Name == d.ownHello.Name }
	for i, url := range slices.Concat(callers, greeters) {
		view, err := d.fetchMembers(ctx, url)
		if err == nil && (i >= len(callers) || slices.ContainsFunc(view.members, isOurs)) && d.hasOurToken(ctx, url) {
			d.adopt(ctx, view)
			return view
		}
	}
	return nil
}

// adopt saves the members of the view, which stop calling once our former identity is removed.
func (d *discovery) adopt(ctx context.Context, view *clusterView) {
	d.mu.Lock()
	d.formerID, d.unlisted = view.id, unlistedMembers(view.asList(d.cfg), d.cfg)
	d.mu.Unlock()
	if err := view.save(ctx, d.cfg); err != nil {
		d.cfg.logger().Warn(notSavedMessage, "error", err)
	}
}

func (d *discovery) hasOurToken(ctx context.Context, base string) bool {
	token, err := d.fetchToken(ctx, base)
	return err == nil && token == d.cfg.token()
}

// fetchToken returns "" for an earlier release or a stand-alone etcd.
func (d *discovery) fetchToken(ctx context.Context, base string) (string, error) {
	resp, err := d.do(ctx, http.MethodGet, base+tokenPath, nil)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		token, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
		return string(token), err
	case http.StatusNotFound:
		return "", nil
	}
	return "", fmt.Errorf("%s answers %s", base, resp.Status)
}
