package sweep

import (
	"math"
	"strings"
	"testing"

	"brownout/internal/run"
	"brownout/internal/seed"
)

const varyLoadAndDelay = `vary:
  timeline.faults[0].disk.delay.add: [100ms, 1s]
  workload.load.rate: [50/s, 1600/s]
limits: [recovers]
search: true
`

// simulateMapSweep simulates a sweep of a store that becomes metastable above the load that criticalLoads gives for
// each triggering fault. That load varies randomly from trial to trial, by the relative amount noise.
func simulateMapSweep(
	t *testing.T, d *Design, noiseSeed uint64, noise float64, criticalLoads map[string]float64,
) (done []Trial) {
	t.Helper()
	for next := d.Next(nil); len(next) > 0; next = d.Next(done) {
		for _, v := range next {
			v.Recovery = run.Recovered
			if d.sweptFormat.parseValue(v.Levels[1]) > criticalLoads[v.Levels[0]]*math.Exp(noise*seed.Stream(noiseSeed,
				v.name()).NormFloat64()) {
				v.Recovery = run.Metastable
			}
			done = append(done, v)
		}
		if len(done) > 500 {
			t.Fatal("the sweep does not end")
		}
	}
	return done
}

func TestSearchFindsTheHighestSafeLoad(t *testing.T) {
	d := mustDesign(t, varyLoadAndDelay)
	edges := map[string]float64{"100ms": 700, "1s": 260}
	const seeds = 20
	near, runs := 0, 0
	for from := range uint64(seeds) {
		done := simulateMapSweep(t, d, from, 0.03, edges)
		m := d.Results(done, "").StabilityMap
		if runs += len(done); math.Abs(m.HighestSafeLoad/260-1) <= 0.1 &&
			math.Abs(m.Boundaries[0].HighestSafeLoad/700-1) <= 0.1 {
			near++
		}
	}
	if near < seeds*9/10 || runs/seeds > 32 {
		t.Errorf("%d of %d searches are within 10 %%, with %d runs each; want 90 %%, and 32 runs", near,
			seeds, runs/seeds)
	}
}

func TestReportSaysIfHighestSafeLoadIsOutsideTheTestedRange(t *testing.T) {
	d := mustDesign(t, varyLoadAndDelay)
	for _, tt := range []struct {
		edge float64
		want string
	}{{10, "metastable even at the lowest load"}, {5000, "highest safe load: at least 1600/s"}} {
		done := simulateMapSweep(t, d, 1, 0, map[string]float64{"100ms": 5000, "1s": tt.edge})
		if got := strings.Join(d.DescribeStabilityMap(d.Results(done, "").StabilityMap),
			"\n"); !strings.Contains(got, tt.want) {
			t.Errorf("boundary at %v:\n%s\nwant %q", tt.edge, got, tt.want)
		}
	}
}

func TestSafeLoadSearchRequiresVaryingTheLoad(t *testing.T) {
	if _, err := loadDesign(t, varyThreeDelays+"limits: [recovers]\n", Shard{}); err == nil ||
		!strings.Contains(err.Error(), loadPath) {
		t.Errorf("error %v, want one that names %s", err, loadPath)
	}
}
