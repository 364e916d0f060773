package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
)

// presentationDirs hold the code that shows results. It may not cut or search a sentence even for another field's text,
// which [TestNoCodeParsesBrownoutsOwnMessages] allows elsewhere.
var presentationDirs = []string{"internal/report", "internal/campaign", "cmd/brownout"}

// allowedSentenceSearches lists the exceptions, as FILE:FUNCTION.
var allowedSentenceSearches = []string{
	// These only avoid printing the same text twice.
	"internal/report/text/reason.go:repeatsVerdict",
	"internal/report/text/timeline.go:describeVerifiedFault",
	"internal/report/html/events.go:newEventRow",

	// These drop a leading node name or key that the heading already has.
	"internal/report/text/diagnosis.go:printEvidence",
	"internal/report/text/diagram.go:NewDiagram",

	// These read the logs and the errors of the store under test.
	"internal/report/html/logs_read.go:keepIfSevere",
	"internal/campaign/hunt/coverage.go:Add",
	"internal/campaign/hunt/coverage.go:readStateLogLines",

	"internal/campaign/compare/summary.go:restoreSummaries", // reads comparisons of older versions
	"internal/campaign/sweep/results.go:CountExclusions",    // groups reasons, which can be any error
}

var (
	// sentenceName matches the names of the fields and variables that hold a sentence.
	sentenceName = regexp.MustCompile(`^(Why|Brief|Caveat|Text|Evidence|Excluded|Problem|Warnings|why|reason|note)$`)
	// sentenceFunction matches the names of the functions that return one.
	sentenceFunction = regexp.MustCompile(`^(?i:describe|summarize|brief)|.Reason$|^(Finding|Explanation)$`)
)

// searchesSentence reports whether a function passes a sentence, or a variable that it has set from one, to a search
// function of package strings. Splitting at line breaks is allowed.
func searchesSentence(fn *ast.FuncDecl) bool {
	copies := map[string]bool{}
	hasSentence := func(e ast.Expr) bool {
		return containsNode(e, func(n ast.Node) bool {
			id, ok := n.(*ast.Ident)
			return ok && (copies[id.Name] || sentenceName.MatchString(id.Name) || sentenceFunction.MatchString(id.Name))
		})
	}
	assign := func(to, from ast.Expr) {
		if id, ok := to.(*ast.Ident); ok && hasSentence(from) {
			copies[id.Name] = true
		}
	}

	return containsNode(fn, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				assign(n.Lhs[i], value)
			}
		case *ast.RangeStmt:
			assign(n.Value, n.X)
		case *ast.CallExpr:
			return isSearchWithinLine(n) && hasSentence(n.Args[0])
		}
		return false
	})
}

func isSearchWithinLine(call *ast.CallExpr) bool {
	fun, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !slices.Contains(searchFunctions, fun.Sel.Name) {
		return false
	}
	if pkg, ok := fun.X.(*ast.Ident); !ok || pkg.Name != "strings" {
		return false
	}

	pattern, isLiteral := call.Args[1].(*ast.BasicLit)
	return !isLiteral || pattern.Value != `"\n"`
}

// findSentenceSearches returns FILE:FUNCTION for each function of a file that searches a sentence.
func findSentenceSearches(t *testing.T, name, src string) (sites []string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), name, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	for _, decl := range f.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && searchesSentence(fn) {
			sites = append(sites, name+":"+fn.Name.Name)
		}
	}
	return sites
}

func TestReportsTakeTheirPartsFromFields(t *testing.T) {
	tree := treetest.DirFS("../../..")
	var found []string
	for _, dir := range presentationDirs {
		err := fs.WalkDir(tree, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			src, err := fs.ReadFile(tree, path)
			if err == nil {
				found = append(found, findSentenceSearches(t, path, string(src))...)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	for _, site := range found {
		if !slices.Contains(allowedSentenceSearches, site) {
			t.Errorf("%s cuts or searches a sentence: add a field for the part, and fill it for stored results", site)
		}
	}
	for _, site := range allowedSentenceSearches {
		if !slices.Contains(found, site) {
			t.Errorf("%s no longer needs its exception", site)
		}
	}
}

func TestLintDetectsCodeThatCutsASentence(t *testing.T) {
	for body, refused := range map[string]bool{
		`strings.Cut(r.Why, v.Text)`:                           true,
		`s := e.Finding(); strings.TrimSuffix(s, f.Why)`:       true,
		`for _, w := range r.Warnings { strings.Cut(w, ":") }`: true,
		`strings.SplitN(describeFix(f), ": ", 2)`:              true,
		`strings.Cut(r.Why, "\n")`:                             false,
		`s := f.Kind; strings.Cut(s, ".")`:                     false,
	} {
		if sites := findSentenceSearches(t, "a.go", "package a\nfunc f() {"+body+"}"); (sites != nil) != refused {
			t.Errorf("%s: found %q, want refused = %v", body, sites, refused)
		}
	}
}
