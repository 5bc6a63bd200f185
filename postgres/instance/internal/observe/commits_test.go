package observe

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// failingConn answers each query with one SQLSTATE.
type failingConn struct {
	postgres.Conn
	code string
}

func (c failingConn) Query(context.Context, string) ([][]*string, error) {
	return nil, &postgres.ServerError{Code: c.code}
}

// TestStopDuringCommitsCheck checks that only a real failure of the query is a warning.
func TestStopDuringCommitsCheck(t *testing.T) {
	for code, warns := range map[string]bool{postgres.CodeAdminShutdown: false, postgres.CodeQueryCanceled: true} {
		var log strings.Builder
		var e Observer
		e.conn, e.Log = failingConn{code: code}, slog.New(slog.NewTextHandler(&log, nil))
		e.refreshEarlyCommits(t.Context(), &process.Run{}, &postgres.SQLFacts{SynchronousStandbyNames: "b"})
		if strings.Contains(log.String(), "WARN") != warns {
			t.Errorf("SQLSTATE %s: the log has %q", code, log.String())
		}
	}
}
