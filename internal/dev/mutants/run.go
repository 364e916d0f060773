package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/dev/needs"
)

// These limits stop a mutant that loops or allocates for ever. If a test exceeds them, the mutant counts as detected
// (killed).
const (
	minTimeout    = 5 * time.Second
	timeoutFactor = 5       // a test's timeout, as a multiple of its duration without a mutant
	maxMemoryKiB  = 8 << 20 // limit on a test's address space
)

// A testCase is one top-level test in a test binary.
type testCase struct {
	binary, dir, name string
	duration          time.Duration // duration of the test without a mutant
	reachedMutants    map[int]bool  // ids of the mutants that would change a value or skip a statement during the test
}

// A survivor is a mutant that no test noticed.
type survivor struct {
	mutant
	reached bool // whether the mutant changes a value or skips a statement in some test
}

func (s survivor) String() string {
	if !s.reached {
		return s.mutant.String() + "  (no test has an input for it)"
	}
	return s.mutant.String()
}

// findSurvivors returns the mutants that no test detects. A mutant's id is its index plus one.
func findSurvivors(mutants []mutant) (survivors []survivor, err error) {
	scratch, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	tests, err := buildTests(mutants, scratch)
	if err != nil {
		return nil, err
	}
	log.Printf("running %d tests without a mutant", len(tests))
	err = inParallel(len(tests), func(i int) error {
		return tests[i].recordReachedMutants(filepath.Join(scratch, fmt.Sprint("reached-", i)))
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(tests, func(a, b testCase) int { return cmp.Compare(a.duration, b.duration) })
	log.Printf("testing %d mutants", len(mutants))
	reached := make([]bool, len(mutants))
	killed := make([]bool, len(mutants))
	_ = inParallel(len(mutants), func(i int) error { // no call fails
		for _, t := range tests {
			if t.reachedMutants[i+1] && !killed[i] {
				reached[i] = true
				killed[i] = t.kills(i + 1)
			}
		}
		return nil
	})
	for i, m := range mutants {
		if !killed[i] {
			survivors = append(survivors, survivor{m, reached[i]})
		}
	}
	return survivors, nil
}

func inParallel(n int, do func(i int) error) error {
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i := range n {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}

// buildTests compiles the tests with all mutants into the directory scratch, and lists the tests.
func buildTests(mutants []mutant, scratch string) (tests []testCase, err error) {
	overlay, err := writeOverlay(mutants, scratch)
	if err != nil {
		return nil, err
	}
	dirs, err := dirsThatTest(mutants)
	if err != nil {
		return nil, err
	}
	log.Printf("compiling %d mutants", len(mutants))
	args := append([]string{"test", "-c", "-vet=off", "-overlay", overlay, "-o", scratch + "/"}, dirs...)
	if _, err := goTool(args...); err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		binary := filepath.Join(scratch, filepath.Base(dir)+".test")
		names, err := exec.Command(binary, "-test.list", "^(Test|Example|Fuzz)").Output()
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", dir, err)
		}
		for name := range strings.FieldsSeq(string(names)) {
			if needs.PrefixOf(name) == "" {
				tests = append(tests, testCase{binary: binary, dir: dir, name: name})
			}
		}
	}
	return tests, nil
}

// dirsThatTest returns the directories of those [testedPackages] whose test binaries contain one of the mutants.
func dirsThatTest(mutants []mutant) (dirs []string, err error) {
	mutated := map[string]bool{}
	for _, m := range mutants {
		mutated["brownout/"+filepath.Dir(m.file)] = true
	}

	const testBinaries = `{{if eq .Name "main"}}{{.Dir}}{{"\t"}}{{join .Deps " "}}{{end}}`
	list, err := goTool(append([]string{"list", "-test", "-f", testBinaries}, testedPackages...)...)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(list) {
		dir, imports, _ := strings.Cut(line, "\t")
		if slices.ContainsFunc(strings.Fields(imports), func(path string) bool { return mutated[path] }) {
			dirs = append(dirs, dir)
		}
	}
	if dirs == nil {
		return nil, fmt.Errorf("no test in %s imports the mutated code", strings.Join(testedPackages, " "))
	}
	return dirs, nil
}

func goTool(args ...string) (string, error) {
	cmd := exec.Command(cmp.Or(os.Getenv("GO"), "go"), args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", args[0], err)
	}
	return string(out), nil
}

// writeOverlay writes the instrumented files, and returns the argument of go build -overlay for them.
func writeOverlay(mutants []mutant, scratch string) (path string, err error) {
	byFile := map[string]map[int]mutant{}
	for i, m := range mutants {
		if byFile[m.file] == nil {
			byFile[m.file] = map[int]mutant{}
		}
		byFile[m.file][i+1] = m
	}
	files := map[string][]byte{switchPackage + "/switch.go": []byte(switchSource)}
	for file, inFile := range byFile {
		source, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		files[file] = instrument(source, inFile)
	}
	replace := map[string]string{}
	for file, content := range files {
		replace[file] = filepath.Join(scratch, fmt.Sprint(len(replace), ".go"))
		if err := os.WriteFile(replace[file], content, 0o600); err != nil {
			return "", err
		}
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": replace}) // strings always encode
	path = filepath.Join(scratch, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o600)
}

// command returns the command that runs the test with one more environment variable.
func (t *testCase) command(ctx context.Context, env string) *exec.Cmd {
	limited := fmt.Sprintf(`ulimit -v %d; exec "$@"`, maxMemoryKiB)
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", limited, "sh", t.binary, "-test.failfast", "-test.run",
		"^"+t.name+"$")
	cmd.Dir = t.dir
	cmd.Env = append(os.Environ(), env)
	return cmd
}

// recordReachedMutants runs the test without a mutant, and records its duration and the mutants that it reaches.
func (t *testCase) recordReachedMutants(file string) error {
	began := time.Now()
	if out, err := t.command(context.Background(), "BROWNOUT_REACHED="+file).CombinedOutput(); err != nil {
		return fmt.Errorf("%s in %s fails without a mutant: %w\n%s", t.name, t.dir, err, out)
	}
	t.duration = time.Since(began)
	ids, _ := os.ReadFile(file) // a test binary without mutants does not write the file
	t.reachedMutants = map[int]bool{}
	for word := range strings.FieldsSeq(string(ids)) {
		id, _ := strconv.Atoi(word)
		t.reachedMutants[id] = true
	}
	return nil
}

// kills reports whether the test fails with a mutant.
func (t *testCase) kills(id int) bool {
	ctx, cancel := context.WithTimeout(context.Background(), max(minTimeout, timeoutFactor*t.duration))
	defer cancel()
	return t.command(ctx, fmt.Sprint("BROWNOUT_MUTANT=", id)).Run() != nil
}
