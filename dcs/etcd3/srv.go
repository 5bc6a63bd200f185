package etcd3

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"
)

// srv finds endpoints by DNS, as RFC 2782 and etcd's discovery guide have it.
type srv struct {
	domain, suffix string
	resolver       *net.Resolver
	asking         chan struct{} // capacity 1: held by the one who asks
	// ask turns addresses where members talk to each other into those for clients.
	ask func(ctx context.Context, peers []address) ([]address, error)

	mu   sync.Mutex
	last time.Time // when DNS was asked last
	err  error     // of that attempt
}

func newSRV(cfg Config, ask func(context.Context, []address) ([]address, error)) *srv {
	r := cfg.Resolver
	if r == nil {
		r = net.DefaultResolver
	}
	return &srv{domain: cfg.SRV, suffix: cfg.SRVSuffix, resolver: r, asking: make(chan struct{}, 1), ask: ask}
}

// srvService is a name that is looked up.
type srvService struct {
	name   string
	secure bool
	// its records name the ports on which the members talk to each other: who is there is asked for
	// the ports of clients
	peers bool
}

// srvServices are looked up in this order until one is known: those for clients, under the present
// and the former name, then those that etcd itself starts by. The order is Patroni's.
var srvServices = []srvService{
	{"etcd-client-ssl", true, false}, {"etcd-client", false, false}, {"etcd-ssl", true, false}, {"etcd", false, false},
	{"etcd-server-ssl", true, true}, {"etcd-server", false, true},
}

var errNoSRV = errors.New("DNS has no etcd records for this domain")

// lookup returns the endpoints, by priority and weight of their records.
func (s *srv) lookup(ctx context.Context) ([]address, error) {
	var firstErr error
	for _, service := range srvServices {
		found, err := s.records(ctx, service)
		var dns *net.DNSError
		if err != nil && !(errors.As(err, &dns) && dns.IsNotFound) {
			// A name that could not be looked up may be the one that is there: the next must not
			// take its place.
			return nil, s.failed(err)
		}
		if len(found) > 0 && service.peers {
			found, err = s.ask(ctx, found)
			return found, s.failed(err)
		}
		if len(found) > 0 {
			return found, s.failed(nil)
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return nil, s.failed(errors.Join(errNoSRV, firstErr))
}

// records looks one name up.
func (s *srv) records(ctx context.Context, service srvService) ([]address, error) {
	name := service.name
	if s.suffix != "" {
		name += "-" + s.suffix
	}
	_, records, err := s.resolver.LookupSRV(ctx, name, "tcp", s.domain)
	var found []address
	for _, r := range records {
		host := strings.TrimSuffix(r.Target, ".")
		found = append(found, address{hostport: net.JoinHostPort(host, strconv.Itoa(int(r.Port))), secure: service.secure})
	}
	return found, err
}

func (s *srv) failed(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err, s.last = err, time.Now()
	return err
}

// srvPause is how long DNS is left alone after an answer.
const srvPause = 5 * time.Second

func (s *srv) due() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.last) > srvPause
}

// complaint says why no endpoint is known.
func (s *srv) complaint() (name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return "domain " + s.domain, s.err
}
