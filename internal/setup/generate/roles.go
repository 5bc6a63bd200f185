package generate

import (
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/internal/pg/rolepassword"
	"github.com/tanist-ha/tanist/postgres"
)

// Role is a role that the members need, and that a running server lacks.
type Role struct {
	Name string

	password  string
	database  string // to which pg_rewind connects
	isReplica bool   // standbys stream with it; otherwise it is for pg_rewind
}

// setClusterRoles chooses the roles with which other members connect. The superuser does not serve
// for pg_rewind, as it often has no password. It returns the roles that do not exist yet, and the
// lines of pg_hba.conf for both.
func (f *File) setClusterRoles(s facts) (missing []Role, rules []string, err error) {
	for _, r := range []struct{ key, name, database string }{
		{"replication", "tanist_replication", "replication"}, {"rewind", "tanist_rewind", "all"},
	} {
		at, variable := roles+r.key, "PATRONI_"+strings.ToUpper(r.key)
		f.setDefault(at+".username", r.name)
		name, isReplica, method := f.text(at+".username"), r.key == "replication", scram
		if s.Running["password_encryption"] == "md5" { // a changed password will be stored that way
			method = "md5"
		}
		existing, exists := s.Roles[name]
		if !exists {
			f.setDefault(at+".password", newPassword())
		}
		switch password, err := f.secret(at + ".password"); {
		case err != nil:
			return nil, nil, err
		case !exists:
			missing = append(missing, Role{name, password, s.Database, isReplica})
		case password == "":
			return nil, nil, fmt.Errorf("the role %s exists, and its password is not known; "+
				"give it in %s_PASSWORD, or another name in %[2]s_USERNAME", name, variable)
		case !existing.Login, isReplica && !existing.Replication:
			return nil, nil, fmt.Errorf("the role %s lacks LOGIN or REPLICATION; "+
				"grant that, or give another name in %s_USERNAME", name, variable)
		case existing.MD5:
			method = "md5"
		}
		rules = append(rules, hbaLine(r.database, name, method))
	}
	return missing, rules, nil
}

// RolesSQL returns the statements that create the roles. They hold hashes instead of passwords, as
// a server may log them.
func RolesSQL(roles []Role) (string, error) {
	var sql strings.Builder
	for _, r := range roles {
		hash, err := rolepassword.Verifier(scram, r.Name, r.password)
		if err != nil {
			return "", fmt.Errorf("hash the password of %s: %w", r.Name, err)
		}
		name, password := postgres.QuoteIdent(r.Name), postgres.QuoteLiteral(hash)
		if r.isReplica {
			fmt.Fprintf(&sql, "CREATE ROLE %s LOGIN REPLICATION PASSWORD %s;\n", name, password)
			continue
		}
		fmt.Fprintf(&sql, "CREATE ROLE %s LOGIN PASSWORD %s;\n", name, password)
		fmt.Fprintf(&sql, "GRANT CONNECT ON DATABASE %s TO %s;\n", postgres.QuoteIdent(r.database), name)
		for _, function := range libpq.RewindFunctions {
			fmt.Fprintf(&sql, "GRANT EXECUTE ON FUNCTION pg_catalog.%s TO %s;\n", function, name)
		}
	}
	return sql.String(), nil
}
