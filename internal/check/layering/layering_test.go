package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// impureFiles lists the files of ha that may start goroutines, block and do I/O. Every other file
// of ha must be pure, including a new one until it is added here.
var impureFiles = []string{
	"ports.go", "status.go", "unfenced.go", // declare ports, whose methods take a context
	// run the machine, turn outcomes into events, and log
	"node.go", "submit.go", "publish.go", "perform.go", "warm.go", "decision_log.go", "node_log.go", "roles.go",
	"cache.go",     // writes the cached configuration beside the loop
	"findings.go",  // takes findings from other goroutines
	"suspend.go",   // ends the loop from another goroutine
	"routers.go",   // takes routers from other goroutines
	"wrappers.go",  // names the optional methods of the ports
	"wal_offer.go", // carries WAL between the ports
}

// root is where the module begins.
const root = "../../.."

func TestModuleKeepsTheImportRules(t *testing.T) {
	imports := map[string][]string{}
	eachGoFile(t, func(dir, name string, file *ast.File, _ *token.FileSet) {
		if strings.HasSuffix(name, "_test.go") || isWithin("internal/tools", dir) { // other modules
			return
		}
		for _, spec := range file.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			imports[dir] = append(imports[dir], imported)
		}
	})
	var packages []Package
	for dir, list := range imports {
		slices.Sort(list)
		packages = append(packages, Package{Dir: dir, Imports: slices.Compact(list)})
	}
	if len(packages) < 5 {
		t.Fatalf("found only %d packages: this test no longer sees the module", len(packages))
	}
	for _, broken := range CheckImports(packages) {
		t.Error(broken)
	}
}

func TestDecidingFilesArePure(t *testing.T) {
	seen := 0
	eachGoFile(t, func(dir, name string, file *ast.File, fset *token.FileSet) {
		decides := isWithin("ha/internal", dir) || dir == "ha/nodeapi" ||
			dir == "ha" && !slices.Contains(impureFiles, name)
		if !decides || strings.HasSuffix(name, "_test.go") {
			return
		}
		seen++
		for _, broken := range CheckPure(fset, file) {
			t.Error(broken)
		}
		if name != "due.go" && name != "authority.go" && !strings.HasPrefix(name, "fold") {
			for _, broken := range CheckNow(fset, file) {
				t.Error(broken)
			}
		}
	})
	if seen == 0 {
		t.Fatal("no deciding file found: this test no longer sees the module")
	}
}

// The project must be self-contained: no file may refer to a folder beside the clone.
func TestNothingPointsOutsideTheClone(t *testing.T) {
	needle := ".." + "/shared"
	eachFile(t, func(name string) {
		raw, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(raw), needle) {
			t.Errorf("%s names %s, which is not part of the project", name, needle)
		}
	})
}

func TestCheckImports(t *testing.T) {
	const m = Module + "/"
	const (
		adapters  = "adapters do not import each other; let a command put them together"
		haImports = "a root imports only the standard library, dcs, postgres, ha/synchronous, " +
			"internal/config/document, internal/version, " +
			"internal/isotime, internal/cluster/tags, " +
			"ha/internal/rules, ha/internal/state, ha/internal/settings, ha/internal/findings, finding, " +
			"internal/cluster/keyfindings, ha/internal/report, " +
			"internal/log/logqueue, ha/nodeapi, internal/cluster/takeover, internal/wrapper, " +
			"internal/pg/superseded, internal/hinted"
	)
	for name, tc := range map[string]struct {
		pkg Package
		why string // the reason why the first import is forbidden; empty if all are allowed
	}{
		"ha may import the other roots": {Package{"ha", []string{"fmt", m + "dcs", m + "postgres"}}, ""},
		"dcs may not import postgres": {
			Package{"dcs", []string{m + "postgres"}},
			"a root imports only the standard library, finding, " +
				"internal/log/logqueue",
		},
		"ha may not import an adapter": {Package{"ha", []string{m + "rest"}}, haImports},
		"a root may not import a library": {
			Package{"postgres", []string{"golang.org/x/sys/unix"}},
			"a root imports nothing outside the standard library and this module's roots",
		},
		"an adapter may import roots, libraries and internal packages": {
			Package{"dcs/etcd3", []string{m + "dcs", "go.etcd.io/etcd/client/v3", m + "internal/atomicfile"}}, "",
		},
		"an adapter may import its children": {Package{"rest", []string{m + "rest/restclient"}}, ""},
		"parts may import each other":        {Package{"rest/internal/a", []string{m + "rest/internal/b"}}, ""},
		"a part may not import its adapter":  {Package{"rest/internal/a", []string{m + "rest"}}, adapters},
		"adapters may not import each other": {Package{"dcs/embedetcd", []string{m + "dcs/etcd3"}}, adapters},
		"a child may not import its parent":  {Package{"rest/restclient", []string{m + "rest"}}, adapters},
		"a command puts adapters together": {
			Package{"cmd/tanist", []string{m + "dcs/etcd3", m + "rest", m + "config"}}, "",
		},
		"agent puts adapters together": {Package{"agent", []string{m + "rest", m + "postgres/instance"}}, ""},
		"the checker is independent": {
			Package{checkerPackage, []string{m + "internal/testing/testcluster/writers"}},
			"the independent checker imports only the standard library",
		},
		"agent links no store": {
			Package{"agent", []string{m + "dcs/etcd3"}},
			"the package agent links no store: its caller passes one",
		},
		"agent reads no files": {
			Package{"agent", []string{m + "config"}},
			"the package agent reads no configuration files: its caller does",
		},
		"agent/patroni does both": {
			Package{"agent/patroni", []string{m + "config", m + "dcs/consul", m + "agent"}}, "",
		},
		"agent may not import agent/patroni": {
			Package{"agent", []string{m + "agent/patroni"}},
			"only a command links all stores and the reader of files",
		},
		"agent/patroni may not link client-go": {
			Package{"agent/patroni", []string{m + "config/kubeconfig"}}, "only a command links client-go",
		},
		"a store may not link client-go": {
			Package{"dcs/kubernetes", []string{"k8s.io/client-go/rest"}},
			"only config/kubeconfig imports the libraries of Kubernetes",
		},
		"an example combines adapters":   {Package{"examples/agent", []string{m + "dcs/memory", m + "rest"}}, ""},
		"a benchmark combines adapters":  {Package{"bench/dcs", []string{m + "dcs/memory", m + "config"}}, ""},
		"test support combines adapters": {Package{"ha/hatest", []string{m + "dcs/memory", m + "ha"}}, ""},
		"nothing imports a command": {
			Package{"rest", []string{m + "cmd/tanist"}},
			"nothing imports a command or an example",
		},
		"shared internals stay leaves": {
			Package{"internal/atomicfile", []string{m + "rest"}},
			"internal packages that libraries share import only the roots",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var want []string
			if tc.why != "" {
				want = []string{tc.pkg.Dir + " imports " + tc.pkg.Imports[0] + ": " + tc.why}
			}
			if diff := cmp.Diff(want, CheckImports([]Package{tc.pkg})); diff != "" {
				t.Errorf("want -, got +:\n%s", diff)
			}
		})
	}
}

func TestCheckPure(t *testing.T) {
	const tail = ": what folds and decides gets time and facts as arguments"
	for name, tc := range map[string]struct {
		source string
		want   []string
	}{
		"times as values": {
			"package ha\nimport \"time\"\nfunc f(now time.Time) bool { return now.After(time.Time{}) }",
			nil,
		},
		"the clock": {
			"package ha\nimport \"time\"\nfunc f() time.Time { return time.Now() }",
			[]string{"f.go:3 uses time.Now" + tail},
		},
		"the clock, as t": {
			"package ha\nimport t \"time\"\nfunc f() { <-t.After(1) }",
			[]string{"f.go:3 uses time.After" + tail},
		},
		"context": {
			"package ha\nimport \"context\"\nvar _ context.Context",
			[]string{"f.go:2 uses context" + tail},
		},
		"below net": {
			"package ha\nimport \"net/http\"\nvar _ http.Handler",
			[]string{"f.go:2 uses net/http" + tail},
		},
		"sync and a goroutine": {
			"package ha\nimport \"sync\"\nvar m sync.Mutex\nfunc f() { go f() }",
			[]string{"f.go:2 uses sync" + tail, "f.go:4 uses a goroutine" + tail},
		},
	} {
		t.Run(name, func(t *testing.T) {
			fset := token.NewFileSet()
			file, err := parser.ParseFile(fset, "f.go", tc.source, 0)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, CheckPure(fset, file)); diff != "" {
				t.Errorf("want -, got +:\n%s", diff)
			}
		})
	}
}

func TestCheckNow(t *testing.T) {
	const source = `package ha
func f(now, t time.Time) bool { return v.before(now, t) || t.Before(u) }
func g(now, t time.Time) bool { return now.Before(t) }
func h(now, t time.Time) bool { return t.After(now) }`
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "rules_f.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	const tail = " compares a time with now: rules do that by View.before"
	if diff := cmp.Diff([]string{"rules_f.go:3" + tail, "rules_f.go:4" + tail}, CheckNow(fset, file)); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}

// eachGoFile parses every Go file of the module. dir and name are relative to its root.
func eachGoFile(t *testing.T, visit func(dir, name string, file *ast.File, fset *token.FileSet)) {
	t.Helper()
	eachFile(t, func(name string) {
		if path.Ext(name) != ".go" {
			return
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		dir := path.Dir(name)
		if dir == "." {
			dir = ""
		}
		visit(dir, path.Base(name), file, fset)
	})
}

// eachFile visits the source files of the clone, not what was built or recorded in it.
func eachFile(t *testing.T, visit func(name string)) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "demo", "out"}, name):
			return fs.SkipDir
		case entry.Type().IsRegular():
			visit(name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
