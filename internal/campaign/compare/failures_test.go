package compare

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A store simulates a target: it returns the outcome and the latency of an operation in the given pair of runs. A
// latency of 0 means that the operation is never sent, as in a closed loop that hangs.
type store func(pair int, kind history.Kind, rng *rand.Rand) (history.Outcome, time.Duration)

func healthyStore(_ int, _ history.Kind, rng *rand.Rand) (history.Outcome, time.Duration) {
	return history.OK, time.Millisecond + time.Duration(rng.IntN(100_000))
}

// refusingStore returns a store that immediately refuses the given fraction of puts.
func refusingStore(share float64) store {
	return func(pair int, kind history.Kind, rng *rand.Rand) (history.Outcome, time.Duration) {
		if kind == history.Put && rng.Float64() < share {
			return history.Fail, 100 * time.Microsecond
		}
		return healthyStore(pair, kind, rng)
	}
}

// hangingStore returns a store that completes nothing in every nth pair.
func hangingStore(n int) store {
	return func(pair int, kind history.Kind, rng *rand.Rand) (history.Outcome, time.Duration) {
		if pair%n == 0 {
			return history.Unknown, 0
		}
		return healthyStore(pair, kind, rng)
	}
}

// compareStores runs an experiment of up to 8 pairs on two simulated targets, with the given gates.
func compareStores(t *testing.T, a, b store, texts ...string) *Experiment {
	t.Helper()
	var gates []metric.Gate
	for _, text := range texts {
		q, err := metric.ParseGate(text)
		if err != nil {
			t.Fatal(err)
		}
		gates = append(gates, q)
	}
	e := New(&plan.Plan{
		Phases: []plan.Phase{{Name: "baseline"}},
		Load:   plan.Load{Mix: []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}},
	}, gates, 0.05, 10)
	e.SetMaxPairs(8)
	rng := rand.New(rand.NewPCG(3, 4))
	arm := func(s store) (out TargetRun) {
		var ops []history.Op
		for i := range 1000 {
			kind, at := []history.Kind{history.Get, history.Put}[i%2], int64(i)*1e6
			if outcome, took := s(len(e.Pairs), kind, rng); took > 0 {
				ops = append(ops, history.Op{Kind: kind, Outcome: outcome, Due: at, Call: at, Return: at + int64(took)})
			}
		}
		out.Measurements = measureOps(t, plan.Load{Timeout: time.Second}, 2e9, ops,
			slices.Concat(e.primaryMetrics, e.secondaryMetrics))
		return out
	}
	for done := false; !done; done = e.AnalyzeIfDue() {
		e.Pairs = append(e.Pairs, Pair{A: arm(a), B: arm(b)})
	}
	e.End()
	return e
}

func TestTargetWithFailingOperationsDoesNotPass(t *testing.T) {
	const puts, gets, rate = "p50(put) in baseline < +10%", "p50(get) in baseline < +10%", "throughput > -5%"
	for _, tt := range []struct {
		name  string
		a, b  store
		gates []string
		want  run.Verdict
		why   string
	}{
		{"both are healthy", healthyStore, healthyStore, []string{puts, rate}, run.Pass, "all gates passed"},
		{"b refuses every put", healthyStore, refusingStore(1), []string{puts}, run.Fail, "b has a higher error rate"},
		{"b refuses some puts", healthyStore, refusingStore(0.05), []string{puts}, run.Inconclusive, "b has a higher error rate"},
		{"b refuses puts under a gate on gets", healthyStore, refusingStore(1), []string{gets}, run.Inconclusive, "0 % in a and 100 % in b"},
		{
			"b refuses puts under a gate on timeouts", healthyStore, refusingStore(1),
			[]string{"unknown < +1%"},
			run.Inconclusive,
			"b has a higher error rate",
		},
		{"b refuses puts without a gate", healthyStore, refusingStore(1), nil, run.Inconclusive, "b has a higher error rate"},
		{
			"a gate allows the errors", healthyStore, refusingStore(0.05),
			[]string{puts, "errors(put) < +10%"},
			run.Pass,
			"all gates passed",
		},
		{"both refuse a few", refusingStore(0.05), refusingStore(0.05), []string{puts}, run.Pass, "all gates passed"},
		{
			"both refuse all", refusingStore(1), refusingStore(1),
			[]string{puts},
			run.Inconclusive,
			"the latency mostly measures failed operations",
		},
		{"b refuses fewer", refusingStore(0.2), healthyStore, []string{puts}, run.Pass, "all gates passed"},
		{"b always hangs", healthyStore, hangingStore(1), []string{rate}, run.Fail, "gate failed (-100.0%"},
		{"b hangs in every second pair", healthyStore, hangingStore(2), []string{rate}, run.Inconclusive, "in 4 of 8 pairs"},
		{"b hangs in every second pair under a latency gate", healthyStore, hangingStore(2), []string{puts}, run.Inconclusive, "in 4 of 8 pairs"},
		{"both hang in the same pairs", hangingStore(2), hangingStore(2), []string{rate}, run.Inconclusive, "in 4 of 8 pairs"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if e := compareStores(t, tt.a, tt.b, tt.gates...); e.Verdict != tt.want ||
				!strings.Contains(e.Why, tt.why) {
				t.Errorf("%s: %s; want %s with %q", e.Verdict, e.Why, tt.want, tt.why)
			}
		})
	}
}

func TestRefusedRequestsCountAsErrorsNotLatency(t *testing.T) {
	finished := func(o run.Ops) StoredRun {
		return StoredRun{Result: run.Result{Phases: []run.Phase{{Name: "baseline", Ops: map[string]run.Ops{"put": o}}}}}
	}
	two := NewRunComparison(finished(run.Ops{OK: 9, Response: run.Quantiles{P50: 5e6}}),
		finished(run.Ops{Fail: 9, Response: run.Quantiles{P50: 1e6}}), nil)
	first, last := two.Rows[0], two.Rows[len(two.Rows)-1]
	if first.A == nil || first.B != nil || last.Name != "errors" || *last.B != 100 {
		t.Errorf("%+v", two.Rows)
	}
}

func TestComparisonPassesOnlyIfBothStoresWorked(t *testing.T) {
	passed := TargetRun{Verdict: run.Pass, StoreVerdict: run.Pass}
	crashed := TargetRun{Verdict: run.Fail, StoreVerdict: run.Fail}
	for _, tt := range []struct {
		name string
		pair Pair
		want run.Verdict
	}{
		{"b crashed", Pair{A: passed, B: crashed}, run.Fail},
		{"a crashed", Pair{A: crashed, B: passed}, run.Inconclusive},
		{"both crashed", Pair{A: crashed, B: crashed}, run.Fail},
		{"b missed an expectation", Pair{A: passed, B: TargetRun{Verdict: run.Fail, StoreVerdict: run.Pass}}, run.Pass},
		{"b may have crashed", Pair{A: passed, B: TargetRun{StoreVerdict: run.Inconclusive}}, run.Inconclusive},
		{"a lost a write", Pair{A: TargetRun{StoreVerdict: run.Violation}, B: passed}, run.Violation},
	} {
		e := Experiment{Pairs: []Pair{tt.pair}}
		if e.setVerdict(); e.Verdict != tt.want {
			t.Errorf("%s: %s (%s), want %s", tt.name, e.Verdict, e.Why, tt.want)
		}
	}
}

func TestUnfinishedComparisonNeverPasses(t *testing.T) {
	e := compareStores(t, healthyStore, healthyStore, "p50(put) < +50%")
	if got := e.Unfinished(); got.Verdict != run.Inconclusive || got.ExitCode != 4 || e.Verdict != run.Pass {
		t.Errorf("unfinished: %s, exit %d; finished: %s", got.Verdict, got.ExitCode, e.Verdict)
	}

	e.Pairs[0].B.StoreVerdict = run.Violation
	if got := e.Unfinished(); got.Verdict != run.Violation {
		t.Errorf("a violation in a finished pair gives %s", got.Verdict)
	}
}
