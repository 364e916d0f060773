package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// A mutant replaces one condition, or leaves out one statement.
type mutant struct {
	file        string
	line        int
	start, end  int    // byte offsets of the original
	original    string // source text
	replacement string // the other condition; "" for a statement that is left out
}

func (m mutant) String() string {
	oneLine := func(s string) string { return fmt.Sprintf("%.120s", strings.Join(strings.Fields(s), " ")) }
	if m.replacement == "" {
		return fmt.Sprintf("%s:%d: without  %s", m.file, m.line, oneLine(m.original))
	}
	return fmt.Sprintf("%s:%d: %s  in place of  %s", m.file, m.line, oneLine(m.replacement), oneLine(m.original))
}

// otherBoundary maps a comparison to the one that differs only for equal operands.
var otherBoundary = map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}

// mutantsOf returns the mutants of the functions in a file.
func mutantsOf(file string, source []byte) (all []mutant, err error) {
	fset := token.NewFileSet()
	parsed, err := parser.ParseFile(fset, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	offset := func(p token.Pos) int { return fset.Position(p).Offset }
	text := func(n ast.Node) string { return string(source[offset(n.Pos()):offset(n.End())]) }
	add := func(n ast.Node, replacement string) {
		if !handlesErrors(n) {
			line := fset.Position(n.Pos()).Line
			all = append(all, mutant{file, line, offset(n.Pos()), offset(n.End()), text(n), replacement})
		}
	}
	leaveOut := func(list []ast.Stmt) {
		for _, s := range list {
			if isRemovable(s) {
				add(s, "")
			}
		}
	}
	visit := func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.BlockStmt:
			leaveOut(n.List)
		case *ast.CaseClause:
			leaveOut(n.Body)
		case *ast.IfStmt:
			add(n.Cond, "false")
		case *ast.BinaryExpr:
			switch n.Op {
			case token.LSS, token.LEQ, token.GTR, token.GEQ:
				add(n, text(n.X)+" "+otherBoundary[n.Op]+" "+text(n.Y))
				add(n, "!("+text(n)+")")
			case token.EQL, token.NEQ:
				add(n, "!("+text(n)+")")
			case token.LAND, token.LOR:
				add(n, text(n.X))
				add(n, text(n.Y))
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

// handlesErrors reports whether code mentions an error or a context. Such code passes failures on, and decides nothing.
func handlesErrors(n ast.Node) bool {
	for child := range ast.Preorder(n) {
		if id, ok := child.(*ast.Ident); ok && (id.Name == "err" || id.Name == "ctx") {
			return true
		}
	}
	return false
}

// switchPackage exists only in the overlay of a build. Its source is [switchSource].
const switchPackage = "internal/dev/mutants/mutantswitch"

// switchSource selects the mutant whose id is in BROWNOUT_MUTANT. It also appends the id of each mutant that the process
// reaches to the file that BROWNOUT_REACHED names.
const switchSource = `package mutantswitch

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

var (
	active, _ = strconv.Atoi(os.Getenv("BROWNOUT_MUTANT"))
	log, _    = os.OpenFile(os.Getenv("BROWNOUT_REACHED"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	reached   [1 << 16]atomic.Bool
)

func On(id int) bool {
	if log != nil && !reached[id].Load() && !reached[id].Swap(true) {
		fmt.Fprintln(log, id)
	}
	return id == active
}
`

// instrument returns a file with the mutants built in, by their ids. Each is inactive unless the switch selects it.
func instrument(source []byte, mutants map[int]mutant) []byte {
	type insertion struct {
		at    int
		order int // among those at one offset: ends come first, from the inside out, then starts from the outside in
		id    int
		text  string
	}
	var insertions []insertion
	for id, m := range mutants {
		on := fmt.Sprintf("mutantswitch.On(%d)", id)
		before, after := fmt.Sprintf("(%s && (%s) || !%[1]s && (", on, m.replacement), "))"
		length := 2 * (m.end - m.start)
		if m.replacement == "" {
			before, after = "if !"+on+" {", "}"
			length++ // a statement encloses a condition of its own extent
		}
		insertions = append(insertions,
			insertion{m.start, 4*len(source) - length, id, before}, insertion{m.end, length, -id, after})
	}
	slices.SortFunc(insertions, func(a, b insertion) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.order, b.order), cmp.Compare(a.id, b.id))
	})
	fset := token.NewFileSet()
	clause, _ := parser.ParseFile(fset, "", source, parser.PackageClauseOnly) // mutantsOf has parsed the file
	at := fset.Position(clause.Name.End()).Offset
	out := fmt.Appendf(slices.Clone(source[:at]), "; import %q", "brownout/"+switchPackage)
	for _, i := range insertions {
		out = append(append(out, source[at:i.at]...), i.text...)
		at = i.at
	}
	return append(out, source[at:]...)
}
