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
	path       string
	concurrent bool     // the package uses goroutines or locks, so the race detector is useful
	tests      []string // the names of its tests, examples and fuzz targets
}

// testsWithPrefix returns the tests whose names have one of [needs.Prefixes], or none of them if prefix is "".
func (p testedPackage) testsWithPrefix(prefix string) []string {
	return slices.DeleteFunc(slices.Clone(p.tests), func(name string) bool { return needs.PrefixOf(name) != prefix })
}

// testFuncPattern matches the declaration of a function that `go test` runs, and captures its name.
var testFuncPattern = regexp.MustCompile(`(?m)^func ((?:Test|Example|Fuzz)\w*)\(`)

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
			path:       p.ImportPath,
			concurrent: concurrencyPattern.Match(source),
			tests:      testNames(tests),
		})
	}
	return tested, nil
}

func testNames(source []byte) (names []string) {
	for _, match := range testFuncPattern.FindAllSubmatch(source, -1) {
		if name := string(match[1]); name != "TestMain" {
			names = append(names, name)
		}
	}
	return names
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
