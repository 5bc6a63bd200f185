package instance

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/rolepassword"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Inspector gives package agent what it needs for the checks of GET /doctor.
func (i *Instance) Inspector() inspection.Server { return inspector{i} }

type inspector struct{ i *Instance }

func (s inspector) DataDir() string { return s.i.cfg.DataDir }

func (s inspector) OtherDirs() map[string]string {
	return map[string]string{"config_dir": s.i.cfg.ConfigDir, "the password file": filepath.Dir(s.i.cfg.PgPass)}
}

func (s inspector) Program(name string) string { return s.i.programs.Path(name) }

func (s inspector) TLSOptions() map[string]postgres.Conninfo {
	r := s.i.roles
	all := map[string]postgres.Conninfo{"superuser": r.Superuser.Options, "replication": r.Replication.Options}
	if r.Rewind.Username != r.Superuser.Username {
		all["rewind"] = r.Rewind.Options
	}
	return all
}

func (s inspector) Query(ctx context.Context, sql string) ([][]*string, error) {
	return s.i.localConn.Query(ctx, sql)
}

func (s inspector) HasPassword(ctx context.Context, role string, passwords []string) (bool, error) {
	rows, err := s.Query(ctx, `SELECT rolpassword FROM pg_authid WHERE rolname = `+postgres.QuoteLiteral(role)+`
		AND rolcanlogin AND rolpassword IS NOT NULL AND coalesce(rolvaliduntil > now(), true)`)
	if err != nil {
		return false, fmt.Errorf("read pg_authid: %w", err)
	}
	return len(rows) > 0 && slices.ContainsFunc(passwords, func(password string) bool {
		return rolepassword.Matches(*rows[0][0], role, password)
	}), nil
}

func (s inspector) ReadConfiguration(ctx context.Context) error {
	_, err := s.i.conf.QuerySetting(ctx, "port")
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return &inspection.RejectedError{Why: complaintIn(string(exit.Stderr))}
	}
	return err
}

// complaintLine matches a message of the server, without its prefix.
var complaintLine = regexp.MustCompile(`(?m)(?:LOG|ERROR|FATAL):  (.*)$`)

// complaintIn leaves out the time and the pid, so that a finding keeps its text.
func complaintIn(output string) string {
	var messages []string
	for _, match := range complaintLine.FindAllStringSubmatch(output, -1) {
		// What follows is a piece of the file, which may be a part of a password.
		message, _, _ := strings.Cut(match[1], ", near token")
		messages = append(messages, message)
	}
	return redact.Text(cmp.Or(strings.Join(messages, "; "), strings.TrimSpace(output)))
}

func (s inspector) ServedCertificates(ctx context.Context) ([]*x509.Certificate, error) {
	return s.i.localConn.ServedCertificates(ctx)
}

func (s inspector) LogInOverSocket(ctx context.Context) error { return s.i.localConn.TrySocket(ctx) }

func (s inspector) FetchFromArchive(ctx context.Context, name, fallback string) error {
	return s.i.archiver.Probe(ctx, name, fallback)
}

func (s inspector) LogInForReplication(ctx context.Context, host string, port int) error {
	r := s.i.roles
	conn, err := r.OpenReplication(ctx, r.WithCurrentPassword(r.Replication).Conninfo(host, port, "replication"))
	if err == nil {
		sqlresult.Close(conn)
	}
	return err
}

func (s inspector) LogInForSlotSync(ctx context.Context, host string, port int) error {
	conn, err := s.i.roles.OpenSlotSync(ctx, &postgres.Upstream{Host: host, Port: port})
	if err == nil {
		sqlresult.Close(conn)
	}
	return err
}

func (s inspector) Lineage(
	ctx context.Context, host string, port int, siblings []postgres.Upstream,
) (*postgres.Lineage, error) {
	conn, err := s.i.openUpstream(ctx, &postgres.Upstream{Host: host, Port: port})
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	if err := s.checkOtherCluster(ctx, conn, siblings); err != nil {
		return nil, err
	}
	return readLineage(ctx, conn)
}

func (s inspector) LogInForRewind(ctx context.Context, host string, port int) (denied []string, err error) {
	r := s.i.roles
	conn, err := r.OpenRewind(ctx, &postgres.Upstream{Host: host, Port: port})
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	if r.Rewind.Username == r.Superuser.Username {
		return nil, nil // the query would only add a line to a log of statements
	}
	return session.DeniedRewindFunctions(ctx, conn)
}

func (s inspector) LogInWithLibpq(ctx context.Context, l inspection.Login) error {
	role := session.Role{Username: l.Username, Password: l.Password, Options: l.Options}
	to := &postgres.Upstream{Host: l.Host, Port: l.Port}
	return s.i.roles.LogInWithLibpq(ctx, s.Program("psql"), role, to, l.Replication)
}
