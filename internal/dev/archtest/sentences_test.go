package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
)

// allowedMessageParsers lists the code that may search the text of a message, because the message comes from another
// program or an older brownout. An entry is a path prefix, or FILE:FUNCTION.
var allowedMessageParsers = []string{
	"internal/run/upgrade",                  // messages in stored runs
	"internal/target/",                      // errors of the stores under test
	"internal/run/nodelog/",                 // logs of the stores under test
	"internal/sys/nospace/",                 // errors of the kernel
	"cmd/brownout/internal/usage/usage.go",  // errors of cobra
	"cmd/brownout/internal/console/exit.go", // errors of the kernel

	"internal/analysis/historyformat/etcd_report.go", // errors of encoding/json
	"kvserver/maintenance.go:takeSnapshot",           // an error of hashicorp/raft
	"kvserver/config.go",                             // errors of encoding/json
}

// searchFunctions are the functions of package strings whose second argument is a pattern.
var searchFunctions = []string{
	"Contains", "HasPrefix", "HasSuffix", "Cut", "CutPrefix", "CutSuffix", "Replace", "ReplaceAll", "Index",
	"LastIndex",
	"TrimPrefix", "TrimSuffix", "Split", "SplitN", "SplitSeq",
}

// isMessage reports whether an expression contains a human-readable message: a reason, a hint, or the text of an event
// or of an error.
func isMessage(e ast.Expr, hasEvents bool) bool {
	return containsNode(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			method, ok := n.Fun.(*ast.SelectorExpr)
			return ok && method.Sel.Name == "Error" && len(n.Args) == 0
		case *ast.SelectorExpr:
			owner, _ := n.X.(*ast.Ident)
			ofEvent := hasEvents && n.Sel.Name == "Text" && owner != nil && owner.Name == "e"
			return ofEvent || slices.Contains([]string{"Why", "why", "Msg", "msg", "Hint", "hint"}, n.Sel.Name)
		}
		return false
	})
}

// dependsOnWording reports whether a search pattern depends on how a message is worded. That is not the case for a line
// break, or for a pattern built from another field, even with punctuation around it.
func dependsOnWording(pattern ast.Expr) bool {
	hasWords := containsNode(pattern, func(n ast.Node) bool {
		literal, ok := n.(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			return false
		}
		text, _ := strconv.Unquote(literal.Value)
		return strings.ToLower(text) != strings.ToUpper(text)
	})
	literal, onlyLiteral := pattern.(*ast.BasicLit)
	return hasWords || (onlyLiteral && literal.Value != `"\n"`)
}

// parsesMessage reports whether a call searches a message for its wording.
func parsesMessage(call *ast.CallExpr, hasEvents bool) bool {
	fun, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 || !isMessage(call.Args[0], hasEvents) {
		return false
	}
	if pkg, ok := fun.X.(*ast.Ident); ok && pkg.Name == "strings" {
		return slices.Contains(searchFunctions, fun.Sel.Name) && dependsOnWording(call.Args[1])
	}
	name := fun.Sel.Name // otherwise, look for the methods of regexp.Regexp
	return name == "MatchString" || strings.HasPrefix(name, "FindString") || strings.HasPrefix(name, "FindAllString") ||
		strings.HasPrefix(name, "ReplaceAllString")
}

// findMessageParsers returns FILE:FUNCTION for each function of a file that parses a message.
func findMessageParsers(name string, src []byte) (sites []string, err error) {
	f, err := parser.ParseFile(token.NewFileSet(), name, src, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	hasEvents := strings.Contains(string(src), "run.Event") || strings.Contains(string(src), "rec.events")
	for _, decl := range f.Decls {
		parses := containsNode(decl, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			return ok && parsesMessage(call, hasEvents)
		})
		if fn, ok := decl.(*ast.FuncDecl); ok && parses {
			sites = append(sites, name+":"+fn.Name.Name)
		} else if parses {
			sites = append(sites, name+":")
		}
	}
	return sites, nil
}

func TestNoCodeParsesBrownoutsOwnMessages(t *testing.T) {
	tree := treetest.DirFS("../../..")
	var found []string
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && d.Name() == "testdata":
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "test/"):
			return nil
		}
		src, err := fs.ReadFile(tree, path)
		if err != nil {
			return err
		}
		sites, err := findMessageParsers(path, src)
		found = append(found, sites...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, site := range found {
		covers := func(prefix string) bool { return strings.HasPrefix(site, prefix) }
		if !slices.ContainsFunc(allowedMessageParsers, covers) {
			t.Errorf("%s searches a message for its wording: add a field or a code, and read that", site)
		}
	}
}

func TestLintDetectsCodeThatSearchesMessageText(t *testing.T) {
	for call, refused := range map[string]bool{
		`strings.Contains(r.Why, "more clients")`:             true,
		`strings.Contains(strings.ToLower(r.Why), "clients")`: true,
		`strings.Cut(err.Error(), ": ")`:                      true,
		`strings.HasPrefix(e.Text, "cluster ")`:               true,
		`pattern.FindStringSubmatch(e.Hint)`:                  true,
		`strings.Contains(r.Why, f.Why)`:                      false,
		`strings.TrimSuffix(e.Why, ": "+f.Why)`:               false,
		`strings.Cut(err.Error(), "\n")`:                      false,
		`strings.HasPrefix(f.Kind, "net.")`:                   false,
	} {
		sites, err := findMessageParsers("a.go", fmt.Appendf(nil, "package a\nfunc f(e run.Event) { %s }", call))
		if err != nil || (len(sites) > 0) != refused {
			t.Errorf("%s: found %q, %v; want refused = %v", call, sites, err, refused)
		}
	}
}
