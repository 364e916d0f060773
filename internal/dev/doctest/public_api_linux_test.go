package doctest

import (
	"bytes"
	"cmp"
	"go/doc"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

var publicPackages = []string{
	"checker", "checker/lease", "checker/txn", "cluster", "faults", "kvserver", "scenarios", "scenarios/scenariotest",
}

// programsOfOtherModule holds the source of each program, by the name of its directory.
type programsOfOtherModule map[string]string

// addExamples adds the examples of the public packages, in the form in which Go's documentation shows them.
func (p programsOfOtherModule) addExamples(t *testing.T, root string) (wantOutput map[string]string) {
	wantOutput = map[string]string{}
	for _, pkg := range publicPackages {
		files, _ := filepath.Glob(filepath.Join(root, pkg, "*example*_test.go")) // the pattern is valid
		for _, file := range files {
			positions := token.NewFileSet()
			parsed, err := parser.ParseFile(positions, file, nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}

			for _, example := range doc.Examples(parsed) {
				var source bytes.Buffer
				if example.Play == nil || format.Node(&source, positions, example.Play) != nil {
					t.Fatalf("%s: Example%s is no whole program", file, example.Name)
				}
				name := filepath.Base(pkg) + example.Name
				p[name] = source.String()
				wantOutput[name] = regexp.QuoteMeta(example.Output)
			}
		}
	}
	return wantOutput
}

// build returns the directory that holds the executables.
func (p programsOfOtherModule) build(t *testing.T, root string) string {
	dir := t.TempDir()
	files := map[string]string{"go.mod": "module other\n\ngo 1.27.0\n", "go.work": "go 1.27.0\nuse .\nuse " + root}
	for name, source := range p {
		files[name+"/main.go"] = source
	}
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}

	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", "bin/", "./...")
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return filepath.Join(dir, "bin")
}

func TestLivePublicPackagesWorkFromAnotherModule(t *testing.T) {
	needs.Host(t, needs.Root)
	root, err := filepath.Abs(docsDir + "..")
	if err != nil {
		t.Fatal(err)
	}

	programs := programsOfOtherModule{}
	want := programs.addExamples(t, root)
	delete(want, "kvserver") // It runs until Ctrl-C.
	want["cluster"] = "n3 is running: true"
	want["faults"] = "process.kill is injected by"
	want["faultsNewNemesis"] = `(?ms)(fault.measured yes .*^[\d.]+s \S+ fault.verified +yes .*){3}`
	want["scenariosRun"] = `[1-9]\d+ operations .* linearizable: ok`

	programs["noHelpers"] = strings.Replace(programs["cluster"], "cluster.RunHelper(os.Args)", "0, false", 1)
	want["noHelpers"] = "call cluster.RunHelper at the start of main"
	programs["noEmit"] = strings.Replace(programs["faultsNewNemesis"], "Emit: printEvent})", "}); _ = printEvent", 1)
	want["noEmit"] = "^$"
	programs["logger"] = `package main; import ("log"; _ "brownout/scenarios"); func main() { log.Print("hello") }`
	want["logger"] = `^[\d/]+ [\d:]+ hello\n$`

	bin := programs.build(t, root)
	for name, pattern := range want {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := exec.CommandContext(t.Context(), filepath.Join(bin, name))
			program.Dir = t.TempDir()
			program.Env = append(os.Environ(), "TMPDIR="+program.Dir)
			out, err := program.CombinedOutput()

			mustFail := name == "noHelpers"
			if (err != nil) != mustFail || !regexp.MustCompile(pattern).Match(out) {
				t.Errorf("%v; want %s in:\n%s", err, pattern, out)
			}
		})
	}
}
