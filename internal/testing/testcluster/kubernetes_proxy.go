//go:build linux

package testcluster

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
)

// APIFault handles a request in place of an API server. It may pass it on to the server.
type APIFault func(w http.ResponseWriter, r *http.Request, server http.Handler)

// TooManyRequests refuses each request, as an overloaded API server does.
func TooManyRequests(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, "Too many requests, please try again later.", http.StatusTooManyRequests)
}

// SilentWatches accepts each watch, and reports nothing in it.
func SilentWatches(w http.ResponseWriter, r *http.Request, server http.Handler) {
	if !r.URL.Query().Has("watch") {
		server.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if http.NewResponseController(w).Flush() == nil {
		<-r.Context().Done()
	}
}

// SlowAnswers delays each request. The server gets it even if the client has given up by then.
func SlowAnswers(delay time.Duration) APIFault {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.URL.Query().Has("watch") {
			server.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), delay+storeRequestTimeout)
		defer cancel()
		<-time.After(delay)
		server.ServeHTTP(w, r.WithContext(ctx))
	}
}

// SetFault closes all connections to the API servers, and lets f handle the requests from then on.
// nil ends the fault. It needs Options.APIProxies.
func (k *Kubernetes) SetFault(f APIFault) {
	for _, p := range k.proxies {
		p.fault.Store(&f)
		p.tcp.Set(faultproxy.Cut)
		p.tcp.Set(faultproxy.Pass)
	}
}

// apiProxy stands before an API server. Without a fault it only copies bytes, so that a server that
// is frozen answers no pings either.
type apiProxy struct {
	tcp      *faultproxy.Proxy
	fault    atomic.Pointer[APIFault]
	faulty   *http.Server
	upstream *http.Transport
}

func (k *Kubernetes) newProxy(server string) (*apiProxy, error) {
	p := &apiProxy{upstream: k.plane.Transport()}
	p.fault.Store(new(APIFault))
	front, err := k.c.listen()
	if err != nil {
		return nil, err
	}
	back, err := k.c.listen()
	if err != nil {
		_ = front.Close()
		return nil, err
	}
	quiet := log.New(io.Discard, "", 0) // connections are cut on purpose
	pass := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: server})
	pass.Transport, pass.ErrorLog = p.upstream, quiet
	p.faulty = &http.Server{ErrorLog: quiet, ReadHeaderTimeout: time.Minute}
	p.faulty.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fault := *p.fault.Load(); fault != nil {
			fault(w, r, pass)
		} else {
			pass.ServeHTTP(w, r)
		}
	})
	go func() { _ = p.faulty.ServeTLS(back, k.plane.Certificate.Cert, k.plane.Certificate.Key) }() // until close
	p.tcp = faultproxy.Serve(front, func() (net.Conn, error) {
		if *p.fault.Load() != nil {
			return k.c.Dial(context.Background(), "tcp", back.Addr().String())
		}
		return k.c.Dial(context.Background(), "tcp", server)
	})
	return p, nil
}

func (p *apiProxy) close() {
	_ = p.tcp.Close()
	_ = p.faulty.Close()
	p.upstream.CloseIdleConnections()
}

// listen listens on a free port of the harness's address.
func (c *Cluster) listen() (l net.Listener, err error) {
	err = c.hub.do(func() (err error) {
		l, err = net.Listen("tcp", net.JoinHostPort(c.Address, "0"))
		return err
	})
	return l, err
}
