package released

import (
	"go/types"
	"maps"
	"slices"
	"strings"
)

// InternalTypes returns the types of internal packages that the exported names of pkg are aliases
// of, or mention: "state.Event" for "ha.Fold". go doc shows no fields or methods of such a type on
// a public page, and other modules cannot import it.
func InternalTypes(pkg *types.Package) map[string][]string {
	found := map[string][]string{}
	for _, name := range pkg.Scope().Names() {
		o := pkg.Scope().Lookup(name)
		if !o.Exported() {
			continue
		}
		w := typeWalk{pkg: pkg, seen: map[types.Type]bool{}, internal: map[string]bool{}}
		if named, ok := o.Type().(*types.Named); ok && named.Obj() == o {
			w.declaration(named)
		} else {
			w.use(o.Type())
		}
		if len(w.internal) > 0 {
			found[pkg.Name()+"."+name] = slices.Sorted(maps.Keys(w.internal))
		}
	}
	return found
}

// typeWalk collects the internal types in one exported declaration of pkg.
type typeWalk struct {
	pkg      *types.Package
	seen     map[types.Type]bool
	internal map[string]bool
}

// declaration visits the exported fields and methods of t.
func (w *typeWalk) declaration(t *types.Named) {
	w.use(t.Underlying())
	for m := range t.Methods() {
		if m.Exported() {
			w.use(m.Type())
		}
	}
}

// use visits a type where it is mentioned. It stops at an exported type, which is checked where it
// is declared.
func (w *typeWalk) use(t types.Type) {
	if w.seen[t] {
		return
	}
	w.seen[t] = true
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		w.named(t)
	case *types.Map:
		w.use(t.Key())
		w.use(t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		w.use(t.Elem())
	case *types.Signature:
		w.use(t.Params())
		w.use(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			w.use(v.Type())
		}
	case *types.Struct:
		for f := range t.Fields() {
			if f.Exported() || f.Embedded() {
				w.use(f.Type())
			}
		}
	case *types.Interface:
		for m := range t.Methods() {
			if m.Exported() {
				w.use(m.Type())
			}
		}
	}
}

func (w *typeWalk) named(t *types.Named) {
	for argument := range t.TypeArgs().Types() {
		w.use(argument)
	}
	switch o := t.Obj(); {
	case o.Pkg() == nil: // error
	case strings.Contains(o.Pkg().Path()+"/", "/internal/"):
		w.internal[o.Pkg().Name()+"."+o.Name()] = true
	case o.Pkg() == w.pkg && !o.Exported():
		w.declaration(t)
	}
}
