package exampletest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
	"brownout/scenarios"
)

// prepareExample copies an example's directory, and performs the steps that the manual asks of the user before the run.
// It returns the scenario to pass to brownout.
func prepareExample(t *testing.T, e example, b installation) string {
	if e.isBuiltin() {
		return e.file
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, treetest.DirFS(filepath.Join(repoRoot, "docs", filepath.Dir(e.file)))); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, filepath.Base(e.file))
	switch filepath.Dir(e.file) {
	case "examples/compose":
		buildEtcdImage(t, b, dir)
	case "examples/shop":
		buildImage(t, dir, filepath.Join(b.dir, "python3"))
	case "examples/mystore":
		buildExampleStore(t, dir, "store", "store.go")
	case "examples/go-raft":
		for _, name := range []string{"go.mod", "go.sum"} {
			writeFile(t, filepath.Join(dir, name), readFile(t, filepath.Join(dir, name+".txt")))
		}
		buildExampleStore(t, dir, "raftkv", ".")
	case "examples/raft-bugs": // this store uses the repository's go.mod
		buildExampleStore(t, repoRoot, filepath.Join(dir, "raftd"), "docs/examples/raft-bugs/raftd.go")
	case "sweep":
		return shrinkSweep(t, file)
	}
	return file
}

func buildExampleStore(t *testing.T, dir, binary, source string) {
	cmd := exec.CommandContext(t.Context(), "go", "build", "-o", binary, source)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the store: %v\n%s", err, out)
	}
}

// buildEtcdImage runs the compose example's script, which packs the installed etcd into images.tar.
func buildEtcdImage(t *testing.T, b installation, dir string) {
	binary := filepath.Join(b.dir, "etcd")
	if b.source == builtFromSource {
		binary += "-" + b.version
	}
	buildImage(t, dir, binary)
}

// buildImage runs an example's script that packs an installed program into images.tar.
func buildImage(t *testing.T, dir, binary string) {
	cmd := exec.CommandContext(t.Context(), "sh", "build-image.sh", binary)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the image: %v\n%s", err, out)
	}
}

// shrinkSweep writes a smaller version of the parameter sweep in file, and returns its path. That version runs only the
// middle value of each parameter, once.
func shrinkSweep(t *testing.T, file string) string {
	sweep, err := scenarios.LoadSweep(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	fmt.Fprintf(&text, "extends: ./%s\nrepeats: 1\nsearch: false\nvary:\n", filepath.Base(file))
	for _, factor := range sweep.Factors {
		middle := len(factor.Levels) / 2
		levels := factor.Levels[middle : middle+1]
		// a sweep that ramps up the load or looks for its limit needs two rates
		if factor.Path == "workload.load.rate" {
			levels = factor.Levels[:2]
		}
		list, _ := json.Marshal(levels) // strings always encode
		fmt.Fprintf(&text, "  %s: %s\n", factor.Path, list)
	}
	small := filepath.Join(filepath.Dir(file), "small.yaml")
	writeFile(t, small, []byte(text.String()))
	return small
}

func readFile(t *testing.T, name string) []byte {
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func writeFile(t *testing.T, name string, content []byte) {
	if err := os.WriteFile(name, content, 0o644); err != nil {
		t.Fatal(err)
	}
}
