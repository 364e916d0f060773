package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
)

// A mutant replaces one condition, or leaves out one statement.
type mutant struct {
	file        string
	line        int
	original    string // source text
	replacement string // source text of the mutated condition; "" for a statement that is left out

	change     change
	start, end int // byte offsets of the expression or statement that the change applies to
	operator   token.Token
	operatorAt int // byte offset of operator; operator and operatorAt are set only for [moveBoundary]
}

// A change is what a mutant does to an expression or a statement.
type change int

const (
	moveBoundary change = iota // invert a comparison's result for equal operands
	negate
	forceTrue  // evaluate a condition, but use true
	forceFalse // evaluate a condition, but use false
	leaveOut   // skip a statement
)

func (m mutant) String() string {
	oneLine := func(s string) string { return fmt.Sprintf("%.120s", strings.Join(strings.Fields(s), " ")) }
	if m.replacement == "" {
		return fmt.Sprintf("%s:%d: without  %s", m.file, m.line, oneLine(m.original))
	}
	return fmt.Sprintf("%s:%d: %s  in place of  %s", m.file, m.line, oneLine(m.replacement), oneLine(m.original))
}

// offByOneOperators maps a comparison to the one that differs only for equal operands.
var offByOneOperators = map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}

// mutantsOf returns the mutants of the functions in a file.
func mutantsOf(file string, source []byte) (all []mutant, err error) {
	fset := token.NewFileSet()
	parsed, err := parser.ParseFile(fset, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	offset := func(p token.Pos) int { return fset.Position(p).Offset }
	text := func(n ast.Node) string { return string(source[offset(n.Pos()):offset(n.End())]) }
	// add records the mutant that turns n into replacement by changing target, which is n or one of its operands.
	add := func(n ast.Node, replacement string, c change, target ast.Node) {
		if handlesErrors(n) {
			return
		}
		m := mutant{
			file: file, line: fset.Position(n.Pos()).Line, original: text(n), replacement: replacement,
			change: c, start: offset(target.Pos()), end: offset(target.End()),
		}
		if comparison, ok := n.(*ast.BinaryExpr); ok && c == moveBoundary {
			m.operator, m.operatorAt = comparison.Op, offset(comparison.OpPos)
		}
		all = append(all, m)
	}
	addStatements := func(list []ast.Stmt) {
		for _, s := range list {
			if isRemovable(s) {
				add(s, "", leaveOut, s)
			}
		}
	}
	visit := func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.BlockStmt:
			addStatements(n.List)
		case *ast.CaseClause:
			addStatements(n.Body)
		case *ast.IfStmt:
			add(n.Cond, "false", forceFalse, n.Cond)
		case *ast.BinaryExpr:
			switch n.Op {
			case token.LSS, token.LEQ, token.GTR, token.GEQ:
				add(n, text(n.X)+" "+offByOneOperators[n.Op]+" "+text(n.Y), moveBoundary, n)
				add(n, "!("+text(n)+")", negate, n)
			case token.EQL, token.NEQ:
				add(n, "!("+text(n)+")", negate, n)
			case token.LAND:
				add(n, text(n.X), forceTrue, n.Y)
				add(n, text(n.Y), forceTrue, n.X)
			case token.LOR:
				add(n, text(n.X), forceFalse, n.Y)
				add(n, text(n.Y), forceFalse, n.X)
			}
		}
		return true
	}
	for _, decl := range parsed.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Body != nil {
			ast.Inspect(f.Body, visit)
		}
	}
	return all, nil
}

// isRemovable reports whether the function still compiles if a statement becomes conditional.
func isRemovable(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	case *ast.IncDecStmt:
		return true
	case *ast.ExprStmt:
		call, ok := s.X.(*ast.CallExpr)
		if !ok {
			return false
		}
		name, _ := call.Fun.(*ast.Ident)
		return name == nil || name.Name != "panic"
	}
	return false
}

// handlesErrors reports whether code mentions an error or a context. Such code only propagates failures, and does not
// decide a verdict.
func handlesErrors(n ast.Node) bool {
	for child := range ast.Preorder(n) {
		if id, ok := child.(*ast.Ident); ok && (id.Name == "err" || id.Name == "ctx") {
			return true
		}
	}
	return false
}
