package embedetcd

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
)

// hello is the message that members with empty data directories exchange on their peer addresses.
// It is sent as JSON, so its field names are part of the protocol.
type hello struct {
	Name    string
	Token   string
	Members string // the initial cluster, sorted
	StartID string // random for each start, so that a member can recognize its own reply
	Joins   bool   // the sender may only join a cluster, never bootstrap one
	// Awaits are the members that the sender remembers and has yet to hear from. Until then it also
	// sets Joins, for earlier releases.
	Awaits []string `json:",omitempty"`
}

// helloPath is served on the peer address until etcd runs there. etcd itself replies "not found".
const helloPath = "/tanist/hello"

// helloTimeout bounds one request. helloInterval is the pause between rounds of requests.
const (
	helloTimeout  = 2 * time.Second
	helloInterval = 200 * time.Millisecond
)

// discovery finds out whether an empty member bootstraps a cluster or joins one. It queries the
// other members, and replies to them on the peer addresses until etcd takes those over.
type discovery struct {
	cfg           Config
	ownHello      hello
	peerURLs      map[string][]string // name to addresses
	bootstrapView clusterView         // the cluster that a bootstrap by the initial members produces
	client        *http.Client
	header        http.Header // of each request
	servers       []*http.Server
	serving       sync.WaitGroup

	formerID string            // of the cluster in the saved member list
	unlisted []etcdlist.Member // its members that the initial cluster lacks

	mu            sync.Mutex
	emptyPeers    map[string]bool // members that have reported an empty data directory
	emptyUnlisted map[string]bool // the same for unlisted
	callers       []string        // the addresses of running members that have called this one
	greeters      []string        // those of empty members that have sent a hello; only appended to
}

// clusterView is a cluster as a running member reports it.
type clusterView struct {
	id      string
	url     string              // the peer address that has replied
	members []membership.Member // as etcd serves them on the peer address
}

// newDiscovery listens on the peer addresses, which must be those that etcd takes later.
func newDiscovery(
	ctx context.Context, c Config, initial string, listen []url.URL, log *zap.Logger,
) (*discovery, error) {
	former, err := readRemembered(ctx, c)
	if err != nil {
		return nil, err
	}
	d, err := newCaller(c, helloTimeout)
	if err != nil {
		return nil, err
	}
	d.ownHello = hello{
		Name:    c.Name,
		Token:   c.token(),
		Members: sortInitialCluster(initial),
		StartID: rand.Text(),
		Joins:   c.Existing,
	}
	d.peerURLs, d.emptyPeers, d.emptyUnlisted = map[string][]string{}, map[string]bool{}, map[string]bool{}
	d.formerID, d.unlisted = former.ClusterID, unlistedMembers(former, c)
	for _, p := range c.peers() {
		if p.Name != c.Name {
			d.peerURLs[p.Name] = append(d.peerURLs[p.Name], p.URL)
		}
	}
	// After a move, the list may have two members at one address. That only prevents a bootstrap.
	if d.bootstrapView, err = viewAfterBootstrap(c.token(), initial); err != nil && !c.Existing && d.formerID == "" {
		return nil, err
	}
	all := newConnections("members", log)
	for _, u := range listen {
		if err := d.listen(ctx, u, c.PeerTLS, all); err != nil {
			d.close()
			return nil, err
		}
	}
	return d, nil
}

// newCaller returns a discovery that only sends requests. Its hello consents to no bootstrap.
func newCaller(c Config, timeout time.Duration) (*discovery, error) {
	clientTLS, err := tlsInfo(c.PeerTLS).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("read the certificates for members: %w", err)
	}
	return &discovery{cfg: c, ownHello: hello{Name: c.Name, Joins: true}, client: &http.Client{
		Timeout: timeout, Transport: &http.Transport{TLSClientConfig: clientTLS, DisableKeepAlives: true},
	}}, nil
}

func (d *discovery) listen(ctx context.Context, u url.URL, files *TLS, all *connections) error {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", u.Host)
	if err != nil {
		return fmt.Errorf("listen for members: %w", err)
	}
	l = all.bound(l)
	if u.Scheme == "https" {
		cfg, err := tlsInfo(files).ServerConfig()
		if err != nil {
			l.Close()
			return fmt.Errorf("read the certificates for members: %w", err)
		}
		cfg.NextProtos = nil
		l = peerTLSListener{Listener: l, tls: cfg, log: all.log}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+helloPath, d.handleHello)
	mux.HandleFunc("/", d.replyUnavailable)
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: helloTimeout}
	d.servers = append(d.servers, srv)
	d.serving.Go(func() { _ = srv.Serve(l) })
	return nil
}

// close stops the servers, so that etcd can listen. Replies in progress are completed.
func (d *discovery) close() {
	ctx, cancel := context.WithTimeout(context.Background(), helloTimeout)
	defer cancel()
	for _, s := range d.servers {
		if s.Shutdown(ctx) != nil {
			_ = s.Close()
		}
	}
	d.serving.Wait()
	if d.client != nil {
		d.client.CloseIdleConnections()
	}
}

// replyUnavailable handles the requests of running members. The status must not be "not found": if
// this was the address of etcd's leader, followers send session renewals here until they have
// elected another, and would take that status for the end of the session.
func (d *discovery) replyUnavailable(w http.ResponseWriter, r *http.Request) {
	d.noteCaller(r)
	http.Error(w, "an etcd member waits here to take part in a cluster", http.StatusServiceUnavailable)
}

func (d *discovery) handleHello(w http.ResponseWriter, r *http.Request) {
	var h hello
	if err := json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(&h); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	d.noteGreeter(h)
	if d.checkCompatible(h) == nil {
		d.mu.Lock()
		d.emptyPeers[h.Name] = true
		d.mu.Unlock()
	}
	_ = json.NewEncoder(w).Encode(d.currentHello()) // if the reply is lost, the sender retries
}

// currentHello withholds the consent to a bootstrap while a remembered member may have data.
func (d *discovery) currentHello() hello {
	h := d.ownHello
	h.Awaits = d.awaitedMembers()
	h.Joins = h.Joins || len(h.Awaits) > 0
	return h
}

// checkCompatible returns an error if the sender of h and this member cannot bootstrap a cluster
// together.
func (d *discovery) checkCompatible(h hello) error {
	switch {
	case len(h.Awaits) > 0:
		return fmt.Errorf("%s is waiting for the members that it knew earlier: "+
			"%s", h.Name, strings.Join(h.Awaits, "; "))
	case h.Joins:
		return fmt.Errorf("%s waits to join a cluster (initial_cluster_state: existing), "+
			"so it does not bootstrap one", h.Name)
	case h.Token != d.ownHello.Token:
		return fmt.Errorf("%s has the cluster token %q, and this member %q: they must be the same on all members",
			h.Name, h.Token, d.ownHello.Token)
	case h.Members != d.ownHello.Members:
		return fmt.Errorf("%s has the initial cluster %s, and this member %s: they must be the same on all members",
			h.Name, h.Members, d.ownHello.Members)
	}
	return nil
}

// errBootstrap signals that this member is to bootstrap a cluster with the others.
var errBootstrap = errors.New("a new cluster")

// queryResult is what one member has said. With neither a view nor an error, it is empty.
type queryResult struct {
	peer     Peer
	isListed bool // in the initial cluster
	view     *clusterView
	err      error
}

// queryAll queries each of the other members once, at the same time.
func (d *discovery) queryAll(ctx context.Context) []queryResult {
	all := make([]queryResult, len(d.peerURLs)+len(d.unlisted))
	results := make(chan queryResult, len(all))
	for _, m := range d.unlisted {
		go func() {
			view, err := d.queryUnlisted(ctx, m)
			results <- queryResult{Peer{m.Name, strings.Join(m.PeerURLs, ",")}, false, view, err}
		}()
	}
	for name, urls := range d.peerURLs {
		go func() { // ends with its requests, which have a timeout
			view, err := d.queryPeer(ctx, name, urls)
			results <- queryResult{Peer{name, strings.Join(urls, ",")}, true, view, err}
		}()
	}
	for i := range all {
		all[i] = <-results
	}
	return all
}

// queryPeers queries the other members once. It returns a view of the cluster to join, or
// errBootstrap, or the reason to ask again. A bootstrap requires that every initial member has
// reported an empty data directory during this run. So a member that lost its disk can never vote
// again under its old identity, whichever other members are down.
func (d *discovery) queryPeers(ctx context.Context) (clusterView, error) {
	hasConsented := len(d.awaitedMembers()) == 0 // in every hello of this round
	var existing *clusterView
	var missing []error
	for _, r := range d.queryAll(ctx) {
		switch {
		case r.view != nil && !(r.isListed && d.isKnownEmpty(r.peer.Name) && d.bootstrapView.equal(*r.view)):
			existing = r.view // a cluster that was there before
		case r.view != nil: // it was empty like us, and has bootstrapped the cluster with us in it
		case r.err != nil:
			missing = append(missing, r.err)
		}
	}
	if existing == nil {
		existing = d.queryCallers(ctx)
	}
	switch {
	case existing != nil:
		return *existing, nil
	case len(missing) > 0:
		// the answers come in any order
		slices.SortFunc(missing, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
		return clusterView{}, fmt.Errorf(
			"a member without data waits for all members of the initial cluster, or for one that is running: %w",
			errors.Join(missing...))
	case d.ownHello.Joins:
		return clusterView{}, errors.New(
			"it has no data, and no member of a running cluster answers (hint: start one, or mount the disk of " +
				"embedetcd.data_dir and restart the agent; if you have changed that key, move the files of the " +
				"former directory there; if a member is running, add it to embedetcd.initial_cluster; if all " +
				"members have lost their data, run tanistctl etcd recover on one)")
	case !hasConsented:
		return clusterView{}, errors.New("the remembered members are empty too: telling the others")
	}
	return clusterView{}, errBootstrap
}

func (d *discovery) isKnownEmpty(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.emptyPeers[name]
}

// queryPeer tries the addresses of one member until one replies. It returns nil, nil if that member
// is empty too and has received our hello.
func (d *discovery) queryPeer(ctx context.Context, name string, urls []string) (view *clusterView, err error) {
	for _, u := range urls {
		var h *hello
		if h, view, err = d.sendHello(ctx, u); err != nil {
			err = fmt.Errorf("%s does not answer: %w", name, err)
			continue
		}
		if view != nil {
			return view, nil
		}
		if h.Name != name {
			return nil, fmt.Errorf("%s answers at the address of %s", h.Name, name)
		}
		if err := d.checkCompatible(*h); err != nil && !d.ownHello.Joins {
			return nil, err
		}
		d.mu.Lock()
		d.emptyPeers[name] = true
		d.mu.Unlock()
		return nil, nil
	}
	return nil, err
}

// sendHello sends our hello to a peer address. If etcd already runs there, it returns that member's
// view of the cluster instead of a hello.
func (d *discovery) sendHello(ctx context.Context, base string) (*hello, *clusterView, error) {
	body, err := json.Marshal(d.currentHello())
	if err != nil {
		return nil, nil, err
	}
	resp, err := d.do(ctx, http.MethodPost, base+helloPath, body)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		var h hello
		return &h, nil, json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&h)
	case http.StatusNotFound:
		view, err := d.fetchMembers(ctx, base)
		return nil, view, err
	}
	return nil, nil, fmt.Errorf("%s answers %s: not an etcd member", base, resp.Status)
}

func (d *discovery) fetchMembers(ctx context.Context, base string) (*clusterView, error) {
	resp, err := d.do(ctx, http.MethodGet, base+"/members", nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	view := &clusterView{id: resp.Header.Get("X-Etcd-Cluster-Id"), url: base}
	if resp.StatusCode != http.StatusOK || view.id == "" {
		return nil, fmt.Errorf("%s answers %s: not an etcd member", base, resp.Status)
	}
	return view, json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&view.members)
}

func (d *discovery) do(ctx context.Context, method, address string, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, d.header)
	return d.client.Do(req)
}

// viewAfterBootstrap computes the identities that etcd gives to a new cluster and its initial
// members.
func viewAfterBootstrap(token, initial string) (clusterView, error) {
	urls, err := types.NewURLsMap(initial)
	if err != nil {
		return clusterView{}, fmt.Errorf("read the initial cluster: %w", err)
	}
	cl, err := membership.NewClusterFromURLsMap(nil, token, urls)
	if err != nil {
		return clusterView{}, err
	}
	view := clusterView{id: cl.ID().String()}
	for _, m := range cl.Members() {
		view.members = append(view.members, *m)
	}
	return view, nil
}

// equal reports whether other is the same cluster with exactly the same members.
func (v clusterView) equal(other clusterView) bool {
	ids := func(ms []membership.Member) []types.ID {
		var out []types.ID
		for _, m := range ms {
			if !m.IsLearner {
				out = append(out, m.ID)
			}
		}
		slices.Sort(out)
		return out
	}
	return v.id == other.id && len(v.members) == len(other.members) &&
		slices.Equal(ids(v.members), ids(other.members))
}

func sortInitialCluster(initial string) string {
	parts := strings.Split(initial, ",")
	slices.Sort(parts)
	return strings.Join(parts, ",")
}
