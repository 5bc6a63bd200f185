package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/reach"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

const (
	// redialInterval bounds how far apart attempts to reach a server start, however long the
	// ensemble has been away.
	redialInterval = 500 * time.Millisecond
	// retryPause is between attempts that fail at once, after all servers were tried.
	retryPause = 100 * time.Millisecond
	// dialTimeout bounds one attempt from the first packet to the end of the TLS handshake.
	dialTimeout = 5 * time.Second
)

// TLS names PEM files. They are read at each connect.
type TLS struct {
	// CAFile has the authorities that may issue the server's certificate. Empty means the system's.
	CAFile string
	// CertFile is the client certificate. KeyFile is its key, if that is in a separate file.
	CertFile, KeyFile string
	// KeyPassword decrypts an encrypted key.
	KeyPassword string
	// SkipVerify accepts any server certificate.
	SkipVerify bool
}

func (t TLS) load(host string) (*tls.Config, error) {
	pair := tlsfile.Pair{CertFile: t.CertFile, KeyFile: t.KeyFile, Password: t.KeyPassword}
	cfg, err := tlsfile.ClientOrLastGood(t.CAFile, pair)
	if err == nil {
		cfg.ServerName, cfg.InsecureSkipVerify = host, t.SkipVerify
	}
	return cfg, err
}

// pool holds the servers, and which one to try first.
type pool struct {
	dialer           adapter.Dialer // chooses among the addresses of one name
	tls              *TLS
	logger           *slog.Logger
	discover         func(context.Context) ([]string, error)
	discoverInterval time.Duration

	mu           sync.Mutex
	servers      []string
	next         int
	lastUsed     string     // server that was connected last
	discoveredAt time.Time  // when discover was last called
	lastFailure  dialResult // cleared by a successful connection
}

func newPool(cfg Config) *pool {
	p := &pool{tls: cfg.TLS, logger: cfg.Logger, discover: cfg.Discover, discoverInterval: cfg.DiscoverEvery}
	p.dialer.Net = net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 3 * time.Second, Interval: time.Second, Count: 3},
		Control:         limitUnacknowledged,
	}
	if p.discoverInterval == 0 {
		p.discoverInterval = defaultDiscoverInterval
	}
	for _, h := range cfg.Hosts {
		hostport, _ := parseHost(h) // validated
		p.servers = append(p.servers, hostport)
	}
	if !cfg.InOrder {
		rand.Shuffle(len(p.servers), func(i, j int) { p.servers[i], p.servers[j] = p.servers[j], p.servers[i] })
	}
	return p
}

// refreshServers calls discover, if it is set and the list is empty or old.
func (p *pool) refreshServers(ctx context.Context) error {
	p.mu.Lock()
	due := p.discover != nil && (len(p.servers) == 0 || time.Since(p.discoveredAt) >= p.discoverInterval)
	p.mu.Unlock()
	if !due {
		return nil
	}
	hosts, err := p.discover(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		if len(p.servers) == 0 {
			return err
		}
		p.logger.Warn("the list of ZooKeeper servers cannot be read; the last one stays in force", "error", err)
		p.discoveredAt = time.Now()
		return nil
	}
	var servers []string
	for _, h := range hosts {
		hostport, err := parseHost(h)
		if err != nil {
			return err
		}
		servers = append(servers, hostport)
	}
	if len(servers) == 0 {
		return errors.New("the list of ZooKeeper servers is empty")
	}
	p.servers, p.next, p.discoveredAt = servers, 0, time.Now()
	return nil
}

// serverForAttempt returns the server of the n-th attempt.
func (p *pool) serverForAttempt(n int) (server string, all int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.servers[(p.next+n)%len(p.servers)], len(p.servers)
}

// list returns all servers.
func (p *pool) list() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.servers)
}

// recordSuccess makes server the one to try first.
func (p *pool) recordSuccess(server string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setNext(server, 0)
	p.lastFailure = dialResult{}
	if p.lastUsed != server {
		p.logger.Info("connected to ZooKeeper", "server", server, "before", p.lastUsed)
		p.lastUsed = server
	}
}

// recordFailure remembers the error of an attempt to connect.
func (p *pool) recordFailure(server string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastFailure = dialResult{server: server, err: err}
}

// lastConnectError is the error for a request whose ctx ended while another request was connecting.
// The failure may have been another session's, so only its text is passed on, and callers cannot
// match it.
func (p *pool) lastConnectError(ctx context.Context) (server string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastFailure.err != nil {
		return p.lastFailure.server, fmt.Errorf("%v (%w)", p.lastFailure.err, context.Cause(ctx))
	}
	return "", reach.NoConnection(context.Cause(ctx))
}

// avoid makes the address that c leads to the last of its name to try.
func (p *pool) avoid(c net.Conn) { p.dialer.Avoid(c.RemoteAddr().String()) }

// moveOnFrom makes the server after this one the next to try. c is the connection that has failed.
func (p *pool) moveOnFrom(server string, c net.Conn) {
	p.avoid(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setNext(server, 1)
}

func (p *pool) setNext(server string, offset int) {
	for i, s := range p.servers {
		if s == server {
			p.next = (i + offset) % len(p.servers)
		}
	}
}

// dialResult is the outcome of an attempt to connect.
type dialResult struct {
	conn   net.Conn
	server string
	err    error
}

// dial tries the servers until one connects or ctx ends. The next attempt starts at once after a
// failure, or after 500 ms without a result. The error is the last one that was not caused by the
// end of ctx.
func (p *pool) dial(ctx context.Context) (net.Conn, string, error) {
	if err := p.refreshServers(ctx); err != nil {
		return nil, "", err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialResult)
	var last dialResult
	timer := time.NewTimer(0) // begins the next attempt
	defer timer.Stop()
	for n := 0; ; {
		select {
		case <-timer.C:
			server, _ := p.serverForAttempt(n)
			n++
			go func() { // ends with its attempt, which ends with ctx
				c, err := p.connect(ctx, server)
				select {
				case results <- dialResult{c, server, err}:
				case <-ctx.Done():
					if c != nil {
						_ = c.Close()
					}
				}
			}()
			timer.Reset(redialInterval)
		case r := <-results:
			if r.err == nil {
				return r.conn, r.server, nil
			}
			if !isContextEnd(ctx, r.err) {
				p.recordFailure(r.server, r.err)
				last = r
			}
			pause := time.Duration(0)
			if _, all := p.serverForAttempt(n); n >= all {
				pause = retryPause
			}
			timer.Reset(pause)
		case <-ctx.Done():
			if last.err == nil {
				last = dialResult{err: reach.NoConnection(context.Cause(ctx))}
				last.server, _ = p.serverForAttempt(0)
			}
			return nil, last.server, last.err
		}
	}
}

// isContextEnd reports whether an attempt failed because ctx ended, which is not the server's
// fault.
func isContextEnd(ctx context.Context, err error) bool {
	deadline, ok := ctx.Deadline()
	var t interface{ Timeout() bool }
	return ctx.Err() != nil || ok && !time.Now().Before(deadline) && errors.As(err, &t) && t.Timeout()
}

// connect makes one connection, TLS included. The kernel checks it while it is idle, so this
// process can sleep.
func (p *pool) connect(ctx context.Context, server string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := p.dialer.DialContext(ctx, "tcp", server)
	if err != nil || p.tls == nil {
		return raw, err
	}
	host, _, _ := net.SplitHostPort(server)
	cfg, err := p.tls.load(host)
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	secure := tls.Client(raw, cfg)
	// If the server hangs, dial's next attempt must go to another address.
	defer time.AfterFunc(redialInterval/2, func() { p.avoid(raw) }).Stop()
	if err := secure.HandshakeContext(ctx); err != nil {
		p.avoid(raw)
		_ = raw.Close()
		if errors.Is(err, io.EOF) {
			err = errNoTLS
		}
		return nil, tlsfile.AddRefusalCause(err, cfg)
	}
	return tlsfile.WithRefusalCause(secure, cfg), nil
}
