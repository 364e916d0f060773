package main

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"brownout/internal/campaign/compare"
	"brownout/internal/dev/needs"
)

// The test makes two pairs of runs, which is the minimum for a confidence interval. The measurements depend on the
// host, but "brownout check" must be able to reproduce the verdict of each run.
func TestCompareCommandMeasuresAddedDelayAndStoresResults(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "compare", "--pairs", "2", "--out", "c", "-o", "json",
		"--set", "timeline.baseline=2s", "--set", "workload.load.rate=200/s", "--b", "network.delay=20ms")
	var e compare.Experiment
	if err := json.Unmarshal([]byte(stdout), &e); err != nil {
		t.Fatalf("stdout is no comparison: %v\n%s\n%s", err, stdout, stderr)
	}
	if code != e.ExitCode || len(e.Pairs) != 2 || len(e.Results) != 2 {
		t.Fatalf("exit %d: %+v\n%s", code, e, stderr)
	}
	for _, a := range e.Results {
		if a.Change == nil || *a.Change <= 0 {
			t.Errorf("%s: %+v; want more with links of 20 ms", a.MetricName, a)
		}
	}
	for _, p := range e.Pairs {
		for _, arm := range []compare.TargetRun{p.A, p.B} {
			if out, stderr, code := runBrownoutIn(t, dir, "check",
				filepath.Join("c", arm.Dir)); code != arm.Verdict.ExitCode() {
				t.Errorf("check of %s: exit %d, the run was %s\n%s%s", arm.Dir, code, arm.Verdict, out, stderr)
			}
		}
	}
	if again, _, code := runBrownoutIn(t, dir, "compare", "c", "-o", "json"); again != stdout || code != e.ExitCode {
		t.Errorf("shown again it is another: exit %d\n%s", code, again)
	}
	if left := awaitHostCleanup(t, before); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
