package rules

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"
)

// A file can be understood from the files that it uses, because none of them uses it in turn.
func TestFilesFormNoCycle(t *testing.T) {
	uses, done := usesBetweenFiles(t), map[string]bool{}
	if uses["standard.go"]["vacant.go"] == "" {
		t.Fatal("the uses between files were not found")
	}
	var visit func(file string, path, steps []string)
	visit = func(file string, path, steps []string) {
		if i := slices.Index(path, file); i >= 0 {
			t.Errorf("%s: move one of these names to a file that both sides can use", strings.Join(steps[i:], ", "))
		}
		if done[file] {
			return
		}
		done[file] = true
		for _, used := range slices.Sorted(maps.Keys(uses[file])) {
			visit(used, append(path, file), append(steps, file+" uses "+uses[file][used]))
		}
	}
	for _, file := range slices.Sorted(maps.Keys(uses)) {
		visit(file, nil, nil)
	}
}

// usesBetweenFiles returns, for each file, one name that it uses of each other file.
func usesBetweenFiles(t *testing.T) map[string]map[string]string {
	t.Helper()
	dir, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	fset, uses := token.NewFileSet(), map[string]map[string]string{}
	var files []*ast.File
	for _, name := range dir.GoFiles {
		f, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files, uses[name] = append(files, f), map[string]string{}
	}
	info := types.Info{Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Error: func(error) {}} // imports are not loaded: only our own names matter
	_, _ = config.Check("rules", fset, files, &info)
	for name, object := range info.Uses {
		from, to := fset.Position(name.Pos()).Filename, fset.Position(object.Pos()).Filename
		if to != "" && to != from {
			uses[from][to] = max(uses[from][to], name.Name)
		}
	}
	return uses
}
