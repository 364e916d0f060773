package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// exclusive are the packages whose tests verify faults by their timing, or compare the state of the whole host.
var exclusive = []string{
	"brownout/cluster", "brownout/cmd/brownout", "brownout/faults", "brownout/internal/faultfs",
	"brownout/internal/dev/brokenstore", "brownout/scenarios/scenariotest",
}

// concurrency matches Go source that starts goroutines or locks against them.
var concurrency = regexp.MustCompile(`(?m)^\s*go \w|\.Go\(|sync\.(RW)?Mutex|"sync/atomic"`)

// A testedPackage is a package that has tests.
type testedPackage struct {
	path       string
	concurrent bool // the race detector can find something in it
}

// schedule returns the arguments of each call of go test, in order. Exclusive packages run one at a time, after all
// others. The race detector runs only concurrent packages.
func schedule(packages []testedPackage, race bool) (calls [][]string) {
	// Top-level packages have the longest tests, so they start first.
	packages = slices.SortedStableFunc(slices.Values(packages), func(a, b testedPackage) int {
		return strings.Count(a.path, "/") - strings.Count(b.path, "/")
	})
	add := func(want func(testedPackage) bool, flags ...string) {
		args := slices.Clone(flags)
		for _, p := range packages {
			if want(p) {
				args = append(args, p.path)
			}
		}
		if len(args) > len(flags) {
			calls = append(calls, args)
		}
	}
	if race {
		add(func(p testedPackage) bool { return p.concurrent })
		return calls
	}
	add(func(p testedPackage) bool { return !slices.Contains(exclusive, p.path) }, "-p", "3") // many tests only wait
	add(func(p testedPackage) bool { return slices.Contains(exclusive, p.path) }, "-p", "1")
	return calls
}

// listTested returns the packages that match the patterns and have tests.
func listTested(patterns []string) (tested []testedPackage, err error) {
	list := []string{"list", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles"}
	out, err := goCommand(append(list, patterns...)).Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var p struct {
			ImportPath, Dir                    string
			GoFiles, TestGoFiles, XTestGoFiles []string
		}
		if err := dec.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		t := testedPackage{path: p.ImportPath}
		for _, name := range p.GoFiles {
			src, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				return nil, err
			}
			t.concurrent = t.concurrent || concurrency.Match(src)
		}
		if len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 {
			tested = append(tested, t)
		}
	}
	return tested, nil
}
