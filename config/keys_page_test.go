package config

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

var updateKeysPage = flag.Bool("update", false, "regenerate docs/reference/keys.md and schema.json")

// keysPageSource has the prose, and describes the keys that are not rows of document.Scalars.
const keysPageSource = "testdata/keys.txt"

// describedKey is one row of docs/reference/keys.md.
type describedKey struct {
	name, valueType, defaultValue, description string
}

// parseDescribedKey parses a line of keysPageSource. It returns false for a line of prose.
func parseDescribedKey(line string) (describedKey, bool) {
	cells := strings.Split(line, "|")
	if len(cells) != 4 || strings.HasPrefix(line, "//") {
		return describedKey{}, false
	}
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return describedKey{name: cells[0], valueType: cells[1], defaultValue: cells[2], description: cells[3]}, true
}

// path returns the parts of the key, with a real role in place of ROLE.
func (k describedKey) path() []string {
	return strings.Split(strings.Replace(k.name, "ROLE", "replication", 1), ".")
}

// where returns "local", "shared" or "both".
func (k describedKey) where() string {
	// The cluster's settings accept these keys of the section postgresql, but ignore them.
	fileOnly := []string{"use_unix_socket", "use_unix_socket_repl", "krbsrvname", "custom_conf", "config_base_name"}
	both := slices.Concat(document.SharedKeys, document.RoleKeys(), []string{"METHOD"})
	path := k.path()
	isPostgres := path[0] == "postgresql"
	switch {
	case k.name == "tls.extra_names":
		return "both"
	case k.name == "postgresql.use_slots", !isPostgres && slices.Contains(document.DynamicKeys, path[0]):
		return "shared"
	case isPostgres && slices.Contains(both, path[1]) && !slices.Contains(fileOnly, path[1]):
		return "both"
	}
	return "local"
}

// variable returns the environment variable that sets the key, or "" if there is none.
func (k describedKey) variable() string {
	path, name := k.path(), ""
	if v, ok := storeVar(strings.ToUpper(strings.Join(path, "_"))); ok && slices.Equal(v.path, path) {
		name = v.name
	}
	for _, v := range knownEnv() { // old names come first, so the current one wins
		if slices.Equal(v.path, path) {
			name = v.name
		}
	}
	if name == "" || k.where() == "shared" {
		return ""
	}
	return "`PATRONI_" + strings.Replace(name, "REPLICATION_", "ROLE_", 1) + "`"
}

func keysPageLines(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(keysPageSource)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, r := range document.Scalars(new(ha.Settings)) {
		at := slices.Index(lines, "@"+r.Topic)
		if at < 0 || strings.Contains(r.Description, "|") {
			t.Fatalf("%s needs a description without |, and in %s the line @%s", r.Key, keysPageSource, r.Topic)
		}
		name := strings.TrimPrefix(r.Section+"."+r.Key, ".")
		lines = slices.Insert(lines, at, strings.Join([]string{name, r.Type, r.Default, r.Description}, "|"))
	}
	return slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "@") })
}

func describedKeys(t *testing.T) []describedKey {
	t.Helper()
	var keys []describedKey
	for _, line := range keysPageLines(t) {
		if k, ok := parseDescribedKey(line); ok {
			keys = append(keys, k)
		}
	}
	return keys
}

func renderKeysPage(lines []string) string {
	var page strings.Builder
	inTable := false
	for _, line := range lines {
		k, isKey := parseDescribedKey(line)
		if isKey && !inTable {
			page.WriteString("| key | type | default | where | variable | description |\n")
			page.WriteString("| --- | --- | --- | --- | --- | --- |\n")
		}
		inTable = isKey
		switch {
		case isKey:
			fmt.Fprintf(&page, "| `%s` | %s | %s | %s | %s | %s |\n",
				k.name, k.valueType, k.defaultValue, k.where(), k.variable(), k.description)
		case !strings.HasPrefix(line, "//"):
			page.WriteString(line + "\n")
		}
	}
	page.WriteString("\n<!-- Generated from config/testdata/keys.txt: go test ./config -run TestKeysPage -update -->\n")
	return page.String()
}

func TestKeysPageIsCurrent(t *testing.T) {
	const file = "../docs/reference/keys.md"
	want := renderKeysPage(keysPageLines(t))
	if *updateKeysPage {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("keys.md is stale, run go test ./config -run TestKeysPage -update (-want +got):\n%s", diff)
	}
}

// keyNamesInCode returns the names of keys and sections that the code reads. Most keys are in no
// table, so it also searches the source for calls such as s.Text("scope", ""). Those calls do not
// show the section, so a new key goes unnoticed if another section has a key of the same name.
func keyNamesInCode(t *testing.T) []string {
	t.Helper()
	names := slices.Concat(
		document.DynamicKeys, document.SharedKeys, document.LocalOnly, document.RoleKeys(), document.CallbackNames)
	readCall := regexp.MustCompile(
		`(?:\.(?:Boolean|Get|Has|Integer|Line|OneOf|Optional|Sub|Text|TextMap|Texts|Words)\(|\((?:s|auth), )` +
			`"([a-z][a-z0-9_]*)"[,)]`)
	own, _ := filepath.Glob("*.go") // both patterns are well formed
	shared, _ := filepath.Glob("../ha/internal/settings/*.go")
	for _, file := range slices.Concat(own, shared) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range readCall.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestKeysPageDescribesEveryKey(t *testing.T) {
	described := map[string]bool{"etcd": true} // the page says that it has the keys of etcd3
	for _, k := range describedKeys(t) {
		if k.valueType == "" || k.description == "" {
			t.Errorf("%s: %s needs a type and a description", keysPageSource, k.name)
		}
		for _, part := range k.path() {
			described[part] = true
		}
	}
	names := keyNamesInCode(t)
	if len(names) < 150 {
		t.Errorf("found only %d names: does the pattern still match the code?", len(names))
	}
	for _, v := range knownEnv() {
		if v.path[0] != "raft" { // this store is refused
			names = append(names, v.path[len(v.path)-1])
		}
	}
	for _, name := range names {
		if !described[name] {
			t.Errorf("the code reads the key %s, but %s does not describe it", name, keysPageSource)
		}
	}
}

// loadWithKey loads a file that has the given key, or lacks it if value is nil. Shared keys are
// written below bootstrap.dcs. The error is ignored, because the file is incomplete on purpose.
func loadWithKey(t *testing.T, k describedKey, value any) (*Config, []Warning) {
	t.Helper()
	file := map[string]any{"scope": "test"} // an empty file would be refused
	path := k.path()
	if slices.Contains([]string{"etcd3", "zookeeper", "exhibitor", "embedetcd"}, path[0]) {
		file[path[0]] = map[string]any{"hosts": "store"}
	}
	if path[0] == "kubernetes" {
		file[path[0]] = map[string]any{"labels": map[string]any{}}
	}
	if path[0] == "consul" {
		file[path[0]] = map[string]any{"host": "store"}
	}
	if k.where() == "shared" {
		path = append([]string{"bootstrap", "dcs"}, path...)
	}
	section := file
	for _, part := range path[:len(path)-1] {
		if section[part] == nil {
			section[part] = map[string]any{}
		}
		section = section[part].(map[string]any)
	}
	if value != nil {
		section[path[len(path)-1]] = value
	}
	text, err := json.Marshal(file) // JSON is valid YAML
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "patroni.yml")
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, warnings, err := Load(Options{Path: name})
	if cfg == nil {
		t.Fatalf("%s: %v", k.name, err)
	}
	return cfg, warnings
}

func TestKeysPageListsOnlyKnownKeys(t *testing.T) {
	_, control := loadWithKey(t, describedKey{name: "no_such_key"}, "x")
	if len(control) != 1 {
		t.Fatalf("an unknown key gives the warnings %v, want one", control)
	}
	for _, k := range describedKeys(t) {
		if strings.Contains(k.name, "METHOD") || strings.Contains(k.name, "NAME") {
			continue // the user chooses these names
		}
		_, warnings := loadWithKey(t, k, "x")
		if slices.ContainsFunc(warnings, func(w Warning) bool { return w.What == control[0].What }) {
			t.Errorf("%s is described, but the code does not know it: %v", k.name, warnings)
		}
	}
}

// Setting a key to its documented default must change nothing.
func TestKeysPageHasTheRealDefaults(t *testing.T) {
	effective := func(k describedKey, value any) string {
		cfg, _ := loadWithKey(t, k, value)
		settings, err := cfg.Dynamic(nil)
		if err != nil {
			t.Fatalf("%s: %v", k.name, err)
		}
		cfg.Path, cfg.Bootstrap.DCS, settings.Notices = "", nil, nil // these echo the file itself
		text, err := json.MarshalIndent(map[string]any{"local": cfg, "settings": settings}, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, k := range describedKeys(t) {
		if !strings.HasPrefix(k.defaultValue, "`") {
			continue // no default, or one that is described in words
		}
		if diff := cmp.Diff(effective(k, nil), effective(k, strings.Trim(k.defaultValue, "`"))); diff != "" {
			t.Errorf("%s: the default is not %s (-unset +set):\n%s", k.name, k.defaultValue, diff)
		}
	}
}
