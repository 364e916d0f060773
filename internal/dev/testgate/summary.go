package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/dev/needs"
)

type event struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64
}

// slowSeconds is the duration from which a test is listed, since the gate has a time budget.
const slowSeconds = 8

type key struct{ pkg, test string }

// A summary is what came out of a stream of `go test -json`.
type summary struct {
	passed, failed, skipped int
	crashed                 bool      // or not built: nobody knows what tests would have said
	failures                []failure // without those that only had failed tests within
}

// A failure is a test that failed.
type failure struct {
	pkg, test string
	stolen    float64 // of the CPU time it wanted, in percent; 0 where none was measured
}

// crash is what a program prints that ends before all its tests have run.
var crash = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: |WARNING: DATA RACE|\*\*\* Test killed)`)

// summarize prints what a person wants of a stream: failures whole, a line per
// package, and every skip with its reason, because a skip that nobody reads is a
// hole in the gate.
func summarize(in io.Reader, out io.Writer) (sum summary, err error) {
	output := map[key][]string{}
	stolen := map[key]float64{}
	var failures []key
	var skips []string
	sc := bufio.NewScanner(in)
	sc.Buffer(nil, 16<<20)
	for sc.Scan() {
		var e event
		if err := json.Unmarshal(sc.Bytes(), &e); err != nil {
			fmt.Fprintln(out, sc.Text()) // a build error, or go itself
			sum.crashed = true
			continue
		}
		k := key{e.Package, e.Test}
		switch e.Action {
		case "output", "build-output":
			output[k] = append(output[k], e.Output)
			sum.crashed = sum.crashed || crash.MatchString(e.Output) || e.Action == "build-output"
			if percent, ok := needs.Stolen(e.Output); ok {
				stolen[k] = percent
			}
		case "fail":
			for _, line := range output[k] {
				fmt.Fprint(out, line)
			}
			delete(output, k)
			if e.Test != "" {
				sum.failed++
				failures = append(failures, k)
			} else {
				byTests := slices.ContainsFunc(failures, func(f key) bool { return f.pkg == e.Package })
				sum.crashed = sum.crashed || !byTests
				for other, lines := range output { // tests that never ended
					if other.pkg == e.Package {
						fmt.Fprint(out, strings.Join(lines, ""))
						delete(output, other)
						sum.crashed = sum.crashed || other.test != ""
					}
				}
				fmt.Fprintf(out, "FAIL\t%s\t%.1fs\n", e.Package, e.Elapsed)
			}
		case "pass":
			if e.Test != "" {
				sum.passed++
				if e.Elapsed >= slowSeconds && !strings.Contains(e.Test, "/") {
					fmt.Fprintf(out, "slow\t%s %s\t%.1fs\n", e.Package, e.Test, e.Elapsed)
				}
			} else {
				fmt.Fprintf(out, "ok\t%s\t%.1fs\n", e.Package, e.Elapsed)
			}
			delete(output, k)
		case "skip":
			if e.Test != "" {
				sum.skipped++
				skips = append(skips, fmt.Sprintf("%s %s: %s", e.Package, e.Test, reason(output[k])))
			}
			delete(output, k)
		}
	}
	if err := sc.Err(); err != nil {
		return sum, err
	}
	if len(skips) > 0 {
		slices.Sort(skips)
		fmt.Fprintf(out, "\n=== SKIPPED %d tests on this host ===\n%s\n", sum.skipped, strings.Join(skips, "\n"))
	}
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", sum.passed, sum.failed, sum.skipped)
	for _, f := range failures {
		if slices.ContainsFunc(failures, func(k key) bool { return k.pkg == f.pkg && strings.HasPrefix(k.test, f.test+"/") }) {
			continue
		}
		found := failure{pkg: f.pkg, test: f.test}
		for k, percent := range stolen { // of itself, or of the test that it is part of
			if k.pkg == f.pkg && strings.HasPrefix(f.test+"/", k.test+"/") {
				found.stolen = percent
			}
		}
		sum.failures = append(sum.failures, found)
	}
	return sum, nil
}

// pattern is what -run needs for one test.
func pattern(test string) string {
	parts := strings.Split(test, "/")
	for i, p := range parts {
		parts[i] = "^" + regexp.QuoteMeta(p) + "$"
	}
	return strings.Join(parts, "/")
}

// reason picks the line that t.Skip wrote: "    file.go:12: needs root: ...".
func reason(lines []string) string {
	for _, l := range slices.Backward(lines) {
		l = strings.TrimSpace(l)
		if l != "" && !strings.HasPrefix(l, "--- SKIP") && !strings.HasPrefix(l, "=== ") {
			if i := strings.Index(l, ": "); i >= 0 {
				return l[i+2:]
			}
			return l
		}
	}
	return "no reason given"
}
