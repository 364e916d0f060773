package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// needsPackage is linked into every test binary that uses the kernel, a store or a browser.
const needsPackage = "brownout/internal/dev/needs"

// concurrency matches Go source that starts goroutines or synchronizes them.
var concurrency = regexp.MustCompile(`(?m)^\s*go \w|"sync(/atomic)?"|"golang.org/x/sync/`)

// A testedPackage is a package that has tests.
type testedPackage struct {
	path       string
	usesHost   bool // its tests may measure time, so they run alone
	concurrent bool // the race detector can find something in it
}

// schedule returns the arguments of each call of go test, in order. Packages that only compute share the CPUs.
// Packages that use the host run one at a time. The race detector runs short tests of concurrent packages only.
func schedule(packages []testedPackage, race bool) (calls [][]string) {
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
	add(func(p testedPackage) bool { return !p.usesHost })
	add(func(p testedPackage) bool { return p.usesHost }, "-p", "1")
	return calls
}

// listTested returns the packages that match the patterns and have tests.
func listTested(patterns []string) ([]testedPackage, error) {
	out, err := goCommand(append([]string{"list", "-test", "-json=ImportPath,Dir,GoFiles,Deps"}, patterns...)).Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var tested []testedPackage
	concurrent := map[string]bool{}
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct {
			ImportPath, Dir string
			GoFiles, Deps   []string
		}
		if err := dec.Decode(&p); err == io.EOF {
			break
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if path, ok := strings.CutSuffix(p.ImportPath, ".test"); ok {
			// A dependency that was recompiled for the test is listed as "path [pkg.test]".
			usesHost := slices.ContainsFunc(p.Deps, func(d string) bool { return strings.Fields(d)[0] == needsPackage })
			tested = append(tested, testedPackage{path: path, usesHost: usesHost})
			continue
		}
		for _, name := range p.GoFiles {
			src, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				return nil, err
			}
			concurrent[p.ImportPath] = concurrent[p.ImportPath] || concurrency.Match(src)
		}
	}
	for i, p := range tested {
		tested[i].concurrent = concurrent[p.path]
	}
	return tested, nil
}
