package sidebyside

import (
	"testing"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// BenchmarkFixedCost compares the time that a run takes beyond its timeline.
func BenchmarkFixedCost(b *testing.B) {
	baseline, current := prepareBuildsOf(b, "780f436d")
	args := []string{"run", "testdata/kvserver_100.yaml", "--set", "timeline={warmup: 0s, baseline: 1s, recovery: 0s}"}
	measure := func(x build) float64 {
		var result struct{ Verdict run.Verdict }
		times := x.runAndReadReport(b, args, x.newOutputDir(b), run.ResultFile, &result)
		if result.Verdict != run.Pass {
			b.Fatalf("the verdict of the %s build is %s", x.name, result.Verdict)
		}
		return times.wall.Seconds() - 1
	}

	b.Logf("the first run of a build, which hashes it, costs %.2fs", measure(current))
	var was, now []float64
	for b.Loop() {
		was, now = append(was, measure(baseline)), append(now, measure(current))
	}
	reportComparison(b, "s", "ratio", stats.Median(was), stats.Median(now))
}
