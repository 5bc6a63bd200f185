// Package debian reads the clusters that Debian's postgresql-common has registered.
//
// A cluster is registered for as long as /etc/postgresql/VERSION/NAME/postgresql.conf exists.
// Debian's tools believe that VERSION, whatever PG_VERSION says: a purge of that version's package
// deletes the data directory, and the wrappers of pg_dump and the other clients run its binaries.
package debian

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/pg/conffile"
)

// DefaultRoot is where clusters are registered.
const DefaultRoot = "/etc/postgresql"

// Root is DefaultRoot, unless Debian's variable names another directory.
func Root() string { return filepath.Clean(cmp.Or(os.Getenv("PG_CLUSTER_CONF_ROOT"), DefaultRoot)) }

// Cluster is a configuration directory below the root.
type Cluster struct {
	Dir   string
	Major int
	Name  string
}

// At returns the cluster that a postgresql.conf in dir would register.
func At(root, dir string) (c Cluster, ok bool) {
	dir = filepath.Clean(dir)
	major, err := strconv.Atoi(filepath.Base(filepath.Dir(dir)))
	return Cluster{dir, major, filepath.Base(dir)}, err == nil && filepath.Dir(filepath.Dir(dir)) == root
}

// All lists the clusters below root.
func All(root string) (all []Cluster) {
	files, _ := filepath.Glob(root + "/*/*/postgresql.conf") // fails only for a malformed pattern
	for _, file := range files {
		if c, ok := At(root, filepath.Dir(file)); ok {
			all = append(all, c)
		}
	}
	return all
}

// Registered lists the clusters below root that have data as their data directory.
func Registered(root, data string) []Cluster {
	return slices.DeleteFunc(All(root), func(c Cluster) bool { return !isSameFile(c.DataDir(), data) })
}

// String is the name that pg_lsclusters shows.
func (c Cluster) String() string { return fmt.Sprintf("%d/%s", c.Major, c.Name) }

// File is the one that registers c.
func (c Cluster) File() string { return filepath.Join(c.Dir, "postgresql.conf") }

// Unregister is a shell command that makes Debian's tools forget c, and deletes nothing.
func (c Cluster) Unregister() string { return fmt.Sprintf("mv %s %[1]s.old", c.File()) }

// DataDir is the data directory that c names, in the files that this user can read.
func (c Cluster) DataDir() string {
	// An agent with this config_dir has renamed the package's file, and includes it.
	set, _ := conffile.Read(filepath.Join(c.Dir, "postgresql.base.conf"), c.File())
	return cmp.Or(set["data_directory"], filepath.Join(c.Dir, "pgdata"))
}

// HasStarted reports whether the last server on data was started with the file that registers c.
func (c Cluster) HasStarted(data string) bool {
	options, _ := files.ReadFile(filepath.Join(data, "postmaster.opts"), files.Text) // a clone has none
	return regexp.MustCompile(`config.file=` + regexp.QuoteMeta(c.File()) + `"`).Match(options)
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
