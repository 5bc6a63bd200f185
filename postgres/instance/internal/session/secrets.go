package session

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Any local user can read the arguments of a program. So a role's secrets are passed in files: its
// password in the password file, and the passphrase of its TLS key in a service file (PostgreSQL
// documentation, "The Connection Service File").

// WithoutSecrets is ci without its secrets. A program with the environment of Secrets finds them
// again.
func (r *Roles) WithoutSecrets(ci postgres.Conninfo) postgres.Conninfo {
	delete(ci, "password")
	if n := slices.Index(r.passphrases(), ci["sslpassword"]); n >= 0 {
		delete(ci, "sslpassword")
		ci["service"] = service(n)
	}
	return ci
}

// Secrets are the variables by which libpq finds what WritePassFile has written.
func (r *Roles) Secrets() []string {
	path := r.passFilePath()
	env := []string{"PGPASSFILE=" + path}
	if len(r.passphrases()) > 0 {
		env = append(env, "PGSERVICEFILE="+path+serviceSuffix)
	}
	return env
}

// passFilePath is the password file that is in use.
func (r *Roles) passFilePath() string {
	if r.passFile.usesSpare.Load() {
		return r.SparePgPass
	}
	return r.PgPass
}

// serviceSuffix turns the name of a password file into that of its service file.
const serviceSuffix = ".service"

func service(n int) string { return fmt.Sprintf("tanist%d", n) }

// passphrases returns those that a service file can hold. A value there ends with its line, and
// trailing blanks are removed.
func (r *Roles) passphrases() (all []string) {
	for _, c := range []Role{r.Replication, r.Rewind, r.Superuser} {
		p := c.Options["sslpassword"]
		fitsOnLine := strings.TrimRight(p, " \t\r\n\v\f") == p && !strings.Contains(p, "\n")
		if p != "" && fitsOnLine && !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	return all
}

func (r *Roles) writeServiceFile(passFile string) error {
	var b bytes.Buffer
	for n, p := range r.passphrases() {
		fmt.Fprintf(&b, "[%s]\nsslpassword=%s\n", service(n), p)
	}
	if b.Len() == 0 {
		return nil
	}
	if _, err := disk.WriteIfChanged(passFile+serviceSuffix, b.Bytes(), 0o600); err != nil {
		return fmt.Errorf("write the passphrases of TLS keys: %w", err)
	}
	return os.Chmod(passFile+serviceSuffix, 0o600)
}

// passFile is what WritePassFile has written last.
type passFile struct {
	mu       sync.Mutex
	lines    []byte
	comments []byte // one for each line, see ownLinePrefix

	usesSpare atomic.Bool
}

// EnsurePassFile writes the password file again if libpq would no longer find our lines in it, and
// reports whether it had to. A WAL receiver reads it at each connection, and /tmp is often cleaned.
func (r *Roles) EnsurePassFile() (lost bool, err error) {
	r.passFile.mu.Lock()
	defer r.passFile.mu.Unlock()
	if len(r.passFile.lines) == 0 {
		return false, nil
	}
	path := r.passFilePath()
	raw, readErr := os.ReadFile(path)
	info, statErr := os.Stat(path)
	if readErr == nil && statErr == nil && info.Mode().Perm()&0o077 == 0 && bytes.Contains(raw, r.passFile.lines) {
		return false, nil
	}
	return true, r.writeSecrets(path)
}
