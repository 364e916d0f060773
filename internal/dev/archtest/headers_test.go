package archtest

import (
	"go/ast"
	"go/printer"
	"go/token"
	"regexp"
	"strings"
	"testing"
)

// errorVarName matches the names of variables that hold a call's error or ok result.
var errorVarName = regexp.MustCompile(`(?i)(err|errno|\bok)$`)

// hasHiddenSideEffect reports whether the init statement of an if does anything other than declare variables or assign
// the error (or ok) variable that the condition tests.
func hasHiddenSideEffect(n *ast.IfStmt) bool {
	assign, ok := n.Init.(*ast.AssignStmt)
	if !ok {
		return n.Init != nil
	}
	if assign.Tok == token.DEFINE {
		return false
	}
	last := sourceOf(assign.Lhs[len(assign.Lhs)-1])
	tested := containsNode(n.Cond, func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		return ok && sourceOf(e) == last
	})
	return !tested || !errorVarName.MatchString(last)
}

func sourceOf(e ast.Expr) string {
	var source strings.Builder
	_ = printer.Fprint(&source, token.NewFileSet(), e) // a Builder takes every write
	return source.String()
}

func TestLintRejectsSideEffectsInIfInitStatements(t *testing.T) {
	for header, refused := range map[string]bool{
		"n > 0":                    false,
		"n := f(); n > 0":          false,
		"s.n, err = f(); err != x": false,
		"v, ok = m[k]; !ok":        false,
		"t.save(); err != nil":     true,
		"n++; n > 3":               true,
		"n = f(); n > 0":           true,
		"err = f(); done":          true,
	} {
		got := checkSource("a.go", []byte("package a\nfunc f() { if "+header+" {} }"))
		if (len(got) > 0) != refused {
			t.Errorf("if %s: check = %q, want refused = %v", header, got, refused)
		}
	}
}
