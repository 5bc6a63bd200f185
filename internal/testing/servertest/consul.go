package servertest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
)

// ConsulOptions change how servers are started. The zero value is one server without TLS or ACLs.
type ConsulOptions struct {
	Servers int            // 0 means 1
	Agents  int            // agents that are not servers; they follow the servers in the result
	Config  map[string]any // added to each configuration, e.g. {"session_ttl_min": "1s"}
	TLS     *TLS           // nil for plain HTTP
	// Token is a UUID. If set, ACLs deny by default, and this is the management token.
	Token string
}

// Consul is one Consul process. It can be killed and started again on its ports and data.
type Consul struct {
	Process
	Name    string // of its node
	Address string // 127.0.0.1:PORT of the HTTP API
	URL     string // http://127.0.0.1:PORT or https://...
	config  *launcher.Consul
	token   string
	http    *http.Client
}

// StartConsul runs a cluster for t and returns when it is ready. If Consul is missing, the test is
// skipped, or fails if CI is set.
func StartConsul(t testing.TB, o ConsulOptions) []*Consul {
	t.Helper()
	SkipIfShort(t)
	servers, err := prepareConsul(t.TempDir(), o)
	endUnlessPrepared(t, err)
	t.Cleanup(servers[0].http.CloseIdleConnections) // all have the same client
	Start(t, servers)
	return servers
}

// RunConsul is StartConsul for a TestMain whose tests share the servers. Their data is in dir. The
// caller stops each server.
func RunConsul(dir string, o ConsulOptions) ([]*Consul, error) {
	servers, err := prepareConsul(dir, o)
	if err != nil {
		return nil, err
	}
	if err := Run(servers); err != nil {
		for _, s := range servers {
			s.Stop()
		}
		return nil, err
	}
	return servers, nil
}

func prepareConsul(dir string, o ConsulOptions) ([]*Consul, error) {
	client, err := o.TLS.HTTPClient()
	if err != nil {
		return nil, err
	}
	agents, err := launcher.PrepareConsul(launcher.Localhost(dir), launcher.ConsulOptions{
		Servers: o.Servers,
		Agents:  o.Agents,
		Config:  o.Config,
		TLS:     o.TLS.serverFiles(),
		Token:   o.Token,
		Client:  client,
	})
	if err != nil {
		return nil, err
	}
	var servers []*Consul
	for _, a := range agents {
		s := &Consul{
			Process: newProcess("consul", a.Server),
			Name:    a.Name,
			Address: a.Address,
			URL:     a.URL,
			config:  a,
			token:   o.Token,
			http:    client,
		}
		s.Env = []string{"GOMAXPROCS=2"}
		servers = append(servers, s)
	}
	return servers, nil
}

// Stop kills the process and closes the idle connections to it.
func (s *Consul) Stop() {
	s.Kill()
	s.http.CloseIdleConnections()
}

// ConsulURLs lists where servers listen.
func ConsulURLs(servers []*Consul) []string {
	var all []string
	for _, s := range servers {
		all = append(all, s.URL)
	}
	return all
}

// Wipe removes the data of a killed server. Wiping and restarting all servers gives an empty store.
func (s *Consul) Wipe() error { return os.RemoveAll(s.config.DataDir) }

// requestJSON sends a request with the management token. in and out are JSON and may be nil.
func (s *Consul) requestJSON(ctx context.Context, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	resp, err := s.request(ctx, method, path, &body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var raw bytes.Buffer
	if _, err := raw.ReadFrom(resp.Body); err != nil {
		return err
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(raw.Bytes(), out)
}

// request sends a request with the management token. Any status but 200 is an error.
func (s *Consul) request(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.URL+path, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-Consul-Token", s.token)
	resp, err := s.http.Do(req)
	if err != nil || resp.StatusCode == http.StatusOK {
		return resp, err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
}
