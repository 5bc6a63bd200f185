package config

import (
	"os"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
	"github.com/tanist-ha/tanist/postgres"
)

// loginProblem is a libpq option of a role with which a connection cannot work.
type loginProblem struct{ key, what, hint string }

// checkLogins reports the options with which the agent or libpq cannot connect. Unless refuse is
// set they are warnings: a member that has run with them keeps running.
func (c *Config) checkLogins(r *document.Reader, refuse bool) {
	report := r.Warn
	if refuse {
		report = r.Fail
	}
	auth := c.PostgreSQL.Authentication
	for _, role := range []struct {
		name    string
		options postgres.Conninfo
	}{
		{"superuser", auth.Superuser.Options},
		{"replication", auth.Replication.Options},
		{"rewind", auth.Rewind.Options},
	} {
		at := "postgresql.authentication." + role.name
		if role.name == "rewind" && !c.isSet(keyPath(at)) {
			continue // it is the superuser
		}
		for _, p := range slices.Concat(optionProblems(role.options), fileProblems(role.options)) {
			report(keyPath(at+"."+p.key), p.what, p.hint)
		}
		for _, key := range []string{"sslcert", "sslrootcert"} {
			if name := role.options[key]; name != "" && isFileSkipped(role.options, key) {
				r.Ignore(keyPath(at+"."+key), name+" does not exist, and is not used", "check the path")
			}
		}
	}
	if c.PostgreSQL.KrbSrvName != "" {
		r.Warn(keyPath("postgresql.krbsrvname"),
			"is passed to PostgreSQL's client programs, but the agent cannot log in with Kerberos",
			"pg_hba.conf must accept the agent's roles with a method other than gss")
	}
}

// checkRoles warns about roles that are defined twice. A role has only one password.
func (c *Config) checkRoles(r *document.Reader) {
	auth := c.PostgreSQL.Authentication
	keys := []string{"superuser", "replication", "rewind"}
	roles := []Credentials{auth.Superuser, auth.Replication, auth.Rewind}
	for n, role := range roles {
		conflicts := func(o Credentials) bool {
			return o.Username == role.Username && o.Password != role.Password && o.Password != "" && role.Password != ""
		}
		if other := slices.IndexFunc(roles[:n], conflicts); other >= 0 {
			r.Warn(keyPath("postgresql.authentication."+keys[n]),
				"names the same role as "+keys[other]+", but another password, so one of the two logins fails",
				"use two roles, or one password")
		}
		if slices.ContainsFunc(c.Bootstrap.Users, func(u User) bool { return u.Name == role.Username }) {
			r.Ignore([]string{"bootstrap", "users", role.Username},
				"is skipped, because postgresql.authentication."+keys[n]+" defines that role", "remove the entry")
		}
	}
}

// isFileSkipped reports whether libpq connects without the file of key because it does not exist.
func isFileSkipped(o postgres.Conninfo, key string) bool {
	needed := key == "sslrootcert" && libpq.RootFile(o) != ""
	return !needed && libpq.Missing(o[key]) && libpq.Setting(o, "sslmode") != "disable"
}

func optionProblems(o postgres.Conninfo) (all []loginProblem) {
	mode := libpq.Setting(o, "sslmode")
	system := o["sslrootcert"] == libpq.SystemRoots
	if o["gssencmode"] == "require" {
		all = append(all, loginProblem{"gssencmode", "cannot be require: the agent has no GSSAPI encryption",
			"write prefer, and protect the connection with sslmode"})
	}
	if o["channel_binding"] == "require" && mode == "disable" {
		all = append(all, loginProblem{
			"channel_binding",
			"needs TLS, and sslmode is disable",
			"set sslmode to require",
		})
	}
	weak := !system && slices.Contains([]string{"", "disable", "allow", "prefer"}, mode)
	if o["sslnegotiation"] == "direct" && weak {
		all = append(all, loginProblem{"sslnegotiation", "direct needs an sslmode that demands TLS",
			"set sslmode to require, verify-ca or verify-full"})
	}
	if system && mode != "" && mode != "verify-full" {
		all = append(all, loginProblem{"sslrootcert", "system needs sslmode verify-full", "set that, or name a file"})
	}
	return all
}

func fileProblems(o postgres.Conninfo) (all []loginProblem) {
	if libpq.Setting(o, "sslmode") == "disable" {
		return nil
	}
	const check = "check the path and its owner"
	if mode := o["sslmode"]; strings.HasPrefix(mode, "verify-") && libpq.RootFile(o) == "" {
		all = append(all, loginProblem{"sslmode", mode + " needs sslrootcert or ~/.postgresql/root.crt",
			"name the CA certificate in sslrootcert"})
	}
	if root := libpq.RootFile(o); root != "" {
		if _, err := tlsfile.Pool(root); err != nil && root != libpq.SystemRoots {
			all = append(all, loginProblem{"sslrootcert", err.Error(), check})
		}
		for _, key := range []string{"sslcrl", "sslcrldir"} {
			if _, err := os.Stat(o[key]); err != nil && o[key] != "" {
				all = append(all, loginProblem{key, o[key] + " cannot be read: " + osErrorText(err), check})
			}
		}
	}
	pair, ok := libpq.ClientPair(o)
	// The default files are not checked: they may belong to the user who runs the check.
	if !ok || o["sslcert"] == "" && o["sslkey"] == "" {
		return all
	}
	if _, err := pair.Load(); err != nil {
		return append(all, loginProblem{"sslkey", err.Error(), "check sslcert, sslkey and sslpassword"})
	}
	if hasUnsafePermissions(pair.KeyFile) {
		all = append(all, loginProblem{"sslkey", "libpq refuses " + pair.KeyFile + ", because other users have " +
			"access to it",
			"give it mode 0600, or 0640 if it belongs to root"})
	}
	return all
}
