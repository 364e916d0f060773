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
func TestLiveCompareCommandMeasuresAddedDelayAndStoresResults(t *testing.T) {
	t.Parallel()
	compareWithDelayedLinks(t)
}

func TestAccuracyCompareCommandFindsThatDelayRaisesLatency(t *testing.T) {
	needs.QuietHost(t)
	for _, result := range compareWithDelayedLinks(t).Results {
		if result.Change == nil || *result.Change <= 0 {
			t.Errorf("%s: %+v; want more with links of 20 ms", result.MetricName, result)
		}
	}
}

// compareWithDelayedLinks compares clusters with and without a link delay, and checks what holds at any speed.
func compareWithDelayedLinks(t *testing.T) compare.Experiment {
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "compare", "--pairs", "2", "--nodes", "2", "--out", "c", "-o", "json",
		"--set", "timeline.baseline=2s", "--set", "workload.load.rate=200/s", "--b", "network.delay=20ms")
	var e compare.Experiment
	if err := json.Unmarshal([]byte(stdout), &e); err != nil {
		t.Fatalf("stdout is no comparison: %v\n%s\n%s", err, stdout, stderr)
	}
	if code != e.ExitCode || len(e.Pairs) != 2 || len(e.Results) != 2 {
		t.Fatalf("exit %d: %+v\n%s", code, e, stderr)
	}
	for _, p := range e.Pairs {
		for i, result := range e.Results {
			if m := p.B.Measurements[i]; max(m.Value, m.Low) < 20e6 {
				t.Errorf("%s of %s is %+v, want at least the links' 20 ms", result.MetricName, p.B.Dir, m)
			}
		}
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
	checkNothingIsLeft(t, before)
	return e
}
