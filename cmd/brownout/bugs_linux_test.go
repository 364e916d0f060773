package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/kvserver"
	"brownout/scenarios"
)

// plantedBugs lists the deliberate bugs that can be enabled in kvserver, with the symptoms of each. Unless the
// environment variable BROWNOUT_BUGS is set, only the first bug is tested.
var plantedBugs = []struct {
	name   string
	labels []string // names of the bug's symptoms; the run must report at least one of them
}{
	{"cas-ignores-expected", []string{"cas ignored its expectation"}},
	{"stale-follower-read", []string{"stale read", "non-monotonic read"}},
	{"reordered-apply", []string{"replicas diverged"}},
	{"unguarded-lease", []string{"stale read", "non-monotonic read"}},
	{"dirty-read", []string{"stale read", "non-monotonic read", "aborted write observed"}},
	{"ack-before-quorum", []string{"stale read", "lost acknowledged write", "lost append"}},
	{"ack-before-fsync", []string{"stale read", "lost acknowledged write", "lost append"}},
	{"double-apply", []string{"double apply"}},
	{"append-lost", []string{"lost append", "missing append", "diverged replica"}},
	{"delete-resurrects", []string{"resurrected value"}},
	{"short-snapshot", []string{"diverging appends", "replicas diverged", "stale read", "lost acknowledged write", "lost append", "resurrected value"}},
	{"snapshot-names", []string{"crash"}},
	{"hang-after-election", []string{"hang"}},
	{"vote-not-stored", []string{"lost acknowledged write", "lost append", "diverging appends", "stale read"}},
	{"snapshot-off-by-one", []string{"replicas diverged", "diverging appends", "stale read", "lost acknowledged write", "lost append"}},
	{"stale-term-accepted", []string{"hang", "lost acknowledged write", "lost append", "diverging appends", "stale read"}},
}

// reportedFailureLabels returns the distinct names of the failures that a run reported, such as "stale read" or
// "crash".
func reportedFailureLabels(res run.Result) (out []string) {
	add := func(label string) {
		if !slices.Contains(out, label) {
			out = append(out, label)
		}
	}
	for _, v := range res.Consistency.Violations {
		add(v.Label)
	}
	if res.Durability.Verdict == "lost" {
		add("lost acknowledged write")
	}
	if res.Replicas.Verdict == "diverged" {
		add("replicas diverged")
	}
	if res.Progress.Verdict == "hang" {
		add("hang")
	}
	if res.Verdict == run.Fail && res.Reason == run.NodeEnded {
		add("crash")
	}
	return out
}

// The scenario of each planted bug must detect the bug, and must pass without it. With BROWNOUT_BUGS=N, each scenario
// runs once with its bug and N times without. By default, only the fastest scenario runs, once and with its bug.
func TestLivePlantedBugsAreDetectedByTheirScenarios(t *testing.T) {
	needs.Host(t, needs.Root)
	runsWithoutBug, _ := strconv.Atoi(os.Getenv("BROWNOUT_BUGS"))
	bugs := plantedBugs
	if runsWithoutBug == 0 {
		t.Parallel()
		bugs = bugs[:1]
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "BUG\tSCENARIO\tCAUGHT\tAS\tSEEN AFTER\tRUN TOOK\tCLEAN WITHOUT IT")
	for _, bug := range bugs {
		t.Run(bug.name, func(t *testing.T) {
			res, took := runBugScenario(t, bug.name)
			got := reportedFailureLabels(res)
			caught := slices.ContainsFunc(got, func(l string) bool { return slices.Contains(bug.labels, l) }) &&
				(res.ExitCode == 3 || res.ExitCode == 1)
			if !caught {
				t.Errorf("%s: %s %v, want one of %v: %s", bug.name, res.Verdict, got, bug.labels, res.Why)
			}
			passed := 0
			for range runsWithoutBug {
				if res, _ := runBugScenario(t, bug.name, "--set", "target.config.bug=none"); res.Verdict == run.Pass {
					passed++
				} else {
					t.Errorf("%s without its bug: %s %v: %s", bug.name, res.Verdict,
						reportedFailureLabels(res), res.Why)
				}
			}
			fmt.Fprintf(table, "%s\tbug-%s\t%s\t%s\t%s\t%.1f s\t%d of %d\n", bug.name, bug.name,
				map[bool]string{true: "yes", false: "no"}[caught],
				strings.Join(got, ", "), formatDetectionTime(res), took.Seconds(), passed, runsWithoutBug)
		})
	}
	fmt.Println()
	if err := table.Flush(); err != nil {
		t.Error(err)
	}
}

// formatDetectionTime formats the time from the first operation until a violation stopped the run.
func formatDetectionTime(res run.Result) string {
	if st := res.Stopped; st != nil {
		return fmt.Sprintf("%.2f s", float64(st.Returned+st.StoppedIn)/1e9)
	}
	return "its end"
}

// runBugScenario runs the built-in scenario for the named bug, and returns the result and the duration of the run.
func runBugScenario(t *testing.T, name string, args ...string) (run.Result, time.Duration) {
	t.Helper()
	began := time.Now()
	stdout, stderr, _ := runBrownoutIn(t, t.TempDir(),
		append([]string{"run", "bug-" + name, "--out", "r", "-o", "json", "--no-stacks"},
			args...)...)
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("stdout is not a result: %v\n%s\n%s", err, stdout, stderr)
	}
	return res, time.Since(began)
}

// Every planted bug of kvserver must be in plantedBugs, and must have a scenario named after it.
func TestEveryPlantedBugHasAScenario(t *testing.T) {
	var tested, listed []string
	for _, b := range plantedBugs {
		tested = append(tested, b.name)
	}
	for _, e := range scenarios.ListBugs() {
		listed = append(listed, strings.TrimPrefix(e.Name, "bug-"))
		s, _, err := scenarios.Load(e.Name, nil)
		if err != nil || s.Name != e.Name || "bug-"+s.Target.Config["bug"] != e.Name {
			t.Errorf("%s: named %q, with the bug %q, %v", e.Name, s.Name, s.Target.Config["bug"], err)
		}
	}
	slices.Sort(tested)
	all := slices.Sorted(slices.Values(kvserver.Bugs))
	if !slices.Equal(tested, all) || !slices.Equal(listed, all) {
		t.Errorf("bugs %v, sought %v, scenarios %v", all, tested, listed)
	}
}
