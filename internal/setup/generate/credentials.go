package generate

import (
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
)

// CopyCredentials takes the secret, the roles and the passwords from the file of a former member.
// Anything else in it could lead the new member to the former DCS.
func (f *File) CopyCredentials(path string) error {
	former, err := readFile(config.Options{Path: path})
	if err != nil {
		return err
	}
	if scope := former.text("scope"); scope != f.text("scope") {
		return fmt.Errorf("%s is a file of cluster %q, not of %s", path, scope, f.text("scope"))
	}
	keys := []string{"tls.secret"}
	for _, login := range []string{
		"restapi.authentication", roles + "superuser", roles + "replication", roles + "rewind",
	} {
		keys = append(keys, login+".username", login+".password")
	}
	for _, key := range keys {
		switch value, err := former.secret(key); {
		case err != nil:
			return err
		case value != "":
			f.replaceSecret(key, value)
		case f.has(key) && !strings.HasSuffix(key, ".username"):
			f.notef("%s has no %s, so the cluster gets a new one", path, key)
		}
	}
	return nil
}

func (f *File) replaceSecret(key, value string) {
	f.remove(key + secretfile.Suffix)
	f.set(key, value)
}

// RenewSecret replaces tls.secret, whatever the environment has set.
func (f *File) RenewSecret() {
	f.remove("tls")
	f.set("tls.secret", newPassword())
}

// ForbidBootstrap makes the member wait for data, so that no interruption can lead to initdb.
func (f *File) ForbidBootstrap() { f.set("bootstrap.create_cluster", false) }
