package released

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// opaqueTypes are the internal types that any exported name may mention. An embedder only passes
// them on, or the comment of their alias describes all their fields.
var opaqueTypes = []string{
	"state.Event", "state.Action", "state.Request", // what a machine takes and returns
	"rules.Verdict",                                        // made by ha.Pass, ha.Wait and ha.Act
	"document.Error", "document.Warning", "document.Where", // problems that package config reports
	"fromfile.Facts",                   // from package clusterfile to operate
	"document.Tree", "document.Report", // from package config to ha.ReadSettings
	"doctor.Service", "inspection.Server", "backup.Service", // between the parts that package agent assembles
	"restore.Service", "restore.Cluster", "upgrade.Service", "upgrade.Cluster", // likewise
}

// isMachinePart reports whether name is ha.View, or an alias or a constant in package ha for an
// event, an action or a part of the view. Those belong to the standard rules. Once another exported
// name mentions such a type, an embedder needs it, and the test fails for that name.
func isMachinePart(name, internal, shape string) bool {
	own, inHA := strings.CutPrefix(name, "ha.")
	part, inState := strings.CutPrefix(internal, "state.")
	return inHA && inState && (own == "View" || own == part || strings.HasPrefix(shape, "const "))
}

func TestGoDocShowsWhatEmbeddersUse(t *testing.T) {
	m, err := loadCheckout()
	if err != nil {
		t.Fatal(err)
	}
	mentioned := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(m.Internal)) {
		e := m.API[name]
		for _, internal := range m.Internal[name] {
			mentioned[internal] = true
			if !slices.Contains(opaqueTypes, internal) && !isMachinePart(name, internal, e.Shape) {
				t.Errorf("%s: %s exposes the internal type %s, whose fields and methods go doc does not show: "+
					"define it in a public package, such as ha/nodeapi", m.Where(name, e.At), name, internal)
			}
		}
	}
	for _, internal := range opaqueTypes {
		if !mentioned[internal] {
			t.Errorf("no exported name mentions %s: remove it from opaqueTypes", internal)
		}
	}
}

func TestInternalTypes(t *testing.T) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "p.go", `package p
import "m/internal/in"
type Alias = in.T
type Field struct { M map[string][]*in.T }
type Method int
func (*Method) Get() (in.T, error) { panic(0) }
type Port interface { Put(func(in.T)) }
type Box[E any] struct{}
var Boxed Box[in.T]
type inner struct { T in.T; Next *inner }
type Embeds struct { inner }
type Hides struct { t in.T; Public Field }
func (Hides) get() in.T { panic(0) }
`, 0)
	if err != nil {
		t.Fatal(err)
	}
	in := types.NewPackage("m/internal/in", "in")
	in.Scope().Insert(types.NewNamed(types.NewTypeName(0, in, "T", nil), types.NewStruct(nil, nil), nil).Obj())
	in.MarkComplete()
	c := types.Config{Importer: onePackage{in}}
	pkg, err := c.Check("m/p", fset, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{}
	for _, name := range []string{"p.Alias", "p.Field", "p.Method", "p.Port", "p.Boxed", "p.Embeds"} {
		want[name] = []string{"in.T"}
	}
	if diff := cmp.Diff(want, InternalTypes(pkg)); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}

type onePackage struct{ pkg *types.Package }

func (o onePackage) Import(string) (*types.Package, error) { return o.pkg, nil }
