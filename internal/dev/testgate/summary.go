package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// A testEvent is one line of the output of `go test -json`.
type testEvent struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64
}

// slowTestSeconds is the duration from which a test is listed as slow, since the test suite has a time budget.
const slowTestSeconds = 8

type testKey struct{ pkg, test string }

// A summary holds the totals of a `go test -json` stream.
type summary struct {
	passed, skipped    int
	failures           []string // package and name of each failed test
	failedOutsideTests bool     // a package, a build or the go command itself failed
}

// summarize reads a `go test -json` stream. It prints the full output of each failure, a line per package, and a line
// for each reason to skip, so that skipped tests do not go unnoticed.
func summarize(in io.Reader, out io.Writer) (sum summary, err error) {
	output := map[testKey][]string{}
	skipsByReason := map[string][]testKey{}
	sc := bufio.NewScanner(in)
	sc.Buffer(nil, 16<<20)
	for sc.Scan() {
		var e testEvent
		if err := json.Unmarshal(sc.Bytes(), &e); err != nil {
			fmt.Fprintln(out, sc.Text()) // a build error, or a message of the go command
			sum.failedOutsideTests = true
			continue
		}
		k := testKey{e.Package, e.Test}
		switch e.Action {
		case "build-output":
			fmt.Fprint(out, e.Output)
		case "output":
			output[k] = append(output[k], e.Output)
		case "fail":
			for _, line := range output[k] {
				fmt.Fprint(out, line)
			}
			delete(output, k)
			if e.Test != "" {
				sum.failures = append(sum.failures, e.Package+" "+e.Test)
			} else {
				sum.failedOutsideTests = true
				for other, lines := range output { // print the output of tests that never finished
					if other.pkg == e.Package {
						fmt.Fprint(out, strings.Join(lines, ""))
						delete(output, other)
					}
				}
				fmt.Fprintf(out, "FAIL\t%s\t%.1fs\n", e.Package, e.Elapsed)
			}
		case "pass":
			if e.Test != "" {
				sum.passed++
				if e.Elapsed >= slowTestSeconds && !strings.Contains(e.Test, "/") {
					fmt.Fprintf(out, "slow\t%s %s\t%.1fs\n", e.Package, e.Test, e.Elapsed)
				}
			} else {
				fmt.Fprintf(out, "ok\t%s\t%.1fs\n", e.Package, e.Elapsed)
			}
			delete(output, k)
		case "skip":
			if e.Test != "" {
				sum.skipped++
				reason := skipReason(output[k])
				skipsByReason[reason] = append(skipsByReason[reason], k)
			}
			delete(output, k)
		}
	}
	if err := sc.Err(); err != nil {
		return sum, err
	}

	if sum.skipped > 0 {
		fmt.Fprintf(out, "\n=== SKIPPED %d tests on this host ===\n", sum.skipped)
		printSkips(out, skipsByReason)
	}
	if len(sum.failures) > 0 {
		fmt.Fprintf(out, "\n=== FAILED ===\n%s\n", strings.Join(sum.failures, "\n"))
	}
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", sum.passed, len(sum.failures), sum.skipped)
	return sum, nil
}

// printSkips prints a line for each reason, the most frequent first.
func printSkips(out io.Writer, skipsByReason map[string][]testKey) {
	reasons := slices.SortedFunc(maps.Keys(skipsByReason), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(skipsByReason[b]), len(skipsByReason[a])), cmp.Compare(a, b))
	})
	for _, reason := range reasons {
		skips := skipsByReason[reason]
		packages := map[string]bool{}
		for _, skip := range skips {
			packages[skip.pkg] = true
		}

		where := strings.TrimPrefix(skips[0].pkg, "brownout/")
		if len(packages) > 1 {
			where = fmt.Sprintf("%d packages", len(packages))
		}
		fmt.Fprintf(out, "%4d in %s: %s\n", len(skips), where, reason)
	}
}

// skipReason returns the message from the line that t.Skip wrote, such as "file.go:12: needs root: ...".
func skipReason(lines []string) string {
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
