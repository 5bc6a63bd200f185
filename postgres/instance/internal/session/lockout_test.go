package session

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestLockoutHintFitsTheCause(t *testing.T) {
	rejected := func(code, line string) error {
		return &routeError{err: &postgres.ServerError{Code: code}, line: line}
	}
	noLine := rejected(postgres.CodeInvalidAuth, "")
	password := rejected(postgres.CodeInvalidPassword, "pg_hba.conf, line 2: host all all all md5")
	certificate := &routeError{err: &tls.CertificateVerificationError{Err: errors.New("expired")}}
	for _, tt := range []struct {
		routes routeErrors
		want   string
	}{
		{routeErrors{password}, "the password of the role admin"},
		{routeErrors{noLine, password}, "the password of the role admin"},
		{routeErrors{noLine, certificate}, "the server's certificate"},
		{routeErrors{rejected(postgres.CodeInvalidAuth, "pg_hba.conf, line 1: local all all trust")}, "does it exist"},
		{routeErrors{rejected(postgres.CodeInvalidAuth, "pg_hba.conf, line 1: local all all reject")}, "needs a line"},
		{routeErrors{noLine}, "needs a line"},
		{routeErrors{rejected(postgres.CodeTooManyConnections, "")}, ""},
	} {
		if got := lockoutHint(tt.routes, "admin"); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%v: hint %q, want %q", tt.routes, got, tt.want)
		}
	}
}
