package embedetcd_test

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// withoutTLS returns the same members with http addresses.
func withoutTLS(secure []embedetcd.Config) (plain []embedetcd.Config) {
	toHTTP := func(url string) string { return strings.Replace(url, "https:", "http:", 1) }
	var peers []embedetcd.Peer
	for _, p := range secure[0].InitialCluster {
		peers = append(peers, embedetcd.Peer{Name: p.Name, URL: toHTTP(p.URL)})
	}
	for _, c := range secure {
		c.ClientURLs, c.PeerURLs = []string{toHTTP(c.ClientURLs[0])}, []string{toHTTP(c.PeerURLs[0])}
		c.InitialCluster, c.ClientTLS, c.PeerTLS = peers, nil, nil
		plain = append(plain, c)
	}
	return plain
}

// A running cluster gets TLS member by member. It takes writes after each step, waits for a member
// whose certificate etcd would refuse, and in the end refuses plain text on every port.
//
//evidence:wrong-setting
func TestConversionToTLS(t *testing.T) {
	servertest.SkipIfShort(t)
	secure, ca, files := tlsConfigs(t, 3)
	plain := withoutTLS(secure)
	servers := startAll(t, plain)
	restart := func(i int, cfg embedetcd.Config) {
		stop(t, servers[i])
		servers[i] = startAll(t, []embedetcd.Config{cfg})[0]
	}
	log := &servertest.Log{}
	secure[0].Logger = slog.New(slog.NewTextHandler(log, nil))
	for i := range 2 {
		restart(i, secure[i])
		put(t, open(t, etcd3.Config{Endpoints: plain[i].ClientURLs}), "/key", plain[i].Name)
	}

	elsewhere, err := ca.Issue("elsewhere", "192.0.2.1")
	if err != nil {
		t.Fatal(err)
	}
	mistaken := secure[2]
	mistaken.PeerTLS = &embedetcd.TLS{CertFile: elsewhere.Cert, KeyFile: elsewhere.Key, CAFile: ca.File}
	restart(2, mistaken)
	log.Wait(within(t, testTimeout), t, "certificate is valid for 192.0.2.1")
	put(t, open(t, etcd3.Config{Endpoints: plain[2].ClientURLs}), "/key", "kept")
	restart(2, secure[2])

	for range servers {
		var i int
		select {
		case <-converted(servers[0]):
		case <-converted(servers[1]):
			i = 1
		case <-converted(servers[2]):
			i = 2
		case <-within(t, testTimeout).Done():
			t.Fatalf("no member finishes its conversion:\n%s", log)
		}
		if err := servers[i].Err(); !errors.Is(err, embedetcd.ErrConverted) {
			t.Fatal(err)
		}
		restart(i, secure[i])
	}
	for i, cfg := range secure {
		client := &etcd3.TLS{CAFile: ca.File, CertFile: files.Cert, KeyFile: files.Key}
		if got := get(t, open(t, etcd3.Config{Endpoints: cfg.ClientURLs, TLS: client}), "/key"); got != "kept" {
			t.Errorf("%s has %q", cfg.Name, got)
		}
		checkRefusesPlainText(t, plain[i].ClientURLs[0])
		checkRefusesPlainText(t, plain[i].PeerURLs[0])
	}
}

// converted is nil for a member that has no conversion to finish.
func converted(s *embedetcd.Server) <-chan struct{} {
	if !s.Converting() {
		return nil
	}
	return s.Done()
}

func checkRefusesPlainText(t *testing.T, base string) {
	t.Helper()
	req, err := http.NewRequestWithContext(within(t, testTimeout), http.MethodGet, base+"/version", nil)
	if err != nil {
		t.Fatal(err)
	}
	if resp, err := http.DefaultClient.Do(req); err == nil {
		resp.Body.Close()
		t.Errorf("%s answers %s", base, resp.Status)
	}
}
