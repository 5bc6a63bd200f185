package released

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

var releasedFrom = flag.String("released.from", "",
	"rewrite api.txt for the module in this folder: a checkout of the released commit")

const apiFile = "api.txt"

var loadCheckout = sync.OnceValues(func() (*Module, error) { return Load("../../..") })

// TestAPI finds what would break the programs of others. Once the next release is out, its API
// takes the place of this one (see the head of the file).
func TestAPI(t *testing.T) {
	if *releasedFrom != "" {
		writeAPIFile(t, *releasedFrom)
	}
	raw, err := os.ReadFile(apiFile)
	if err != nil {
		t.Fatal(err)
	}
	now, err := loadCheckout()
	if err != nil {
		t.Fatal(err)
	}
	before := Parse(string(raw))
	if len(before) < 1000 {
		t.Errorf("%s has %d names only", apiFile, len(before))
	}
	for _, sentence := range Compare(before, now.API, now.Aliases, now.Where) {
		t.Error(sentence)
	}
	for name, e := range now.API {
		if _, isReleased := before[name]; harnessNames.MatchString(name) && !isReleased {
			t.Errorf("%s: %s would have to stay for ever: new test code belongs below internal",
				now.Where(name, e.At), name)
		}
	}
}

func writeAPIFile(t *testing.T, dir string) {
	m, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	commit, err := exec.Command("git", "-C", dir, "rev-parse", "--short=7", "HEAD").Output()
	if err != nil {
		t.Fatal(err)
	}
	head := "# What was exported at " + strings.TrimSpace(string(commit)) +
		", and has to stay. After a release: git worktree add /tmp/release TAG &&\n" +
		"# go test ./internal/check/released -args -released.from=/tmp/release\n"
	if err := os.WriteFile(apiFile, []byte(head+m.Format()), 0o644); err != nil {
		t.Fatal(err)
	}
}

const releasedSource = `package p
type Kind string
const First Kind = "first"
const Most = 3
type View struct { Name string; Size int; hidden int }
type List struct { names []string }
type Key struct { part part }
type part struct { id int }
func (v View) Short(width int) string { return "" }
func (v *View) Grow(by int) {}
type Store interface { Get(key string) (string, error); closer }
type closer interface { Close() error }
type Event interface { event() }
type Hook func(v *View) error
var Default View
func Decide(now int, v *View) (next int, err error) { return 0, nil }
func Run(h Hook, each func(name string)) {}
`

func TestCompare(t *testing.T) {
	for name, tc := range map[string]struct{ old, new, want string }{
		"nothing":                   {"", "", ""},
		"a new function":            {"var Default", "func New() {}\nvar Default", ""},
		"other names of parameters": {"each func(name string)", "do func(string)", ""},
		"a new field":               {"Size int;", "Size int; Width int;", ""},
		"a new method of a type":    {"var Default", "func (v *View) Shrink() {}\nvar Default", ""},
		"a new method of an event":  {"{ event() }", "{ event(); Name() string }", ""},
		"a number that only we use": {"Most = 3", "Most = 4", ""},
		"a type that moved":         {"type Kind string", "type Sort string\ntype Kind = Sort", ""},
		"a removed function": {
			"func Run(h Hook, each func(name string)) {}", "",
			"p.Run was released and is gone",
		},
		"a removed type": {"type Event interface { event() }", "", "p.Event was released and is gone"},
		"a changed signature": {
			"Decide(now int,", "Decide(now int64,",
			"p.Decide was released as `func(int, *p.View) (int, error)` and is `func(int64, *p.View) (int, error)`",
		},
		"a removed field": {"Size int;", "", "p.View.Size was released and is gone"},
		"a field of another type": {
			"Size int;", "Size uint;",
			"p.View.Size was released as `field int` and is `field uint`",
		},
		"a removed method": {"func (v *View) Grow(by int) {}", "", "p.View.Grow was released and is gone"},
		"a pointer receiver": {
			"(v View) Short", "(v *View) Short",
			"p.View.Short was released as `method func(int) string` and is `pointer method func(int) string`",
		},
		"a new interface method": {
			"; closer }", "; closer; Put(key string) }",
			"p.Store has a new method that implementations elsewhere lack (Put)",
		},
		"an interface is sealed": {
			"; closer }", "; closer; put() }",
			"p.Store was released as `interface for anybody: Close Get` and is `interface`",
		},
		"comparable from now on":     {"names []string", "names string", ""},
		"a slice in a comparable":    {"hidden int", "hidden []int", "p.View was comparable and is not any more"},
		"a map deep in a comparable": {"id int", "id map[int]int", "p.Key was comparable and is not any more"},
		"a stored value": {
			`"first"`, `"1st"`,
			"p.First was released as `const p.Kind = \"first\"` and is `const p.Kind = \"1st\"`",
		},
	} {
		t.Run(name, func(t *testing.T) {
			before, now, known := API{}, API{}, map[string]string{}
			before.Add("p", typeCheck(t, releasedSource))
			changed := typeCheck(t, strings.Replace(releasedSource, tc.old, tc.new, 1))
			now.Add("p", changed)
			collectAliases(changed, known)
			broken := Compare(Parse(before.Format()), now, known, func(string, token.Pos) string { return "here" })
			switch {
			case tc.want == "" && len(broken) > 0:
				t.Errorf("breaks nothing, but: %q", broken)
			case tc.want != "" && (len(broken) != 1 || !strings.HasPrefix(broken[0], "here: "+tc.want)):
				t.Errorf("got %q, want %q", broken, tc.want)
			}
		})
	}
}

func typeCheck(t *testing.T, source string) *types.Package {
	t.Helper()
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	c := types.Config{}
	pkg, err := c.Check("p", fset, []*ast.File{f}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return pkg
}
