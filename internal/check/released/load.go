package released

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Module is the API of a checkout, read from the compiler's export data.
type Module struct {
	API
	Aliases map[string]string // the new names of renamed types, by old name
	// Internal has the internal types that each exported name mentions: see InternalTypes.
	Internal map[string][]string
	fset     *token.FileSet
	folders  map[string]string // by package name
}

// Load reads the importable packages of the module in dir. They are compiled with the flags of `go
// build`, so most are already in the build cache.
func Load(dir string) (*Module, error) {
	all, err := goList(dir, "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")
	if err != nil {
		return nil, err
	}
	importable := slices.DeleteFunc(strings.Fields(string(all)), privatePackages.MatchString)
	flags := []string{"-export", "-deps", "-json=ImportPath,Export,Module"}
	out, err := goList(dir, append(flags, importable...)...)
	if err != nil {
		return nil, err
	}
	m := &Module{API{}, map[string]string{}, map[string][]string{}, token.NewFileSet(), map[string]string{}}
	files := map[string]string{}
	compiled := importer.ForCompiler(m.fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[path])
	})
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct {
			ImportPath, Export string
			Module             struct {
				Path string
				Main bool
			}
		}
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return m, nil
		} else if err != nil {
			return nil, err
		}
		if !p.Module.Main {
			continue
		}
		files[p.ImportPath] = p.Export
		pkg, err := compiled.Import(p.ImportPath)
		if err != nil {
			return nil, err
		}
		collectAliases(pkg, m.Aliases) // a released shape may name an internal type that has moved
		if privatePackages.MatchString(p.ImportPath) {
			continue
		}
		if err := m.addPackage(strings.TrimPrefix(p.ImportPath, p.Module.Path+"/"), pkg); err != nil {
			return nil, err
		}
	}
}

func (m *Module) addPackage(folder string, pkg *types.Package) error {
	name := pkg.Name()
	if harnessNames.MatchString(folder) {
		name = folder
	} else {
		maps.Copy(m.Internal, InternalTypes(pkg))
	}
	if other, taken := m.folders[name]; taken {
		return fmt.Errorf("%s and %s have the same name", folder, other)
	}
	m.folders[name] = folder
	m.Add(name, pkg)
	return nil
}

// harnessNames matches the benchmarks and campaigns. They are listed by folder, as in
// "bench/dcs.Run", because several have the name of another package.
var harnessNames = regexp.MustCompile(`^(bench|campaigns)/`)

// privatePackages matches the packages that others cannot import, or have no reason to. The
// examples are not among them: they were written to be used.
var privatePackages = regexp.MustCompile(`/(internal|e2e)(/|$)`)

func goList(dir string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages of %s: %w: %s", dir, err, &complaints)
	}
	return out, nil
}

// Where is the file that declares a name, or the folder that did.
func (m *Module) Where(name string, at token.Pos) string {
	pkg, _, _ := strings.Cut(name, ".")
	if p := m.fset.Position(at); p.IsValid() {
		return fmt.Sprintf("%s:%d", path.Join(m.folders[pkg], path.Base(p.Filename)), p.Line)
	}
	if folder, ok := m.folders[pkg]; ok {
		return folder
	}
	return "package " + pkg
}
