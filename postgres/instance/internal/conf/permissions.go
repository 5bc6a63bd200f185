package conf

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Files outside of the data directory belong to the host. On Debian, psql and pg_dump read
// postgresql.conf as whichever user runs them. So such files keep their permissions, and settings
// that may hold a secret go into a private file, which postgresql.conf includes.

const (
	privateSuffix             = ".private.conf"
	publicMode    fs.FileMode = 0o644
)

// isOnHost reports whether the configuration is outside of the data directory.
func (cf *Files) isOnHost() bool { return cf.Dir != cf.Data.Path && !cf.Data.Contains(cf.Dir) }

// writeFile replaces a file that may hold secrets, such as pg_hba.conf with a password for LDAP. In
// the host's directory, its group keeps its permissions.
func (cf *Files) writeFile(path string, content []byte) error {
	return cf.writeWithMode(path, content, cf.modeOf(path, cf.Data.FileMode())&^0o007)
}

// writeIfChanged is writeFile, but leaves an equal file alone. It reports whether it wrote.
func (cf *Files) writeIfChanged(path string, content []byte) (bool, error) {
	if hasContent(path, content) {
		cf.remember(path, content)
		return false, nil
	}
	return true, cf.writeFile(path, content)
}

func hasContent(path string, content []byte) bool {
	old, err := os.ReadFile(path)
	return err == nil && bytes.Equal(old, content)
}

// modeOf returns the permissions that the host has given a file, or else usual.
func (cf *Files) modeOf(path string, usual fs.FileMode) fs.FileMode {
	if info, err := os.Stat(path); err == nil && filepath.Dir(path) == cf.Dir && cf.isOnHost() {
		return info.Mode().Perm() | 0o600
	}
	return usual
}

func (cf *Files) writeWithMode(path string, content []byte, mode fs.FileMode) error {
	cf.beforeOverwrite(path, content)
	err := cf.writeEvenIfFull(path, content, mode)
	if err == nil {
		cf.remember(path, content)
	}
	return err
}

// writeEvenIfFull overwrites a file of the host in place if its disk is full. That is usually the
// root disk, without which the server can run.
func (cf *Files) writeEvenIfFull(path string, content []byte, mode fs.FileMode) error {
	err := disk.Write(path, content, mode)
	if !disk.IsFull(err) || !cf.isOnHost() || !disk.SurelyExists(path) {
		return err
	}
	// The content must never be readable by more users than mode allows.
	if os.Chmod(path, cf.modeOf(path, mode)&mode) != nil || disk.Overwrite(path, content) != nil {
		return err
	}
	cf.Log.Warn("the disk of config_dir is full, so a file was overwritten in place", "file", path)
	return os.Chmod(path, mode)
}

// mayHoldSecret is true for commands and for the settings of extensions, which can be anything.
func mayHoldSecret(name, value string) bool {
	isFreeText := strings.HasSuffix(name, "_command") || strings.Contains(name, ".")
	return value != "" && (isFreeText || redact.Text(value) != value)
}

// takePrivate moves the settings that may hold a secret from the sections into a map of their own.
func takePrivate(sections ...map[string]string) map[string]string {
	private := map[string]string{}
	for _, section := range sections {
		for name, value := range section {
			if mayHoldSecret(name, value) {
				private[name] = value
				delete(section, name)
			}
		}
	}
	return private
}

func (cf *Files) includePrivate() string {
	return "\ninclude " + postgres.QuoteGUC(cf.BaseName+privateSuffix) + "\n"
}

// writeSettings writes postgresql.conf, and reports whether something changed. The arguments are
// those of renderConf.
func (cf *Files) writeSettings(defaults, params, recovery map[string]string) (bool, error) {
	if params[syncNames] == standbyPlaceholder && !cf.isOnHost() {
		return cf.writeWithPlaceholder(defaults, params, recovery)
	}
	path := cf.MainFile()
	whole, err := cf.renderConf(defaults, params, recovery)
	if err != nil {
		return false, err
	}
	if !cf.isOnHost() {
		return cf.writeIfChanged(path, whole)
	}
	params, recovery = maps.Clone(params), maps.Clone(recovery)
	private := bytes.NewBufferString(confMark + "\n")
	head := cf.neededOfBase()
	maps.Copy(head, defaults)
	errPrivate := writeParameters(private, takePrivate(params, recovery))
	public, err := cf.renderConf(head, params, recovery)
	if err := errors.Join(errPrivate, err); err != nil {
		return false, err
	}
	changed, err := cf.writeIfChanged(cf.Path(privateSuffix), private.Bytes())
	if disk.IsFull(err) && !disk.SurelyExists(cf.Path(privateSuffix)) { // one private file will do for now
		return cf.writeIfChanged(path, whole)
	}
	if err != nil {
		return changed, err
	}
	if public = append(public, cf.includePrivate()...); hasContent(path, public) {
		cf.remember(path, public)
		return changed, nil
	}
	return true, cf.writePublic(public)
}

// writePublic writes a postgresql.conf without secrets. Releases up to 0.5.0 have made that file
// and postgresql.base.conf private, which it undoes.
func (cf *Files) writePublic(content []byte) error {
	path := cf.MainFile()
	old, _ := os.ReadFile(path) // it may be missing
	if !bytes.HasPrefix(old, []byte(confMark)) || bytes.Contains(old, []byte(cf.includePrivate())) {
		return cf.writeWithMode(path, content, cf.modeOf(path, publicMode))
	}
	if err := cf.publishBase(); err != nil {
		cf.Log.Warn("postgresql.base.conf stays unreadable for other users (hint: on Debian, their psql needs that "+
			"file if you go back to Patroni; move its secrets elsewhere, and chmod 0644 it)", "reason", err)
	}
	return cf.writeWithMode(path, content, publicMode)
}

// settingPattern matches a line with a setting, even if it is commented out.
var settingPattern = regexp.MustCompile(`(?m)^(?:[# \t]*([\w.]+)[ \t]*=|[ \t]*([\w.]+)[ \t])[ \t]*('.*?'|[^\s#]+)`)

// neededOfBase returns the data_directory of a private postgresql.base.conf, which Debian's psql
// needs. The agent never adds one of its own: pg_dropcluster deletes what that setting names.
func (cf *Files) neededOfBase() map[string]string {
	needed, path := map[string]string{}, cf.Path(".base.conf")
	if cf.Custom != "" || cf.modeOf(path, publicMode)&0o004 != 0 {
		return needed
	}
	raw, _ := os.ReadFile(path) // the server reports a file that cannot be read
	for _, m := range settingPattern.FindAllStringSubmatch(string(raw), -1) {
		if name := m[1] + m[2]; name == "data_directory" && !strings.HasPrefix(strings.TrimSpace(m[0]), "#") {
			needed[name] = unquoteConf(m[3])
		}
	}
	return needed
}

// publishBase makes postgresql.base.conf readable for all users, unless it may hold a secret.
func (cf *Files) publishBase() error {
	path := cf.Path(".base.conf")
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o004 != 0 {
		return nil // the agent has not made it private
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for _, m := range settingPattern.FindAllStringSubmatch(string(raw), -1) {
		if name := strings.ToLower(m[1] + m[2]); mayHoldSecret(name, unquoteConf(m[3])) {
			return fmt.Errorf("%s in %s may hold a secret", name, path)
		}
	}
	return os.Chmod(path, publicMode)
}
