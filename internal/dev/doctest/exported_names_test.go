package doctest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestGeneratedListOfExportedNames makes a new exported name of a public package show in a diff.
func TestGeneratedListOfExportedNames(t *testing.T) {
	const format = `{{if ne .Name "main"}}{{.ImportPath}}{{range .GoFiles}} {{.}}{{end}}{{end}}`
	cmd := exec.CommandContext(t.Context(), "go", "list", "-find", "-f", format, "brownout/...")
	cmd.Env = append(cmd.Environ(), "GOOS=linux", "GOARCH=amd64")
	listed, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}

	var list strings.Builder
	for line := range strings.Lines(string(listed)) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.Contains(words[0]+"/", "/internal/") {
			continue
		}

		dir := strings.TrimPrefix(words[0], "brownout/")
		for _, name := range exportedNames(t, repoRoot+dir, words[1:]) {
			fmt.Fprintf(&list, "%s.%s\n", dir, name)
		}
	}
	CheckGenerated(t, "testdata/exported_names.txt", "names", list.String())
}

// exportedNames returns the sorted top-level names that the files of one package export.
func exportedNames(t *testing.T, dir string, files []string) []string {
	names := map[string]bool{}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), dir+"/"+file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.FileExports(parsed)
		ast.Inspect(parsed, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.File, *ast.GenDecl:
				return true
			case *ast.FuncDecl:
				if n.Recv == nil {
					names[n.Name.Name] = true
				}
			case *ast.TypeSpec:
				names[n.Name.Name] = true
			case *ast.ValueSpec:
				for _, name := range n.Names {
					names[name.Name] = true
				}
			}
			return false
		})
	}
	return slices.Sorted(maps.Keys(names))
}
