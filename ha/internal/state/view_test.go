package state

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

// A new field in a released part of the view would be API with the next release.
func TestNewFieldsOfTheViewAreInternal(t *testing.T) {
	api, err := os.ReadFile("../../../internal/check/released/api.txt")
	if err != nil {
		t.Fatal(err)
	}
	isReleased := func(name string) bool { return strings.Contains(string(api), "\nha."+name+" ") }
	view, seen := reflect.TypeFor[View](), map[reflect.Type]bool{}
	var visit func(part reflect.Type)
	visit = func(part reflect.Type) {
		switch part.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			visit(part.Elem())
		case reflect.Struct:
			if seen[part] || part.PkgPath() != view.PkgPath() || !isReleased(part.Name()) {
				return
			}
			seen[part] = true
			for f := range part.Fields() {
				if name := part.Name() + "." + f.Name; isReleased(name) {
					visit(f.Type)
				} else if f.Name != "Internal" {
					t.Errorf("%s would become API: move it into %s.Internal", name, part.Name())
				}
			}
		}
	}
	visit(view)
	if !seen[reflect.TypeFor[PeerView]()] {
		t.Error("the parts of the view were not found in the released API")
	}
}
