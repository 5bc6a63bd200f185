package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
)

// signalingWriter closes seen when it has been given a line about node1.
type signalingWriter struct {
	text strings.Builder // not embedded: its WriteString would bypass Write
	seen chan struct{}
}

func (w *signalingWriter) Write(p []byte) (int, error) {
	if strings.HasPrefix(string(p), "  node1: ") {
		defer close(w.seen)
	}
	return w.text.Write(p)
}

// The DCS in this test fails only after the agent's line has been printed.
func TestSlowStoreIsReportedDuringTheWait(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"state": "running", "role": "replica"}`)
	}))
	defer agent.Close()
	for _, line := range []string{"list", "topology", "explain", "explain node1"} {
		var out strings.Builder
		stderr := &signalingWriter{seen: make(chan struct{})}
		a := &app{
			in: bufio.NewReader(strings.NewReader("")), out: &out, err: stderr, now: time.Now,
			slowStoreAfter: time.Millisecond,
			environ: []string{
				"PATRONI_SCOPE=demo", "PATRONI_NAME=node1", "PATRONI_CONSUL_HOST=127.0.0.1:1",
				"PATRONI_RESTAPI_CONNECT_ADDRESS=" + agent.Listener.Addr().String(), "HOME=" + t.TempDir(),
			},
			connect: func(context.Context, *config.Config) (dcs.Backend, error) {
				select {
				case <-stderr.seen:
				case <-time.After(time.Minute):
					t.Errorf("%s: nothing was printed about node1 during the wait", line)
				}
				return unreadableStore{err: dcs.ErrUnavailable}, nil
			},
		}
		code := a.run(t.Context(), strings.Fields(line))
		const want = "Waiting up to 10s for the DCS (Consul) ...\nMeanwhile, the agents of cluster demo say:\n  node1: "
		printed := stderr.text.String()
		if code != 1 || !strings.HasPrefix(printed, want) || !strings.Contains(out.String(), "node1") {
			t.Errorf("%s: exit status %d, output:\n%s\nerrors:\n%s", line, code, out.String(), printed)
		}
	}
}
