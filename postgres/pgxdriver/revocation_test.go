package pgxdriver_test

import (
	"crypto/tls"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
)

// TestRevocationLists: sslcrl and sslcrldir keep us from a server whose certificate was revoked,
// and from no other.
func TestRevocationLists(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	ca, err := testcert.New(t.TempDir(), "ca")
	must(err)
	cert, err := ca.Issue("server", "127.0.0.1")
	must(err)
	c := pgtest.Init(t, pgtest.BinDir(t))
	c.Configure(t, "ssl = on", "ssl_cert_file = '"+cert.Cert+"'", "ssl_key_file = '"+cert.Key+"'")
	c.Start(t)
	tomorrow, yesterday := time.Now().Add(24*time.Hour), time.Now().Add(-time.Minute)
	for _, tt := range []struct {
		name, key, mode string
		until           time.Time
		revoked         []testcert.Files
		want            string // part of the error; "": it connects
	}{
		{"nothing was revoked", "sslcrl", "verify-full", tomorrow, nil, ""},
		{"revoked", "sslcrl", "verify-full", tomorrow, []testcert.Files{cert}, "was revoked by CN=ca"},
		{"revoked, in a folder", "sslcrldir", "verify-ca", tomorrow, []testcert.Files{cert}, "was revoked by CN=ca"},
		{"folder without it", "sslcrldir", "verify-ca", tomorrow, nil, ""},
		{"old list", "sslcrl", "verify-ca", yesterday, nil, "has expired"},
		{"no certificate is checked", "sslcrl", "prefer", tomorrow, []testcert.Files{cert}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			list, err := ca.Revoke(tt.until, tt.revoked...)
			must(err)
			if tt.key == "sslcrldir" {
				list = filepath.Dir(list)
			}
			p := params(c)
			p.Conninfo["sslmode"], p.Conninfo["sslrootcert"], p.Conninfo[tt.key] = tt.mode, ca.File, list
			conn, err := pgxdriver.Connector{}.Connect(deadline(t), p)
			if err == nil {
				must(conn.Close(t.Context()))
			}
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v; want %q", err, tt.want)
			}
			wantCertificateError(t, err)
		})
	}
	p := params(c)
	p.Conninfo["sslmode"], p.Conninfo["sslrootcert"], p.Conninfo["sslcrl"] = "verify-full", ca.File, "/nowhere"
	_, err = (pgxdriver.Connector{}).Connect(deadline(t), p)
	if err == nil || !strings.Contains(err.Error(), "/nowhere") {
		t.Errorf("a list that cannot be read: %v", err)
	}

	stranger, err := testcert.New(t.TempDir(), "stranger")
	must(err)
	p = params(c)
	p.Conninfo["sslmode"], p.Conninfo["sslrootcert"] = "verify-ca", stranger.File
	if _, err = (pgxdriver.Connector{}).Connect(deadline(t), p); err == nil {
		t.Error("a certificate of an unknown issuer is accepted")
	}
	wantCertificateError(t, err)
}

// wantCertificateError: whatever is wrong with a certificate, callers know it by one type.
func wantCertificateError(t *testing.T, err error) {
	t.Helper()
	var certificate *tls.CertificateVerificationError
	if err != nil && !errors.As(err, &certificate) {
		t.Errorf("%T: %v", err, err)
	}
}
