package embedetcd

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Config describes one member. Name, DataDir, ClientURLs and PeerURLs are required.
type Config struct {
	Name    string // of this member, unique in the cluster
	DataDir string // etcd's own folder; made if missing

	ClientURLs          []string // where clients are served, http(s)://host:port
	PeerURLs            []string // where the other members are served
	AdvertiseClientURLs []string // addresses announced to clients; default ClientURLs
	AdvertisePeerURLs   []string // addresses announced to members; default PeerURLs

	// InitialCluster lists all members, this one included, and must be the same on each. If it is
	// empty, this is the only member. It matters on the first start only.
	InitialCluster []Peer
	Token          string // distinguishes clusters with the same addresses; default "tanist"
	// Existing forbids a bootstrap: with an empty data directory, the member waits for a running
	// cluster and joins it. PermitBootstrap makes one exception.
	Existing bool
	// MembersFile is where the member keeps the list of its cluster's members. It should outlast
	// DataDir: with an empty one, the member also asks those that InitialCluster lacks, and
	// bootstraps only if they are empty too. If it is "", the list is kept in DataDir only.
	MembersFile string
	// AvoidTwoVoters keeps one of two members a learner, so that the cluster survives its loss.
	// With two voters it survives neither loss. See [Server.ClaimVote] and [ErrRejoining]. A
	// cluster that was bootstrapped with two members keeps both votes.
	AvoidTwoVoters bool

	ClientTLS, PeerTLS *TLS // needed for https addresses
	// AnyPeerSource accepts a member's certificate from any address. Otherwise the certificate must
	// name the source of the connection, which a host with several addresses or behind NAT fails.
	AnyPeerSource bool

	// Heartbeat is the heartbeat interval of etcd's leader, 100 ms if 0. It should be at least the
	// longest round trip between members.
	Heartbeat time.Duration
	// Election is the election timeout, 1 s if 0. It must be between 10 heartbeats and 50 s.
	Election time.Duration

	// CompactAfter is the age at which old versions of keys are dropped, 10 minutes if 0. With
	// CompactKeep above 0 it is not the age but the number of revisions that are kept.
	CompactAfter time.Duration
	CompactKeep  int64
	// QuotaBytes is the database size at which etcd rejects writes: 256 MiB if 0, at least 16 MiB.
	QuotaBytes int64

	// Logger receives etcd's log, with its info entries at debug level. Nil disables logging.
	Logger *slog.Logger `json:"-"`
	// OnWait is called with the reason each time that Start has to keep waiting for other members.
	// It may be nil.
	OnWait func(reason error) `json:"-"`
}

// Peer is a member as the others know it.
type Peer struct{ Name, URL string }

// TLS names PEM files. The certificate and key are read at each handshake, the CA file only at the
// start. With CAFile, every client must present a certificate from that authority. One certificate
// serves both sides of a connection between members.
type TLS = members.TLS

// Validate reports everything that is wrong with c.
func (c Config) Validate() error {
	_, err := c.toEtcdConfig()
	return err
}

// toEtcdConfig validates c and translates it to etcd's configuration.
func (c Config) toEtcdConfig() (*embed.Config, error) {
	var errs []error
	addError := func(format string, args ...any) { errs = append(errs, fmt.Errorf("embedded etcd: "+format, args...)) }
	if c.Name == "" || strings.ContainsAny(c.Name, "=,") {
		addError("%q is not a valid member name", c.Name)
	}
	if c.DataDir == "" {
		addError("no data directory is given")
	}
	e := embed.NewConfig()
	e.Name, e.Dir = c.Name, filepath.Clean(c.DataDir)
	e.InitialClusterToken = c.token()
	e.ListenClientUrls = parseURLs(c.ClientURLs, "client address", c.ClientTLS, addError)
	e.ListenPeerUrls = parseURLs(c.PeerURLs, "peer address", c.PeerTLS, addError)
	e.AdvertiseClientUrls, e.AdvertisePeerUrls = e.ListenClientUrls, e.ListenPeerUrls
	if len(c.AdvertiseClientURLs) > 0 {
		e.AdvertiseClientUrls = parseURLs(c.AdvertiseClientURLs, "advertised client address", c.ClientTLS, addError)
	}
	if len(c.AdvertisePeerURLs) > 0 {
		e.AdvertisePeerUrls = parseURLs(c.AdvertisePeerURLs, "advertised peer address", c.PeerTLS, addError)
	}
	e.ClientTLSInfo, e.PeerTLSInfo = tlsInfo(c.ClientTLS), tlsInfo(c.PeerTLS)
	e.PeerTLSInfo.SkipClientSANVerify = c.AnyPeerSource
	if !slices.ContainsFunc(c.peers(), func(p Peer) bool { return p.Name == c.Name }) {
		addError("the initial cluster does not contain this member, %q", c.Name)
	}
	e.InitialCluster = c.initialCluster()
	c.applyTiming(e, addError)
	c.applySizeLimits(e, addError)
	return e, errors.Join(errs...)
}

func (c Config) token() string {
	if c.Token == "" {
		return "tanist"
	}
	return c.Token
}

func (c Config) logger() *slog.Logger { return logqueue.Wrap(c.Logger) }

// peers are the members of the initial cluster.
func (c Config) peers() []Peer {
	if len(c.InitialCluster) > 0 {
		return c.InitialCluster
	}
	own := c.AdvertisePeerURLs
	if len(own) == 0 {
		own = c.PeerURLs
	}
	var out []Peer
	for _, u := range own {
		out = append(out, Peer{c.Name, u})
	}
	return out
}

func (c Config) initialCluster() string {
	peers := c.peers()
	parts := make([]string, len(peers))
	for i, p := range peers {
		parts[i] = p.Name + "=" + p.URL
	}
	return strings.Join(parts, ",")
}

func (c Config) applyTiming(e *embed.Config, addError func(string, ...any)) {
	for _, d := range []struct {
		name     string
		value    time.Duration
		into     *uint
		min, max time.Duration
	}{
		{"heartbeat", c.Heartbeat, &e.TickMs, time.Millisecond, 10 * time.Second},
		{"election timeout", c.Election, &e.ElectionMs, 5 * time.Millisecond, 50 * time.Second},
	} {
		switch {
		case d.value == 0:
		case d.value < d.min || d.value > d.max:
			addError("a %s of %s: must be between %s and %s", d.name, d.value, d.min, d.max)
		default:
			*d.into = uint(d.value / time.Millisecond)
		}
	}
	if e.ElectionMs < 10*e.TickMs {
		addError("an election timeout of %d ms with a heartbeat of %d ms: must be at least ten heartbeats",
			e.ElectionMs, e.TickMs)
	}
}

// Limits of the database size. The keys of a PostgreSQL cluster take a few kilobytes, and ten
// minutes of their old versions a few more.
const (
	minQuota     = 16 << 20
	defaultQuota = 256 << 20
)

func (c Config) applySizeLimits(e *embed.Config, addError func(string, ...any)) {
	switch {
	case c.CompactKeep < 0 || c.CompactAfter < 0:
		addError("the retention time of old versions cannot be negative")
	case c.CompactKeep > 0:
		e.AutoCompactionMode = embed.CompactorModeRevision
		e.AutoCompactionRetention = strconv.FormatInt(c.CompactKeep, 10)
	case c.CompactAfter > 0:
		e.AutoCompactionMode, e.AutoCompactionRetention = embed.CompactorModePeriodic, c.CompactAfter.String()
	default:
		e.AutoCompactionMode, e.AutoCompactionRetention = embed.CompactorModePeriodic, "10m"
	}
	e.QuotaBackendBytes = defaultQuota
	if c.QuotaBytes != 0 {
		e.QuotaBackendBytes = c.QuotaBytes
	}
	if e.QuotaBackendBytes < minQuota {
		addError("a quota of %d bytes: must be at least %d", e.QuotaBackendBytes, minQuota)
	}
}

func parseURLs(texts []string, what string, t *TLS, addError func(string, ...any)) []url.URL {
	if len(texts) == 0 {
		addError("no %s is given", what)
	}
	var urls []url.URL
	for _, text := range texts {
		u, err := url.Parse(text)
		switch {
		case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Port() == "", u.User != nil:
			addError("%s %q: write it as http://host:port or https://host:port", what, redact.Address(text))
		case u.Scheme == "https" && t == nil:
			addError("%s %q: https needs certificate and key", what, redact.Address(text))
		default:
			urls = append(urls, *u)
		}
	}
	return urls
}

func tlsInfo(t *TLS) transport.TLSInfo {
	if t == nil {
		return transport.TLSInfo{}
	}
	key := t.KeyFile
	if key == "" {
		key = t.CertFile
	}
	return transport.TLSInfo{
		CertFile:       t.CertFile,
		KeyFile:        key,
		TrustedCAFile:  t.CAFile,
		ClientCertAuth: t.CAFile != "",
	}
}
