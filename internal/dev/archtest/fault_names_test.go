package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
	"brownout/internal/plan"
)

// packagesWithoutFaultNames must ask for a fault's effects instead of its name. So must the packages below them.
var packagesWithoutFaultNames = []string{
	"internal/analysis/judge", "faults/internal/nemesis", "internal/session", "internal/report",
	"scenarios", "internal/campaign/whatif", "internal/campaign/turns",
}

// faultNames holds the ways in which code can name faults.
type faultNames struct {
	kinds     map[string]bool // such as disk.damage
	families  map[string]bool // such as disk
	constants map[string]bool // constants of package plan, such as DiskDamage
}

func readFaultNames(t *testing.T) faultNames {
	names := faultNames{map[string]bool{}, map[string]bool{}, map[string]bool{}}
	for _, k := range plan.Kinds {
		family, _, _ := strings.Cut(k.Name, ".")
		names.kinds[k.Name] = true
		names.families[family] = true
	}

	for _, file := range parseProductFiles(t, token.NewFileSet(), "internal/plan") {
		for n := range ast.Preorder(file) {
			spec, ok := n.(*ast.ValueSpec)
			if ok && len(spec.Values) == 1 && names.kinds[stringValue(spec.Values[0])] {
				names.constants[spec.Names[0].Name] = true
			}
		}
	}
	return names
}

// isUsedBy reports whether a node names a fault or a family. A kind's name and a prefix such as "disk." count wherever
// they are. A family's name is an ordinary word too, so it counts only where it selects something.
func (names faultNames) isUsedBy(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BasicLit:
		family, isPrefix := strings.CutSuffix(stringValue(n), ".")
		return names.kinds[stringValue(n)] || (isPrefix && names.families[family])
	case *ast.SelectorExpr:
		return isFromPackage(n, "plan") && names.constants[n.Sel.Name]
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && (names.isFamily(n.X) || names.isFamily(n.Y))
	case *ast.CaseClause:
		return slices.ContainsFunc(n.List, names.isFamily)
	case *ast.CallExpr:
		return isFromPackage(n.Fun, "strings") && slices.ContainsFunc(n.Args, names.isFamily)
	case *ast.CompositeLit:
		isOther := func(e ast.Expr) bool { return !names.isFamily(e) }
		return len(n.Elts) > 0 && !slices.ContainsFunc(n.Elts, isOther)
	}
	return false
}

// nameThatDecidesNothing returns the child of n that may name a fault, or nil: the translation of another tool's word,
// a prefix that builds a name, or the fault from which a resource limit borrows a parameter.
func nameThatDecidesNothing(n ast.Node) ast.Node {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		if stringValue(n.Key) != "" {
			return n.Value
		}
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			return n.X
		}
	case *ast.CallExpr:
		if name, ok := n.Fun.(*ast.Ident); ok && name.Name == "faultParam" {
			return n.Args[0]
		}
	}
	return nil
}

// isFamily reports whether an expression, or the key of a map's entry, is the name of a family.
func (names faultNames) isFamily(e ast.Expr) bool {
	if entry, ok := e.(*ast.KeyValueExpr); ok {
		e = entry.Key
	}
	return names.families[stringValue(e)]
}

// stringValue returns the value of a string literal, or "" for any other expression.
func stringValue(e ast.Expr) (text string) {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ = strconv.Unquote(literal.Value)
	}
	return text
}

func isFromPackage(e ast.Expr, name string) bool {
	qualified, ok := e.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := qualified.X.(*ast.Ident)
	return ok && pkg.Name == name
}

// parseProductFiles parses the Go files in and below dir, except for tests and their helpers.
func parseProductFiles(t *testing.T, positions *token.FileSet, dir string) (files []*ast.File) {
	tree := treetest.DirFS("../../..")
	err := fs.WalkDir(tree, dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "test.go") {
			return err
		}
		src, err := fs.ReadFile(tree, path)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(positions, path, src, parser.SkipObjectResolution)
		files = append(files, file)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestDecisionsReadAFaultsEffectsInsteadOfItsName(t *testing.T) {
	names := readFaultNames(t)
	positions := token.NewFileSet()
	for _, dir := range packagesWithoutFaultNames {
		for _, file := range parseProductFiles(t, positions, dir) {
			harmless := map[ast.Node]bool{}
			for n := range ast.Preorder(file) {
				harmless[nameThatDecidesNothing(n)] = true
				if names.isUsedBy(n) && !harmless[n] {
					t.Errorf("%s names a fault or a family, and would miss a new kind: declare the property in "+
						"plan.Kind, and read that", positions.Position(n.Pos()))
				}
			}
		}
	}
}

func TestLintDetectsEachWayToNameAFault(t *testing.T) {
	names := readFaultNames(t)
	for statement, refused := range map[string]bool{
		`_ = f.Kind == "disk.torn"`:              true,
		`_ = plan.DiskDamage != f.Kind`:          true,
		`_ = family == "disk"`:                   true,
		`_ = "disk" != family`:                   true,
		`switch f.Kind { case "net.loss": }`:     true,
		`switch f.Kind { case plan.HTTPDelay: }`: true,
		`switch family { case "other", "net": }`: true,
		`_ = []string{"other", "power.loss"}`:    true,
		`_ = []string{"cpu", "memory"}`:          true,
		`_ = map[string]int{"gc.pause": 1}`:      true,
		`_ = map[string]int{"gc": 1}`:            true,
		`strings.HasPrefix(f.Kind, "net.")`:      true,
		`strings.HasPrefix(f.Kind, "net")`:       true,
		`const kind = "disk.error"`:              true,
		`matches(f.Kind, "memory.oom")`:          true,

		`f.Effects().Any(plan.EndsProcess)`: false,
		`_ = a.Kind == plan.NodeRestart`:    false,
		`_ = f.Kind == other.Kind`:          false,
		`print("use net.reset instead")`:    false,
		`_ = []string{"cpu", "off_cpu"}`:    false,
		`_ = url.URL{Scheme: "http"}`:       false,
	} {
		code, err := parser.ParseExpr("func() {" + statement + "}")
		if err != nil {
			t.Fatal(err)
		}
		if got := containsNode(code, names.isUsedBy); got != refused {
			t.Errorf("%s: refused = %v, want %v", statement, got, refused)
		}
	}
}
