package sweep

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/scenarios"
)

const baseScenario = `version: 1
name: zone
workload: {load: {rate: 200/s}}
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 4s, disk.delay: {on: leader, op: fsync, add: 1ms}}
  recovery: 1s
seed: 7
`

// loadDesign returns the design of the sweep file that consists of baseScenario followed by more.
func loadDesign(t testing.TB, more string, shard Shard) (*Design, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "sweep.yaml")
	if err := os.WriteFile(file, []byte(baseScenario+more), 0o644); err != nil {
		t.Fatal(err)
	}
	s, err := scenarios.LoadSweep(file, nil)
	if err != nil {
		return nil, err
	}
	return New(s, shard, 2000)
}

func mustDesign(t testing.TB, more string) *Design {
	t.Helper()
	d, err := loadDesign(t, more, Shard{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// A fakeStore simulates the results of trials. Its slowdown function returns the factor by which a setting raises write
// latency and lowers write throughput, relative to the baseline.
type fakeStore struct {
	slowdown  func(levels []string, block int) float64
	noise     float64 // standard deviation of the logarithm of the slowdown
	stallRate float64 // fraction of trials in which the host stalls, mostly during the fault
	seed      uint64
	isInvalid func(v Trial) bool
}

// runTrial fills in the simulated results of a trial. The noise depends only on the seed and the trial's name, not on
// the order of trials.
func (s fakeStore) runTrial(d *Design, v Trial) Trial {
	r := seed.Stream(s.seed, v.name())
	put := func(times float64) run.Phase {
		return run.Phase{Ops: map[string]run.Ops{"put": {Rate: 1000 / times, Response: run.Quantiles{P50: int64(1e6 * times), N: 100}}, "all": {Rate: 1000 / times}}}
	}
	times := 1.0
	if !v.Control {
		times = s.slowdown(v.Levels, v.Block)
	}
	if s.stallRate > 0 && r.Float64() < s.stallRate {
		times *= []float64{0.75, 1.3, 1.6, 3}[r.IntN(4)]
	}
	b, f := put(math.Exp(s.noise*r.NormFloat64()/2)), put(times*math.Exp(s.noise*r.NormFloat64()/2))
	b.Name, f.Name = "baseline", "fault"
	v.Phases, v.Verdict, v.Run = []run.Phase{b, f}, run.Pass, v.name()
	if s.isInvalid != nil && s.isInvalid(v) {
		v.Excluded = "a busy host"
	}
	return v
}

// runSweep simulates all trials of a sweep and returns them.
func (s fakeStore) runSweep(t testing.TB, d *Design) (done []Trial) {
	t.Helper()
	for next := d.Next(nil); len(next) > 0; next = d.Next(done) {
		for _, v := range next {
			done = append(done, s.runTrial(d, v))
		}
		if len(done) > 5000 {
			t.Fatal("the sweep does not end")
		}
	}
	return done
}

func constantSlowdown(times float64) func([]string, int) float64 {
	return func([]string, int) float64 { return times }
}

const varyThreeDelays = `vary:
  timeline.faults[0].disk.delay.add: [1ms, 10ms, 100ms]
`

// Each repetition must run every setting once, in an order of its own.
func TestEachRepetitionRunsAllConfigurationsInADifferentOrder(t *testing.T) {
	d := mustDesign(t, varyThreeDelays+"  target.nodes: [3, 5]\nrepeats: 4\n")
	done := fakeStore{slowdown: constantSlowdown(2)}.runSweep(t, d)
	if len(done) != 4*(3*2+2) { // There are 3 delays × 2 cluster sizes, and a fault-free control for each cluster size.
		t.Fatalf("%d visits, want 32", len(done))
	}
	var orders []string
	for b := range slices.Chunk(done, 8) {
		var names []string
		for _, v := range b {
			if v.Block != b[0].Block {
				t.Errorf("blocks are mixed: %+v", b)
			}
			names = append(names, d.Label(v.Setting))
		}
		orders = append(orders, strings.Join(names, "; "))
		if slices.Sort(names); len(slices.Compact(names)) != 8 {
			t.Errorf("a block without all settings: %v", names)
		}
	}
	if slices.Sort(orders); len(slices.Compact(orders)) != 4 {
		t.Errorf("blocks have the same order: %q", orders)
	}
	again := fakeStore{slowdown: constantSlowdown(2)}.runSweep(t, d)
	if !slices.EqualFunc(done, again, func(a, b Trial) bool { return a.Run == b.Run }) {
		t.Error("the same seed gave another order")
	}
}

func TestRunsRepeatUntilConfidenceIntervalIsNarrowEnough(t *testing.T) {
	d := mustDesign(t, varyThreeDelays+"until: p50(put) / baseline ±5%\nrepeats: 3 to 40\n")
	done := fakeStore{noise: 0.08, slowdown: func(levels []string, block int) float64 { return 2 }}.runSweep(t, d)
	for _, s := range d.settings {
		p := NewPoint(d.Metric, s, done)
		if width := math.Log(p.High / p.Low); width > 2*math.Log(1.05)+1e-9 || p.N < 4 || p.N > 30 {
			t.Errorf("%v: %d runs, %.3f to %.3f", s.Levels, p.N, p.Low, p.High)
		}
	}
}

// The 95 % confidence intervals must still contain the true value in most sweeps, although a sweep stops as soon as its
// interval is narrow enough.
func TestConfidenceIntervalsStayValidWithEarlyStopping(t *testing.T) {
	d := mustDesign(t, "vary:\n  timeline.faults[0].disk.delay.add: [1ms]\nuntil: p50(put) / baseline ±10%\nrepeats: 5 to 40\n")
	const sweeps = 400
	hit := 0
	for i := range sweeps {
		p := NewPoint(d.Metric, d.settings[0],
			fakeStore{noise: 0.15, seed: uint64(i), slowdown: constantSlowdown(3)}.runSweep(t, d))
		if p.Low <= 3 && 3 <= p.High {
			hit++
		}
	}
	if share := float64(hit) / sweeps; share < 0.88 {
		t.Errorf("%.1f %% of the 95 %% intervals hold the true figure", 100*share)
	} else {
		t.Logf("%.1f %% of %d intervals hold the true figure", 100*share, sweeps)
	}
}

func TestInconclusiveTrialsAreRetriedUpToTheLimit(t *testing.T) {
	d := mustDesign(t, varyThreeDelays+"repeats: 3\nretries: 2\n")
	done := fakeStore{slowdown: constantSlowdown(2), isInvalid: func(v Trial) bool {
		return !v.Control && (v.Levels[0] == "100ms" || (v.Levels[0] == "10ms" && v.Block == 1 && v.Attempt == 1))
	}}.runSweep(t, d)
	for level, want := range map[string]trialCounts{"1ms": {valid: 3}, "10ms": {valid: 3, invalid: 1}, "100ms": {invalid: 3}} {
		if got := countTrialsOf(Setting{Levels: []string{level}}, done); got.valid != want.valid ||
			got.invalid != want.invalid {
			t.Errorf("%s: %d that count and %d others, want %d and %d", level, got.valid, got.invalid, want.valid,
				want.invalid)
		}
	}
}

func TestShardsTogetherRunEveryRepetition(t *testing.T) {
	blocks := map[int]int{}
	for i := range 3 {
		d, err := loadDesign(t, varyThreeDelays+"repeats: 6\n", Shard{Index: i + 1, Count: 3})
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range (fakeStore{slowdown: constantSlowdown(2)}).runSweep(t, d) {
			blocks[v.Block]++
		}
	}
	if len(blocks) != 6 || slices.Min(slices.Collect(func(yield func(int) bool) {
		for _, n := range blocks {
			if !yield(n) {
				return
			}
		}
	})) != 4 {
		t.Errorf("visits by block: %v, want 4 in each of 6", blocks)
	}
}

func TestSweepFileErrorsIncludeTheirPosition(t *testing.T) {
	for _, tt := range []struct{ name, more, want string }{
		{"no such field", "vary:\n  timeline.faults[0].disk.delay.at: [1ms]\n", `:12:3  timeline.faults[0].disk.delay has no field "at"`},
		{"no such fault", "vary:\n  timeline.faults[1].disk.delay.add: [1ms]\n", ":12:3  timeline.faults[1] does not exist"},
		{"a wrong unit", "vary:\n  timeline.faults[0].disk.delay.add: [1ms, 10MiB]\n", `:12:44  "10MiB" is not a duration`},
		{
			"too many runs", "vary:\n  target.nodes: [1, 3, 5, 7, 9]\n  workload.load.rate: [1/s, 2/s, 3/s, 4/s, 5/s, " +
				"6/s]\nrepeats: 100\n",
			":12:3  30 settings, each repeated up to 100 times, need 3000 runs and 16.7 h; the limit is 2000 runs",
		},
		{"a value listed twice", "vary:\n  target.nodes: [3, 3]\n", ":12:21  3 is listed twice"},
		{"a single value instead of a list", "vary:\n  target.nodes: 3\n", ":12:17  target.nodes needs a list of values"},
		{"unknown metric", varyThreeDelays + "until: pp(put) ±5%\n", ":13:8  "},
		{"until without a precision", varyThreeDelays + "until: p50(put)\n", ":13:8  until needs the width of the confidence interval"},
		{
			"recovery time on a shared cluster", varyThreeDelays +
				"limits: [time_to_recover(disk.delay) < 3s]\nstanding: true\n",
			":13:10  trials on one cluster",
		},
		{"search without a limit", varyThreeDelays + "search: true\n", "search needs a numeric field and at least one limit"},
		{
			"node count varied on a long-running cluster", "vary: {target.nodes: [3, 5]}\nstanding: true\n",
			"target.nodes cannot change on a running cluster",
		},
		{
			"a rest that is too short", varyThreeDelays + "standing: true\nrest: 500ms\n",
			"rest: 500ms needs standing: true and must be at least 1s",
		},
		{"rest without a long-running cluster", varyThreeDelays + "rest: 2s\n", "rest: 2s needs standing: true"},
		{"repeats", varyThreeDelays + "repeats: 5 to 3\n", ":13:10  5 to 3 runs is out of range"},
		{"another kind of fault", "vary:\n  timeline.faults[0].net.delay.add: [1ms]\n", ":12:3  timeline.faults[0] is disk.delay, not net.delay"},
		{"a metric of an operation that the workload lacks", varyThreeDelays + "until: p50(cas) ±5%\n", ":13:8  the workload has no cas"},
		{"a limit on an operation that the workload lacks", varyThreeDelays + "limits: [p50(cas) > 2x baseline]\n", ":13:10  the workload has no cas"},
		{"values that are invalid in combination", "vary:\n  target.nodes: [5, 3]\n  timeline.faults[0].disk.delay.on: [n5]\n", "13:38  there is no n5: the cluster has 3 nodes"},
		{"a misspelt field", varyThreeDelays + "repeat: 3\n", `unknown field "repeat"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := loadDesign(t, tt.more, Shard{}); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v\nwant %q", err, tt.want)
			}
		})
	}
}
