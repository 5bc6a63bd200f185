package clusterfile_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/operate/clusterfile"
)

const secret = "THE-SECRET-OF-THE-CLUSTER-1"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, text string) (*clusterfile.Cluster, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tanist.yml")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return clusterfile.Open(t.Context(), path, clusterfile.Options{})
}

func TestOpenSaysWhatTheFileLacks(t *testing.T) {
	const store = "etcd3: {host: '127.0.0.1:1'}\n"
	for text, want := range map[string]string{
		store:                                    "names no cluster",
		"scope: a":                               wire.ErrNoStore.Error(),
		"scope: a\nkubernetes: {labels: {a: b}}": "no client for Kubernetes",

		// No host is dropped in silence.
		"scope: a\nzookeeper: {hosts: ['127.0.0.1:1', '127.0.0.1:2/databases']}": "chroot /databases",
		"scope: a\nzookeeper: {hosts: ['127.0.0.1:1', '127.0.0.1:x']}":           "zookeeper.hosts",
		"scope: a\netcd3: {hosts: ['127.0.0.1:1', '127.0.0.1:x']}":               "etcd3.hosts",
		"scope: a\netcd3: {hosts: ['127.0.0.1:1', 'http://127.0.0.1:x']}":        "etcd3.hosts",
		"scope: a\netcd3: {hosts: ['127.0.0.1:1', [b]]}":                         "etcd3.hosts",
		"scope: a\nconsul: {host: '127.0.0.1:x'}":                                "consul.host",
		"scope: a\nembedetcd: {hosts: ['127.0.0.1:1', '127.0.0.1:x']}":           "embedetcd.hosts",

		store + "scope: a\ntls: {secret_file: /nonexistent}":                                  "secret_file",
		store + "scope: a\nctl: {authentication: {username: a, password_file: /nonexistent}}": "password_file",
	} {
		if _, err := open(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := clusterfile.Open(t.Context(), "/nonexistent", clusterfile.Options{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
}

// startMember serves a REST API that demands the file's password, and a certificate.
func startMember(t *testing.T) (apiURL string) {
	t.Helper()
	ca, err := authority.New(secret, "")
	must(t, err)
	pair, err := ca.Member("a", []string{"127.0.0.1"})
	must(t, err)
	own, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(t, err)
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "open" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	api.TLS = &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAnyClientCert}
	api.StartTLS()
	t.Cleanup(api.Close)
	return api.URL + "/patroni"
}

func TestFileProvidesStoreAndCredentials(t *testing.T) {
	ctx, endpoint := t.Context(), servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	must(t, err)
	defer store.Close()
	member := fmt.Appendf(nil, `{"api_url": %q, "conn_url": "postgres://127.0.0.1:1/postgres"}`, startMember(t))
	_, err = store.Apply(ctx, dcs.Txn{Do: []dcs.Write{{Key: "/own/demo/members/a", Value: member}}})
	must(t, err)

	c, err := open(t, fmt.Sprintf(`{scope: demo, namespace: /own, etcd3: {hosts: %q}, tls: {secret: %s},
  restapi: {authentication: {username: admin, password: open}}}`, endpoint, secret))
	must(t, err)
	defer c.Close()
	must(t, c.Reload(ctx, operate.MemberOptions{}))
	if names, err := c.Fleet().Names(ctx); !slices.Equal(names, []string{"demo"}) {
		t.Errorf("the fleet: %q, %v", names, err)
	}
	if text, err := c.HAProxyConfig(ctx, operate.HAProxyOptions{}); !strings.Contains(text, "server a 127.0.0.1:1") {
		t.Errorf("HAProxy: %s, %v", text, err)
	}

	_, _, err = c.CreateToken(ctx, operate.CreateTokenOptions{Secret: secret})
	must(t, err)
	for given, want := range map[string]operate.RefusalKind{
		secret + "\n": operate.Unauthorized,
		"":            operate.InvalidOptions, // the file has no embedded etcd
	} {
		_, _, err = c.CreateToken(ctx, operate.CreateTokenOptions{Secret: given})
		if no, ok := errors.AsType[*operate.Refusal](err); !ok || no.Kind != want {
			t.Errorf("a token for %q: %v", given, err)
		}
	}

	dir := t.TempDir()
	must(t, c.WriteCertificates(dir, "app"))
	_, err = tls.LoadX509KeyPair(dir+"/app.crt", dir+"/app.key")
	must(t, err)
}
