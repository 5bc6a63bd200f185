package session

import (
	"context"
	"os/exec"

	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// LogInWithLibpq has psql connect to u as a WAL receiver or as pg_rewind would, and disconnect.
// libpq can fail where our driver does not, for example because of its default files. Only if psql
// is not installed does the driver take its place.
func (r *Roles) LogInWithLibpq(ctx context.Context, psql string, c Role, u *postgres.Upstream, forWAL bool) error {
	if forWAL {
		c.Options = receiverOptions(c)
	}
	if _, err := exec.LookPath(psql); err != nil {
		r.Log.Warn("psql is missing, so a connection is tested without libpq", "error", err)
		conn, err := r.Connector.Connect(ctx, postgres.ConnectParams{
			Conninfo: c.Conninfo(u.Host, u.Port, r.Database), Replication: forWAL,
		})
		if err == nil {
			sqlresult.Close(conn)
		}
		return err
	}
	r.passFile.mu.Lock()
	err := r.writeServiceFile(r.passFilePath())
	r.passFile.mu.Unlock()
	if err != nil {
		return err
	}
	ci, env := r.ToolConninfo(c, u, r.Database), r.ToolEnvironment()
	target := ci.Format()
	if forWAL {
		ci["replication"], env = "true", program.Environment(r.Secrets()...)
		target = libpq.FormatPinned(ci)
	}
	return program.Command{
		Path: psql, Args: []string{"--no-psqlrc", "--no-password", "--command", `\quit`, "--dbname", target},
		// The password file has lines only for the current upstream.
		Env: append(env, "PGPASSWORD="+c.Password),
	}.Run(ctx)
}
