package pgxdriver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/postgres"
)

// Connector opens connections. Its zero value is ready for use, by several goroutines at once.
type Connector struct {
	// Dial replaces the ordinary way to open a network connection, for tests and tunnels; nil is a
	// net.Dialer. It resolves the names of hosts itself.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

var _ postgres.Connector = Connector{}

// Connect implements postgres.Connector.
func (c Connector) Connect(ctx context.Context, p postgres.ConnectParams) (postgres.Conn, error) {
	config, err := buildConfig(p)
	if err != nil {
		return nil, err
	}
	life, end := context.WithCancel(context.Background())
	var declined declinedSockets
	defer declined.close()
	config.DialFunc = declined.dialer(c.dialer(life))
	config.LookupFunc = withoutDuplicates(dns.Resolver().LookupHost)
	if c.Dial != nil {
		config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	}
	pg, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		end()
		return nil, fmt.Errorf("connect to %s: %w", address(p.Conninfo), serverError(err))
	}
	if err := acceptRawText(ctx, pg, p); err != nil {
		end()
		return nil, fmt.Errorf("connect to %s: set client_encoding: %w", address(p.Conninfo), serverError(err))
	}
	return &conn{pg: pg, closeSockets: end}, nil
}

// acceptRawText lets a session in a SQL_ASCII database read any bytes. The server converts nothing
// there, but fails a whole query for one name of a database or role that is not valid in the
// client's encoding.
func acceptRawText(ctx context.Context, pg *pgconn.PgConn, p postgres.ConnectParams) error {
	if p.Replication || p.Session["client_encoding"] == "" || pg.ParameterStatus("server_encoding") != "SQL_ASCII" {
		return nil
	}
	return pg.Exec(ctx, "SET client_encoding = 'SQL_ASCII'").Close()
}

// dialTimeout bounds the TCP handshake, which Linux attempts three times meanwhile. A host that is
// down is then noticed quickly, even if connect_timeout allows for a slow login.
const dialTimeout = 4 * time.Second

// dialer opens sockets that are closed when life ends. pgx spends up to 15 s in the background
// cancelling an abandoned request over a second socket. This lets Close end that too.
func (c Connector) dialer(life context.Context) pgconn.DialFunc {
	dial := c.Dial
	if dial == nil {
		dial = (&net.Dialer{Timeout: dialTimeout, KeepAlive: 5 * time.Second}).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		socket, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(life, func() { _ = socket.Close() })
		return socket, nil
	}
}

func buildConfig(p postgres.ConnectParams) (*pgconn.Config, error) {
	info := maps.Clone(p.Conninfo)
	for _, key := range slices.Sorted(maps.Keys(info)) {
		switch unsupportedSettings[key] {
		case ignored:
			delete(info, key)
		case refused:
			if info[key] != "" {
				return nil, fmt.Errorf("connect to %s: connection setting %s is not supported by this driver, "+
					"and cannot be ignored because it protects the connection", address(p.Conninfo), key)
			}
			delete(info, key)
		}
	}
	if mode := p.Conninfo["gssencmode"]; mode == "require" {
		return nil, fmt.Errorf("connect to %s: gssencmode=require is not supported by this driver", address(p.Conninfo))
	}
	config, err := parseWithFiles(info)
	if err != nil {
		// The library's text quotes the connection string, with its password hidden as well as it
		// could.
		return nil, fmt.Errorf("connect to %s: %w", address(p.Conninfo), withoutConnString(err))
	}
	delete(config.RuntimeParams, "hostaddr") // pgx takes the keyword for a session setting
	verifyNames(config)
	if err := addRevocationCheck(config, p.Conninfo); err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address(p.Conninfo), err)
	}
	wrapVerificationErrors(config)
	maps.Copy(config.RuntimeParams, p.Session)
	if p.Replication {
		config.RuntimeParams["replication"] = "true"
	}
	return config, nil
}

// withoutConnString unwraps the library's error, whose text quotes the connection string.
func withoutConnString(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

// Ways to handle libpq settings that pgx does not know. It would send them to the server as session
// settings.
const (
	ignored = 1 + iota
	refused
)

var unsupportedSettings = map[string]int{
	"fallback_application_name": ignored,
	"keepalives":                ignored,
	"keepalives_idle":           ignored,
	"keepalives_interval":       ignored,
	"keepalives_count":          ignored,
	"tcp_user_timeout":          ignored,
	"sslcompression":            ignored,
	"gssencmode":                ignored,
	"gsslib":                    ignored,
	"gssdelegation":             ignored,
	"load_balance_hosts":        ignored,
	"hostaddr":                  refused,
	"requirepeer":               refused,
	"sslcrl":                    ignored, // see addRevocationCheck
	"sslcrldir":                 ignored,
	"ssl_min_protocol_version":  refused,
	"ssl_max_protocol_version":  refused,
	"scram_client_key":          refused,
	"scram_server_key":          refused,
}

// address names the server for errors, without secrets.
func address(c postgres.Conninfo) string {
	return postgres.Conninfo{"host": c["host"], "port": c["port"], "user": c["user"], "dbname": c["dbname"]}.String()
}

// serverError converts an error that the server reported to a *postgres.ServerError.
func serverError(err error) error {
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return err
	}
	return &postgres.ServerError{
		Severity: pg.Severity,
		Code:     pg.Code,
		Message:  pg.Message,
		Detail:   pg.Detail,
		Hint:     pg.Hint,
	}
}
