// Package released holds the exported API of the last release, and reports where the module breaks
// it. Code that was written for that release must still compile.
//
// What may be added freely: names, fields, methods of types, and packages. What is replaced stays,
// marked "Deprecated:", and an alias is as good as the type itself. An interface that others can
// implement gets no new method, and a comparable struct gets no field that is not comparable.
//
// It also finds exported names whose types go doc cannot show: see [InternalTypes].
//
// The API is kept as text, so that a person can read it and its diff; golang.org/x/exp/apidiff
// compares export data, which is neither.
package released

import (
	"bytes"
	"go/ast"
	"go/constant"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// API has the shape of each exported name, such as "func(time.Time, *ha.View) ha.Decision" for
// "ha.Decide". Fields and methods are names below that of their type: "ha.View.Self".
type API map[string]Entry

// Entry is one exported name.
type Entry struct {
	Shape string
	At    token.Pos // the declaration; zero in an API that was read from a file
}

// Add lists what pkg exports, under the given name of the package.
func (a API) Add(pkgName string, pkg *types.Package) {
	scope := pkg.Scope()
	for _, name := range scope.Names() {
		if o := scope.Lookup(name); o.Exported() {
			a.addObject(pkgName+"."+name, o)
		}
	}
}

func (a API) addObject(name string, o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		shape := "const " + formatType(o.Type())
		if o.Val().Kind() == constant.String { // users store it, or send it
			shape += " = " + o.Val().ExactString()
		}
		a[name] = Entry{shape, o.Pos()}
	case *types.Var:
		a[name] = Entry{"var " + formatType(o.Type()), o.Pos()}
	case *types.Func:
		a[name] = Entry{formatType(o.Type()), o.Pos()}
	case *types.TypeName:
		a.addType(name, o)
	}
}

func (a API) addType(name string, o *types.TypeName) {
	t := types.Unalias(o.Type())
	switch u := t.Underlying().(type) {
	case *types.Struct:
		a[name] = Entry{structShape(u), o.Pos()}
		for f := range u.Fields() {
			if f.Exported() && !isBookkeeping(f) {
				a[name+"."+f.Name()] = Entry{"field " + formatType(f.Type()), f.Pos()}
			}
		}
	case *types.Interface:
		a[name] = Entry{interfaceShape(u), o.Pos()}
	default:
		a[name] = Entry{"type " + formatType(u), o.Pos()}
	}
	own := types.NewMethodSet(t)
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		a.addMethod(name, m.Obj(), own.Lookup(m.Obj().Pkg(), m.Obj().Name()) == nil)
	}
	if types.IsInterface(t) {
		for m := range own.Methods() {
			a.addMethod(name, m.Obj(), false)
		}
	}
}

// isBookkeeping reports whether f is a part of ha.View that is documented as not being API.
func isBookkeeping(f *types.Var) bool { return f.Name() == "Internal" && f.Pkg().Name() == "state" }

func (a API) addMethod(of string, m types.Object, ofPointer bool) {
	if !m.Exported() {
		return
	}
	shape := "method " + formatType(m.Type())
	if ofPointer {
		shape = "pointer " + shape
	}
	a[of+"."+m.Name()] = Entry{shape, m.Pos()}
}

const (
	plainStruct      = "struct"
	comparableStruct = "comparable struct"
)

// structShape says whether users can compare values with ==, and use them as keys of a map. One new
// field can end that, also an unexported one.
func structShape(t *types.Struct) string {
	if types.Comparable(t) {
		return comparableStruct
	}
	return plainStruct
}

const openInterface = "interface for anybody:"

// interfaceShape lists the methods that an implementation needs. With one that is not exported,
// there is none in other packages.
func interfaceShape(t *types.Interface) string {
	var names []string
	for m := range t.Methods() {
		if !m.Exported() {
			return "interface"
		}
		names = append(names, m.Name())
	}
	slices.Sort(names)
	return strings.Join(append([]string{openInterface}, names...), " ")
}

// formatType writes a type without the names of parameters, which nobody depends on.
func formatType(t types.Type) string {
	s := types.TypeString(t, (*types.Package).Name)
	expr, err := parser.ParseExpr(s)
	if err != nil {
		return s // a generic function
	}
	ast.Inspect(expr, func(n ast.Node) bool {
		if f, ok := n.(*ast.FuncType); ok {
			for _, list := range []*ast.FieldList{f.Params, f.Results} {
				if list != nil {
					for _, p := range list.List {
						p.Names = nil
					}
				}
			}
		}
		return true
	})
	var b bytes.Buffer
	if format.Node(&b, token.NewFileSet(), expr) != nil {
		return s
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// collectAliases adds the renamed types of pkg to known, which maps old names to new ones.
func collectAliases(pkg *types.Package, known map[string]string) {
	for _, name := range pkg.Scope().Names() {
		o, ok := pkg.Scope().Lookup(name).(*types.TypeName)
		if !ok || !o.IsAlias() {
			continue
		}
		if t, ok := types.Unalias(o.Type()).(*types.Named); ok && t.Obj().Pkg() != nil {
			known[pkg.Name()+"."+name] = t.Obj().Pkg().Name() + "." + t.Obj().Name()
		}
	}
}

var qualifiedName = regexp.MustCompile(`\b[a-z]\w*\.\w+`)

// withCurrentNames replaces the old type names in a shape with the current ones.
func withCurrentNames(shape string, known map[string]string) string {
	return qualifiedName.ReplaceAllStringFunc(shape, func(name string) string {
		if now, ok := known[name]; ok {
			return now
		}
		return name
	})
}
