// Package libpq finds the TLS files of a connection as libpq does (PostgreSQL documentation, "SSL
// Support"). It also keeps libpq's environment variables from redirecting a connection.
package libpq

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/internal/osuser"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
	"github.com/tanist-ha/tanist/postgres"
)

// Setting is the value of a TLS keyword, such as sslmode: from info, else from its variable.
func Setting(info postgres.Conninfo, key string) string {
	if value, given := info[key]; given {
		return value
	}
	return os.Getenv("PG" + strings.ToUpper(key))
}

// fileOrDefault is the file of a keyword, else its default in ~/.postgresql if that exists, else
// "".
func fileOrDefault(info postgres.Conninfo, key, standard string) string {
	if name := Setting(info, key); name != "" {
		return name
	}
	name := defaultFile(standard)
	if _, err := os.Stat(name); err != nil {
		return ""
	}
	return name
}

// defaultFile is the path of a file in ~/.postgresql, or "" if the user has no home directory.
func defaultFile(name string) string {
	home, err := os.UserHomeDir()
	if err != nil { // without HOME, libpq asks the user database
		me, err := osuser.Current()
		if err != nil {
			return ""
		}
		home = me.HomeDir
	}
	return filepath.Join(home, ".postgresql", name)
}

// DefaultCertIsDenied reports whether libpq would look for a client certificate in a home directory
// that this user may not enter. It then fails every TLS connection.
func DefaultCertIsDenied(info postgres.Conninfo) bool {
	_, err := os.Stat(defaultFile("postgresql.crt"))
	return Setting(info, "sslcert") == "" && errors.Is(err, fs.ErrPermission)
}

// Missing reports whether there is no such file, which libpq tolerates for some of them.
func Missing(name string) bool {
	_, err := os.Stat(name)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// ClientPair names the client's certificate and key. Without the certificate's file, libpq connects
// without one, and ok is false.
func ClientPair(info postgres.Conninfo) (pair tlsfile.Pair, ok bool) {
	pair = tlsfile.Pair{
		CertFile: fileOrDefault(info, "sslcert", "postgresql.crt"),
		KeyFile:  fileOrDefault(info, "sslkey", "postgresql.key"),
		Password: Setting(info, "sslpassword"),
	}
	if pair.KeyFile == "" && Setting(info, "sslcert") == "" {
		return pair, false // a default certificate without its key
	}
	return pair, !Missing(pair.CertFile)
}

// SystemRoots is the value of sslrootcert that names no file.
const SystemRoots = "system"

// RootFile names the certificates of the trusted authorities. It is "" if none is known, or the
// mode connects without it: sslmode=require checks the server only if the file exists.
func RootFile(info postgres.Conninfo) string {
	name := fileOrDefault(info, "sslrootcert", "root.crt")
	switch mode := Setting(info, "sslmode"); {
	case name == SystemRoots, mode == "verify-ca", mode == "verify-full", mode == "require" && !Missing(name):
		return name
	}
	return ""
}
