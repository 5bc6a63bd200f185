package replica

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
)

// debianScript is the replica creation method in the configuration of Debian's Patroni package. It
// registers the cluster and runs pg_basebackup, both with the version in a scope such as 15-main.
const debianScript = "pg_clonecluster_patroni"

// withoutOutdatedScript replaces that script with our own pg_basebackup after a major upgrade,
// which does not change the scope. major is the source's version, or 0.
func (c *Copier) withoutOutdatedScript(methods []postgres.ReplicaMethod, major int) []postgres.ReplicaMethod {
	version := c.Conf.Scope[:max(strings.IndexAny(c.Conf.Scope, "-/"), 0)]
	if ofScope, err := strconv.Atoi(version); err != nil || ofScope == cmp.Or(major, c.Data.Major()) {
		return methods
	}
	methods = slices.Clone(methods)
	for i, m := range methods {
		words, _ := shellwords.Split(m.Command) // running it reports a mistake
		if len(words) > 0 && filepath.Base(words[0]) == debianScript && !m.NoLeader {
			c.Log.Info("using pg_basebackup, because Debian's script would run the binaries of another version",
				"method", m.Name, "version", version)
			methods[i] = postgres.ReplicaMethod{Name: postgres.MethodBaseBackup}
		}
	}
	return methods
}
