package rules

import (
	"reflect"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// TestSameMember changes each field of a member key: one that is forgotten would never be
// published.
func TestSameMember(t *testing.T) {
	var a dcs.MemberData
	if b := a; !sameMember(&a, &b, false) {
		t.Error("a copy differs")
	}
	positions := map[string]bool{"XLogLocation": true, "ReceiveLSN": true, "ReplayLSN": true}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[dcs.MemberData]()) {
		b := a
		change(t, reflect.ValueOf(&b).Elem().FieldByIndex(field.Index))
		if sameMember(&a, &b, false) {
			t.Errorf("%s: a change is not seen", field.Name)
		}
		if sameMember(&a, &b, true) != positions[field.Name] {
			t.Errorf("%s: without positions the answer is not %v", field.Name, positions[field.Name])
		}
	}
}

// change gives a field another value than its zero.
func change(t *testing.T, v reflect.Value) {
	t.Helper()
	switch v.Kind() {
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint32, reflect.Uint64:
		v.SetUint(1)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("x"), reflect.Zero(v.Type().Elem()))
	default:
		t.Fatalf("a field of kind %s: teach the test to change it", v.Kind())
	}
}
