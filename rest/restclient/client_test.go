package restclient

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest"
	"github.com/tanist-ha/tanist/rest/resttest"
)

func TestErrorsHaveNoMarkup(t *testing.T) {
	cluster, now := resttest.Cluster("n1", "n2"), resttest.Started()
	status := resttest.Primary("n1", now, cluster)
	status.State = dcs.StateCreating
	handler, err := rest.NewHandler(rest.Config{
		Node: resttest.NewNode(now, status), Store: resttest.NewStore(cluster), Peers: resttest.Peers{},
		Patch:      func(old, _ []byte) ([]byte, bool, error) { return old, false, nil },
		Parameters: func(context.Context) ([]postgres.Parameter, error) { return nil, errors.New("no socket") },
	})
	if err != nil {
		t.Fatal(err)
	}
	member := httptest.NewServer(handler)
	defer member.Close()
	_, err = newClient(t, Options{}).Settings(t.Context(), member.URL+"/patroni")
	if want := "status 503: its server does not run (creating replica)."; err == nil ||
		!strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}

	page := "<html><head><title>502 Bad Gateway</title></head><body><h1>502</h1></body></html>"
	if got := extractMessage([]byte(page)); got != "502 Bad Gateway" {
		t.Errorf("the page of a proxy: %q", got)
	}
}
