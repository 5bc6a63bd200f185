package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/internal/pg/rolepassword"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Bootstrap carries out TaskBootstrap. It leaves a closed server running: only the local superuser
// can log in until TaskOpen. Until then the marker says that the cluster is unfinished.
func (f *Bootstrapper) Bootstrap(ctx context.Context, phase func(postgres.Phase)) (postgres.Outcome, error) {
	out, err := f.createCluster(ctx, phase)
	if err != nil {
		m, _ := f.Data.ReadMarker()
		if m != nil && m.Work == postgres.TaskBootstrap && f.Data.CheckMarkerMatches() == nil {
			f.recordFailure(err)
		}
	}
	if err == nil || ctx.Err() == nil {
		f.countAttempt(err)
	}
	return out, err
}

func (f *Bootstrapper) createCluster(ctx context.Context, phase func(postgres.Phase)) (postgres.Outcome, error) {
	var out postgres.Outcome
	kills := f.Server.Kills()
	if c, problem := f.Data.Condition(); c != postgres.DataDirEmpty {
		return out, fmt.Errorf("the data directory is not empty but %s: %s", c, problem)
	}
	if err := errors.Join(f.Conf.CheckClosable(), f.Conf.PrepareDirEarly()); err != nil {
		return out, err
	}
	if err := f.Data.WriteMarker(datadir.Marker{Work: postgres.TaskBootstrap}); err != nil {
		return out, err
	}
	makeData := func() error { return f.initDB(ctx) }
	if f.Method != nil {
		makeData = func() error { return f.runMethod(ctx, phase) }
	}
	stopTracking, err := f.Data.TrackCreated(nil)
	if err != nil {
		return out, err
	}
	err = makeData()
	if stopTracking(); err != nil {
		return out, err
	}
	if err := f.Data.FollowData(); err != nil { // a backup may have another version than bin_dir
		return out, fmt.Errorf("choose the binaries for the restored data: %w", err)
	}
	f.Conf.UseEnglishMessages(true)
	if err := f.Conf.PrepareFirstStart(f.Method != nil); err != nil {
		return out, err
	}
	s, _ := f.Conf.Current()
	f.Conf.MakeStatsFolder(ctx)
	l := process.Launch{Args: f.Conf.ServerArguments(s, nil, false), Kills: kills, Locks: f.Conf.SocketLocks(ctx)}
	if f.Method != nil {
		err = f.startRestored(ctx, l, phase)
	} else {
		_, err = f.Server.Start(ctx, l, phase)
	}
	if err != nil {
		return out, err
	}
	f.Conf.UseEnglishMessages(false)
	f.Conf.StartSucceeded(s, false)
	if err := f.Conf.WriteRole(nil); err != nil { // the server reads it as it is opened
		return out, err
	}
	if err := f.populate(ctx); err != nil {
		return out, err
	}
	control, err := f.Data.ReadControl(ctx)
	if err != nil {
		return out, err
	}
	out.SystemID = control.SystemID
	return out, nil
}

func (f *Bootstrapper) initDB(ctx context.Context) error {
	if f.Data.Configured == 0 { // no data decide on the version, so another one must not stand in
		return fmt.Errorf("create a new cluster: PostgreSQL is not installed in %s (hint: install it, or change "+
			"postgresql.bin_dir, and restart the agent)", f.Data.Programs.Dir)
	}
	// Without --no-clean initdb would delete by name, even if another volume has been mounted
	// there.
	args := []string{"--pgdata=" + f.Data.Path, "--no-sync", "--no-clean"}
	if p := f.Roles.WithCurrentPassword(f.Roles.Superuser).Password; p != "" {
		file := f.Data.Beside(".pwfile")
		if err := disk.Write(file, []byte(p+"\n"), 0o600); err != nil {
			return err
		}
		defer os.Remove(file)
		args = append(args, "--pwfile="+file)
	}
	if err := os.MkdirAll(f.Data.Path, 0o700); err != nil {
		return err
	}
	c := program.Command{
		Path: f.Data.Programs.Path(program.InitDB),
		// The last option counts, and the agent can log in only as its own superuser.
		Args: slices.Concat(args, f.InitDB, []string{"--username=" + f.Roles.Superuser.Username}),
		Env:  program.Environment(),
	}
	if err := c.Run(ctx); err != nil {
		return fmt.Errorf("create a new cluster: %w", err)
	}
	return f.Data.Sync()
}

// populate makes the roles and runs the user's script.
func (f *Bootstrapper) populate(ctx context.Context) error {
	conn, err := f.LocalConn.Connect(ctx, session.NoTimeout)
	if err != nil {
		return fmt.Errorf("connect to the new server: %w", err)
	}
	defer sqlresult.Close(conn)
	if f.Method != nil {
		f.warnOfSubscriptions(ctx, conn)
		superuser := f.Roles.WithCurrentPassword(f.Roles.Superuser) // the backup may have an old password
		if err := MakeRole(ctx, conn, superuser, "LOGIN", "SUPERUSER"); err != nil {
			return err
		}
	}
	if f.PostBootstrap != "" {
		if err := f.postBootstrap(ctx); err != nil {
			return err
		}
	}
	replication := f.Roles.WithCurrentPassword(f.Roles.Replication)
	if err := MakeRole(ctx, conn, replication, "LOGIN", "REPLICATION"); err != nil {
		return err
	}
	if err := f.makeRewindRole(ctx, conn); err != nil {
		return err
	}
	return f.makeUsers(ctx, conn)
}

// MakeRoles creates the agent's roles on a restored server, or gives them their present passwords.
func (f *Bootstrapper) MakeRoles(ctx context.Context, conn postgres.Conn) error {
	if err := MakeRole(ctx, conn, f.Roles.WithCurrentPassword(f.Roles.Superuser), "LOGIN", "SUPERUSER"); err != nil {
		return err
	}
	replication := f.Roles.WithCurrentPassword(f.Roles.Replication)
	if err := MakeRole(ctx, conn, replication, "LOGIN", "REPLICATION"); err != nil {
		return err
	}
	return f.makeRewindRole(ctx, conn)
}

func (f *Bootstrapper) makeRewindRole(ctx context.Context, conn postgres.Conn) error {
	c := f.Roles.WithCurrentPassword(f.Roles.Rewind)
	if c.Username == f.Roles.Superuser.Username {
		return nil
	}
	if err := MakeRole(ctx, conn, c, "LOGIN"); err != nil {
		return err
	}
	for _, function := range libpq.RewindFunctions {
		grant := "GRANT EXECUTE ON FUNCTION pg_catalog." + function + " TO " + postgres.QuoteIdent(c.Username)
		if err := conn.Exec(ctx, grant); err != nil {
			return fmt.Errorf("grant what pg_rewind needs: %w", err)
		}
	}
	return nil
}

// makeUsers makes the roles of bootstrap.users.
func (f *Bootstrapper) makeUsers(ctx context.Context, conn postgres.Conn) error {
	if len(f.Users) > 0 {
		f.Log.Warn("bootstrap.users is honoured, but Patroni dropped it in version 4: " +
			"move these roles to post_bootstrap")
	}
	own := []string{f.Roles.Superuser.Username, f.Roles.Replication.Username, f.Roles.Rewind.Username}
	for _, u := range f.Users {
		if slices.Contains(own, u.Name) {
			f.Log.Warn("skipping an entry of bootstrap.users: postgresql.authentication defines that role",
				"role", u.Name)
			continue
		}
		options := []string{"LOGIN"}
		for _, o := range u.Options {
			if strings.EqualFold(o, "nologin") {
				options = slices.DeleteFunc(options, func(x string) bool { return x == "LOGIN" })
			}
			if strings.ContainsAny(o, ";'\"") {
				return fmt.Errorf("bootstrap.users: option %q of %s is not a role option", o, u.Name)
			}
			options = append(options, strings.ToUpper(o))
		}
		if err := MakeRole(ctx, conn, session.Role{Username: u.Name, Password: u.Password}, options...); err != nil {
			return err
		}
	}
	return nil
}

// MakeRole creates a role, or alters it if a script has created it before.
func MakeRole(ctx context.Context, conn postgres.Conn, c session.Role, options ...string) error {
	rest := postgres.QuoteIdent(c.Username) + " WITH " + strings.Join(options, " ")
	password, err := storedPassword(ctx, conn, c)
	if err != nil {
		return fmt.Errorf("create role %s: %w", c.Username, err)
	}
	if password != "" {
		rest += " PASSWORD " + postgres.QuoteLiteral(password)
	}
	err = conn.Exec(ctx, "CREATE ROLE "+rest)
	if sqlresult.Code(err) == postgres.CodeDuplicateObject {
		err = conn.Exec(ctx, "ALTER ROLE "+rest)
	}
	if err != nil {
		return fmt.Errorf("create role %s: %w", c.Username, err)
	}
	return nil
}

// storedPassword returns the password as it is sent to the server. The server would convert a
// non-ASCII password to the database encoding, if it can at all, and logins would then fail. So
// such a password is sent as a verifier. So is that of a role with SCRAM on a server that would
// store MD5, which its rule in pg_hba.conf may refuse.
func storedPassword(ctx context.Context, conn postgres.Conn, c session.Role) (string, error) {
	if c.Password == "" {
		return "", nil
	}
	rows, err := conn.Query(ctx, "SELECT m, coalesce((SELECT 'scram-sha-256' FROM pg_catalog.pg_authid WHERE "+
		"rolname = "+postgres.QuoteLiteral(c.Username)+" AND rolpassword LIKE 'SCRAM%'), m) "+
		"FROM pg_catalog.current_setting('password_encryption') m")
	if err != nil {
		return "", err
	}
	configured, method := *rows[0][0], *rows[0][1]
	if method == configured && rolepassword.IsASCII(c.Password) {
		return c.Password, nil
	}
	return rolepassword.Verifier(method, c.Username, c.Password)
}

// postBootstrap runs the user's script against the closed server: over the socket, where the
// account that runs it is let in as the superuser.
func (f *Bootstrapper) postBootstrap(ctx context.Context) error {
	host, port := f.LocalConn.PreferredAddress()
	ci := f.Roles.WithoutSecrets(f.Roles.Superuser.Conninfo(host, port, f.Roles.Database))
	if err := f.Roles.WritePassFile(host, port); err != nil {
		return err
	}
	env := append(f.Roles.Secrets(), "PGOPTIONS="+f.Roles.ScriptOptions(), "PGHOSTADDR=")
	if err := f.Data.Programs.Script(ctx, f.PostBootstrap, []string{ci.Format()}, env); err != nil {
		return fmt.Errorf("post_bootstrap: %w", err)
	}
	return nil
}
