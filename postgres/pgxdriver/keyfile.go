package pgxdriver

import (
	"crypto/tls"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/postgres"
)

// parseWithKey is pgconn.ParseConfig for any key file that libpq reads. pgx takes its first PEM block for the key, but a certificate or the
// parameters of a curve may come first. An encrypted key, and each error, is left to pgx.
func parseWithKey(info postgres.Conninfo) (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig(info.Format())
	if err == nil {
		return config, nil
	}
	pair, unread := tls.LoadX509KeyPair(info["sslcert"], info["sslkey"])
	if unread != nil {
		return nil, err
	}
	if config, err = pgconn.ParseConfig(info.Format() + " sslcert='' sslkey=''"); err != nil {
		return nil, err
	}
	for _, way := range append([]*pgconn.FallbackConfig{{TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		if way.TLSConfig != nil {
			way.TLSConfig.Certificates = []tls.Certificate{pair}
		}
	}
	return config, nil
}
