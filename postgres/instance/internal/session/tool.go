package session

import (
	"errors"

	"github.com/tanist-ha/tanist/postgres"
)

// ToolLogin returns how a program logs in to the local server as the superuser, by the route that
// worked last. The secrets are in env.
func (d *LocalConn) ToolLogin() (to postgres.Conninfo, env []string, err error) {
	in := d.lastRoute.Load()
	if in == nil {
		return nil, nil, errors.New("no working connection to the server is known yet")
	}
	to = d.conninfo(d.Roles.Superuser, in.route, d.Roles.Database)
	env = append(d.Roles.ToolEnvironment(), "PGOPTIONS="+d.Roles.RewindOptions(d.Roles.Superuser))
	if password := to["password"]; password != "" { // the password file has only the upstream
		env = append(env, "PGPASSWORD="+password)
	}
	d.Roles.passFile.mu.Lock()
	defer d.Roles.passFile.mu.Unlock()
	return d.Roles.WithoutSecrets(to), env, d.Roles.writeServiceFile(d.Roles.passFilePath())
}
