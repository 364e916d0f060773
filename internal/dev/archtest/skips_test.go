package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

// findSkipsOnAnyError returns the places in a test file that skip because some error is not nil, or that pass an error
// to Skip. Both make a bug look like a missing capability of the host.
func findSkipsOnAnyError(name string, src []byte) (places []string) {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, src, parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	report := func(n ast.Node) {
		places = append(places, fmt.Sprintf("%s: skips on any error: use needs.Supported", fset.Position(n.Pos())))
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && isSkip(call) && containsNode(call, isErrorVariable) {
			report(n)
		}
		if branch, ok := n.(*ast.IfStmt); ok && containsNode(branch.Cond, isErrNotNil) {
			for _, stmt := range branch.Body.List {
				if e, ok := stmt.(*ast.ExprStmt); ok && isSkip(e.X) && !containsNode(e, isErrorVariable) {
					report(e)
				}
			}
		}
		return true
	})
	return places
}

func isSkip(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && (method.Sel.Name == "Skip" || method.Sel.Name == "Skipf" || method.Sel.Name == "SkipNow")
}

func isErrorVariable(n ast.Node) bool {
	id, ok := n.(*ast.Ident)
	return ok && (id.Name == "err" || strings.HasSuffix(id.Name, "Err"))
}

func isErrNotNil(n ast.Node) bool {
	b, ok := n.(*ast.BinaryExpr)
	return ok && b.Op == token.NEQ && isErrorVariable(b.X)
}

// containsNode reports whether match returns true for any node in the tree under root.
func containsNode(root ast.Node, match func(ast.Node) bool) bool {
	for n := range ast.Preorder(root) {
		if match(n) {
			return true
		}
	}
	return false
}

func TestLintDetectsTestsThatSkipOnAnyError(t *testing.T) {
	for _, tt := range []struct {
		body string
		want int
	}{
		{`t.Skip(err)`, 1},
		{`if err != nil { t.Skipf("no device: %v", err) }`, 1},
		{`if err := probe(); err != nil { t.Skip("no device") }`, 1},
		{`if slow && err != nil { b.SkipNow() }`, 1},
		{`if errors.Is(err, os.ErrNotExist) { t.Skip("needs /dev/full") }`, 0},
		{`needs.Supported(t, err)`, 0},
		{`if testing.Short() { t.Skip("takes seconds") }`, 0},
	} {
		if got := findSkipsOnAnyError("a_test.go", []byte("package a\nfunc f() {"+tt.body+"}")); len(got) != tt.want {
			t.Errorf("%s: reported %q, want %d places", tt.body, got, tt.want)
		}
	}
}
