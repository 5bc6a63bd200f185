package session

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// Any response shows that a server is alive. The SQLSTATE says whether it takes writes, because the
// texts are translated.
func TestClassifyServerErrors(t *testing.T) {
	login := func(codes ...string) error {
		var all routeErrors
		for _, code := range codes {
			rejected := &postgres.ServerError{Severity: "FATAL", Code: code, Message: "der Text ist übersetzt"}
			all = append(all, fmt.Errorf("connect to host=localhost: %w", rejected))
		}
		return &loginError{all}
	}
	badCertificate := &tls.CertificateVerificationError{Err: errors.New("expired")}
	stranger := &routeError{err: &postgres.ServerError{Code: "28P01"}, maybeOtherServer: true}
	for _, tt := range []struct {
		name      string
		err       error
		status    string // of postmaster.pid
		accepting postgres.Accepting
		refused   bool
	}{
		{"too many connections", login("53300"), process.StatusReady, postgres.AcceptingYes, true},
		{"wrong password", login("28P01", "28000"), process.StatusReady, postgres.AcceptingYes, true},
		{"no line of pg_hba.conf", login("28000", "28000"), process.StatusReady, postgres.AcceptingYes, true},
		{"the agent's database is gone", login("3D000"), process.StatusReady, postgres.AcceptingYes, true},
		{
			"starting up, in recovery or shutting down", login("57P03"),
			process.StatusReady, postgres.AcceptingStarting, false,
		},
		{"ended by a shutdown", login("57P01"), process.StatusReady, postgres.AcceptingStarting, false},
		{
			"a query took too long", fmt.Errorf("query: %w", &postgres.ServerError{Code: "57014"}),
			process.StatusReady, postgres.AcceptingYes, false,
		},
		{
			"an expired certificate", &loginError{routeErrors{badCertificate}},
			process.StatusReady, postgres.AcceptingYes, true,
		},
		{
			"an expired certificate, and it stops", &loginError{routeErrors{badCertificate}},
			process.StatusStopping, postgres.AcceptingNo, true,
		},
		{
			"another server's answer", &loginError{routeErrors{errors.New("connection refused"), stranger}},
			process.StatusStarting, postgres.AcceptingStarting, false,
		},
		{
			"silence", &loginError{routeErrors{context.DeadlineExceeded}},
			process.StatusReady, postgres.AcceptingNo, false,
		},
		{
			"silence while it starts", &loginError{routeErrors{errors.New("connection refused")}},
			process.StatusStarting, postgres.AcceptingStarting, false,
		},
	} {
		if got := AcceptingDespite(tt.err, tt.status); got != tt.accepting {
			t.Errorf("%s: accepting %q, want %q", tt.name, got, tt.accepting)
		}
		if got := Refused(tt.err); got != tt.refused {
			t.Errorf("%s: refused %v, want %v", tt.name, got, tt.refused)
		}
	}
}
