package session

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// Role is one of the agent's roles in PostgreSQL, and how it logs in.
type Role struct {
	Username string
	Password string
	Options  postgres.Conninfo // libpq keywords, such as sslmode
}

// LogValue hides the password.
func (c Role) LogValue() slog.Value { return slog.StringValue(c.Username) }

// Roles are the roles that the agent and its programs use.
type Roles struct {
	Superuser, Replication, Rewind Role

	Name        string // of the member: application_name of its WAL receiver
	Database    string // that the agent connects to
	PgPass      string // the password file
	SparePgPass string // takes its place while its disk is full or read-only
	KrbSrvName  string
	Major       func() int // of the server
	Connector   postgres.Connector
	Log         *slog.Logger

	noSuperuser atomic.Bool                       // the superuser role may not set superuser-only parameters
	passwords   atomic.Pointer[map[string]string] // by role: those that have changed since the start
	passFile    passFile
}

// ChangePasswords gives new passwords, by role.
func (r *Roles) ChangePasswords(passwords map[string]string) { r.passwords.Store(&passwords) }

// Passwords are those of the agent's roles at one time.
type Passwords struct{ superuser, replication, rewind string }

// Passwords returns the present ones.
func (r *Roles) Passwords() Passwords {
	of := func(c Role) string { return r.WithCurrentPassword(c).Password }
	return Passwords{of(r.Superuser), of(r.Replication), of(r.Rewind)}
}

// Conninfo combines an address with credentials. The password is in it.
func (c Role) Conninfo(host string, port int, database string) postgres.Conninfo {
	ci := postgres.Conninfo{}
	maps.Copy(ci, c.Options)
	ci["host"], ci["port"], ci["dbname"] = host, strconv.Itoa(port), database
	ci["user"], ci["password"] = c.Username, c.Password
	return SlowLogin.Set(ci)
}

// LoginTimeout is a value of connect_timeout. It applies to each address of each host.
type LoginTimeout string

const (
	// QuickLogin is for probes, and for logins that have another address to try.
	QuickLogin LoginTimeout = "3"
	// SlowLogin is the default. It outlasts a server that looks up the client's name, forward and
	// reverse, while a name server is down.
	SlowLogin LoginTimeout = "30"
)

// Set changes the timeout in ci, and returns ci.
func (t LoginTimeout) Set(ci postgres.Conninfo) postgres.Conninfo {
	ci["connect_timeout"] = string(t)
	return ci
}

// receiverOptions adds to the options of c the defaults that a WAL receiver gets, so that libpq's
// environment variables do not set them.
func receiverOptions(c Role) postgres.Conninfo {
	options := postgres.Conninfo{"sslmode": "prefer", "gssencmode": "prefer", "channel_binding": "prefer"}
	maps.Copy(options, c.Options)
	return options
}

// PrimaryConninfo is what the WAL receiver connects with. The password is in the password file.
func (r *Roles) PrimaryConninfo(u *postgres.Upstream) string {
	if u == nil {
		return ""
	}
	ci := postgres.Conninfo{
		"host": u.Host, "port": strconv.Itoa(u.Port), "user": r.Replication.Username,
		"application_name": cmp.Or(u.Application, r.Name),
	}
	maps.Copy(ci, receiverOptions(r.Replication))
	if r.WithCurrentPassword(r.Replication).Password != "" {
		ci["passfile"] = r.passFilePath()
	}
	if r.KrbSrvName != "" {
		ci["krbsrvname"] = r.KrbSrvName
	}
	if u.Primary {
		ci["target_session_attrs"] = "primary"
	}
	if r.Major() >= 17 {
		ci["dbname"] = r.Database // slot synchronization logs in to it
	}
	if r.WithCurrentPassword(r.Replication).Password != "" && os.Getenv("PGPASSWORD") != "" {
		// else libpq prefers the variable, which may be a backup tool's, to the password file
		return libpq.FormatPinned(ci) + " password=''"
	}
	return libpq.FormatPinned(ci)
}

// ToolConninfo is for a program with the environment of Secrets.
func (r *Roles) ToolConninfo(c Role, u *postgres.Upstream, database string) postgres.Conninfo {
	ci := r.WithoutSecrets(c.Conninfo(u.Host, u.Port, database))
	if r.KrbSrvName != "" {
		ci["krbsrvname"] = r.KrbSrvName
	}
	return ci
}

// CopyConninfo is ToolConninfo for pg_rewind and pg_basebackup. They wait for their source without
// a limit, and the kernel would take two hours to ask whether a connection still exists. A source
// that has rebooted rejects the first probe. A silent one gets ten minutes, because the network may
// return, and an interrupted copy has to start from scratch.
func (r *Roles) CopyConninfo(c Role, u *postgres.Upstream, database string) postgres.Conninfo {
	ci := r.ToolConninfo(c, u, database)
	ci["keepalives_idle"], ci["keepalives_interval"], ci["keepalives_count"] = "5", "5", "120"
	return ci
}

// WritePassFile writes the password file for the roles that connect to host, and what else Secrets
// names. It may choose another file than before, so PrimaryConninfo must be called afterwards.
func (r *Roles) WritePassFile(host string, port int) error {
	r.passFile.mu.Lock()
	defer r.passFile.mu.Unlock()
	r.setPassLines(host, port)
	err := r.writeSecrets(r.PgPass)
	isUnwritable := disk.IsFull(err) || errors.Is(err, syscall.EROFS)
	if isUnwritable && r.SparePgPass != "" && r.writeSecrets(r.SparePgPass) == nil {
		r.Log.Warn("the password file cannot be written, so another one is used", "file", r.SparePgPass, "error", err)
		r.passFile.usesSpare.Store(true)
		return nil
	}
	if err == nil && r.SparePgPass != "" {
		r.passFile.usesSpare.Store(false)
		_, _ = os.Remove(r.SparePgPass), os.Remove(r.SparePgPass+serviceSuffix) // mostly there are none
	}
	return err
}

// UpdatePassFile is WritePassFile for a standby that already uses the password file inUse.
func (r *Roles) UpdatePassFile(host string, port int, inUse string) error {
	r.passFile.mu.Lock()
	defer r.passFile.mu.Unlock()
	r.setPassLines(host, port)
	r.passFile.usesSpare.Store(inUse != "" && inUse == r.SparePgPass)
	return r.writeSecrets(r.passFilePath())
}

// setPassLines decides on the agent's lines of the password file. passFile.mu is held.
func (r *Roles) setPassLines(host string, port int) {
	var lines, comments bytes.Buffer
	var done []string
	hosts := strings.Split(host, ",")
	if slices.ContainsFunc(hosts, func(h string) bool { return strings.HasPrefix(h, "/") }) {
		hosts = append(hosts, "localhost") // libpq looks a socket up under that name
	}
	for _, c := range []Role{r.Replication, r.Rewind, r.Superuser} {
		c = r.WithCurrentPassword(c)
		if c.Password == "" || slices.Contains(done, c.Username) {
			continue
		}
		done = append(done, c.Username)
		for _, h := range hosts {
			key := fmt.Sprintf("%s:%d:*:%s:", escapePass(h), port, escapePass(c.Username))
			fmt.Fprintln(&lines, key+escapePass(c.Password))
			fmt.Fprintln(&comments, ownLinePrefix+key)
		}
	}
	r.passFile.lines, r.passFile.comments = lines.Bytes(), comments.Bytes()
}

// writeSecrets writes a password file and its service file. passFile.mu is held.
func (r *Roles) writeSecrets(path string) error {
	disk.MakeMissing(filepath.Dir(path), 0o755, r.Log)
	old, err := os.ReadFile(path)
	if err != nil {
		r.keepUnreadablePassFile(path, err)
	}
	content := slices.Concat(r.passFile.lines, r.passFile.comments, othersLines(old))
	if _, err := disk.WriteIfChanged(path, content, 0o600); err != nil {
		return fmt.Errorf("write the password file: %w (hint: postgresql.pgpass must name a file in a directory that "+
			"the agent may write to)", err)
	}
	if err := os.Chmod(path, 0o600); err != nil { // libpq ignores a file that others may read
		return err
	}
	return r.writeServiceFile(path)
}

// keepUnreadablePassFile renames a password file that is about to be replaced, as it may have the
// lines of others. If the rename fails, so does the replacement, which reports it.
func (r *Roles) keepUnreadablePassFile(path string, why error) {
	kept := path + ".unreadable"
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && os.Rename(path, kept) == nil {
		r.Log.Warn("the password file could not be read, and is replaced", "error", why, "kept_as", kept)
	}
}

func escapePass(s string) string { return strings.NewReplacer(`\`, `\\`, `:`, `\:`).Replace(s) }

// HostPort is an address for people.
func HostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// ToolEnvironment is for programs that connect to another server.
func (r *Roles) ToolEnvironment() []string {
	env := append(program.PlainEnvironment("PGCONNECT_TIMEOUT=10", "PGOPTIONS="+r.toolOptions()), r.Secrets()...)
	if r.KrbSrvName != "" {
		env = append(env, "PGKRBSRVNAME="+r.KrbSrvName)
	}
	return env
}

// WithCurrentPassword returns c with its current password.
func (r *Roles) WithCurrentPassword(c Role) Role {
	if changed := r.passwords.Load(); changed != nil {
		if p, ok := (*changed)[c.Username]; ok {
			c.Password = p
		}
	}
	return c
}

// OpenRewind connects to a database of u by the role that may read files there.
func (r *Roles) OpenRewind(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	return r.openAs(ctx, r.Rewind, u)
}

// OpenSlotSync connects to a database of u as the replication role, as the slot sync worker does.
func (r *Roles) OpenSlotSync(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	return r.openAs(ctx, r.Replication, u)
}

// OpenSource is OpenRewind for work that also the superuser may do, if u is full.
func (r *Roles) OpenSource(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	return r.openAsFirstOf(ctx, u, r.Rewind)
}

// OpenAsAnyRole connects to a database of u as the first of our roles that is accepted.
func (r *Roles) OpenAsAnyRole(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	return r.openAsFirstOf(ctx, u, r.Replication, r.Rewind)
}

// openAsFirstOf tries the roles in turn. The superuser may not be allowed to connect from here, so
// it is tried only if just its reserved connections are left.
func (r *Roles) openAsFirstOf(ctx context.Context, u *postgres.Upstream, roles ...Role) (postgres.Conn, error) {
	var errs []error
	for _, c := range roles {
		conn, err := r.openAs(ctx, c, u)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	if !slices.ContainsFunc(errs, r.needsSuperuser) {
		return nil, errors.Join(errs...)
	}
	conn, err := r.openAs(ctx, r.Superuser, u)
	if err != nil {
		return nil, errors.Join(append(errs, err)...)
	}
	return conn, nil
}

func (r *Roles) openAs(ctx context.Context, c Role, u *postgres.Upstream) (postgres.Conn, error) {
	return r.Connector.Connect(ctx, postgres.ConnectParams{
		Conninfo: r.WithCurrentPassword(c).Conninfo(u.Host, u.Port, r.Database),
		Session:  r.commonSettings(),
	})
}

// RewindNeedsSuperuser reports whether u refuses the role for pg_rewind because it is full. Commits
// that wait for this very standby can keep it full for ever.
func (r *Roles) RewindNeedsSuperuser(ctx context.Context, u *postgres.Upstream) bool {
	conn, err := r.OpenRewind(ctx, u)
	if err == nil {
		sqlresult.Close(conn)
	}
	return r.needsSuperuser(err)
}

// needsSuperuser reports whether a login has failed for lack of connections, and the superuser is
// another role: some are reserved for it.
func (r *Roles) needsSuperuser(err error) bool {
	return sqlresult.Code(err) == postgres.CodeTooManyConnections && r.Rewind.Username != r.Superuser.Username
}
