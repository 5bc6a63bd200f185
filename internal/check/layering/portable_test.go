//go:build !race

package layering

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The type checker finds in seconds what compiling for these systems (`make cross`) finds in
// minutes: a name that only Linux has.
func TestToolIsPortable(t *testing.T) {
	if testing.Short() {
		t.Skip("checks the types of all that the tool imports, twice")
	}
	for _, system := range []string{"darwin", "windows"} {
		t.Run(system, func(t *testing.T) {
			list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", "./cmd/tanistctl")
			list.Dir, list.Stderr = root, os.Stderr
			list.Env = append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0")
			out, err := list.Output()
			if err != nil {
				t.Fatal(err)
			}
			checked := map[string]*types.Package{"unsafe": types.Unsafe}
			for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // each package follows its imports
				p := listedPackage{checked: checked}
				if err := d.Decode(&p); err != nil {
					t.Fatal(err)
				}
				if checked[p.ImportPath] == nil {
					checked[p.ImportPath] = p.check(t)
				}
			}
			if checked[Module+"/cmd/tanistctl"] == nil {
				t.Fatal("the tool was not checked")
			}
		})
	}
}

// listedPackage is a package as `go list` describes it, and the importer of its files.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	checked         map[string]*types.Package
}

func (p listedPackage) Import(path string) (*types.Package, error) {
	if vendored, ok := p.ImportMap[path]; ok {
		path = vendored
	}
	return p.checked[path], nil
}

func (p listedPackage) check(t *testing.T) *types.Package {
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	config := types.Config{Importer: p, IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, Module)}
	checked, err := config.Check(p.ImportPath, fset, files, nil)
	if err != nil {
		t.Fatal(err)
	}
	return checked
}
