package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"brownout/internal/dev/needs"
)

// A testedPackage is a package that has tests.
type testedPackage struct {
	path         string
	concurrent   bool // the package uses goroutines or locks, so the race detector is useful
	hasExternal  bool // a test's name has [needs.ExternalPrefix]
	hasExclusive bool // a test's name has [needs.ExclusivePrefix]
}

// concurrencyPattern matches Go source that starts goroutines, or uses mutexes or atomics.
var concurrencyPattern = regexp.MustCompile(`(?m)^\s*go \w|\.Go\(|sync\.(RW)?Mutex|"sync/atomic"`)

// listTestedPackages returns the packages that match the patterns and have tests.
func listTestedPackages(patterns []string) ([]testedPackage, error) {
	list := []string{"list", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles"}
	out, err := goCommand(append(list, patterns...)).Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var tested []testedPackage
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var p struct {
			ImportPath, Dir                    string
			GoFiles, TestGoFiles, XTestGoFiles []string
		}
		if err := dec.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		testFiles := slices.Concat(p.TestGoFiles, p.XTestGoFiles)
		if len(testFiles) == 0 {
			continue
		}
		source, err := readFiles(p.Dir, p.GoFiles)
		if err != nil {
			return nil, err
		}
		tests, err := readFiles(p.Dir, testFiles)
		if err != nil {
			return nil, err
		}
		tested = append(tested, testedPackage{
			path:         p.ImportPath,
			concurrent:   concurrencyPattern.Match(source),
			hasExternal:  bytes.Contains(tests, []byte("\nfunc "+needs.ExternalPrefix)),
			hasExclusive: bytes.Contains(tests, []byte("\nfunc "+needs.ExclusivePrefix)),
		})
	}
	return tested, nil
}

// readFiles returns the contents of some files in a directory, concatenated.
func readFiles(dir string, names []string) ([]byte, error) {
	var all []byte
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		all = append(all, content...)
	}
	return all, nil
}
