package generate

import (
	"errors"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// dsnKeywords are those of libpq (PostgreSQL documentation, "Parameter Key Words").
var dsnKeywords = strings.Fields(`host hostaddr port dbname user password passfile require_auth channel_binding
	connect_timeout client_encoding options application_name fallback_application_name keepalives keepalives_idle
	keepalives_interval keepalives_count tcp_user_timeout replication gssencmode sslmode requiressl sslnegotiation
	sslcompression sslcert sslkey sslkeylogfile sslpassword sslcertmode sslrootcert sslcrl sslcrldir sslsni
	requirepeer ssl_min_protocol_version ssl_max_protocol_version min_protocol_version max_protocol_version
	krbsrvname gsslib gssdelegation scram_client_key scram_server_key service target_session_attrs
	load_balance_hosts oauth_issuer oauth_client_id oauth_client_secret oauth_scope`)

// parseDSN refuses the typing mistakes that move a password into another part of the string, which
// the error of the login would quote. Its own errors quote nothing.
func parseDSN(dsn string) (postgres.Conninfo, error) {
	mistyped := errors.New("it cannot be read; write 'host=HOST user=NAME' or postgresql://NAME@HOST/DATABASE, " +
		"and give the password in PGPASSWORD")
	dsn = strings.TrimSpace(dsn)
	login, err := postgres.ParseConninfo(dsn)
	if err != nil {
		return nil, mistyped
	}
	for key, value := range login {
		isSecret := strings.HasSuffix(key, "password") || strings.HasSuffix(key, "_key") || key == "oauth_client_secret"
		hasMore := !isSecret && key != "options" && strings.Contains(value, "=") // a comma instead of a space
		if !slices.Contains(dsnKeywords, key) || hasMore {
			return nil, mistyped
		}
	}
	// In a URL, a slash or a question mark in the password ends the host too early.
	if _, rest, isURL := strings.Cut(dsn, "://"); isURL && strings.HasPrefix(dsn, "postgres") {
		if end := strings.IndexAny(rest, "/?"); end >= 0 && strings.Contains(rest[end:], "@") {
			return nil, mistyped
		}
	}
	if strings.Contains(login["dbname"]+login["host"], "://") {
		return nil, mistyped
	}
	return login, nil
}
