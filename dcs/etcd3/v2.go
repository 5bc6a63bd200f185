package etcd3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/reach"
)

// Legacy reports whether the etcd v2 keyspace, which is separate from that of v3 and not visible
// from it, holds a cluster. Patroni keeps its clusters in it under the section etcd.
type Legacy int

// The zero value is the cautious one.
const (
	LegacyUnknown Legacy = iota // an endpoint that might serve version 2 did not say
	LegacyAbsent                // the cluster is not there, or version 2 is not served at all
	LegacyFound                 // the cluster is there
)

// LegacyAnswer is the result from one endpoint.
type LegacyAnswer struct {
	Endpoint string
	Legacy   Legacy
	Text     string // in words
}

// AskLegacy asks each endpoint for the cluster below prefix ("/service/batman/") in the keyspace of
// version 2, once, until ctx ends.
//
// LegacyFound from any endpoint wins. The cluster is absent if a quorum read says so, or if etcd is
// 3.6 or newer, which has no version 2. It is also absent if no endpoint serves version 2. That is
// a setting of each member (--enable-v2), so one such member proves nothing about the others.
// Everything else is unknown, in particular a rejected password.
func (b *Backend) AskLegacy(ctx context.Context, prefix string) (Legacy, []LegacyAnswer, error) {
	ctx, end, err := b.life.Begin(ctx, "ask version 2")
	if err != nil {
		return LegacyUnknown, nil, err
	}
	defer end()
	endpoints, err := b.pool.all(ctx)
	if b.pool.client != nil {
		err = errOnlyV3
	}
	if err != nil {
		return LegacyUnknown, nil, &dcs.StoreError{
			Store: storeName, Op: "ask version 2", Class: dcs.ErrUnavailable, Err: err,
		}
	}
	asked := make([]legacyAnswer, len(endpoints))
	var each sync.WaitGroup
	for i, ep := range endpoints {
		each.Go(func() { asked[i] = b.askLegacy(ctx, ep, prefix) })
	}
	each.Wait()
	answers := make([]LegacyAnswer, len(asked))
	for i, a := range asked {
		answers[i] = a.LegacyAnswer
	}
	return combineLegacyAnswers(asked), answers, nil
}

// legacyAnswer is a LegacyAnswer with its scope.
type legacyAnswer struct {
	LegacyAnswer
	clusterWide bool // for the whole of etcd, not for one member
}

func combineLegacyAnswers(asked []legacyAnswer) Legacy {
	forAll, unknown := false, len(asked) == 0
	for _, a := range asked {
		switch {
		case a.Legacy == LegacyFound:
			return LegacyFound
		case a.Legacy == LegacyUnknown:
			unknown = true
		case a.clusterWide:
			forAll = true
		}
	}
	if unknown && !forAll {
		return LegacyUnknown
	}
	return LegacyAbsent
}

// noV2Since is the first version of etcd (major, minor) that cannot serve version 2.
var noV2Since = [2]int{3, 6}

func (b *Backend) askLegacy(ctx context.Context, ep *endpoint, prefix string) legacyAnswer {
	answer := func(l Legacy, forAll bool, text string) legacyAnswer {
		return legacyAnswer{LegacyAnswer{ep.name, l, text}, forAll}
	}
	client, err := b.pool.httpClient(ep.address)
	if err != nil {
		return answer(LegacyUnknown, false, err.Error())
	}
	defer client.CloseIdleConnections()
	status, body, err := b.httpGet(ctx, client, ep.name+"/version")
	var version struct{ EtcdCluster string }
	hasVersion := err == nil && status == http.StatusOK && json.Unmarshal(body, &version) == nil
	if hasVersion && isVersionAtLeast(version.EtcdCluster, noV2Since) {
		return answer(LegacyAbsent, true, "etcd "+version.EtcdCluster+" has no v2 API")
	}
	// With a quorum: a member that is behind must not deny what the others have.
	keysURL := ep.name + "/v2/keys" + strings.TrimSuffix(prefix, "/") + "?quorum=true&recursive=true"
	status, body, err = b.httpGet(ctx, client, keysURL)
	if err != nil {
		return answer(LegacyUnknown, false, "no answer: "+err.Error())
	}
	var v2 struct {
		Node      *legacyNode
		ErrorCode int
		Message   string
	}
	isV2 := json.Unmarshal(body, &v2) == nil
	switch {
	case status == http.StatusOK && isV2 && v2.Node != nil && v2.Node.holdsKeys():
		return answer(LegacyFound, true, "the cluster is in the v2 keyspace")
	case status == http.StatusOK && isV2 && v2.Node != nil:
		return answer(LegacyAbsent, true, "only empty directories in the v2 keyspace")
	case status == http.StatusNotFound && isV2 && v2.ErrorCode == v2KeyNotFound:
		return answer(LegacyAbsent, true, "the cluster is not in the v2 keyspace")
	case status == http.StatusNotFound && !isV2:
		return answer(LegacyAbsent, false, "the v2 API is not served")
	}
	return answer(LegacyUnknown, false, fmt.Sprintf("version 2 answers %d %s", status, v2.Message))
}

// v2KeyNotFound is EcodeKeyNotFound of etcd's version 2.
const v2KeyNotFound = 100

// legacyNode is a key or folder of version 2.
type legacyNode struct {
	Key   string
	Dir   bool
	Nodes []legacyNode
}

// holdsKeys reports whether a cluster's folder has keys of its own. Other folders in it are those
// of clusters whose scope continues after a slash.
func (n legacyNode) holdsKeys() bool {
	if !n.Dir {
		return true
	}
	for _, c := range n.Nodes {
		own := !c.Dir || path.Base(c.Key) == "members" || path.Base(c.Key) == "optime"
		if own && c.holdsKeys() {
			return true
		}
	}
	return false
}

// isVersionAtLeast compares a version "3.6.1" with major and minor; what cannot be read is older.
func isVersionAtLeast(version string, least [2]int) bool {
	major, rest, _ := strings.Cut(version, ".")
	minor, _, _ := strings.Cut(rest, ".")
	a, err := strconv.Atoi(major)
	b, err2 := strconv.Atoi(minor)
	if err != nil || err2 != nil {
		return false
	}
	return a > least[0] || a == least[0] && b >= least[1]
}

// maxHTTPResponseSize bounds what is read of an answer over plain HTTP. A cluster has some
// kilobytes.
const maxHTTPResponseSize = 16 << 20

func (b *Backend) httpGet(ctx context.Context, client *http.Client, url string) (status int, body []byte, err error) {
	user, password := b.auth.credentials()
	return get(ctx, client, url, user, password)
}

// get asks for url. user may be "".
func get(ctx context.Context, client *http.Client, url, user, password string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, nil, err
	}
	if user != "" {
		req.SetBasicAuth(user, password)
	}
	resp, err := client.Do(req)
	if err != nil {
		var of interface{ Unwrap() error }
		if errors.As(err, &of) {
			err = of.Unwrap() // drop the URL, which the caller already names
		}
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxHTTPResponseSize))
	return resp.StatusCode, body, err
}

// httpClient makes an HTTP client with the same certificates as the gRPC connection to a.
func (p *pool) httpClient(a address) (*http.Client, error) {
	t := &http.Transport{DialContext: reach.RejectGreeting(p.dialer.DialContext)}
	if a.secure {
		var files TLS
		if p.tlsFiles != nil {
			files = *p.tlsFiles
		}
		var err error
		if t.TLSClientConfig, err = files.load(); err != nil {
			return nil, err
		}
	}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: t, CheckRedirect: noRedirect}, nil
}
