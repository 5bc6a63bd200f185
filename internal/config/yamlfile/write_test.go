package yamlfile

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

func writeAndRead(t *testing.T, comment string, raw []byte) map[string]any {
	t.Helper()
	root, err := FromJSON(raw)
	if err != nil {
		t.Fatal(err)
	}
	text, err := Write(root)
	if err != nil {
		t.Fatal(err)
	}
	tree, _, err := Read("file", append([]byte(Comment(comment)+"\n"), text...))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return tree.Values
}

// Any text is read as it was written: as a value, a key, an item of a list, and a comment.
func FuzzWrittenText(f *testing.F) {
	for _, text := range []string{
		"", "null", "~", "on", "12:30", "0_", "0b_1", "1_000.", "1e3", "010", "0o10", "<<", "=", "2027-01-05", "a: b",
		"#a", "&a", `a\/b`, " a", "a\n", "\n", "\ta\nb", " a\nb", "a\nb: c", "a\rb: c", "a\u2028b: c", "a\u0085b: c",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) || strings.Contains(text, "\x00") { // JSON or a key cannot hold these
			return
		}
		want := map[string]any{"value": text, "list": []any{text}, "section": map[string]any{text: true}}
		raw, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		if got := writeAndRead(t, text, raw); !reflect.DeepEqual(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestWrittenTypes(t *testing.T) {
	got := writeAndRead(t, "", []byte(`{"none": null, "whole": 10, "real": 1.0, "large": 1e3, "list": [], "map": {}}`))
	want := map[string]any{
		"none": nil, "whole": int64(10), "real": 1.0, "large": 1000.0, "list": []any{}, "map": map[string]any{},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}
