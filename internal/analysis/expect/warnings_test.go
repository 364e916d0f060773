package expect

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

// planWithThreeSecondFault returns a plan with 100 operations per second, half of them puts.
func planWithThreeSecondFault() *plan.Plan {
	const s = time.Second
	return &plan.Plan{
		File: "s.yaml",
		Load: plan.Load{Rate: 100, Mix: []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}},
		Phases: []plan.Phase{
			{Name: "baseline", End: 2 * s},
			{Name: "fault", Start: 2 * s, End: 5 * s},
			{Name: "recovery", Start: 5 * s, End: 6 * s},
		},
		Faults: []plan.Fault{{ID: "f1", Kind: "disk.delay", Start: 2 * s, End: 5 * s}},
	}
}

func TestWarningsNameTheOutcomesThatThePlanDecides(t *testing.T) {
	duringFault := func(change plan.LoadChange) func(*plan.Plan) {
		return func(p *plan.Plan) {
			p.Load.Entries = []plan.LoadEntry{{ID: "l1", Start: 2 * time.Second, End: 5 * time.Second, LoadChange: change}}
		}
	}
	const tail = "p99.9(put) during f1 < 500ms"
	for _, tt := range []struct {
		name, expectation string
		change            func(*plan.Plan)
		want              string // the warning after the expectation; "" for no warning
	}{
		{"too few", tail, nil, "will be inconclusive\n" +
			"  expect about 150 put operations during f1; p99.9 needs 1000\n" +
			"  use for: 22s in f1, or workload.load.rate: 740/s"},
		{"suggested rate", tail, func(p *plan.Plan) { p.Load.Rate = 740 }, ""},
		{"suggested length", tail, func(p *plan.Plan) { p.Faults[0].End += 19 * time.Second }, ""},
		{"limit at the timeout", "p95 < 1s", func(p *plan.Plan) { p.Load.Timeout = time.Second }, ""},
		{"no latency", "downtime < 2s", func(p *plan.Plan) { p.Load.Timeout = time.Second }, ""},
		{"retries", "p95 < 2s", func(p *plan.Plan) { p.Load.Timeout, p.Load.Retries = time.Second, 1 }, ""},
		{
			"limit above the timeout", "p95 < 2s", func(p *plan.Plan) { p.Load.Timeout = time.Second },
			"is inconclusive if requests time out, because the clients wait only 1s: " +
				"raise workload.timeout above the limit",
		},
		{"enough", "p95(put) < 5ms", nil, ""},
		{
			"borderline baseline", "P(99) of service < 2x baseline", func(p *plan.Plan) { p.Load.Rate = 50 },
			"may be inconclusive\n  expect about 100 operations in baseline; P(99) needs 100\n" +
				"  use timeline.baseline: 3s, or workload.load.rate: 68/s",
		},
		{"closed loop", tail, func(p *plan.Plan) { p.Load.Closed = true }, ""},
		{"calibrated rate", tail, func(p *plan.Plan) { p.Load.Rate, p.Load.OfMax = 0, 0.5 }, ""},
		{"burst", tail, duringFault(plan.LoadChange{Factor: 10}), ""},
		{"entry with its own rate", tail, duringFault(plan.LoadChange{Rate: 200}), "will be inconclusive\n" +
			"  expect about 300 put operations during f1; p99.9 needs 1000\n  use for: 11s in f1"},
		{
			"entry without puts", tail, duringFault(plan.LoadChange{Mix: []plan.Share{{Kind: "get", P: 1}}}),
			"will be inconclusive\n  expect about 0 put operations during f1; p99.9 needs 1000\n" +
				"  measure a period in which the load sends these operations",
		},
		{
			"time slices", "p99(put) in baseline < 5ms", func(p *plan.Plan) { p.Load.Turns = &plan.Turns{Slice: time.Second} },
			"will be inconclusive\n  expect about 50 put operations in baseline; p99 needs 100\n" +
				"  use timeline.baseline: 8s, or workload.load.rate: 270/s",
		},
		{"short recovery", "time_to_recover(f1) < 5s", nil, "will be inconclusive\n" +
			"  the run ends 1s after f1, and confirming a recovery takes 1.1s\n" +
			"  use timeline.recovery: 5s, or more if the store takes longer to recover"},
		{
			"throughput above the rate", "throughput in run > 200/s", nil,
			"will fail\n  the load offers only 100/s in run\n  raise workload.load.rate, or lower the limit",
		},
		{"throughput below the rate", "throughput in run > 90/s", nil, ""},
		// The fault has 36 operations on average, and nearly never more than 54, which is 18 per second.
		{"throughput at the highest likely rate", "throughput > 18/s", func(p *plan.Plan) { p.Load.Rate = 12 }, ""},
		{
			"throughput above the rate in the baseline", "throughput in baseline >= 200/s", nil,
			"will fail\n  the load offers only 100/s in baseline\n  raise workload.load.rate, or lower the limit",
		},
		{
			"throughput that a draining backlog may reach", "throughput during f1 > 200/s", nil,
			"may fail\n  the load offers only 100/s during f1\n  raise workload.load.rate, or lower the limit",
		},
		{"upper limit on the throughput", "throughput in run < 200/s", nil, ""},
		{"throughput relative to the baseline", "throughput > 200x baseline", nil, ""},
		{"throughput of a closed loop", "throughput > 200/s", func(p *plan.Plan) { p.Load.Closed = true }, ""},
		{"lower limit on a latency", "p50 > 1s", nil, ""},
		{"check of a guarantee", "linearizable", nil, ""},
		{"invalid expectation", "p99.9(put) during f1 < soon", nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := planWithThreeSecondFault()
			p.Expect = []plan.Expectation{{Text: tt.expectation, Line: 9}}
			if tt.change != nil {
				tt.change(p)
			}
			got := strings.TrimPrefix(strings.Join(Warnings(p), "\n"), "s.yaml:9: "+tt.expectation+" ")
			if got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestWarningCitesTheFlagForAnExpectationFromAnOverride(t *testing.T) {
	p := planWithThreeSecondFault()
	p.Expect = []plan.Expectation{{Text: "p99.9(put) during f1 < 500ms"}}
	if got := Warnings(p); len(got) != 1 || !strings.HasPrefix(got[0], "--set: p99.9(put)") {
		t.Errorf("warnings %q, want one that begins with --set", got)
	}
}

func TestStaleReadsConflictOnlyWithTheExpectationLinearizable(t *testing.T) {
	for expectation, conflicts := range map[string]bool{"linearizable": true, "no acknowledged write is lost": false} {
		p := &plan.Plan{Expect: []plan.Expectation{{Text: expectation}}}
		p.Target.Program = &plan.Program{Guarantees: map[string]string{"consistency": plan.StaleReads}}

		if remedy := StaleReadsConflict(p); (remedy != "") != conflicts {
			t.Errorf("%s: the remedy is %q, want one: %t", expectation, remedy, conflicts)
		}
	}
}
