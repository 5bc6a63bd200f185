package embedetcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// ErrConverted is what Err returns when a member has finished its conversion to TLS. Stop it, and
// start it again at once: it then refuses plain text.
var ErrConverted = errors.New("it has switched to TLS, and must be restarted")

// conversion is the state of a member that is configured for https, and that its cluster still
// knows by an http address. The members dial the addresses that the cluster has stored, so it
// serves both protocols on each port. When every member reaches every other one with TLS, they
// change their stored addresses and restart, one at a time.
type conversion struct {
	client     *http.Client
	reachesAll atomic.Bool // all members answered our last request with TLS
}

// conversionPath tells whether a converting member reaches all others with TLS. A member that has
// finished replies "not found". Members of different releases use it.
const conversionPath = "/tanist/conversion"

// conversionInterval is the pause between two looks at the other members.
const conversionInterval = 500 * time.Millisecond

// Converting reports whether the member still accepts plain text, although it has https addresses.
func (s *Server) Converting() bool { return s.conversion != nil }

// planConversion returns nil if the member, which has data, needs none. Otherwise it changes e.
func planConversion(ctx context.Context, cfg Config, e *embed.Config) (*conversion, error) {
	if slices.ContainsFunc(slices.Concat(e.ListenPeerUrls, e.AdvertisePeerUrls), isPlainURL) {
		return nil, nil
	}
	stored, err := storedMembers(ctx, e.Dir)
	if err != nil {
		cfg.logger().Warn("cannot tell whether the etcd cluster knows this member with TLS", "error", err)
	}
	plain := urlStrings(plainTwins(e.AdvertisePeerUrls))
	if !slices.ContainsFunc(stored, func(m *membership.Member) bool { return overlap(m.PeerURLs, plain) }) {
		return nil, nil
	}
	clientTLS, err := e.PeerTLSInfo.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("read the certificates for members: %w", err)
	}
	c := &conversion{client: &http.Client{
		Timeout: helloTimeout, Transport: &http.Transport{TLSClientConfig: clientTLS, DisableKeepAlives: true},
	}}
	e.ListenClientUrls = slices.Concat(plainTwins(e.ListenClientUrls), e.ListenClientUrls)
	e.AdvertiseClientUrls = slices.Concat(plainTwins(e.AdvertiseClientUrls), e.AdvertiseClientUrls)
	return c, nil
}

func isPlainURL(u url.URL) bool { return u.Scheme == "http" }

func isPlain(address string) bool { return strings.HasPrefix(address, "http://") }

// plainTwins returns the https addresses among urls, with http.
func plainTwins(urls []url.URL) (twins []url.URL) {
	for _, u := range urls {
		if !isPlainURL(u) {
			u.Scheme = "http"
			twins = append(twins, u)
		}
	}
	return twins
}

// storedMembers reads all members from a database that no etcd has open.
// The database may be behind the log. A conversion that has ended is then repeated, which is safe.
func storedMembers(ctx context.Context, dir string) ([]*membership.Member, error) {
	var all []*membership.Member
	done := make(chan error, 1)
	go func() { // the disk may hang, and the file may be damaged
		debug.SetPanicOnFault(true)
		defer func() {
			if r := recover(); r != nil {
				done <- fmt.Errorf("read etcd's database: %v", r)
			}
		}()
		done <- eachStoredMember(dir, func(m membership.Member) { all = append(all, &m) })
	}()
	select {
	case err := <-done:
		return all, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// viewDatabase reads a database that no etcd has open.
func viewDatabase(dir string, read func(*bolt.Tx) error) error {
	path := filepath.Join(dir, "member", "snap", "db")
	db, err := bolt.Open(path, 0, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return fmt.Errorf("open etcd's database: %w", err)
	}
	defer db.Close()
	return db.View(read)
}

func eachStoredMember(dir string, visit func(membership.Member)) error {
	return viewDatabase(dir, func(tx *bolt.Tx) error {
		bucket := tx.Bucket(schema.Members.Name())
		if bucket == nil {
			return nil
		}
		return bucket.ForEach(func(_, value []byte) error {
			var m membership.Member
			err := json.Unmarshal(value, &m)
			visit(m)
			return err
		})
	})
}

// handleQuestion serves conversionPath.
func (c *conversion) handleQuestion(w http.ResponseWriter, _ *http.Request) {
	if !c.reachesAll.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// convert waits for this member's turn, and then ends the member with ErrConverted.
func (s *Server) convert() {
	logWait := newWaitLogger(s.cfg, "the embedded etcd member still accepts connections without TLS")
	for {
		select {
		case <-s.done:
			return
		case <-time.After(conversionInterval):
		}
		if err := s.changeAddress(); err != nil {
			logWait(err)
			continue
		}
		s.finish(ErrConverted)
		return
	}
}

// changeAddress stores this member's https peer addresses, if all members are ready for that, and
// the cluster can do without this one for a moment.
func (s *Server) changeAddress() error {
	ctx, cancel := context.WithTimeout(s.streamCtx, promotionTimeout)
	defer cancel()
	all, self := s.etcd.Server.Cluster().Members(), s.etcd.Server.MemberID()
	if err := s.conversion.checkReady(ctx, all); err != nil {
		return err
	}
	// A member publishes its client addresses at its start, so the next one waits for that.
	next := slices.IndexFunc(all, func(m *membership.Member) bool {
		return slices.ContainsFunc(m.PeerURLs, isPlain) || slices.ContainsFunc(m.ClientURLs, isPlain)
	})
	if next >= 0 && all[next].ID != self {
		return fmt.Errorf("%s changes to TLS first", all[next].Name)
	}
	if err := s.PrepareRestart(ctx); err != nil {
		return err
	}
	return s.storeAddress(ctx)
}

// checkReady fails unless each member reaches each one with TLS.
func (c *conversion) checkReady(ctx context.Context, all []*membership.Member) error {
	var unreached, unready error
	for _, m := range all {
		for _, address := range m.PeerURLs {
			switch status, err := c.ask(ctx, strings.Replace(address, "http://", "https://", 1)); {
			case err != nil:
				unreached = cmp.Or(unreached, fmt.Errorf("%s does not answer with TLS: %w", m.Name, err))
			case status != http.StatusOK && status != http.StatusNotFound:
				unready = cmp.Or(unready, fmt.Errorf("%s does not reach all members with TLS yet", m.Name))
			}
		}
	}
	c.reachesAll.Store(unreached == nil)
	return cmp.Or(unreached, unready)
}

func (c *conversion) ask(ctx context.Context, base string) (status int, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+conversionPath, nil)
	if err != nil {
		return 0, err
	}
	resp, err := c.client.Do(req)
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return 0, failed.Err // without our port, which would make each failure a new line in the log
	}
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}
