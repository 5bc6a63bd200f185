package layering

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strconv"
)

// impureImports lists what the deciding files of ha may not import.
var impureImports = []string{"context", "net", "os", "sync", "runtime", "syscall", "math/rand"}

// clockFunctions lists the functions of package time that read or wait for the clock.
var clockFunctions = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// CheckPure returns a sentence for each use in file that breaks rule 3.
func CheckPure(fset *token.FileSet, file *ast.File) []string {
	var broken []string
	report := func(pos token.Pos, what string) {
		at := fset.Position(pos)
		broken = append(broken, fmt.Sprintf("%s:%d uses %s: what folds and decides gets time and facts as arguments",
			at.Filename, at.Line, what))
	}
	timeName := ""
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value)
		if slices.ContainsFunc(impureImports, func(p string) bool { return isWithin(p, imported) }) {
			report(spec.Pos(), imported)
		}
		if imported == "time" {
			timeName = "time"
			if spec.Name != nil {
				timeName = spec.Name.Name
			}
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			report(n.Pos(), "a goroutine")
		case *ast.SelectorExpr:
			x, ok := n.X.(*ast.Ident)
			if ok && timeName != "" && x.Name == timeName && slices.Contains(clockFunctions, n.Sel.Name) {
				report(n.Pos(), "time."+n.Sel.Name)
			}
		}
		return true
	})
	return broken
}

// CheckNow returns a sentence for each direct comparison with now. Such a comparison registers no
// deadline, so the rule would not be evaluated again when its result changes.
func CheckNow(fset *token.FileSet, file *ast.File) []string {
	var broken []string
	ast.Inspect(file, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if !ok || !slices.Contains([]string{"Before", "After", "Compare"}, method.Sel.Name) {
			return true
		}
		if isNow(method.X) || len(call.Args) == 1 && isNow(call.Args[0]) {
			at := fset.Position(n.Pos())
			broken = append(broken,
				fmt.Sprintf("%s:%d compares a time with now: rules do that by View.before", at.Filename, at.Line))
		}
		return true
	})
	return broken
}

func isNow(e ast.Expr) bool {
	x, ok := e.(*ast.Ident)
	return ok && x.Name == "now"
}
