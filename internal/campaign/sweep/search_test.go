package sweep

import (
	"math"
	"strings"
	"testing"
)

// slowdowns are typical response curves of stores. Each maps an added delay in milliseconds to the factor by which
// writes slow down.
var slowdowns = map[string]func(ms float64) float64{
	"from the first on":                func(ms float64) float64 { return 1 + ms/8 },
	"a threshold":                      func(ms float64) float64 { return 1 + math.Max(0, ms-6)/10 },
	"a cliff":                          func(ms float64) float64 { return 1 + 30/(1+math.Exp(-(ms-25)*1.5)) },
	"an open-loop load that saturates": func(ms float64) float64 { return math.Pow(1+math.Pow(ms/12, 12), 1.0/12) },
	"less is worse":                    func(ms float64) float64 { return math.Max(1, 20/ms) },
	"sublinear growth":                 func(ms float64) float64 { return math.Pow(1+ms/3, 0.7) },
}

const throughputLimits = "limits: [throughput(put) < 90% of baseline, throughput(put) < 50% of baseline]\n"

// withCurve returns a copy of the fake store whose slowdown is the given function of the added delay in milliseconds.
func (s fakeStore) withCurve(slowdown func(ms float64) float64, d *Design) fakeStore {
	s.slowdown = func(levels []string, _ int) float64 { return slowdown(d.sweptFormat.parseValue(levels[0]) / 1e6) }
	return s
}

func findCrossings(
	t *testing.T, w fakeStore, more string, slowdown func(float64) float64,
) (found []Crossing, runs int) {
	t.Helper()
	d := mustDesign(t, more)
	done := w.withCurve(slowdown, d).runSweep(t, d)
	c := d.Curves(done)[0]
	for _, l := range d.Limits {
		found = append(found, FindThreshold(l, d.Points(c, l.Metric, done)))
	}
	return found, len(done)
}

// This test checks, with many seeds, that a search finds the added delays at which throughput falls by 10 % and by 50
// %. The search may use an eighth of the runs that an equally precise grid needs.
func TestSearchFindsDelaysAtWhichThroughputDropsBelowLimits(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	const seeds = 10
	for _, tt := range []struct {
		name, doses, repeats string
		fakeStore
		grid int
	}{
		{"noise", "100us, 3ms, 100ms", "2 to 10", fakeStore{noise: 0.03}, 610},
		{"few trials", "200us, 10ms, 100ms", "1 to 3", fakeStore{noise: 0.01}, 280},
		{"stalls", "200us, 10ms, 100ms", "1 to 5", fakeStore{noise: 0.01, stallRate: 0.05}, 400},
	} {
		d := mustDesign(t, "vary:\n  timeline.faults[0].disk.delay.add: ["+tt.doses+"]\nsearch: true\nrepeats: "+
			tt.repeats+"\n"+throughputLimits)
		for name, slowdown := range slowdowns {
			t.Run(tt.name+", "+name, func(t *testing.T) {
				t.Parallel()
				w := tt.fakeStore
				var near, held, runs int
				for w.seed = range uint64(seeds) {
					done := w.withCurve(slowdown, d).runSweep(t, d)
					runs += len(done)
					for i, z := range d.Results(done, "").Zones {
						crosses := func(a, b float64) bool {
							return d.Limits[i].isMetBy(1/slowdown(a/1e6)) != d.Limits[i].isMetBy(1/slowdown(b/1e6))
						}
						if z.Found && crosses(z.Dose/1.1, z.Dose/0.9) {
							near++
						}
						if z.Found && crosses(z.Low, z.High) {
							held++
						}
					}
				}
				t.Logf("%s, %s: of %d doses, %d are within 10 %% and %d in their interval; %d runs a search", tt.name,
					name, 2*seeds, near, held, runs/seeds)
				if near < 2*seeds*9/10 || held < 2*seeds*8/10 || runs/seeds > tt.grid/8 {
					t.Errorf("%s, %s: want 90 %% within 10 %%, 80 %% in their interval, by %d runs", tt.name,
						name, tt.grid/8)
				}
			})
		}
	}
}

func TestThresholdSearchContinuesIfTrialsAtOneDelayAreAlwaysInconclusive(t *testing.T) {
	d := mustDesign(t, "vary:\n  timeline.faults[0].disk.delay.add: [1ms, 100ms]\nsearch: true\nretries: 1\n"+
		throughputLimits)
	w := fakeStore{isInvalid: func(v Trial) bool { return !v.Control && v.Levels[0] != "1ms" && v.Levels[0] != "100ms" }}
	done := w.withCurve(slowdowns["a threshold"], d).runSweep(t, d)
	if r := d.Results(done, ""); r.Trials-r.Counted != 2*len(d.Limits) || !r.Zones[0].Found {
		t.Errorf("%+v; want two visits of the dose that each limit asks for, and a zone by the others", r)
	}
}

// The metric at the lowest delay is so close to the limit that a few noisy trials can fall on the wrong side. The
// search must run more trials at that delay.
func TestThresholdSearchRunsMoreTrialsWhenMetricIsNearTheLimit(t *testing.T) {
	d := mustDesign(t, "vary:\n  timeline.faults[0].disk.delay.add: [1ms, 100ms]\nsearch: true\nrepeats: 2 to 8\nlimits: [throughput(put) < 90% of baseline]\n")
	done := fakeStore{noise: 0.05, seed: 1}.withCurve(func(ms float64) float64 { return 1.11 + ms/1000 }, d).runSweep(t,
		d)
	if got := countTrialsOf(Setting{Levels: []string{"1ms"}}, done); got.valid < 3 {
		t.Errorf("%d visits of the least dose, want more than the fewest", got.valid)
	}
}

func TestThresholdIsFoundOnlyWhereTheMetricCrossesTheLimit(t *testing.T) {
	for _, tt := range []struct {
		name     string
		slowdown func(float64) float64
		limit    string
		check    func(Crossing) bool
	}{
		{"the limit is never met", func(float64) float64 { return 1 }, "throughput(put) < 50% of baseline", func(c Crossing) bool { return !c.Found && !c.HoldsAtLowestValue }},
		{"the limit is always met", func(float64) float64 { return 9 }, "throughput(put) < 50% of baseline", func(c Crossing) bool { return !c.Found && c.HoldsAtLowestValue }},
		{
			"a curve that is not monotonic",
			func(ms float64) float64 { return 1 + 8*math.Exp(-math.Pow(math.Log(ms/10), 2)) },
			"throughput(put) < 50% of baseline",
			func(c Crossing) bool {
				return c.Found && c.WithinTestedRange && len(c.NonMonotonicValues) > 0 && c.NonMonotonicValues[0] > 20e6
			},
		},
		{
			"a latency limit relative to the baseline", func(ms float64) float64 { return 1 + ms },
			"p50(put) > 4x baseline",
			func(c Crossing) bool {
				return c.Found && c.Dose > 2.7e6 && c.Dose < 3.3e6 && c.Low <= c.Dose && c.Dose <= c.High
			},
		},
		{"an absolute latency limit", func(ms float64) float64 { return 1 + ms }, "p50(put) > 4ms", func(c Crossing) bool { return c.Found && c.Dose > 2.7e6 && c.Dose < 3.3e6 }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			more := "vary:\n  timeline.faults[0].disk.delay.add: [100us, 300us, 1ms, 2ms, 5ms, 10ms, 30ms, 100ms, 300ms]\nrepeats: 5\nlimits: ['" + tt.limit + "']\n"
			if found, _ := findCrossings(t, fakeStore{noise: 0.02}, more, tt.slowdown); !tt.check(found[0]) {
				t.Errorf("%+v", found[0])
			}
		})
	}
}

func TestProgressLineShowsEachMetricOnce(t *testing.T) {
	d := mustDesign(t, "vary:\n  timeline.faults[0].disk.delay.add: [8ms]\nuntil: p50(put) ±5%\n"+throughputLimits)
	for _, v := range (fakeStore{}).withCurve(slowdowns["from the first on"], d).runSweep(t, d) {
		if line := d.Line(v); !v.Control && strings.Count(line, "throughput(put) / baseline 0.5x") != 1 {
			t.Errorf("%q; want the throughput once", line)
		}
	}
}

// A store keeps up with an open-loop load up to some added delay. The flat part of the curve below that delay must not
// lower the estimated threshold.
func TestThresholdEstimateIgnoresDelaysTooSmallToAffectThroughput(t *testing.T) {
	l := mustDesign(t, varyThreeDelays+throughputLimits).Limits[0]
	var points []Point
	for _, p := range [][2]float64{{1, 1}, {10, 0.971}, {21.5, 0.564}, {100, 0.117}} {
		points = append(points, Point{Dose: p[0]}.withValues(l.Metric, p[1:]))
	}
	if c := FindThreshold(l, points); c.Dose < 10 || c.Dose > 21.5 {
		t.Errorf("a loss of 10 %% from %.3g on, want between 10 and 21.5", c.Dose)
	}
}

// TestConfidenceIntervalIncludesNoiseOfRepeatedTrials uses four single trials that lie on a line by chance. The
// interval must still reflect the noise of the repeated trials at another swept value.
func TestConfidenceIntervalIncludesNoiseOfRepeatedTrials(t *testing.T) {
	l := mustDesign(t, varyThreeDelays+"limits: [throughput < 90% of baseline]\n").Limits[0]
	curve := func(repeated ...float64) (out []Point) {
		for i, values := range [][]float64{{1.6}, {1.02}, {0.922}, {0.865}, {0.74}, repeated, {0.1}} {
			out = append(out, Point{Dose: []float64{0.1, 1.92, 2.72, 3.23, 4.64, 10, 100}[i]}.withValues(l.Metric,
				values))
		}
		return out
	}
	if c := FindThreshold(l, curve(0.6, 0.601, 0.599, 0.6, 0.601, 0.599)); !c.WithinTestedRange || c.High/c.Low > 1.2 {
		t.Errorf("without noise: %v to %v, sure: %v", c.Low, c.High, c.WithinTestedRange)
	}
	if c := FindThreshold(l, curve(0.6, 0.66, 0.6, 0.55, 0.6, 0.66)); c.High/c.Low < 1.5 || c.High > 10 {
		t.Errorf("with 9 %% of noise: %v to %v; want a wide interval that ends by 10", c.Low, c.High)
	}
}
