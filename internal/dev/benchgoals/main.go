// Command benchgoals passes the output of `go test -bench` through and appends a table of goals and measured values. A
// missed goal does not fail the command, because host noise affects every number. If a benchmark also measured the bare
// host, the table shows that value too.
package main

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"text/tabwriter"
)

// A goal is a bound on one metric of one benchmark.
type goal struct {
	description string
	bench, unit string
	bound       boundKind
	limit       float64
	hostUnit    string // unit of the benchmark's metric for the bare host, or ""
}

// A boundKind determines how a measured value is compared with a goal's limit.
type boundKind int

const (
	atMost boundKind = iota
	atLeast
	absAtMost // the limit applies to the absolute value
)

// benchResults holds metric values by benchmark and unit. If a benchmark ran more than once, its last run counts.
type benchResults map[string]map[string]float64

func main() {
	got, err := parseResults(os.Stdin, os.Stdout)
	if err == nil {
		err = printTable(os.Stdout, goals, got)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "benchgoals:", err)
		os.Exit(2)
	}
}

var (
	gomaxprocsSuffixPattern = regexp.MustCompile(`-\d+$`)
	ignoredLinePattern      = regexp.MustCompile(`^(PASS$|\?|ok .*no test files)`)
)

// parseResults returns the metrics in the benchmark output. It copies in to out, except for "PASS" and the lines about
// packages without tests.
func parseResults(in io.Reader, out io.Writer) (benchResults, error) {
	got := benchResults{}
	sc := bufio.NewScanner(in)
	for sc.Scan() {
		line := sc.Text()
		if ignoredLinePattern.MatchString(line) {
			continue
		}
		if _, err := fmt.Fprintln(out, line); err != nil {
			return nil, err
		}
		f := strings.Fields(line)
		if len(f) < 4 || !strings.HasPrefix(f[0], "Benchmark") {
			continue
		}
		name := gomaxprocsSuffixPattern.ReplaceAllString(strings.TrimPrefix(f[0], "Benchmark"), "")
		metrics := map[string]float64{}
		for i := 2; i+1 < len(f); i += 2 { // skip the name and the iteration count
			if v, err := strconv.ParseFloat(f[i], 64); err == nil {
				metrics[f[i+1]] = v
			}
		}
		got[name] = metrics
	}
	return got, sc.Err()
}

// printTable prints a row for each goal whose metric was measured.
func printTable(out io.Writer, goals []goal, got benchResults) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	rows := 0
	for _, g := range goals {
		v, ok := got[g.bench][g.unit]
		if !ok {
			continue
		}
		if rows == 0 {
			fmt.Fprintln(w, "\nquantity\tgoal\tmeasured\tunit\t\thost itself")
		}
		rows++
		sign := "≤"
		met := v <= g.limit
		switch g.bound {
		case atLeast:
			sign = "≥"
			met = v >= g.limit
		case absAtMost:
			sign = "±"
			met = math.Abs(v) <= g.limit
		}
		word := "met"
		if !met {
			word = "missed"
		}
		host := ""
		if b, ok := got[g.bench][g.hostUnit]; ok {
			host = formatNumber(b)
		}
		unit := g.unit
		for _, prefix := range []string{"p50-", "p99-", "max-"} {
			unit = strings.TrimPrefix(unit, prefix)
		}
		fmt.Fprintf(w, "%s\t%s %s\t%s\t%s\t%s\t%s\n", g.description, sign, formatNumber(g.limit), formatNumber(v),
			unit, word, host)
	}
	return w.Flush()
}

// formatNumber formats v with four significant digits, or as an integer from 1000 on.
func formatNumber(v float64) string {
	if math.Abs(v) >= 1000 {
		return strconv.FormatFloat(math.Round(v), 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 4, 64)
}
