package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// The test runs the watch example of docs/reference/workloads.md, with and without the planted bug that makes it skip
// events.
func TestExternalWatchExampleDetectsDroppedEvents(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.Python)
	scenario, err := filepath.Abs("../../docs/examples/watch/scenario.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for skip, want := range map[string]run.Verdict{"0": run.Pass, "50": run.Violation} {
		t.Run(string(want), func(t *testing.T) {
			t.Parallel()
			bug := "target.env.SKIP=" + skip
			stdout, stderr, _ := runBrownoutIn(t, t.TempDir(), "run", scenario, "--set", bug, "-o=json", "--no-stacks")
			var res run.Result
			if err := json.Unmarshal([]byte(stdout), &res); err != nil || len(res.Checks) != 2 {
				t.Fatalf("checks %+v, error %v\n%s", res.Checks, err, stderr)
			}
			revisions, watch := res.Checks[0], res.Checks[1]
			if revisions.Verdict != run.Pass || watch.Verdict != want {
				t.Fatalf("checks %+v, want the watch's verdict %s", res.Checks, want)
			}
			if want == run.Violation &&
				(!strings.HasPrefix(watch.Violations[0].Label, "missing event") ||
					res.Guarantee.Verdict != run.GuaranteeBroken) {
				t.Errorf("violations %+v, guarantee %+v", watch.Violations, res.Guarantee)
			}
		})
	}
}
