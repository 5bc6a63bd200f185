package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

const longSecret = "hush-Zk3vQ9xT1mB7wL5cR2yH8"

func writeIn(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A new key with a secret fails this test until it is in secretKeys.
//
//evidence:wrong-setting
func TestEverySecretCanComeFromAFile(t *testing.T) {
	file := writeIn(t, t.TempDir(), "secret", longSecret+"\n")
	isSecret := regexp.MustCompile(`(password|secret|\.token|digest)$`)
	tried := 0
	for _, k := range append(describedKeys(t), describedKey{name: "zookeeper.auth_data.digest"}) {
		if !isSecret.MatchString(k.name) {
			continue
		}
		tried++
		want, _ := loadWithKey(t, k, longSecret)
		got, _ := loadWithKey(t, describedKey{name: k.name + "_file"}, file)
		want.Path, want.tree, got.Path, got.tree = "", nil, "", nil
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s_file does not have the effect of %[1]s", k.name)
		}
		if name := k.variable(); name != "" {
			if got := (describedKey{name: k.name + "_file"}).variable(); got != strings.TrimRight(name, "`")+"_FILE`" {
				t.Errorf("%s has the variable %s, and its file has %q", k.name, name, got)
			}
		}
	}
	if tried < 13 {
		t.Errorf("only %d keys were tried", tried)
	}
}

func TestContentOfASecretFile(t *testing.T) {
	for content, want := range map[string]string{
		"hush": "hush", "hush\n": "hush", "hush\r\n": "hush", "\nhush\n\n": "hush", " hush \n": " hush ",
		" \nhush\r\n\t\n ": "hush", "\xff\xfeh\x00": "UTF-16",
		"0123": "0123", "": "is empty", " \n": "is empty", "hush\nhush": "more than one line", "hu\x00": "zero byte",
	} {
		file := writeIn(t, t.TempDir(), "password", content)
		c, warnings, err := loadWithEnv("postgresql: {authentication: {superuser: {password_file: " + file + "}}}")
		got := string(c.PostgreSQL.Authentication.Superuser.Password)
		if err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush")) ||
			err == nil && got != want || (len(warnings) > 0) != (got == " hush ") {
			t.Errorf("%q: %q, %v, %v; want %q", content, got, warnings, err, want)
		}
	}
}

// Running clusters depend on each byte, so the value stays as earlier releases have read it.
func TestHiddenCharactersInASecretFile(t *testing.T) {
	for value, want := range map[string]string{
		"\ufeffhush": "byte-order mark", "hush ": "a space", "hush\t": "a tab", "hush\u00a0": "no-break space",
		"hush\x1a": "U+001A", "hush\xe4": "not UTF-8", "husha\u0308": "NFD", "hush ä": "",
	} {
		file := writeIn(t, t.TempDir(), "password", value+"\r\n")
		c, warnings, err := loadWithEnv("postgresql: {authentication: {superuser: {password_file: " + file + "}}}")
		got, said := string(c.PostgreSQL.Authentication.Superuser.Password), fmt.Sprint(warnings)
		if err != nil || got != value || len(warnings) != min(len(want), 1) || !strings.Contains(said, want) ||
			strings.Contains(said, "hush") {
			t.Errorf("%q: %q, %v, %v; want %q", value, got, warnings, err, want)
		}
	}
}

func TestPathInPlaceOfASecret(t *testing.T) {
	for _, text := range []string{
		"tls: {secret: /etc/patroni/secrets/tls}",
		"restapi: {authentication: {username: u, password: /etc/patroni/secrets/restapi}}",
	} {
		if _, warnings, err := loadWithEnv(text); err != nil || !strings.Contains(fmt.Sprint(warnings), "_file") {
			t.Errorf("%s: %v, %v", text, warnings, err)
		}
	}
}

//evidence:wrong-setting
func TestUnusableSecretFileNeverOpensTheCluster(t *testing.T) {
	dir := t.TempDir()
	for value, want := range map[string]string{
		filepath.Join(dir, "missing"):    "tls.secret_file: the file cannot be read",
		dir:                              "not a regular file",
		"hush":                           "not an absolute path",
		`""`:                             "not an absolute path",
		"null":                           "at least 24 characters",
		writeIn(t, dir, "short", "hush"): "tls.secret_file: must have at least 24 characters",
	} {
		_, _, err := load(t, "tls: {secret_file: "+value+"}")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v, want %q", value, err, want)
		}
	}
	if _, _, err := Load(Options{Environ: []string{"PATRONI_SCOPE=s", "PATRONI_TLS_SECRET_FILE="}}); err == nil {
		t.Error("an empty variable is accepted")
	}
}

func TestLaterSourceOverridesEitherFormOfASecret(t *testing.T) {
	file := writeIn(t, t.TempDir(), "password", "from the file")
	inline, named := "password: inline", "password_file: "+file
	for _, c := range []struct{ first, second, variable, want string }{
		{inline, named, "", "from the file"},
		{named, inline, "", "inline"},
		{inline, named, "PATRONI_SUPERUSER_PASSWORD=variable", "variable"},
		{named, inline, "PATRONI_SUPERUSER_PASSWORD_FILE=" + file, "from the file"},
		{inline, inline + ", " + named, "", "is set together with password_file"},
	} {
		dir := t.TempDir()
		for i, text := range []string{c.first, c.second} {
			writeIn(t, dir, fmt.Sprint(i, ".yml"), "postgresql: {authentication: {superuser: {"+text+"}}}")
		}
		cfg, _, err := Load(Options{Path: dir, Environ: []string{c.variable}})
		got := string(cfg.PostgreSQL.Authentication.Superuser.Password)
		if err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

func TestWitnessNeedsOnlyTheFilesOfTLS(t *testing.T) {
	dir := t.TempDir()
	text := "postgresql: {authentication: {superuser: {password_file: " + filepath.Join(dir, "missing") + "}}}\n" +
		"tls: {secret_file: " + writeIn(t, dir, "secret", longSecret) + "}"
	c, _, err := loadFor(Options{Path: writeIn(t, dir, "w.yml", text)}, true)
	if err != nil || c.TLS.Secret != longSecret {
		t.Errorf("%v", err)
	}
}
