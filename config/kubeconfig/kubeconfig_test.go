package kubeconfig

import (
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/files"
)

// server is a stand-in for an API server. It answers with its name and the token that it got.
type server struct {
	*httptest.Server
	address   string
	endpoints atomic.Pointer[string] // nil: reading them is forbidden
}

func startServer(t *testing.T, name string) *server {
	s := &server{}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		switch listed := s.endpoints.Load(); {
		case token == "revoked":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path != "/api/v1/namespaces/default/endpoints/kubernetes":
			fmt.Fprint(w, name, " ", token, " ", r.Proto)
		case listed == nil:
			w.WriteHeader(http.StatusForbidden)
		default:
			fmt.Fprint(w, *listed)
		}
	}))
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	s.address = s.Listener.Addr().String()
	return s
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// account returns the folder of a service account. All test servers have the same certificate.
func account(t *testing.T, s *server, token string) string {
	dir := t.TempDir()
	write(t, dir, "ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	write(t, dir, "token", token)
	return dir
}

// asker connects, and returns a function that sends a request and returns the answer or the error.
func asker(t *testing.T, k *config.Kubernetes, accountDir string, log io.Writer) func() string {
	client, url, err := connect(k, accountDir, slog.New(slog.NewTextHandler(log, nil)))
	return func() string {
		if err != nil {
			return err.Error()
		}
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/version", nil)
		req.Close = true
		res, err := client.Do(req)
		if err != nil {
			return err.Error()
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return fmt.Sprint(res.StatusCode, " ", string(body))
	}
}

func TestRotatedTokenIsReadAfterARefusal(t *testing.T) {
	s := startServer(t, "service")
	dir := account(t, s, "revoked")
	ask := asker(t, &config.Kubernetes{Service: s.address}, dir, io.Discard)
	if got := ask(); got != "401 " {
		t.Fatal(got)
	}
	write(t, dir, "token", "new")
	// client-go keeps a token that it has read during the refused request.
	if first, second := ask(), ask(); second != "200 service new HTTP/2.0" {
		t.Fatal(first, ", then ", second)
	}
}

func TestChoiceOfCredentials(t *testing.T) {
	s := startServer(t, "server")
	pod, empty := account(t, s, "pod"), t.TempDir()
	kubeconfig := func(contexts ...string) []string {
		text := "current-context: " + contexts[0] + "\nclusters: [{name: c, cluster: {server: " + s.URL +
			", certificate-authority: " + pod + "/ca.crt}}]\ncontexts:\n"
		users := "users:\n"
		for _, name := range contexts {
			text += fmt.Sprintf("- {name: %s, context: {cluster: c, user: %[1]s}}\n", name)
			users += fmt.Sprintf("- {name: %s, user: {token: %[1]s}}\n", name)
		}
		return []string{write(t, t.TempDir(), "config", text+users)}
	}
	large := write(t, pod, "large", strings.Repeat("#\n", files.Text))
	withUser := func(user string) []string { // its paths are relative, and it wins over the second file
		return append([]string{write(t, pod, user, "users: [{name: a, user: {"+user+"}}]")}, kubeconfig("a")...)
	}
	for _, c := range []struct {
		k         config.Kubernetes
		dir, want string
	}{
		{config.Kubernetes{Service: s.address, Kubeconfigs: kubeconfig("a")}, pod, "200 server pod"},
		{config.Kubernetes{Service: s.address, Kubeconfigs: kubeconfig("a")}, empty, "200 server a"},
		{config.Kubernetes{Kubeconfigs: kubeconfig("a", "b"), Context: "b"}, pod, "200 server b"},
		{config.Kubernetes{Kubeconfigs: kubeconfig("a", "kind-kind")}, pod, "200 server kind-kind"},
		{config.Kubernetes{Kubeconfigs: kubeconfig("a"), Context: "c"}, pod, `there is no context "c" in /`},
		{config.Kubernetes{Kubeconfigs: []string{write(t, empty, "bad", "{")}}, pod, empty + "/bad"},
		{config.Kubernetes{Kubeconfigs: []string{empty + "/none"}}, pod, "elsewhere, set KUBECONFIG"},
		{config.Kubernetes{Kubeconfigs: append(kubeconfig("b"), kubeconfig("a")...)}, pod, "200 server b"},
		{config.Kubernetes{Kubeconfigs: withUser("tokenFile: token")}, pod, "200 server pod"},
		{config.Kubernetes{Kubeconfigs: withUser("tokenFile: large")}, pod, large + " is larger than the limit"},
		{config.Kubernetes{Kubeconfigs: []string{large}}, pod, large + " is larger than the limit"},
		{config.Kubernetes{Service: s.address, CACert: large}, pod, large + " is larger than the limit"},
		{config.Kubernetes{Service: s.address}, empty, empty + "/token: no such file"},
		{config.Kubernetes{Service: s.address, CACert: empty + "/ca"}, pod, empty + "/ca: no such file"},
	} {
		if got := asker(t, &c.k, c.dir, io.Discard)(); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s, want %s", c.k, got, c.want)
		}
	}
}

func TestBypass(t *testing.T) {
	service, a, b := startServer(t, "service"), startServer(t, "a"), startServer(t, "b")
	k, dir := &config.Kubernetes{Service: service.address, BypassAPIService: true}, account(t, service, "t")
	var log strings.Builder
	got := asker(t, k, dir, &log)()
	if got != "200 service t HTTP/2.0" || !strings.Contains(log.String(), "bypass_api_service is off") {
		t.Fatalf("without the right: %s, %s", got, &log)
	}

	const subset = `{"addresses": [{"ip": "127.0.0.1"}], "ports": [{"name": "https", "port": %d}]}`
	port := func(s *server) int { return s.Listener.Addr().(*net.TCPAddr).Port }
	service.endpoints.Store(new(fmt.Sprintf(`{"subsets": [`+subset+`,`+subset+`]}`, port(a), port(b))))
	if got := asker(t, k, dir, io.Discard)(); got != "200 a t HTTP/2.0" && got != "200 b t HTTP/2.0" {
		t.Fatalf("with the right: %s", got)
	}

	// An HTTP client may open a spare connection, which would take a server's turn.
	dialer := newBypass(service.Client(), service.URL, slog.New(slog.DiscardHandler))
	dial := func() string {
		conn, err := dialer.dial(t.Context(), "tcp", service.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return map[string]string{a.address: "a", b.address: "b", service.address: "service"}[conn.RemoteAddr().String()]
	}
	if got := dial() + dial(); got != "ab" && got != "ba" {
		t.Fatalf("two connections: %s", got)
	}
	service.endpoints.Store(new("garbage"))
	a.Close()
	if got := dial() + dial(); got != "bb" {
		t.Fatalf("one server is gone, and the Service lists none: %s", got)
	}
	b.Close()
	if got := dial(); got != "service" {
		t.Fatalf("both servers are gone: %s", got)
	}
}
