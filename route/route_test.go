package route

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/internal/cluster/restapi"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(30 * time.Second):
		t.Fatal("nothing has happened for 30 s")
	}
	return v
}

// stream is one request to a member, as the test scripts it.
type stream struct {
	lines  chan restapi.RouteLine // closing it ends the answer
	closed <-chan struct{}        // by the client
	r      *http.Request
}

func (s stream) say(state restapi.RouteState, timeline uint32, host string) {
	route := restapi.Route{State: state, Timeline: timeline, ConnURL: "postgres://" + host + "/postgres"}
	s.lines <- restapi.RouteLine{Route: route}
}

func newMember(t *testing.T) (url string, streams chan stream) {
	streams = make(chan stream, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := stream{make(chan restapi.RouteLine, 10), r.Context().Done(), r}
		streams <- s
		w.Header().Set("Content-Type", restapi.RouteContentType)
		for {
			select {
			case line, ok := <-s.lines:
				if !ok || json.NewEncoder(w).Encode(line) != nil || http.NewResponseController(w).Flush() != nil {
					return
				}
			case <-s.closed:
				return
			}
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, streams
}

// scriptedPool reports its calls. Hold returns what the test sends to idle.
type scriptedPool struct {
	t     *testing.T
	calls chan string
	idle  chan error
	stop  func()
}

func (p *scriptedPool) Hold(ctx context.Context) error {
	p.calls <- "hold"
	select {
	case err := <-p.idle:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *scriptedPool) Use(_ context.Context, address string) error {
	p.calls <- "use " + address
	return nil
}

func (p *scriptedPool) Refuse(context.Context) error {
	p.calls <- "refuse"
	return nil
}

func (p *scriptedPool) ForgetServer(context.Context) error {
	p.calls <- "forget"
	return nil
}

func (p *scriptedPool) want(call string) {
	p.t.Helper()
	if got := receive(p.t, p.calls); got != call {
		p.t.Fatalf("the pool got %q, want %q", got, call)
	}
}

func follow(t *testing.T, cfg Config) *scriptedPool {
	ctx, cancel := context.WithCancel(t.Context())
	p := &scriptedPool{t: t, calls: make(chan string, 100), idle: make(chan error), stop: cancel}
	ended := make(chan error)
	go func() { ended <- Follow(ctx, cfg, p) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return p
}

func TestSwitchover(t *testing.T) {
	urlA, a := newMember(t)
	urlB, b := newMember(t)
	p := follow(t, Config{Members: []string{urlA + "/patroni", urlB}, Name: "a b", Username: "u", Password: "p"})
	first := receive(t, a)
	if user, password, _ := first.r.BasicAuth(); first.r.URL.String() != "/route?drain=a+b" || user+password != "up" {
		t.Errorf("the request is %s as %s:%s", first.r.URL, user, password)
	}
	first.say(restapi.RoutePrimary, 1, "a")
	p.want("use a:5432")
	first.say(restapi.RouteDraining, 1, "a")
	p.want("hold")
	p.idle <- errors.New("the pool is away")
	p.want("hold")
	select {
	case <-first.closed:
		t.Fatal("the drain was acknowledged before the pool was idle")
	default:
	}
	p.idle <- nil
	receive(t, first.closed)
	receive(t, a).say(restapi.RouteNone, 0, "")
	receive(t, b).say(restapi.RoutePrimary, 2, "[::1]:5433")
	p.want("use [::1]:5433")
}

func TestStopIsGivenUpWhileThePoolIsBusy(t *testing.T) {
	url, a := newMember(t)
	p := follow(t, Config{Members: []string{url}})
	s := receive(t, a)
	for range 2 {
		s.say(restapi.RoutePrimary, 1, "a")
		p.want("use a:5432")
		s.say(restapi.RouteDraining, 1, "a")
		p.want("hold")
	}
	p.stop()
	p.want("use a:5432") // nobody else would end the hold
}

func TestSilenceAndOlderTimelinesChangeNothing(t *testing.T) {
	urlA, a := newMember(t)
	urlB, b := newMember(t)
	p := follow(t, Config{Members: []string{urlA, urlB}})
	s := receive(t, a)
	s.say(restapi.RoutePrimary, 5, "a")
	p.want("use a:5432")
	close(s.lines)
	stale := receive(t, b)
	stale.say(restapi.RoutePrimary, 4, "b")
	stale.say(restapi.RouteDraining, 4, "b")
	receive(t, stale.closed) // b need not wait for us
	receive(t, b).say(restapi.RoutePrimary, 6, "c")
	p.want("use c:5432")
}

func TestRestoredClusterIsFollowed(t *testing.T) {
	p := &scriptedPool{t: t, calls: make(chan string, 1)}
	f := follower{pool: p, log: slog.New(slog.DiscardHandler), phase: using}
	f.primary, f.confirmedAt = report{member: &memberStream{}, timeline: 9}, time.Now().Add(-silenceLimit)
	f.handle(t.Context(), report{member: &memberStream{}, state: restapi.RoutePrimary, timeline: 1, address: "b:1"})
	p.want("use b:1")
}

func TestHoldTimesOut(t *testing.T) {
	url, a := newMember(t)
	p := follow(t, Config{Members: []string{url}, HoldTimeout: 50 * time.Millisecond})
	p.want("use ") // an earlier run may have left a hold
	s := receive(t, a)
	s.say(restapi.RoutePrimary, 1, "a")
	p.want("use a:5432")
	s.say(restapi.RouteNone, 0, "")
	p.want("hold")
	p.want("use a:5432")
	s = receive(t, a)
	s.say(restapi.RouteNone, 0, "") // no second hold
	s.say(restapi.RoutePrimary, 2, "b")
	p.want("use b:5432")
}

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestRefusalsAreLogged(t *testing.T) {
	hints := map[int]string{200: "0.3.0", 503: "0.3.0", 401: "restapi.authentication", 403: "allowlist"}
	for code, hint := range hints {
		t.Run(http.StatusText(code), func(t *testing.T) {
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				http.Error(w, `{"state":"running"}`, code)
			}))
			t.Cleanup(server.Close)
			log := make(logLines, 100)
			follow(t, Config{
				Members: []string{server.URL}, Logger: slog.New(slog.NewTextHandler(log, nil)),
				TLS: server.Client().Transport.(*http.Transport).TLSClientConfig,
			})
			if line := receive(t, log); !strings.Contains(line, "ERROR") || !strings.Contains(line, hint) {
				t.Errorf("the log says %s", line)
			}
		})
	}
}

func TestPasswordIsNotSentInClearText(t *testing.T) {
	url, streams := newMember(t)
	log := make(logLines, 100)
	pool := follow(t, Config{
		Members: []string{url}, Username: "u", Password: "secret", TLS: &tls.Config{RootCAs: x509.NewCertPool()},
		Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	s := receive(t, streams)
	if _, _, sent := s.r.BasicAuth(); sent || s.r.URL.Query().Has("drain") {
		t.Errorf("the request is %s, with the headers %v", s.r.URL, s.r.Header)
	}
	if line := receive(t, log); !strings.Contains(line, "WARN") || !strings.Contains(line, "clear text") {
		t.Errorf("the log says %s", line)
	}
	s.say(restapi.RoutePrimary, 1, "a:5432")
	pool.want("use a:5432")
}

// A new authority is logged although the member was down before, and needs no restart.
func TestAuthorityChanges(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", restapi.RouteContentType)
		if err := json.NewEncoder(w).Encode(primaryLine("main", "a", 1, nil)); err != nil {
			t.Error(err)
		}
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(server.Close)
	trusting := server.Client().Transport.(*http.Transport).TLSClientConfig
	var current atomic.Pointer[tls.Config]
	current.Store(trusting)
	log := make(logLines, 1000)
	follow(t, Config{
		Members: []string{server.URL}, Logger: slog.New(slog.NewTextHandler(log, nil)), CurrentTLS: current.Load,
	}).want("use a:5432")
	await := func(text string) {
		for !strings.Contains(receive(t, log), text) {
		}
	}
	await("has ended the stream")
	current.Store(&tls.Config{RootCAs: x509.NewCertPool()})
	await("unknown authority")
	current.Store(trusting)
	await("following a member again")
}

func TestInvalidConfig(t *testing.T) {
	one := []string{"http://127.0.0.1:1"}
	for want, cfg := range map[string]Config{
		"no members":           {},
		"member 1: want a URL": {Members: []string{"127.0.0.1:1"}},
		"separately":           {Members: []string{"http://u:secret@127.0.0.1:1"}},
		"go together":          {Members: one, Password: "secret"},
		"printable":            {Members: one, Name: "a\nb"},
		"negative":             {Members: one, HoldTimeout: -1},
	} {
		err := cfg.Validate()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestFormerPrimaryGetsNoClients(t *testing.T) {
	standby := report{state: restapi.RouteNone, isStandby: true}
	down := report{state: restapi.RouteNone}
	for name, test := range map[string]struct {
		during, after report // the hold
		canRefuse     bool
		want          []string
	}{
		"demoted during the hold": {standby, down, true, []string{"refuse"}},
		"demoted after it":        {down, standby, true, []string{"use a:1", "refuse"}},
		"only down":               {down, down, true, []string{"use a:1"}},
		"an older pool":           {standby, standby, false, []string{"use a:1"}},
	} {
		t.Run(name, func(t *testing.T) {
			p, a := &scriptedPool{t: t, calls: make(chan string, 10)}, &memberStream{url: &url.URL{}}
			f := follower{pool: p, log: slog.New(slog.DiscardHandler), holdTimeout: time.Hour}
			if !test.canRefuse {
				f.pool = struct{ Pool }{p}
			}
			handle := func(r report) { r.member = a; f.handle(t.Context(), r) }
			claim := report{state: restapi.RoutePrimary, timeline: 1, address: "a:1"}
			handle(claim)
			handle(test.during)
			f.use(t.Context(), gaveUp)
			handle(test.after)
			handle(claim)
			for _, call := range slices.Concat([]string{"use a:1", "hold"}, test.want, []string{"use a:1"}) {
				p.want(call)
			}
			if f.stopCall(); len(p.calls) > 0 {
				t.Errorf("a further call: %s", <-p.calls)
			}
		})
	}
}

// The pool may have pointed at the first primary while that was still a standby.
func TestPromotedMemberIsUsedAfresh(t *testing.T) {
	a, b := &memberStream{url: &url.URL{}}, &memberStream{url: &url.URL{}}
	for standby, want := range map[*memberStream][]string{a: {"forget", "use a:1"}, b: {"use a:1"}} {
		p := &scriptedPool{t: t, calls: make(chan string, 10)}
		f := follower{pool: p, log: slog.New(slog.DiscardHandler), holdTimeout: time.Hour}
		f.handle(t.Context(), report{member: standby, state: restapi.RouteNone, isStandby: true})
		f.handle(t.Context(), report{member: a, state: restapi.RoutePrimary, timeline: 1, address: "a:1"})
		for _, call := range want {
			p.want(call)
		}
		f.stopCall()
	}
}
