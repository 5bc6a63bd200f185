package rest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

type slowRestores struct {
	restore.Service
	work func() error
}

func (s slowRestores) RemoveFormer(context.Context) error { return s.work() }
func (s slowRestores) Status() restore.Status             { return restore.Status{} }

type slowUpgrades struct {
	upgrade.Service
	work func() error
}

func (s slowUpgrades) RemoveFormer(context.Context) error    { return s.work() }
func (s slowUpgrades) Status(context.Context) upgrade.Status { return upgrade.Status{} }

// The deletion of a large data directory outlasts the server's write timeout.
func TestLongDeletionIsAnswered(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		outlast := func() error { return http.NewResponseController(w).SetWriteDeadline(time.Now().Add(-time.Second)) }
		h := handlerFor(t, primary())
		h.Restore, h.Upgrade = slowRestores{work: outlast}, slowUpgrades{work: outlast}
		h.ServeHTTP(w, r)
	}))
	defer server.Close()
	for _, path := range []string{"/restore", "/upgrade"} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodDelete, server.URL+path+"?former=1", nil)
		response, err := server.Client().Do(request)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		if response.Body.Close(); response.StatusCode != http.StatusOK {
			t.Errorf("%s: status %d", path, response.StatusCode)
		}
	}
}
