// Command mutants is a mutation test of the code that verifies a fault, or decides a verdict or a diagnosis. It makes
// small changes to that code, one at a time, and prints those that no test notices.
//
//	mutants [-sample N] [-seed N] [-since COMMIT] [-min PERCENT] [PATH...]
//
// A PATH is a directory, with its subdirectories, or a file; the default is all such code. Run it in the root of the
// repository. The exit code is 1 if fewer than -min percent of the mutants were killed.
//
// The usual mutation tools compile and run a whole package for each mutant, which takes hours here. This one compiles
// all mutants into one test binary for each package, and runs only the tests in which a mutant changes something.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// verdictCodePaths is the code that decides a verdict or a diagnosis.
var verdictCodePaths = []string{
	"checker",
	"internal/analysis/causes",
	"internal/analysis/diagnose",
	"internal/analysis/expect",
	"internal/analysis/interference",
	"internal/analysis/judge",
	"internal/analysis/metric",
	"internal/analysis/opstats",
	"internal/analysis/readback",
	"internal/analysis/recovery",
	"internal/analysis/traffic",
	"internal/campaign/crashtest/batch.go",
	"internal/campaign/search/outcome.go",
	"internal/plan/effects.go",
	"internal/report/text/checked.go",
	"internal/testbed/replication",
}

// probeCodePattern matches the files that decide whether a probe's samples verify a fault.
const probeCodePattern = "faults/internal/*/*evidence.go"

// testedPackages are the packages whose tests may kill a mutant.
var testedPackages = []string{
	"./checker/...", "./internal/analysis/...", "./internal/campaign/crashtest", "./internal/campaign/hunt",
	"./internal/campaign/search", "./faults/internal/...", "./internal/plan", "./internal/testbed/replication",
	"./internal/report/text",
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("mutants: ")
	sample := flag.Int("sample", 300, "number of mutants to draw; 0 for all")
	seed := flag.Uint64("seed", 1, "seed of the sample")
	since := flag.String("since", "", "mutate only the lines that differ from this commit")
	minKilled := flag.Float64("min", 90, "percentage of the mutants that must be killed")
	flag.Parse()
	paths := flag.Args()
	if len(paths) == 0 {
		probeCode, _ := filepath.Glob(probeCodePattern) // the pattern is valid
		paths = slices.Concat(verdictCodePaths, probeCode)
	}
	all, err := findMutants(paths, *since)
	if err != nil {
		log.Fatal(err)
	}
	if len(all) == 0 {
		fmt.Println("no mutants in these lines")
		return
	}
	chosen := sampleMutants(all, *sample, *seed)
	survivors, err := findSurvivors(chosen)
	if err != nil {
		log.Fatal(err)
	}
	for _, s := range survivors {
		fmt.Println(s)
	}
	killed := len(chosen) - len(survivors)
	percent := 100 * float64(killed) / float64(len(chosen))
	fmt.Printf("%d of %d mutants were killed (%.1f %%), drawn from %d with seed %d\n", killed, len(chosen), percent,
		len(all), *seed)
	if percent < *minKilled {
		os.Exit(1)
	}
}

// findMutants returns the mutants of the product code below paths. If since names a commit, it returns only the mutants
// of lines that have changed since then.
func findMutants(paths []string, since string) (all []mutant, err error) {
	visit := func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() &&
			(d.Name() == "testdata" || d.Name() == "judgetest" || strings.HasSuffix(d.Name(), "checktest")) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		found, err := mutantsOf(path, source)
		all = append(all, found...)
		return err
	}
	for _, path := range paths {
		if err := filepath.WalkDir(path, visit); err != nil {
			return nil, err
		}
	}
	if since == "" {
		return all, nil
	}
	changed, err := changedLines(since)
	return slices.DeleteFunc(all, func(m mutant) bool { return !changed[sourceLine{m.file, m.line}] }), err
}

// sampleMutants returns n random mutants in source order, or all mutants if n is 0.
func sampleMutants(all []mutant, n int, seed uint64) []mutant {
	sample := slices.Clone(all)
	if n > 0 && n < len(sample) {
		random := rand.New(rand.NewPCG(seed, 0))
		random.Shuffle(len(sample), func(i, j int) { sample[i], sample[j] = sample[j], sample[i] })
		sample = sample[:n]
	}
	slices.SortStableFunc(sample, func(a, b mutant) int {
		return cmp.Or(cmp.Compare(a.file, b.file), cmp.Compare(a.line, b.line))
	})
	return sample
}
