package pgxdriver

import (
	"crypto/tls"
	"os"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/postgres"
)

// parseWithFiles is pgconn.ParseConfig for the TLS files that libpq accepts. pgx reads fewer key
// formats, and fails on files that libpq does not need.
func parseWithFiles(info postgres.Conninfo) (*pgconn.Config, error) {
	text := libpq.FormatPinned(info)
	// What info leaves out may be in a service file, which pgx reads.
	byService := info["service"] != "" || os.Getenv("PGSERVICE") != ""
	if libpq.RootFile(info) == "" && (!byService || info["sslmode"] != "" && info["sslrootcert"] != "") {
		text += " sslrootcert=''"
	}
	if byService && info["sslcert"] == "" {
		return pgconn.ParseConfig(text)
	}
	config, err := pgconn.ParseConfig(text + " sslcert='' sslkey=''")
	if err != nil {
		return nil, err
	}
	attempts := tlsConfigs(config)
	pair, ok := libpq.ClientPair(info)
	if !ok || len(attempts) == 0 || config.SSLCertMode == "disable" {
		return config, nil
	}
	cert, err := pair.Load()
	for _, t := range attempts {
		if err == nil {
			t.Certificates = []tls.Certificate{cert}
			continue
		}
		// Only the handshake fails: sslmode=prefer continues without TLS, as in libpq.
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, err }
	}
	return config, nil
}

// tlsConfigs returns the configurations of all connection attempts that use TLS.
func tlsConfigs(config *pgconn.Config) (all []*tls.Config) {
	for _, attempt := range append([]*pgconn.FallbackConfig{{TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		if attempt.TLSConfig != nil {
			all = append(all, attempt.TLSConfig)
		}
	}
	return all
}
