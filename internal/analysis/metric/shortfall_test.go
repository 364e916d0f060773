package metric

import (
	"math"
	"reflect"
	"testing"
	"time"

	"brownout/internal/plan"
)

func TestShortfallWarningSaysWillOnlyIfEveryRunFallsShort(t *testing.T) {
	for certain, want := range map[bool]string{
		true:  "p99 < 5ms will fail\n  too few\n  add more",
		false: "p99 < 5ms may fail\n  too few\n  add more",
	} {
		s := Shortfall{Certain: certain, Problem: "too few", Remedy: "add more"}
		if got := s.Warning("p99 < 5ms", "fail"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFindShortfallReportsTooFewOperationsAndHowToGetEnough(t *testing.T) {
	const s = time.Second
	// The need of 40 operations is three standard deviations below a mean of 64, and three above a mean of 25.
	policy := SamplePolicy{MinLatencies: 40, MinDueOps: 40, MinOutcomes: 48}
	withAction := func(p *plan.Plan) {
		p.Actions = []plan.Action{{ID: "a1", Kind: plan.LeaderMove, At: 3 * s, For: 4 * s}}
	}
	const inFault = "expect about 16 operations during faults; "
	const longerFault = "use for: 16s in f1, or workload.load.rate: 16/s"
	for _, tt := range []struct {
		name, query, reference string
		rate                   float64
		edit                   func(*plan.Plan)
		want                   *Shortfall
	}{
		{"enough", "mean", "", 100, nil, nil},
		{"need exactly two standard deviations below the mean", "errors", "", 16, nil, nil},
		{"metric that needs no operations", "leader_changes", "", 4, nil, nil},
		{"closed loop", "mean", "", 4, func(p *plan.Plan) { p.Load.Closed = true }, nil},
		{"too few", "mean", "", 4, nil, &Shortfall{true, 4, inFault + "mean needs 40", longerFault}},
		{"need exactly three standard deviations above the mean", "mean", "", 6.25, nil, &Shortfall{
			false, 2.56, "expect about 25 operations during faults; mean needs 40",
			"use for: 11s in f1, or workload.load.rate: 16/s",
		}},
		{"too few in the period and in the reference", "mean", "baseline", 4, nil, &Shortfall{
			true, 8, "expect about 16 operations during faults and 8 in baseline; mean needs 40",
			"use for: 16s in f1 and timeline.baseline: 16s, or workload.load.rate: 32/s",
		}},
		{"reference that is longer than the period", "mean", "recovery", 4, nil, &Shortfall{
			true, 4, "expect about 16 operations during faults and 32 in recovery; mean needs 40",
			"use for: 16s in f1 and timeline.recovery: 16s, or workload.load.rate: 16/s",
		}},
		{"too few only in the reference", "mean", "baseline", 16, nil, &Shortfall{
			false, 2, "expect about 32 operations in baseline; mean needs 40",
			"use timeline.baseline: 4s, or workload.load.rate: 32/s",
		}},
		{"period that is its own reference", "mean in baseline", "baseline", 4, nil, &Shortfall{
			true, 8, "expect about 8 operations in baseline; mean needs 40",
			"use timeline.baseline: 16s, or workload.load.rate: 32/s",
		}},
		{"short baseline without a reference", "mean in recovery", "", 8, nil, nil},
		{"reference of a throughput", "throughput", "baseline", 4, nil, &Shortfall{
			true, 4, inFault + "throughput needs 40", longerFault,
		}},
		{"action that may last longer than planned", "mean during a1", "", 4, withAction, &Shortfall{
			false, 4, "expect about 16 operations during a1; mean needs 40",
			"use for: 16s in a1, or workload.load.rate: 16/s",
		}},
		{"action named by its kind", "mean during leader.move", "", 4, withAction, &Shortfall{
			false, 4, "expect about 16 operations during leader.move; mean needs 40",
			"use for: 16s in a1, or workload.load.rate: 16/s",
		}},
		{"fault concurrent with an action", "mean during f1", "", 4, withAction, &Shortfall{
			true, 4, "expect about 16 operations during f1; mean needs 40", longerFault,
		}},
		{
			"load entry with its own rate", "mean during l1", "", 4, withLoadEntryInFault(plan.LoadChange{Rate: 8}),
			&Shortfall{true, 4, "expect about 16 operations during l1; mean needs 40", "use for: 8s in l1"},
		},
		{"idle load", "mean during l1", "", 4, withLoadEntryInFault(plan.LoadChange{Idle: true}), &Shortfall{
			true, math.Inf(1), "expect about 0 operations during l1; mean needs 40",
			"measure a period in which the load sends these operations",
		}},
		{"recovery of 1.1 s", "time_to_recover(f1)", "", 4, func(p *plan.Plan) { p.Phases[3].End = 8*s + s/10 }, nil},
		{"recovery of 1 s", "time_to_recover(f1)", "", 4, func(p *plan.Plan) { p.Phases[3].End = 8 * s }, &Shortfall{
			true, 0, "the run ends 1s after f1, and confirming a recovery takes 1.1s",
			"use timeline.recovery: 5s, or more if the store takes longer to recover",
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newFourSecondFaultPlan(tt.rate)
			if tt.edit != nil {
				tt.edit(p)
			}
			got := mustParse(t, tt.query).FindShortfall(p, policy, tt.reference, tt.query)
			if got != nil {
				got.Factor = math.Round(got.Factor*1e6) / 1e6
			}
			if !reflect.DeepEqual(got, tt.want) {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestRequiredOperationCountDependsOnTheMetricAndThePolicy(t *testing.T) {
	policy := SamplePolicy{MinLatencies: 20, MinTailOps: 5, MinOutcomes: 30, MinDueOps: 40}
	for name, want := range map[string]struct{ withPolicy, withoutPolicy int64 }{
		"p50": {20, 1}, "p99": {500, 1}, "p10": {50, 1}, Max: {20, 1}, Mean: {20, 1},
		Throughput: {40, 0}, Errors: {30, 1}, LeaderChanges: {0, 0},
	} {
		m := Metric{Name: name}
		if got := m.minOps(policy); got != want.withPolicy {
			t.Errorf("%s needs %d operations, want %d", name, got, want.withPolicy)
		}
		if got := m.minOps(SamplePolicy{}); got != want.withoutPolicy {
			t.Errorf("%s needs %d operations under an empty policy, want %d", name, got, want.withoutPolicy)
		}
	}
}

func TestSpellingInReturnsTheMetricNameAsTheUserWroteIt(t *testing.T) {
	for text, want := range map[string]string{"service p99.9(put) < 5ms": "p99.9", "mean < 5ms": "p999"} {
		if got := (Metric{Name: "p999"}).SpellingIn(text); got != want {
			t.Errorf("spelling in %q is %q, want %q", text, got, want)
		}
	}
}

func TestAdviceForALongerPeriodNamesTheFieldThatSetsItsLength(t *testing.T) {
	const s = time.Second
	repeated := func(p *plan.Plan) { p.Repeat = &plan.Repeat{Times: 2, Every: 2 * s} }
	faultOf := func(kind string, params plan.Params) func(*plan.Plan) {
		return func(p *plan.Plan) { p.Faults[0].Kind, p.Faults[0].Params = kind, params }
	}
	withPause := func(p *plan.Plan) {
		p.Faults = append(p.Faults,
			plan.Fault{ID: "f2", Kind: "process.pause", Start: 4 * s, End: 5 * s, Params: plan.Params{"length_ns": s}})
	}
	const longerFault, longerTotal = "for: 12s in f1", "a total of 12s during faults"
	for _, tt := range []struct {
		name, query string
		edit        func(*plan.Plan)
		want        string // the advice for a period three times as long
	}{
		{"warm-up", "mean in warmup", nil, "timeline.warmup: 3s"},
		{"whole run", "mean in run", nil, "a total of 42s in run"},
		{"only fault", "mean", nil, longerFault},
		{"no fault", "mean in run", func(p *plan.Plan) { p.Faults = nil }, "timeline.baseline: 42s"},
		{"two faults", "mean", withPause, longerTotal},
		{"one of two faults", "mean during f1", withPause, longerFault},
		{"time slices", "mean", func(p *plan.Plan) { p.Load.Turns = &plan.Turns{Slice: 2 * s} }, "for: 16s in f1"},
		{"repeated fault", "mean", repeated, "timeline.repeat.for: 18s"},
		{"whole run with a repeated fault", "mean in run", repeated, "a total of 42s in run"},
		{"single pause", "mean", faultOf("process.pause", plan.Params{"length_ns": s}), longerTotal},
		{"periodic pause", "mean", faultOf("process.pause", plan.Params{"length_ns": s, "every_ns": s}), longerFault},
		{"pause without a length", "mean", faultOf("process.pause", nil), longerFault},
		{"kill with a restart", "mean", faultOf("process.kill", plan.Params{"restart_ns": s}), longerTotal},
		{"lasting fault with a length", "mean", faultOf("disk.delay", plan.Params{"length_ns": s}), longerFault},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newFourSecondFaultPlan(100)
			if tt.edit != nil {
				tt.edit(p)
			}
			q := mustParse(t, tt.query)
			f, _ := q.Forecast(p)
			if got := q.describeLongerPeriod(p, f, 3); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestRateIsEnoughIfTheLowerBoundOfTheForecastReachesTheNeed(t *testing.T) {
	queries := []Query{mustParse(t, "mean")}
	// At 25 operations per second, the fault has 100 operations on average, and nearly always 80.
	for need, want := range map[int64]bool{80: true, 81: false} {
		if got := isEnoughAtRate(queries, newFourSecondFaultPlan(1), 25, need); got != want {
			t.Errorf("enough for %d operations: %t, want %t", need, got, want)
		}
	}
}

func TestSuggestedRateIsRoundedUpToAWholeNumberWithTwoSignificantDigits(t *testing.T) {
	for rate, want := range map[float64]float64{0.2: 1, 7.1: 8, 42: 42, 42.1: 43, 731: 740, 12001: 13000} {
		if got := roundUpToTwoDigits(rate); got != want {
			t.Errorf("%v is rounded to %v, want %v", rate, got, want)
		}
	}
}
