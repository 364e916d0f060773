package diagnose

import (
	"testing"

	"brownout/internal/run"
)

// A candidateSummary describes a [slowdownCandidate] by the waits of its episodes.
type candidateSummary struct {
	run.Span
	severe bool
	waits  []float64
}

func severeCandidate(from, to float64, waits ...float64) candidateSummary {
	return candidateSummary{secs(from, to), true, waits}
}

func mildCandidate(from, to float64, waits ...float64) candidateSummary {
	return candidateSummary{secs(from, to), false, waits}
}

// Only the scan windows that lie entirely within a fault show a large enough rise.
func TestWaitWithoutClientImpactJoinsSlowdownOnlyIfTheyTouch(t *testing.T) {
	slow := []run.Span{secs(5, 7)}
	for _, tt := range []struct {
		name   string
		faults []run.Span
		want   int
	}{
		{"a second apart", []run.Span{secs(2, 4), secs(5, 7)}, 2},
		{"without a pause", []run.Span{secs(3, 7)}, 1},
	} {
		r := scriptedRun{seconds: 20, latency: 1e6, calls: onEveryNode(entireRun, fsyncCalls, 1e6)}
		for _, s := range tt.faults {
			r.calls = append(r.calls, scriptedCalls{s, "n1", fsyncCalls, 2e6})
		}
		assertEqual(t, tt.name, len(r.observations().findEpisodes(slow)), tt.want)
	}
}
