package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// testFunction is a test as the source code shows it.
type testFunction struct {
	dir      string
	needsAll bool // it calls tier.NeedAll without a condition
}

// check finds the mistakes of a document that show without running a test, so that they end a run
// at its start. pattern matches DIRECTORY.TEST of the tests that will be run.
func check(module fs.FS, document, pattern string, out io.Writer) error {
	willRun, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	text, err := readDocument(document)
	if err != nil {
		return err
	}
	named := namedTests(text)
	functions, err := findTests(module, named)
	if err != nil {
		return fmt.Errorf("read the tests: %w", err)
	}
	var wrong []string
	if len(named) == 0 {
		wrong = append(wrong, "it names no test: this check no longer sees them")
	}
	for _, n := range named {
		name := topLevelTest(n.name)
		found := functions[namedTest{n.pkg, name}]
		if len(found) == 0 {
			wrong = append(wrong, n.String()+" does not exist")
		}
		for _, f := range found {
			if f.needsAll || !willRun.MatchString(f.dir+"."+name) {
				wrong = append(wrong, n.String()+" is not run by CI (hint: mark it as may-skip)")
			}
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("%s:\n  %s", document, strings.Join(wrong, "\n  "))
	}
	fmt.Fprintf(out, "evidence: %s names %d tests\n", document, len(named))
	return nil
}

// findTests returns the test functions of the packages in which tests are named.
func findTests(module fs.FS, named []namedTest) (map[namedTest][]testFunction, error) {
	compiler := build.Default
	compiler.BuildTags = []string{"race"}
	compiler.OpenFile = func(name string) (io.ReadCloser, error) { return module.Open(name) }
	functions := map[namedTest][]testFunction{}
	return functions, walkTestFiles(module, func(file string) error {
		dir := path.Dir(file)
		isNamed := func(n namedTest) bool { return n.pkg == path.Base(dir) }
		if !slices.ContainsFunc(named, isNamed) {
			return nil
		}
		if isCompiled, err := compiler.MatchFile(dir, path.Base(file)); !isCompiled {
			return err
		}
		declared, err := parseFunctions(module, file)
		for _, f := range declared {
			key := namedTest{path.Base(dir), f.Name.Name}
			functions[key] = append(functions[key], testFunction{dir, slices.ContainsFunc(f.Body.List, isNeedAll)})
		}
		return err
	})
}

// walkTestFiles calls visit for each file of tests in the module.
func walkTestFiles(module fs.FS, visit func(file string) error) error {
	return fs.WalkDir(module, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "demo", "out"}, file):
			return fs.SkipDir
		case strings.HasSuffix(file, "_test.go"):
			return visit(file)
		}
		return nil
	})
}

func parseFunctions(module fs.FS, file string) (functions []*ast.FuncDecl, err error) {
	source, err := fs.ReadFile(module, file)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range parsed.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil && f.Body != nil {
			functions = append(functions, f)
		}
	}
	return functions, nil
}

func isNeedAll(statement ast.Stmt) bool {
	call, ok := statement.(*ast.ExprStmt)
	return ok && strings.HasPrefix(types.ExprString(call.X), "tier.NeedAll(")
}
