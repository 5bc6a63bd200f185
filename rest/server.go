package rest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/tls/sniff"
)

// ServerConfig configures a Server.
type ServerConfig struct {
	// Listen is HOST:PORT. HOST may be a list with commas; "*" or "" is every address, of IPv4 and
	// IPv6. An IPv6 address stands in brackets.
	Listen  string
	TLS     TLS
	Handler http.Handler
	Logger  *slog.Logger // nil: no logging
}

const (
	// readHeaderTimeout closes a connection that does not send its request headers. A silent
	// connection uses memory only until then.
	readHeaderTimeout = 10 * time.Second
	// readTimeout bounds the reading of a request.
	readTimeout = 30 * time.Second
	// writeTimeout bounds the writing of a response. Handlers that wait for the cluster extend it.
	writeTimeout = 30 * time.Second
	// idleTimeout ends a connection that waits for its next request.
	idleTimeout = 15 * time.Second
)

// Server serves a Handler as clients of Patroni expect it. Make it with Listen, run Serve, end it
// with Shutdown. Its connections take at most half of the files that the process may open.
type Server struct {
	http      *http.Server
	listeners []net.Listener
	conns     *connections
	certs     *certReloader // nil for plain HTTP
	cancel    context.CancelFunc
	served    chan error // the result of Serve if Start runs it, otherwise nil
}

// Listen opens the addresses of cfg, so that a port in use is known before anything else starts.
func Listen(ctx context.Context, cfg ServerConfig) (*Server, error) {
	if cfg.Handler == nil {
		return nil, errors.New("rest server: Handler is nil")
	}
	cfg.Logger = logqueue.Wrap(cfg.Logger)
	if err := cfg.TLS.validate(); err != nil {
		return nil, err
	}
	s := &Server{conns: &connections{limit: connectionLimit(), evictions: throttledLog{log: cfg.Logger}}}
	if cfg.TLS.CertFile != "" {
		var err error
		if s.certs, err = newCertReloader(cfg.TLS, cfg.Logger); err != nil {
			return nil, fmt.Errorf("TLS of the REST API: %w", err)
		}
	}
	if err := s.open(ctx, cfg.Listen); err != nil {
		s.close()
		return nil, err
	}
	base, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.http = &http.Server{
		Handler:                      s.withConnection(cfg.Handler),
		ReadHeaderTimeout:            readHeaderTimeout,
		ReadTimeout:                  readTimeout,
		WriteTimeout:                 writeTimeout,
		IdleTimeout:                  idleTimeout,
		MaxHeaderBytes:               64 << 10,
		DisableGeneralOptionsHandler: true, // "OPTIONS *" is a health check too
		BaseContext:                  func(net.Listener) context.Context { return base },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
		ErrorLog:  newServerLog(cfg.Logger),
		Protocols: new(http.Protocols),
	}
	s.http.Protocols.SetHTTP1(true)
	return s, nil
}

// serverLog takes the messages of net/http. Most are about clients, but a panic of a handler is a
// bug, of which the client sees only a closed connection.
type serverLog struct{ log *slog.Logger }

func newServerLog(to *slog.Logger) *log.Logger { return log.New(serverLog{to}, "", 0) }

func (l serverLog) Write(line []byte) (int, error) {
	if text := strings.TrimSpace(string(line)); strings.HasPrefix(text, "http: panic serving") {
		l.log.Error("a request has failed because of a bug (hint: please report it)", "error", text)
	} else {
		l.log.Debug(text)
	}
	return len(line), nil
}

// open listens on each address of list.
func (s *Server) open(ctx context.Context, list string) error {
	addresses, err := splitListen(list)
	if err != nil {
		return err
	}
	lc := net.ListenConfig{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 3 * time.Second},
	}
	for _, address := range addresses {
		l, err := lc.Listen(ctx, "tcp", address)
		if err != nil {
			return fmt.Errorf("listen for the REST API: %w "+
				"(is another agent running, or is restapi.listen not an address of this machine?)", err)
		}
		accepting := listener{TCPListener: l.(*net.TCPListener), conns: s.conns}
		if s.certs != nil {
			accepting.tls, accepting.allowsPlain = s.certs.config(), s.certs.isPlainToo.Load
		}
		s.listeners = append(s.listeners, accepting)
	}
	return nil
}

// splitListen turns "host,host:port" into addresses.
func splitListen(list string) ([]string, error) {
	colon := strings.LastIndexByte(list, ':')
	if colon < 0 || strings.HasSuffix(list, "]") {
		return nil, fmt.Errorf("listen for the REST API: %q has no port, want HOST:PORT", list)
	}
	var out []string
	for host := range strings.SplitSeq(list[:colon], ",") {
		host = strings.Trim(strings.TrimSpace(host), "[]")
		if host == "*" {
			host = ""
		}
		out = append(out, net.JoinHostPort(host, list[colon+1:]))
	}
	return out, nil
}

// listener tracks accepted connections, and wraps them in TLS and in lenientConn. That never
// blocks: the TLS handshake happens in the first Read.
type listener struct {
	*net.TCPListener
	conns       *connections
	tls         *tls.Config // nil for plain HTTP
	allowsPlain func() bool // beside TLS
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	tracked := l.conns.add(c)
	if l.tls != nil && l.allowsPlain() {
		return &lenientConn{Conn: sniff.Server(tracked, l.tls), tracked: tracked}, nil
	}
	if l.tls != nil {
		return &lenientConn{Conn: tls.Server(tracked, l.tls), tracked: tracked}, nil
	}
	return &lenientConn{Conn: tracked, tracked: tracked}, nil
}

// connKey finds the connection in a request's context.
type connKey struct{}

// withConnection records that a request's connection is in use. It also fills in Request.TLS,
// which net/http does only for connections of type *tls.Conn, and ends a connection that a
// reload has outdated.
func (s *Server) withConnection(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*lenientConn); ok {
			c.tracked.markUsed()
			conn := c.Conn
			if either, ok := conn.(*sniff.Conn); ok {
				conn = either.Chosen()
			}
			if secure, ok := conn.(*tls.Conn); ok {
				state := secure.ConnectionState()
				r.TLS = &state
			}
			if err := s.certs.admit(c, r.TLS); err != nil {
				w.Header().Set("Connection", "close")
				writeText(w, http.StatusForbidden, err.Error())
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// Addrs lists where the server listens.
func (s *Server) Addrs() []net.Addr {
	var out []net.Addr
	for _, l := range s.listeners {
		out = append(out, l.Addr())
	}
	return out
}

// Serve answers until Shutdown, and returns nil after it.
func (s *Server) Serve() error {
	results := make([]error, len(s.listeners))
	var all sync.WaitGroup
	for i, l := range s.listeners {
		all.Go(func() {
			if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				results[i] = fmt.Errorf("serve the REST API on %s: %w", l.Addr(), err)
			}
		})
	}
	all.Wait()
	return errors.Join(results...)
}

// ReloadCertificates reads the certificate files again if they have changed; handshakes do so by
// themselves, a little later.
func (s *Server) ReloadCertificates() error {
	if s.certs == nil {
		return nil
	}
	return s.certs.reload()
}

// ChangeTLS switches to other certificate files or another client verification. An open connection
// that files would not admit is refused at its next request. An error changes nothing. It never
// switches between plain HTTP and TLS, because other members know the server's URL: if files names
// no certificate, the old one stays.
func (s *Server) ChangeTLS(files TLS) error {
	if s.certs == nil || files.CertFile == "" {
		return nil
	}
	if err := s.certs.change(files); err != nil {
		return fmt.Errorf("TLS of the REST API: %w", err)
	}
	return nil
}

// Shutdown stops listening, ends requests that wait for the cluster, and waits for the others until
// ctx ends; then it closes their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = errors.Join(fmt.Errorf("shut the REST API down: %w", err), s.http.Close())
	}
	s.close()
	if s.served != nil {
		err = errors.Join(err, <-s.served)
	}
	return err
}

// close releases what Listen opened; listeners that are closed already stay so.
func (s *Server) close() {
	for _, l := range s.listeners {
		_ = l.Close()
	}
	s.certs.stop()
}
