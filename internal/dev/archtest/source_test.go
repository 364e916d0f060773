package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
)

// seededRandNames are the names in math/rand and math/rand/v2 that do not use the global random source.
var seededRandNames = []string{"New", "NewPCG", "NewChaCha8", "NewZipf", "NewSource", "Rand", "Source", "PCG", "ChaCha8", "Zipf"}

// sleepingPackage is the only package that may call time.Sleep, because it is a test store that is slow on purpose.
const sleepingPackage = "internal/dev/brokenstore"

// isKernelFile reports whether name has the suffix required of a file that uses kernel interfaces.
func isKernelFile(name string) bool {
	return strings.HasSuffix(name, "_linux.go") || strings.HasSuffix(name, "_unix.go")
}

// kernelImports are the prefixes of the imports that use kernel interfaces.
var kernelImports = []string{"golang.org/x/sys/unix", "github.com/vishvananda/", "github.com/cilium/ebpf", "github.com/containerd/cgroups", "github.com/hanwen/go-fuse"}

// checkSource returns the violations of the source rules in one file.
func checkSource(name string, src []byte) []string {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, src, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	var violations []string
	report := func(at token.Pos, format string, a ...any) {
		violations = append(violations, fmt.Sprintf("%s: %s", fset.Position(at), fmt.Sprintf(format, a...)))
	}
	imports := map[string]string{} // maps each package name in this file to its import path
	for _, imp := range f.Imports {
		path, _ := strconv.Unquote(imp.Path.Value)
		as := strings.TrimSuffix(path, "/v2")
		as = as[strings.LastIndex(as, "/")+1:]
		if imp.Name != nil {
			as = imp.Name.Name
		}
		imports[as] = path
		dir := filepath.ToSlash(filepath.Dir(name))
		if path == "testing" && !strings.HasSuffix(dir, "test") && !strings.HasSuffix(dir, "internal/dev/needs") {
			report(imp.Pos(), "imports testing: product code must not carry flags and hooks of tests")
		}
		if slices.ContainsFunc(kernelImports, func(k string) bool { return strings.HasPrefix(path, k) }) &&
			!isKernelFile(name) {
			report(imp.Pos(), "imports %s: files that touch the kernel end in _linux.go (or _unix.go)", path)
		}
		if path == "github.com/anishathalye/porcupine" && !strings.HasPrefix(filepath.Base(name), "porcupine") {
			report(imp.Pos(), "imports porcupine outside porcupine*.go")
		}
	}
	// importsRun is false in package run itself, which may therefore treat an event's data as a map.
	importsRun := slices.Contains(slices.Collect(maps.Values(imports)), module+"/internal/run")
	ast.Inspect(f, func(n ast.Node) bool {
		if node := findUntypedEventData(n); node != nil && importsRun {
			report(node.Pos(), "data of an event by the names of their fields: a renamed one would be 0; use the struct, run.Pack and run.Unpack")
		}
		switch n := n.(type) {
		case *ast.SelectorExpr:
			x, ok := n.X.(*ast.Ident)
			if !ok {
				return true
			}
			switch path := imports[x.Name]; {
			case path == "time" && n.Sel.Name == "Sleep" && filepath.Dir(name) != sleepingPackage:
				report(n.Pos(), "time.Sleep: wait for the event, or poll with a ticker and a context")
			case (path == "math/rand" || path == "math/rand/v2") && !slices.Contains(seededRandNames, n.Sel.Name):
				report(n.Pos(), "rand.%s draws from a global source: take a stream of internal/seed", n.Sel.Name)
			}
		case *ast.IfStmt:
			if hasHiddenSideEffect(n) {
				report(n.Pos(), "an if header only declares, or assigns the error that it tests: put this on its own line")
			}
		case *ast.BasicLit:
			if n.Kind == token.STRING &&
				(strings.HasPrefix(n.Value, `"failed to `) || strings.HasPrefix(n.Value, "`failed to ")) {
				report(n.Pos(), "%.30s...: errors are a path of verbs, that it failed is known", n.Value)
			}
		}
		return true
	})
	for _, group := range f.Comments {
		for _, c := range group.List {
			for _, w := range []string{"TODO", "FIXME", "XXX"} {
				if strings.HasPrefix(strings.TrimLeft(c.Text, "/* \t"), w) {
					report(c.Pos(), "%s: do it, or open an issue", w)
				}
			}
		}
	}
	return violations
}

// nonEventVars are the names of variables that have a Data field but are not events.
var nonEventVars = []string{"op", "req", "rep", "row", "frame"}

// findUntypedEventData returns the part of n that treats an event's data as a map: e.Data["x"], e.Data passed to a
// function, or Data: map[string]any{}. It returns nil if there is none.
func findUntypedEventData(n ast.Node) ast.Node {
	data := func(x ast.Expr) bool {
		s, ok := x.(*ast.SelectorExpr)
		if !ok || s.Sel.Name != "Data" {
			return false
		}
		owner, named := s.X.(*ast.Ident)
		return !named || !slices.Contains(nonEventVars, owner.Name)
	}
	switch n := n.(type) {
	case *ast.IndexExpr:
		if _, number := n.Index.(*ast.BasicLit); data(n.X) &&
			(!number || n.Index.(*ast.BasicLit).Kind == token.STRING) {
			return n
		}
	case *ast.CallExpr:
		if i := slices.IndexFunc(n.Args, data); i >= 0 {
			return n.Args[i]
		}
	case *ast.RangeStmt:
		if data(n.X) {
			return n.X
		}
	case *ast.KeyValueExpr:
		key, ok := n.Key.(*ast.Ident)
		lit, isLiteral := n.Value.(*ast.CompositeLit)
		if !ok || !isLiteral || key.Name != "Data" {
			return nil
		}
		if _, isMap := lit.Type.(*ast.MapType); isMap {
			return n
		}
	}
	return nil
}

func TestAllGoFilesPassTheLintRules(t *testing.T) {
	tree := treetest.DirFS("../../..")
	files := 0
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if n := d.Name(); n == "testdata" || n == "vendor" {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		src, err := fs.ReadFile(tree, path)
		if err != nil {
			return err
		}
		files++
		rules := checkSource
		if strings.HasSuffix(path, "_test.go") {
			rules = findSkipsOnAnyError
		}
		for _, w := range rules(path, src) {
			t.Error(w)
		}
		return nil
	})
	if err != nil || files < 20 {
		t.Fatalf("walked %d files, %v", files, err)
	}
}

func TestLintDetectsEachForbiddenConstruct(t *testing.T) {
	for _, tt := range []struct{ name, file, src, want string }{
		{"use of the global random source", "a.go", "package a\nimport \"math/rand/v2\"\nvar x = rand.IntN(3)", "draws from a global source"},
		{"use of the global random source through an import alias", "a.go", "package a\nimport r \"math/rand\"\nvar x = r.Float64()", "draws from a global source"},
		{"a seeded random source", "a.go", "package a\nimport \"math/rand/v2\"\nvar x = rand.New(rand.NewPCG(1, 2)).IntN(3)", ""},
		{"a sleep", "a.go", "package a\nimport \"time\"\nfunc f() { time.Sleep(1) }", "time.Sleep"},
		{"a Sleep that is not from package time", "a.go", "package a\nvar time struct{ Sleep func() }\nfunc f() { time.Sleep() }", ""},
		{"testing in product code", "a.go", "package a\nimport \"testing\"\nvar t testing.TB", "imports testing"},
		{"testing in a conformance suite", "faults/internal/faultstest/a.go", "package a\nimport \"testing\"\nvar t testing.TB", ""},
		{"kernel import in a portable file", "a.go", "package a\nimport \"golang.org/x/sys/unix\"\nvar x = unix.EINVAL", "end in _linux.go"},
		{"kernel import in a Linux file", "a_linux.go", "package a\nimport \"golang.org/x/sys/unix\"\nvar x = unix.EINVAL", ""},
		{"an error message that starts with failed to", "a.go", "package a\nvar x = \"failed to open\"", "path of verbs"},
		{"a comment that marks unfinished work", "a.go", "package a\n// TODO: this", "open an issue"},
		{"event data indexed by a field name", "a.go", "package a\nimport \"brownout/internal/run\"\nfunc f(e run.Event) any { return e.Data[\"term\"] }", "use the struct"},
		{"event data passed to a function as a map", "a.go", "package a\nimport \"brownout/internal/run\"\nfunc f(e run.Event) any { return number(e.Data, \"term\") }", "use the struct"},
		{"event data built as a map literal", "a.go", "package a\nimport \"brownout/internal/run\"\nvar e = run.Event{Data: map[string]any{\"term\": 1}}", "use the struct"},
		{"event data built from its struct", "a.go", "package a\nimport \"brownout/internal/run\"\nvar e = run.Event{Data: run.Pack(run.LeaderData{Term: 1})}", ""},
		{"a Data field that does not belong to an event", "a.go", "package a\nfunc f(p packet) byte { return p.Data[n] }", ""},
		{"porcupine imported outside its own file", "checker/check.go", "package a\nimport \"github.com/anishathalye/porcupine\"\nvar x = porcupine.Ok", "outside porcupine*.go"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := strings.Join(checkSource(tt.file, []byte(tt.src)), "\n")
			if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
				t.Errorf("check = %q, want %q", got, tt.want)
			}
		})
	}
}
