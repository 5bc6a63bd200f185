package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// twoSenders is a server with max_wal_senders = 2, which streams to those clients.
type twoSenders struct {
	fakeServer
	clients []string
}

func (*twoSenders) LogInForReplication(context.Context, string, int) error { return nil }

func (s *twoSenders) Query(context.Context, string) (rows [][]*string, err error) {
	for _, client := range s.clients {
		rows = append(rows, []*string{&client, new("2")})
	}
	return rows, nil
}

func TestSwitchoverToAFullCandidate(t *testing.T) {
	for name, c := range map[string]struct {
		clients             []string
		isStrict, isRefused bool
	}{
		"other clients have all":          {clients: []string{"x", "y"}, isRefused: true},
		"a backup or a login has one":     {clients: []string{"x"}},
		"its cascade has one":             {clients: []string{"x", "c"}},
		"its cascade confirms no commits": {clients: []string{"x", "c"}, isStrict: true, isRefused: true},
	} {
		a, _, server := newMember()
		server.err = &postgres.ServerError{Code: postgres.CodeTooManyConnections}
		b, node, _ := newMember()
		b.Server = &twoSenders{clients: c.clients}
		cascade := running("c")
		cascade.Data.Tags = map[string]any{"nosync": true}
		st := &node.status
		st.Name, st.Observed.SQL = "b", &postgres.SQLFacts{InRecovery: true}
		st.Settings.Sync = ha.SyncSettings{Mode: synchronous.Quorum, Strict: c.isStrict}
		st.Cluster.Members = append(st.Cluster.Members, cascade)
		a.Get = func(ctx context.Context, _ dcs.Member, _ string) (int, []byte, error) {
			body, err := json.Marshal(b.Report(ctx, Request{Only: Replication}))
			return http.StatusOK, body, err
		}
		why := a.Unfollowable(t.Context(), a.Node.Status().Cluster, []string{"b"})["b"]
		if strings.Contains(why, "all its WAL senders") != c.isRefused {
			t.Errorf("%s: the objection is %q", name, why)
		}
	}
}
