package layering

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// readOnly lists the only methods of these types that tanistctl may use. All that changes a cluster
// is one call of the library, which programs can make too. Package operate links no etcd.
var readOnly = map[string][]string{
	Module + "/dcs.Backend":                   {"Read", "Close"},
	Module + "/dcs/embedetcd/members.Cluster": {"List", "Close", "RemoveGone"},
	Module + "/dcs.Remover":                   nil,
	Module + "/dcs.Client":                    {"Load", "Clusters"},
	Module + "/rest/restclient.Operator":      nil,
	Module + "/rest/restclient.Client": {
		"ForCluster", "ForMember", "Status", "Settings", "Explain", "Events", "Poll", "Alive",
	},
}

func TestToolChangesClustersOnlyThroughOperate(t *testing.T) {
	dir := filepath.Join(root, "cmd", "tanistctl")
	fset, sources := token.NewFileSet(), map[string][]byte{}
	for name := range strings.FieldsSeq(goListTool(t, `{{join .GoFiles " "}}`)) {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		sources[name] = text
	}
	compiled := compiledImports(t, fset)
	for _, use := range changingCalls(t, fset, compiled, sources) {
		t.Errorf("%s: move this into the package operate", use)
	}

	const offender = `package main
		import ("net/http"; "` + Module + `/dcs"; "` + Module + `/rest/restclient")
		func f(k *dcs.Client, b dcs.Backend, c *restclient.Client) {
			k.Load(nil); c.Do(nil, http.MethodGet, "", "", nil)
			k.Remove(nil); _ = b.Apply; c.Operator(); c.Do(nil, "POST", "", "", nil); http.Post("", "", nil)
		}`
	sample := map[string][]byte{"sample.go": []byte(offender)}
	if found := changingCalls(t, fset, compiled, sample); len(found) != 5 {
		t.Errorf("five uses in the sample change a cluster, and the check finds %q", found)
	}
}

// changingCalls lists where the files, by name, may change a cluster.
func changingCalls(t *testing.T, fset *token.FileSet, from types.Importer, sources map[string][]byte) []string {
	t.Helper()
	var found []string
	var files []*ast.File
	for name, text := range sources {
		f, err := parser.ParseFile(fset, name, text, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}, Types: map[ast.Expr]types.TypeAndValue{}}
	if _, err := (&types.Config{Importer: from}).Check("main", fset, files, info); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		forgetGetRequests(f, info)
	}
	for id, object := range info.Uses {
		if f, ok := object.(*types.Func); ok && mayChange(f) {
			found = append(found, fmt.Sprintf("%s: %s", fset.Position(id.Pos()), f.FullName()))
		}
	}
	slices.Sort(found)
	return found
}

// forgetGetRequests drops the uses of Client.Do whose method is the constant GET.
func forgetGetRequests(f *ast.File, info *types.Info) {
	for n := range ast.Preorder(f) {
		call, isCall := n.(*ast.CallExpr)
		if !isCall || len(call.Args) < 2 {
			continue
		}
		sel, isMethod := call.Fun.(*ast.SelectorExpr)
		method := info.Types[call.Args[1]].Value
		if isMethod && sel.Sel.Name == "Do" && method != nil && method.String() == `"GET"` {
			delete(info.Uses, sel.Sel)
		}
	}
}

func mayChange(f *types.Func) bool {
	if f.Pkg() != nil && f.Pkg().Path() == "net/http" {
		return true // its own requests
	}
	receiver := f.Signature().Recv()
	if receiver == nil {
		return false
	}
	allowed, isListed := readOnly[strings.TrimPrefix(receiver.Type().String(), "*")]
	return isListed && !slices.Contains(allowed, f.Name())
}

// compiledImports imports what tanistctl depends on from the build cache.
func compiledImports(t *testing.T, fset *token.FileSet) types.Importer {
	t.Helper()
	files := map[string]string{}
	for line := range strings.Lines(goListTool(t, "{{.ImportPath}} {{.Export}}", "-deps", "-export")) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}

func goListTool(t *testing.T, format string, flags ...string) string {
	t.Helper()
	args := slices.Concat([]string{"list", "-f", format}, flags, []string{"./cmd/tanistctl"})
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Dir, list.Stderr, list.Env = root, os.Stderr, append(os.Environ(), "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
