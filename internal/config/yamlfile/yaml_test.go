package yamlfile

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/internal/config/document"
)

func TestDocumentsKeepValuesAndLines(t *testing.T) {
	const doc = `base: &base
  a: 1
  b: [x, 2, on]
merged:
  <<: *base
  b: own
many:
  <<: [{c: 1, d: 1}, {c: 2, e: 2}]
same: *base
1: number key
quoted: "on"
tagged: !!str 12
block: |
  two
  lines
"dot.ted": yes
`
	tree, warnings, err := Read("f.yml", []byte(doc))
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	base := map[string]any{"a": int64(1), "b": []any{"x", int64(2), true}}
	want := map[string]any{
		"base": base, "merged": map[string]any{"a": int64(1), "b": "own"}, "same": base,
		"many": map[string]any{"c": int64(1), "d": int64(1), "e": int64(2)},
		"1":    "number key", "quoted": "on", "tagged": "12", "block": "two\nlines\n", "dot.ted": true,
	}
	if d := cmp.Diff(want, tree.Values); d != "" {
		t.Error(d)
	}
	for path, line := range map[string]int{
		"base":             1,
		"base\x00b\x00[1]": 3,
		"merged\x00b":      6,
		"dot.ted":          16,
		"tagged":           12,
	} {
		if got := tree.Where(strings.Split(path, document.Separator)); got.Line != line || got.Source != "f.yml" {
			t.Errorf("%q is at %s:%d, want line %d", path, got.Source, got.Line, line)
		}
	}
}

// Patroni and the released agents read these, although YAML 1.2 does not allow them. Version 4 of
// the YAML library refuses them, which is why this package stays with version 3.
func TestLenientSyntaxStaysReadable(t *testing.T) {
	for text, want := range map[string]any{
		"a: [x, z]# a comment": []any{"x", "z"},
		"a: {b: -}":            map[string]any{"b": "-"},
	} {
		tree, _, err := Read("f.yml", []byte(text))
		if err != nil || !cmp.Equal(tree.Values["a"], want) {
			t.Errorf("%s: got %v, %v", text, tree, err)
		}
	}
}

func TestMalformedDocuments(t *testing.T) {
	for _, c := range []struct{ name, doc, want string }{
		{"empty", "", "f.yml: the file is empty; write `key: value` pairs, for example `scope: mycluster`"},
		{
			"only a comment",
			"# nothing\n",
			"f.yml: the file is empty; write `key: value` pairs, for example `scope: mycluster`",
		},
		{
			"list",
			"- a\n- b\n",
			"f.yml:1: the top level is not a mapping but a list; write `key: value` pairs, for example `scope: mycluster`",
		},
		{
			"text",
			"hello",
			"f.yml:1: the top level is not a mapping but text; write `key: value` pairs, for example `scope: mycluster`",
		},
		{
			"tab",
			"a:\n\tb: 1\n",
			"f.yml:2: not YAML: found character that cannot start any token; look for a tab, a missing space after a colon, or an open quote at that line or the one before",
		},
		{
			"pasted blank",
			"a:\u00a0b: 1\nc:\u00a0d\ne: 1\n",
			"f.yml:2: not YAML: could not find expected ':'; that line or the one before holds a no-break space (U+00A0), as text from a web page does: retype it",
		},
		{
			"two documents",
			"a: 1\n---\nb: 2\n",
			"f.yml:2: a second document begins here, and only one is read; remove the line `---`, or what follows it",
		},
		{
			"unknown tag",
			"a:\n  b: !secret x\n",
			"f.yml:2: a.b: the tag !secret is not understood; remove it, or put the text in quotes",
		},
		{"tag that does not fit", "a: !!int x\n", `f.yml:1: a: does not match its tag !!int; remove the tag`},
		{"list as key", "[a, b]: 1\n", "f.yml:1: a key is a list; keys are words"},
		{"zero byte in a key", "\"a\\0b\": 1\n", "f.yml:1: a key contains a zero byte"},
		{"itself", "a: &a\n  b: *a\n", ""},
		{
			"laughs",
			"a: &a [x,x,x,x,x,x,x,x,x,x]\nb: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]\nd: &d [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]\ne: &e [*d,*d,*d,*d,*d,*d,*d,*d,*d,*d]\nf: [*e,*e]\n",
			"",
		},
		{
			"all of it",
			"a: !x 1\nb: !y 2\n",
			"f.yml:1: a: the tag !x is not understood; remove it, or put the text in quotes\nf.yml:2: b: the tag !y is not understood; remove it, or put the text in quotes",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, _, err := Read("f.yml", []byte(c.doc))
			if err == nil {
				t.Fatal("was read")
			}
			if c.want == "" && strings.Contains(err.Error(), "an alias that contains itself") {
				return
			}
			if err.Error() != c.want {
				t.Errorf("got  %s\nwant %s", err, c.want)
			}
		})
	}
}

func TestReadingWarnsOfTraps(t *testing.T) {
	_, warnings, err := Read("f.yml", []byte("a: 1\nb:\n  c: 1:30\na: 2\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"f.yml:3: b.c: 1:30 is read as the number 90 (base 60, as in YAML 1.1); put it in quotes if it is text",
		"f.yml:4: a: written a second time, first in line 1; this one counts; remove the other",
	}
	if d := cmp.Diff(want, warningTexts(warnings)); d != "" {
		t.Error(d)
	}
}

func warningTexts(ws []document.Warning) []string {
	out := make([]string, len(ws))
	for i, w := range ws {
		out[i] = w.String()
	}
	return out
}

func TestSyntaxErrorNamesTheLineOfTheMistake(t *testing.T) {
	const top = "# a member\n\nscope: x\npostgresql:\n  listen: a\n  parameters:\n    a: 1\n    b: 2\n" // 8 lines
	for name, c := range map[string]struct{ text, want string }{
		"indented too little":  {top + " c: 3\nname: n\n", "f.yml:9: "},
		"between two levels":   {top + "   c: 3\nname: n\n", "f.yml:9: "},
		"an item in a mapping": {top + "    - c\nname: n\n", "f.yml:9: "},
		"a key in a list":      {top + "  hba:\n    - a\n    - b\n    c: d\n", "f.yml:12: "},
		"text after a quote":   {top + "    c: 'a'b\n    d: 4", "f.yml:9: "},
		"an open quote":        {top + "    c: 'a\n    d: 4\n    e: 'x'\n    f: 6\n", "f.yml:9: "},
		"a tab in a text":      {top + "    c: |\n      a\n      b\n\tc\n", "f.yml:12: "},
		"no comma in JSON":     {"\n{\n\"a\": [\n1\n],\n\"b\": [2]\n\"c\": 3\n}\n", "f.yml:7: "},
		"an open bracket":      {top + "    c: [1, 2\n    d: 4\n    e: 5\n", "f.yml:10: "},
		"one at the end":       {top + "    c: [1, 2\n", "f.yml:9: "},
		"line ends of Windows": {strings.ReplaceAll(top+" c: 3\nname: n\n", "\n", "\r\n"), "f.yml:9: "},
	} {
		if _, _, err := Read("f.yml", []byte(c.text)); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}
