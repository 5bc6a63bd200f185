package join

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/setup/generate"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/operate"
)

const (
	secret   = "THE-SECRET-OF-THE-CLUSTER-1"
	password = "THE-SUPERUSER-PASSWORD"
)

// fixture is node1 of a cluster, whose etcd also has the silent member node-2.
type fixture struct {
	t       *testing.T
	file    string
	store   dcs.Backend
	cluster *operate.Cluster
	handler *Handler
	client  Client
	etcd    []members.Member
	log     strings.Builder
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFixture(t *testing.T) *fixture {
	dir := t.TempDir()
	f := &fixture{t: t, file: filepath.Join(dir, "patroni.yml"), store: memory.New(memory.Options{}).Backend()}
	file, err := generate.Founding(generate.Options{
		Scope: "batman", Name: "node1", Address: "10.0.0.1", DataDir: t.TempDir(),
		Environ: []string{"PATRONI_TLS_SECRET=" + secret, "PATRONI_SUPERUSER_PASSWORD=" + password},
	})
	must(t, err)
	text, err := file.YAML()
	must(t, errors.Join(err, os.WriteFile(f.file, text, 0o600)))
	cfg, _, err := file.Load(config.Checks{})
	must(t, errors.Join(err, os.WriteFile(filepath.Join(cfg.PostgreSQL.DataDir, "PG_VERSION"), []byte("17\n"), 0o600)))
	prefix := dcs.Prefix("", "batman")
	shared := []byte(`{"ttl": 10, "postgresql": {"parameters": {"shared_buffers": "2GB"}}}`)
	_, err = f.store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{{Key: prefix + "config", Value: shared}}})
	must(t, err)
	f.cluster = operate.New(f.store, operate.Options{}).Cluster("batman")
	f.etcd = []members.Member{
		{Name: "node1", PeerURLs: []string{"https://10.0.0.1:2380"}, Healthy: true},
		{Name: "node-2", PeerURLs: []string{"https://10.0.0.2:2380"}},
	}
	f.handler = NewHandler(config.Options{Path: f.file}, f.store, prefix, slog.New(slog.NewTextHandler(&f.log, nil)))
	f.handler.listEtcd = func(context.Context, *config.Config, string) ([]members.Member, error) { return f.etcd, nil }
	f.client = serve(t, f.handler, memberCertificate(t, secret, ""))
	return f
}

func memberCertificate(t *testing.T, secret, previous string) authority.Pair {
	ca, err := authority.New(secret, previous)
	must(t, err)
	pair, err := ca.Member("node1", []string{"10.0.0.1"})
	must(t, err)
	return pair
}

func serve(t *testing.T, h http.Handler, pair authority.Pair) Client {
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(t, err)
	server := httptest.NewUnstartedServer(h)
	server.TLS, server.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{cert}}, log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return Client{Member: server.Listener.Addr().String()}
}

func (f *fixture) token(o operate.CreateTokenOptions) jointoken.Token {
	f.t.Helper()
	o.Secret = secret
	text, _, err := f.cluster.CreateToken(f.t.Context(), o)
	must(f.t, err)
	token, err := jointoken.Parse(text)
	must(f.t, err)
	return token
}

func (f *fixture) plainToken() jointoken.Token { return f.token(operate.CreateTokenOptions{}) }

// hostRequest is that of a new host with the address 10.0.0.n.
func hostRequest(n int) Request {
	return Request{
		Attempt: rand.Text(), Release: version.Release,
		Hostname: fmt.Sprint("node", n), Address: fmt.Sprint("10.0.0.", n),
	}
}

func (f *fixture) accepts(token jointoken.Token, r Request) Answer {
	f.t.Helper()
	answer, err := f.client.Send(f.t.Context(), token, r)
	must(f.t, err)
	return answer
}

func (f *fixture) refuses(token jointoken.Token, r Request, want string) {
	f.t.Helper()
	if answer, err := f.client.Send(f.t.Context(), token, r); err == nil || !strings.Contains(err.Error(), want) {
		f.t.Errorf("got %v and %d bytes, want %q", err, len(answer.Config), want)
	}
}

func TestTokenWorksOnce(t *testing.T) {
	f := newFixture(t)
	token, r := f.plainToken(), hostRequest(3)
	answer := f.accepts(token, r)
	for _, want := range []string{secret, password, "name: node3", "node-2: 10.0.0.2:2380", "state: existing"} {
		if !strings.Contains(answer.Config, want) || answer.Major != 17 || answer.SharedBuffers != "2GB" {
			t.Errorf("%q is not in the answer: %+v", want, answer)
		}
	}
	if again := f.accepts(token, r); again.Config != answer.Config {
		t.Errorf("after a lost answer, the host gets:\n%s", again.Config)
	}
	f.refuses(token, Request{}, "malformed") // must not hide the next refusal in the log
	f.refuses(token, hostRequest(3), "already used, by node3 at 10.0.0.3")
	r.Done = true
	f.accepts(token, r)
	r.Done = false
	f.refuses(token, r, "no join token is outstanding")
	f.plainToken()
	f.refuses(token, r, "already used, by node3")

	stored, err := f.store.Read(t.Context(), "/")
	must(t, err)
	all := f.log.String()
	for _, e := range stored.Entries {
		all += string(e.Value)
	}
	if jointoken.IsIn(all) || strings.Contains(all, r.Attempt) || !strings.Contains(all, `.3" token_id=`+token.ID()) {
		t.Errorf("the log and the DCS have:\n%s", all)
	}
}

func TestBadTokens(t *testing.T) {
	f := newFixture(t)
	brief, revoked := f.token(operate.CreateTokenOptions{TTL: time.Minute}), f.plainToken()
	valid := f.plainToken()
	_, err := f.cluster.RevokeToken(t.Context(), revoked.ID())
	must(t, err)
	f.refuses(revoked, hostRequest(3), "unknown")
	f.refuses(newFixture(t).plainToken(), hostRequest(3), "unknown") // another cluster with the same secret
	w := httptest.NewRecorder()
	if f.handler.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/join", nil)); w.Code != http.StatusNotFound {
		t.Errorf("without a token: %d %s", w.Code, w.Body)
	}
	f.refuses(valid, Request{Attempt: "1"}, "malformed")
	f.refuses(valid, Request{Attempt: rand.Text(), Done: true}, "malformed")
	f.handler.now = func() time.Time { return time.Now().Add(2 * time.Minute) }
	f.refuses(brief, hostRequest(3), "expired at")

	text, err := os.ReadFile(f.file)
	rotated := strings.Replace(string(text), secret, secret+"-NEW\n  previous_secret: "+secret, 1)
	must(t, errors.Join(err, os.WriteFile(f.file, []byte(rotated), 0o600)))
	f.refuses(valid, hostRequest(3), "unknown")
}

func TestTokenGoesOnlyToAMember(t *testing.T) {
	token := newFixture(t).plainToken()
	ca, err := authority.New(secret, "")
	must(t, err)
	ofClient, err := ca.Client("admin")
	must(t, err)
	for name, c := range map[string]struct {
		pair     authority.Pair
		isMember bool
	}{
		"another cluster":      {memberCertificate(t, secret+"-OTHER", ""), false},
		"a client certificate": {ofClient, false},
		"a rotating member":    {memberCertificate(t, secret+"-NEW", secret), true},
	} {
		var wasAsked atomic.Bool
		client := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { wasAsked.Store(true) }), c.pair)
		_, err := client.Send(t.Context(), token, hostRequest(3))
		if wasAsked.Load() != c.isMember || errors.Is(err, ErrOtherCluster) == c.isMember {
			t.Errorf("%s: asked: %t, %v", name, wasAsked.Load(), err)
		}
	}
}

// etcd's ports demand a certificate as a REST API with verify_client does.
func TestDemandForACertificateNamesBothCauses(t *testing.T) {
	err := Client{}.explain(&net.OpError{Op: "remote error", Err: errors.New("tls: certificate required")})
	if hint := hinted.Hint(err); !strings.Contains(hint, "8008") || !strings.Contains(hint, "--cert") {
		t.Errorf("the hint is %q", hint)
	}
}

func TestRefusalLeavesTheTokenUnused(t *testing.T) {
	f := newFixture(t)
	token := f.plainToken()
	for want, change := range map[string]func(*Request){
		"name node1 is taken":                   func(r *Request) { r.Hostname = "node1" },
		"NODE_2 is taken by the member node-2":  func(r *Request) { r.Name = "NODE_2" },
		"10.0.0.2 belongs to the member node-2": func(r *Request) { r.Address = "10.0.0.2" },
		"tanist 0.5.9, which is older":          func(r *Request) { r.Release = "0.5.9" },
		"wildcard":                              func(r *Request) { r.Address = "0.0.0.0" },
		`"a=b" is not a valid name`:             func(r *Request) { r.Name = "a=b" },
		`"" is not a valid name`:                func(r *Request) { r.Hostname = "" },
		"valid name for a site":                 func(r *Request) { r.Site = "s\n# x" },
		"a single machine":                      func(r *Request) { r.Address = "224.0.0.1" },
		"cannot connect to localhost":           func(r *Request) { r.Address = "localhost" },
		"10.0.0.1 belongs to the member node1":  func(r *Request) { r.Address = "::ffff:10.0.0.1" },
	} {
		r := hostRequest(3)
		change(&r)
		f.refuses(token, r, want)
	}
	newer := hostRequest(3)
	newer.Release, newer.Witness = "10.0.0", true
	got := f.accepts(token, newer).Config
	if strings.Contains(got, "password") || !strings.Contains(got, "witness: true") {
		t.Errorf("a witness gets:\n%s", got)
	}
}

func TestConcurrentJoins(t *testing.T) {
	for name, c := range map[string]struct {
		isSameToken, isSameName bool
		want                    int32
	}{"one token": {true, false, 1}, "one name": {false, true, 1}, "nothing shared": {false, false, 6}} {
		f := newFixture(t)
		var accepted atomic.Int32
		var hosts sync.WaitGroup
		token, start := f.plainToken(), make(chan struct{})
		for n := range 6 {
			own, r := token, hostRequest(10+n)
			if !c.isSameToken {
				own = f.plainToken()
			}
			if c.isSameName {
				r.Name = "twin"
			}
			hosts.Go(func() {
				<-start
				if _, err := f.client.Send(t.Context(), own, r); err == nil {
					accepted.Add(1)
				}
			})
		}
		close(start)
		if hosts.Wait(); accepted.Load() != c.want {
			t.Errorf("%s: %d hosts were accepted", name, accepted.Load())
		}
	}
}

func TestReplace(t *testing.T) {
	f := newFixture(t)
	replace := func(name string) jointoken.Token { return f.token(operate.CreateTokenOptions{Replace: name}) }
	f.refuses(replace("node1"), hostRequest(3), "still responds")
	a := f.accepts(replace("node-2"), hostRequest(2))
	if a.Remove != "" || !strings.Contains(a.Config, "name: node-2") {
		t.Errorf("at the same address: %+v", a)
	}
	earlier := replace("node-2")
	a = f.accepts(replace("node-2"), hostRequest(3))
	if a.Remove != "node-2" || strings.Contains(a.Config, "10.0.0.2") {
		t.Errorf("at another address: %+v", a)
	}
	f.refuses(earlier, hostRequest(4), "unknown")
}

func TestWitnessReplacesAServerAtItsAddress(t *testing.T) {
	f := newFixture(t)
	roster := dcs.Write{Key: dcs.Prefix("", "batman") + "tanist-roster", Value: []byte(`[{"name":"node-2"}]`)}
	_, err := f.store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{roster}})
	must(t, err)
	r := hostRequest(2)
	r.Witness = true
	if a := f.accepts(f.token(operate.CreateTokenOptions{Replace: "node-2"}), r); a.Remove != "node-2" {
		t.Errorf("the member to remove is %q", a.Remove)
	}
}

func TestUnknownHostNameLeavesTheTokenUnclaimed(t *testing.T) {
	f := newFixture(t)
	token, r := f.plainToken(), hostRequest(3)
	r.Address = strings.Repeat("x", 64) // too long for DNS, so that no name server is asked
	f.refuses(token, r, "node1 cannot resolve this host's address")
	f.accepts(token, hostRequest(4))
}

func TestAddressIsFreeWhenItsMemberRunsElsewhere(t *testing.T) {
	f := newFixture(t)
	f.accepts(f.plainToken(), hostRequest(3))
	next := hostRequest(3)
	next.Name = "node4"
	f.refuses(f.plainToken(), next, "another host is joining as node3")
	f.etcd = append(f.etcd, members.Member{Name: "node3", PeerURLs: []string{"https://10.0.0.9:2380"}, Healthy: true})
	f.accepts(f.plainToken(), next)
}
