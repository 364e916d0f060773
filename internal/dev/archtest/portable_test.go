package archtest

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// checkedPackages are the packages that have been type-checked, by import path.
type checkedPackages map[string]*types.Package

func (c checkedPackages) Import(path string) (*types.Package, error) {
	for _, name := range []string{path, "vendor/" + path} {
		if p := c[name]; p != nil {
			return p, nil
		}
	}
	return nil, os.ErrNotExist
}

// TestTheModuleBuildsForMacOS keeps the judging half portable. It checks types, which takes seconds; compiling all
// dependencies for another system takes minutes.
func TestTheModuleBuildsForMacOS(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Dir,GoFiles", module+"/...")
	list.Env = append(os.Environ(), "GOOS=darwin", "CGO_ENABLED=0")
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	checked := checkedPackages{"unsafe": types.Unsafe}
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); { // dependencies come first
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
		}
		if err := dec.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if checked[p.ImportPath] != nil {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		config := types.Config{Importer: checked, IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, module+"/")}
		checked[p.ImportPath], err = config.Check(p.ImportPath, fset, files, nil)
		if err != nil {
			t.Fatalf("with GOOS=darwin: %v", err)
		}
	}
	if checked[module+"/cmd/brownout"] == nil {
		t.Error("with GOOS=darwin: cmd/brownout has no files")
	}
}
