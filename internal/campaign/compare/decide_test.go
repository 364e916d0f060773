package compare

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

var putMedianMetric = metric.Gate{Query: metric.NewQuery("p50", "put", metric.Phase("baseline"))}

// pairsWithRatios returns the measurements of pairs in which b is the given multiple of a.
func pairsWithRatios(ratios ...float64) (a, b []metric.Measurement) {
	for _, r := range ratios {
		a, b = append(a, metric.Measurement{Value: 1e6, N: 500}), append(b, metric.Measurement{Value: 1e6 * r, N: 500})
	}
	return a, b
}

func TestSignificanceLevelsOfInterimAnalysesSumToTheOverallLevel(t *testing.T) {
	for _, tt := range []struct {
		pairs int
		at    []int
	}{{1, []int{1}}, {4, []int{4}}, {7, []int{4, 7}}, {10, []int{5, 10}}, {18, []int{5, 9, 18}}} {
		sum := 0.0
		looks := PlanInterimAnalyses(tt.pairs, 0.01)
		for i, l := range looks {
			sum += l.Risk
			if len(looks) != len(tt.at) || l.Pairs != tt.at[i] {
				t.Errorf("looks of %d pairs: %+v, want at %v", tt.pairs, looks, tt.at)
				break
			}
		}
		if math.Abs(sum-0.01) > 1e-12 {
			t.Errorf("looks of %d pairs spend %v", tt.pairs, sum)
		}
	}
}

func TestDetectsRegressionsAndImprovements(t *testing.T) {
	gate := func(text string) metric.Gate {
		q, err := metric.ParseGate(text)
		if err != nil {
			t.Fatal(err)
		}
		return q
	}
	for _, tt := range []struct {
		name   string
		q      metric.Gate
		ratios []float64
		want   Finding
		text   string
	}{
		{"slower", putMedianMetric, []float64{1.2, 1.22, 1.18, 1.21, 1.19}, Increased, "regression (+20.0%, 99% CI [+16.8%, +23.3%])"},
		{"faster", putMedianMetric, []float64{0.8, 0.81, 0.79, 0.8, 0.8}, Decreased, "improvement (-20.0%, 99% CI [-21.4%, -18.5%])"},
		{
			"equivalent", putMedianMetric,
			[]float64{1.01, 0.99, 1, 1.02, 0.98},
			Equivalent,
			"equivalent within ±10% (+0.0%, 99% CI [-3.2%, +3.3%])",
		},
		{"too noisy to decide", putMedianMetric, []float64{1.5, 0.8, 1.3, 0.9, 1.1}, Inconclusive, "more pairs"},
		{"one pair", putMedianMetric, []float64{3}, Inconclusive, "one pair gives no confidence interval"},
		{"no pair", putMedianMetric, nil, Inconclusive, "inconclusive"},
		{"latency gate passes", gate("p50(put) < +10%"), []float64{1.01, 0.99, 1, 1.02, 0.98}, GatePassed, "gate passed (+0.0%"},
		{
			"latency gate fails", gate("p50(put) < +10%"),
			[]float64{1.2, 1.22, 1.18, 1.21, 1.19},
			GateFailed,
			"regression, gate failed (+20.0%",
		},
		{
			"throughput gate fails", gate("throughput > -10%"),
			[]float64{0.8, 0.81, 0.79, 0.8, 0.8},
			GateFailed,
			"regression, gate failed (-20.0%",
		},
		{
			"change equals the gate's limit", gate("p50(put) < +10%"),
			[]float64{1.1, 1.12, 1.08, 1.1, 1.1},
			Inconclusive,
			"too close to the limit",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a, b := pairsWithRatios(tt.ratios...)
			got := compareMetric(tt.q, a, b, 0.01, 10)
			if text := got.Text(10); got.Finding != tt.want || !strings.Contains(text, tt.text) {
				t.Errorf("%s, %q; want %s, %q", got.Finding, text, tt.want, tt.text)
			}
		})
	}
}

func TestErrorRatesAreComparedInPercentagePoints(t *testing.T) {
	q, err := metric.ParseGate("errors < +1%")
	if err != nil {
		t.Fatal(err)
	}
	a := []metric.Measurement{{Value: 0}, {Value: 0}, {Value: 0.1}, {Value: 0}}
	b := []metric.Measurement{{Value: 5}, {Value: 5.2}, {Value: 4.9}, {Value: 5}}
	if got := compareMetric(q, a, b, 0.01, 10); got.Finding != GateFailed || *got.Change != 5 {
		t.Errorf("%+v, want 5 points more", got)
	}
}

func TestComparisonSkipsRunsWithoutAValueForTheMetric(t *testing.T) {
	a, b := pairsWithRatios(1.2, 1.22, 1.18, 1.21, 9)
	b[4] = metric.Measurement{Problem: "f1 disk.delay did not bite"}
	if got := compareMetric(putMedianMetric, a, b, 0.01, 10); got.Finding != Increased || got.Pairs != 4 ||
		got.Why != "b: f1 disk.delay did not bite" {
		t.Errorf("%+v", got)
	}
}

// simulateExperiment runs an experiment on simulated pairs whose ratio is 1+change, with log-normal noise of size sd.
// In a tenth of the pairs the noise is three times as large, as on a shared host.
func simulateExperiment(rng *rand.Rand, pairs int, risk, change, sd float64) *Experiment {
	e := &Experiment{Risk: risk, Margin: 10, primaryMetrics: []metric.Gate{putMedianMetric}}
	e.SetMaxPairs(pairs)
	for done := false; !done; done = e.AnalyzeIfDue() {
		noise := sd * rng.NormFloat64()
		if rng.IntN(10) == 0 {
			noise *= 3
		}
		a, b := pairsWithRatios((1 + change) * math.Exp(noise))
		e.Pairs = append(e.Pairs, Pair{A: TargetRun{Measurements: a}, B: TargetRun{Measurements: b}})
	}
	return e
}

func TestFalseAlarmRateStaysWithinConfiguredProbability(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	rng := rand.New(rand.NewPCG(1, 2))
	const tries = 600
	for _, pairs := range []int{10, 20} {
		alarms, found := 0, 0
		for range tries {
			if f := simulateExperiment(rng, pairs, 0.05, 0, 0.1).Results[0].Finding; f == Increased || f == Decreased {
				alarms++
			}
			if simulateExperiment(rng, pairs, 0.01, 0.2, 0.05).Results[0].Finding == Increased {
				found++
			}
		}
		if share := float64(alarms) / tries; share > 0.077 { // 5 % plus three standard errors for this number of tries
			t.Errorf("%d pairs: %.1f %% false alarms, want at most 5 %%", pairs, 100*share)
		}
		if share := float64(found) / tries; share < 0.95 {
			t.Errorf("%d pairs: +20 %% was found in %.1f %% of tries", pairs, 100*share)
		}
	}
}

func TestDefaultComparedMetricsAreMedianLatencyAndThroughput(t *testing.T) {
	p := &plan.Plan{
		Phases: []plan.Phase{{Name: "warmup"}, {Name: "baseline"}, {Name: "fault"}, {Name: "recovery"}},
		Load:   plan.Load{Closed: true, Mix: []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.45}, {Kind: "cas", P: 0.05}}},
	}
	asked, details := DefaultMetrics(p)
	var got []string
	for _, q := range asked {
		got = append(got, q.String())
	}
	want := "p50(get) in baseline, p50(put) in baseline, throughput in baseline, p50(get), p50(put), throughput"
	if strings.Join(got, ", ") != want || len(details) == 0 {
		t.Errorf("asked %q, want %q", got, want)
	}
}
