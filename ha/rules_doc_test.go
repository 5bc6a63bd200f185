package ha_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/ha"
)

var update = flag.Bool("update", false, "write docs/reference/rules.md anew")

// TestRulesDocument compares docs/reference/rules.md with what the rules' comments say.
func TestRulesDocument(t *testing.T) {
	const path = "../docs/reference/rules.md"
	want := readSource(t).document(t)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s is stale, run go test ./ha -run RulesDocument -update (-want +got):\n%s", path, diff)
	}
}

// TestRulesList checks that the exported list is the rulebook, and that an id begins with its
// section's name.
func TestRulesList(t *testing.T) {
	var ids []ha.RuleID
	for _, r := range ha.Rules() {
		ids = append(ids, r.ID)
		if !strings.HasPrefix(string(r.ID), r.Section+".") {
			t.Errorf("rule %s stands in section %s", r.ID, r.Section)
		}
	}
	if diff := cmp.Diff(ha.StandardRules().IDs(), ids); diff != "" {
		t.Error(diff)
	}
	slices.Sort(ids)
	if len(slices.Compact(ids)) != len(ha.Rules()) {
		t.Error("an id stands twice in the rulebook")
	}
}

// TestRulesStandWhereTheyAreListed checks that each rule is in the file that lists it, and that the
// functions that fold events into the view are in files named fold*.go.
func TestRulesStandWhereTheyAreListed(t *testing.T) {
	s := readSource(t)
	for id, check := range s.check {
		if s.file[check] != s.file[id] {
			t.Errorf("rule %s is listed in %s, and %s stands in %s", id, s.file[id], check, s.file[check])
		}
	}
	for name, file := range s.file {
		if strings.HasPrefix(name, "fold") && !strings.HasPrefix(filepath.Base(file), "fold") {
			t.Errorf("%s stands in %s", name, file)
		}
	}
}

// source is what the source files below ha/internal say about the rules.
type source struct {
	funcs    map[string]*ast.FuncDecl // functions and methods by name
	check    map[string]string        // rule id to the name of its function
	sections map[string]string        // first rule id of a list to the comment of the list
	actions  map[string]bool          // names of types that are actions
	file     map[string]string        // function name or rule id to its file
}

func readSource(t *testing.T) *source {
	t.Helper()
	s := &source{
		funcs:    map[string]*ast.FuncDecl{},
		check:    map[string]string{},
		sections: map[string]string{},
		actions:  map[string]bool{},
		file:     map[string]string{},
	}
	files, err := filepath.Glob("internal/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				s.funcDecl(d)
				if d.Recv == nil || d.Name.Name == "fold" {
					s.file[d.Name.Name] = name
				}
			case *ast.GenDecl:
				s.ruleList(d, name)
			}
		}
	}
	return s
}

func (s *source) funcDecl(d *ast.FuncDecl) {
	if d.Name.Name == "lane" && d.Recv != nil { // only actions have one
		if recv, ok := d.Recv.List[0].Type.(*ast.Ident); ok {
			s.actions[recv.Name] = true
		}
		return
	}
	if d.Recv == nil || s.funcs[d.Name.Name] == nil {
		s.funcs[d.Name.Name] = d
	}
}

// ruleList reads a declaration such as: var xRules = []Rule{{"x.y", evenPaused, xY}, ...}.
func (s *source) ruleList(d *ast.GenDecl, file string) {
	for _, spec := range d.Specs {
		v, ok := spec.(*ast.ValueSpec)
		if !ok || len(v.Values) != 1 || !strings.HasSuffix(v.Names[0].Name, "Rules") {
			continue
		}
		list, ok := v.Values[0].(*ast.CompositeLit)
		if !ok {
			continue
		}
		for i, e := range list.Elts {
			row, ok := e.(*ast.CompositeLit)
			if !ok || len(row.Elts) < 2 {
				continue
			}
			id, _ := strconv.Unquote(row.Elts[0].(*ast.BasicLit).Value)
			check := row.Elts[len(row.Elts)-1]
			// Unwrap inParallel(lane, check) and reportsFailure(check).
			for call, ok := check.(*ast.CallExpr); ok; call, ok = check.(*ast.CallExpr) {
				check = call.Args[len(call.Args)-1]
			}
			s.check[id], s.file[id] = check.(*ast.Ident).Name, file
			if i == 0 {
				s.sections[id] = comment(v.Names[0].Name, d.Doc)
			}
		}
	}
}

// comment is a doc comment as one line, without the name that it begins with.
func comment(name string, doc *ast.CommentGroup) string {
	text := strings.Join(strings.Fields(doc.Text()), " ")
	text = strings.TrimPrefix(text, name+" ")
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// begins lists the actions that a function, or one that it calls, can begin.
func (s *source) begins(name string) []string {
	found, seen := map[string]bool{}, map[string]bool{}
	var walk func(name string)
	walk = func(name string) {
		f := s.funcs[name]
		if f == nil || f.Body == nil || seen[name] {
			return
		}
		seen[name] = true
		if r := f.Type.Results; r != nil && types.ExprString(r.List[0].Type) == "writers" {
			walk("check") // the rule for any entry in the list of possible writers
			found["poll peer"] = true
		}
		ast.Inspect(f.Body, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CompositeLit:
				if id, ok := n.Type.(*ast.Ident); ok && s.actions[id.Name] { // in package state
					found[actionName(id.Name, n)] = true
				}
				if sel, ok := n.Type.(*ast.SelectorExpr); ok && s.actions[sel.Sel.Name] {
					found[actionName(sel.Sel.Name, n)] = true
				}
				// A task that is kept in a variable, or built by a helper.
				if sel, ok := n.Type.(*ast.SelectorExpr); ok && sel.Sel.Name == "Task" {
					found[actionName("RunTask", n)] = true
				}
			case *ast.SelectorExpr:
				if n.Sel.Name == "matched" { // only a test of whether another rule would decide
					return false
				}
				if n.Sel.Name == "polls" { // race.polls, which the rule begins
					found["poll peer"] = true
				}
			case *ast.CallExpr:
				switch f := n.Fun.(type) {
				case *ast.Ident:
					switch f.Name {
					case "assessRace": // it only lists polls, and its caller may begin them
					case "requestKey":
						walk(f.Name)
						walk("Gate")
					default:
						walk(f.Name)
					}
				case *ast.SelectorExpr:
					if x, ok := f.X.(*ast.Ident); ok && x.Name == "v" {
						walk(f.Sel.Name)
					}
				}
			}
			return true
		})
	}
	walk(name)
	delete(found, "")
	var names []string
	for n := range found {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

// actionName formats an action for readers. For a task it is the kind that the literal names.
func actionName(typ string, lit *ast.CompositeLit) string {
	if typ != "RunTask" {
		var b strings.Builder
		for i, r := range strings.ReplaceAll(typ, "WAL", "Wal") {
			if r >= 'A' && r <= 'Z' {
				if i > 0 {
					b.WriteByte(' ')
				}
				r += 'a' - 'A'
			}
			b.WriteRune(r)
		}
		return strings.ReplaceAll(b.String(), " wal", " WAL")
	}
	kind := ""
	ast.Inspect(lit, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && strings.HasPrefix(sel.Sel.Name, "Task") && sel.Sel.Name != "Task" {
			kind = "task " + strings.ToLower(strings.TrimPrefix(sel.Sel.Name, "Task"))
		}
		return true
	})
	return kind
}

const preface = `# The rules

<!-- Written by go test ./ha -run RulesDocument -update, from the comments of the rules. Change them there. -->

Each agent decides what to do by going through the rules on this page from top to bottom. The first rule that applies
to the current state starts an action, or makes the agent wait. After each action or event, the agent starts again from
the top. All of its decisions come from these rules. A section that does not concern the node's situation is skipped.

The agent's log, the metric ` + "`tanist_rule_total` and `tanistctl explain`" + ` show the ID of the rule that made
a decision, and ` + "`explain --all`" + ` also lists why each earlier rule did not apply. Quote the ID in a bug
report, because IDs stay the same in all releases.

The descriptions use a few terms from the [glossary](glossary.md). The *fence* is whatever stops the primary when its
leader lease expires, normally the guard process. *W* is the ttl, or the previous ttl if that was longer and a leader
may still rely on it. A reference such as "safety 3.2" names a numbered statement of
[the safety argument](../internals/safety.md).

`

// document is docs/reference/rules.md.
func (s *source) document(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	b.WriteString(preface)
	for _, section := range ha.StandardRules().Sections {
		first := string(section.Rules[0].ID)
		fmt.Fprintf(&b, "## %s\n\nThese rules %s\n", section.Name, lower(s.sections[first]))
		if ok, why := section.Applies(time.Time{}, &ha.View{}); !ok {
			fmt.Fprintf(&b, "This section is skipped when %s.\n", why)
		}
		b.WriteString("\n| rule | what it does | actions that it may start |\n| --- | --- | --- |\n")
		for _, r := range section.Rules {
			f := s.funcs[s.check[string(r.ID)]]
			if f == nil || f.Doc.Text() == "" {
				t.Errorf("rule %s has no comment", r.ID)
				continue
			}
			doc, actions := comment(f.Name.Name, f.Doc), strings.Join(s.begins(f.Name.Name), ", ")
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", r.ID, doc, actions)
		}
		b.WriteString("\n")
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

func lower(s string) string {
	if s == "" {
		return s
	}
	return strings.ToLower(s[:1]) + s[1:]
}
