package generate

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
)

// CopyCredentials takes the secret, the roles and the passwords from the file of a former member.
// Anything else in it could lead the new member to the former DCS.
func (f *File) CopyCredentials(path string) error {
	tree, err := readTree(path)
	if err != nil {
		return err
	}
	former := &document.Reader{Tree: tree}
	if scope := former.Root().Text("scope", ""); scope != f.text("scope") {
		return fmt.Errorf("%s is a file of cluster %q, not of %s", path, scope, f.text("scope"))
	}
	keys := []string{"tls.secret"}
	for _, login := range []string{
		"restapi.authentication", roles + "superuser", roles + "replication", roles + "rewind",
	} {
		keys = append(keys, login+".username", login+".password")
	}
	for _, key := range keys {
		switch value := readCredential(former, key); {
		case value == "null" && strings.HasSuffix(key, ".password"):
			f.replaceSecret(key, newPassword())
			f.notef("%s in %s is the word null, which tanist 0.7.0 wrote for an empty password, so the cluster gets "+
				"a new one", key, path)
		case value != "":
			f.replaceSecret(key, value)
		case f.has(key) && !strings.HasSuffix(key, ".username"):
			f.notef("%s has no %s, so the cluster gets a new one", path, key)
		}
	}
	return document.JoinProblems(former.Problems)
}

// readTree reads a file or a directory of files. It does not check them as a configuration, which
// would fail for the lost host's certificates and binaries.
func readTree(path string) (*document.Tree, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		tree, _, err := yamlfile.ReadFile(path) // the former agent has reported the warnings
		return tree, err
	}
	merged, errRead := config.Merged(config.Options{Path: path})
	tree, _, err := yamlfile.Read(path, merged)
	if err = cmp.Or(errRead, err); err != nil {
		return nil, err
	}
	clear(tree.Places) // their lines are those of the merged text
	return tree, nil
}

// readCredential reads the value at a dotted path as an agent does, and leaves its errors in r.
func readCredential(r *document.Reader, path string) string {
	names := strings.Split(path, ".")
	section, key := r.Root(), names[len(names)-1]
	for _, name := range names[:len(names)-1] {
		section = section.Sub(name)
	}
	file := section.Text(key+secretfile.Suffix, "")
	if file == "" {
		return section.Line(key)
	}
	value, err := secretfile.Read(file)
	if err != nil {
		r.Fail(section.At(key+secretfile.Suffix), err.Error(), secretfile.Hint)
	}
	return value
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
