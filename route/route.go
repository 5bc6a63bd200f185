// Package route tells a connection pool where the primary is, and warns it before a planned stop.
// A pool that holds new transactions from the warning until the next primary runs sees no error in
// a switchover, a restart or the shutdown of an agent.
//
// [Follow] keeps a stream (GET /route) to each member's REST API. It needs no access to the store,
// and carries no SQL. Package pgxroute uses it for pgx, and `tanist route pgbouncer` for PgBouncer.
package route

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Config says which cluster to follow. Only Members is required.
type Config struct {
	// Members are the URLs of members' REST APIs, such as http://10.0.0.1:8008. The other members
	// are learned from those that answer. Name several, and all that are older than tanist 0.4.0.
	Members []string
	// Name identifies this router in the agents' logs. The default is the host's name.
	Name string
	// Username and Password are those of the agents' restapi.monitor, or of restapi.authentication.
	// If TLS has a CA, they are never sent in clear text. A member without HTTPS is then followed
	// without them, and does not wait for this router before a planned stop.
	Username, Password string
	// TLS is used for https URLs. If it is nil, the system's authorities are trusted.
	TLS *tls.Config
	// CurrentTLS, if not nil, takes the place of TLS. It is called for each connection, also
	// concurrently, so that certificates and authorities can change while the router runs.
	CurrentTLS func() *tls.Config
	// HoldTimeout ends a hold after which no primary appears. The default is 30 s.
	HoldTimeout time.Duration
	Logger      *slog.Logger // nil: no logging
}

// Validate returns all missing or invalid fields as one error.
func (c *Config) Validate() error {
	var errs []error
	if len(c.Members) == 0 {
		errs = append(errs, errors.New("no members: name the REST API of each, as in http://10.0.0.1:8008"))
	}
	for i, member := range c.Members {
		if _, err := streamURL(member); err != nil {
			errs = append(errs, fmt.Errorf("member %d: %w", i+1, err))
		}
	}
	if len(c.Name) > restapi.MaxRouterName || strings.ContainsFunc(c.Name, unicode.IsControl) {
		errs = append(errs, fmt.Errorf("the name must be at most %d printable characters", restapi.MaxRouterName))
	}
	if (c.Username == "") != (c.Password == "") {
		errs = append(errs, errors.New("a user name and a password go together"))
	}
	if c.HoldTimeout < 0 {
		errs = append(errs, errors.New("the hold timeout is negative"))
	}
	return errors.Join(errs...)
}

// currentTLS returns the TLS settings for a new connection. They may be nil.
func (c *Config) currentTLS() *tls.Config {
	if c.CurrentTLS != nil {
		return c.CurrentTLS()
	}
	return c.TLS
}

// withholdsPassword reports whether u would get the password in clear text although there is a CA.
func (c *Config) withholdsPassword(u *url.URL) bool {
	t := c.currentTLS()
	return c.Password != "" && u.Scheme != "https" && t != nil && t.RootCAs != nil
}

// Pool is what [Follow] steers. Its methods are called one at a time, and must return when ctx
// ends: that means a newer call is waiting. A call that fails is logged and repeated.
type Pool interface {
	// Hold makes new transactions wait, and returns when the running ones have ended. The primary
	// stops then, or after tanist.drain_timeout. The pool must keep holding until Use.
	Hold(ctx context.Context) error
	// Use ends a hold, and sends transactions to address, a host:port. If the address changes while
	// connections are in use, their server may be lost: they should be closed. The address is empty
	// if no primary was ever seen, and the pool should go on with the one it has.
	Use(ctx context.Context, address string) error
}

// Refuser is a [Pool] that can make transactions fail. If a hold ends without a primary, and the
// former one has become a standby, [Follow] calls Refuse. Any other pool is sent to that standby.
type Refuser interface {
	Pool
	// Refuse ends a hold, and lets no transaction reach a server until Use.
	Refuse(ctx context.Context) error
}

// Follow steers pool until ctx ends, and then ends a hold if there is one. It returns an error only
// if cfg is invalid.
//
// The pool uses the member that says it is the primary; of two, the one on the higher timeline. It
// holds when that member announces a stop, or says that it is not the primary. A member that falls
// silent changes nothing, because servers outlive their agents.
func Follow(ctx context.Context, cfg Config, pool Pool) error {
	if err := cfg.Validate(); err != nil {
		return fmt.Errorf("follow the primary: %w", err)
	}
	host, _ := os.Hostname() // it is only for the log
	cfg.Name = cmp.Or(cfg.Name, host, "router")
	cfg.HoldTimeout = cmp.Or(cfg.HoldTimeout, 30*time.Second)
	cfg.Logger = logqueue.Wrap(cfg.Logger)
	client := &http.Client{
		Transport:     transport{&cfg},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	members := startRoster(ctx, &cfg, client)
	defer members.streams.Wait()
	f := follower{pool: pool, holdTimeout: cfg.HoldTimeout, log: cfg.Logger}
	f.run(ctx, members)
	return nil
}

// transport makes a connection for each request, with the TLS settings of that moment.
type transport struct{ cfg *Config }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	// No proxy: it could keep a request open that we have closed, or buffer the lines.
	once := &http.Transport{TLSClientConfig: t.cfg.currentTLS(), DisableKeepAlives: true}
	return once.RoundTrip(r)
}
