package judge

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// summaryOps returns n requests like o, as the summary with the given number reports them. Summary 1 covers the second
// from 0.5 s.
func summaryOps(number int, n int64, o history.Op) (ops []history.Op) {
	mean := o.Return - o.Due
	o.Kind = history.IntervalMean
	o.Client = number
	for i := range n {
		o.Return = int64(number)*s - s/2 + (2*i+1)*s/(2*n)
		opstats.SetLatency(&o, mean)
		o.Call = max(o.Call, 0)
		ops = append(ops, o)
	}
	return ops
}

// randomRecord returns a record of 8 s. Its load tool has the given report, which is nil for brownout's own load.
func randomRecord(t *testing.T, random *rand.Rand, kinds []history.Kind, tool *run.Tool) *record.Record {
	randomOp := func() history.Op {
		due := random.Int64N(8 * s)
		outcome := []history.Outcome{history.OK, history.OK, history.OK, history.Fail, history.Unknown}[random.IntN(5)]
		return judgetest.OnTimeOp(kinds[random.IntN(len(kinds))], outcome, due,
			due+1+random.Int64N(ms<<random.IntN(12)))
	}
	rec := judgetest.NewBareRecord(t)
	rec.Plan.Load.Timeout = time.Second
	rec.Testbed.Tool = tool

	var ops []history.Op
	for range 300 {
		o := randomOp()
		if tool != nil && tool.Source == run.FromIntervals {
			o.Phase = history.Background
		}
		ops = append(ops, o)
	}
	for number := 1; number <= 8; number++ {
		due := random.Int64N(8 * s)
		switch {
		case tool == nil:
			ops = append(ops, judgetest.UnsentPutOp(due, 8*s), judgetest.AbortedTxnOp(history.Fail, due, due+ms))
			rec.Dropped.Add(&history.Op{Outcome: history.Fail, Due: due, Call: due, Return: due})
		case tool.Source == run.FromRequestLines:
			ops = append(ops, judgetest.ToolDropAt(due))
		case tool.Source == run.FromIntervals:
			ops = append(ops, summaryOps(number, random.Int64N(40), randomOp())...)
			ops = append(ops, summaryOps(number, random.Int64N(3), judgetest.ToolDropAt(0))...)
		}
	}
	for i := range ops {
		rec.AddOp(&ops[i])
	}
	return rec
}

func TestTableAndExpectationsAgreeOnEveryPeriodOfEveryLoad(t *testing.T) {
	requests := []history.Kind{history.ToolRequest}
	for _, tt := range []struct {
		name  string
		kinds []history.Kind
		tool  *run.Tool
	}{
		{"built-in", []history.Kind{history.Get, history.Put}, nil},
		{"HTTP", []history.Kind{"browse", "order"}, nil},
		{"link", requests, &run.Tool{Source: run.FromLink}},
		{"lines", requests, &run.Tool{Source: run.FromRequestLines}},
		{"summaries", requests, &run.Tool{Source: run.FromIntervals}},
		{"summaries and link", requests, &run.Tool{Source: run.FromIntervals, LinkLatency: true}},
	} {
		for seed := range uint64(20) {
			random := rand.New(rand.NewPCG(seed, 0))
			rec := randomRecord(t, random, tt.kinds, tt.tool)
			res := &run.Result{Load: run.Load{Tool: tt.tool}}
			for i := range 1 + random.IntN(3) {
				start := random.Int64N(5 * s)
				f := run.Fault{ID: fmt.Sprint("f1.", i+1), Bit: run.EffectVerified, Start: start}
				f.End = start + s/2 + random.Int64N(2*s)
				res.Faults = append(res.Faults, f)
				rec.Events = append(rec.Events, run.Event{T: start, Type: run.FaultFired, Fault: f.ID})
			}

			row := timelineEntryMetrics(rec, res)[0].Ops
			table := map[string]float64{
				"throughput": row.Rate, "errors": float64(row.Errors()), "fails": float64(row.Fail),
				"p50": float64(row.Response.P50), "p99": float64(row.Response.P99), "max": float64(row.Response.Max),
			}
			if rec.Index().Summaries() != nil {
				table["mean"] = float64(row.Mean)
			}
			source := (&judgement{rec: rec, res: res}).metricSource()
			for name, want := range table {
				query, err := metric.Parse(name + " during f1")
				if err != nil {
					t.Fatal(err)
				}
				got := query.Measure(source, metric.SamplePolicy{})
				label := fmt.Sprintf("%s, seed %d: %s", tt.name, seed, name)
				judgetest.AssertEqual(t, label, got.Value, want)
				if name == "throughput" {
					judgetest.AssertEqual(t, label+" is not measured", got.Problem != "", row.NotMeasured)
				}
			}
		}
	}
}

// judgeToolOps judges a run of a load tool with the given requests. Its fault lasts from 5 s to 8 s.
func judgeToolOps(t *testing.T, source run.Source, ops []history.Op, expect string) run.Result {
	st := newLoadToolRun(run.Tool{Source: source, Interval: s}, expect)
	st.plan.Load.Timeout = time.Second
	st.ops = ops
	for i := range ops {
		ops[i].ID = int64(i + 1)
		ops[i].Data = "{}"
	}
	return mustJudge(t, st.files(t))
}

// The summaries are those of a tool with a fixed rate, which falls behind during the fault and catches up after it.
func TestSummariesThatSpanAFaultsEdgeCountOnNeitherSide(t *testing.T) {
	var ops []history.Op
	means := []int64{1, 1, 1, 1, 410, 790, 1550, 1430, 1, 1, 1, 1}
	for i, n := range []int64{40, 40, 40, 40, 25, 10, 10, 115, 40, 40, 40, 40} {
		ops = append(ops, summaryOps(i+1, n, judgetest.OkPutAt(0, means[i]*ms))...)
	}
	ops = append(ops, summaryOps(5, 2, judgetest.FailedOpAt(history.Put, 0, "refused"))...)

	for expect, want := range map[string]run.Reason{
		"throughput during f1 > 80% of baseline": run.ExpectationMissed,
		"mean in baseline < 2ms":                 run.AllChecksPassed,
		"time_to_recover(f1) < 600ms":            run.AllChecksPassed,
		"errors in baseline = 0":                 run.AllChecksPassed,
		"errors during f1 < 3":                   run.AllChecksPassed,
		"errors during f1 < 2":                   run.NoPercentiles,
		"errors in run = 0":                      run.ExpectationMissed,
	} {
		res := judgeToolOps(t, run.FromIntervals, ops, expect)
		if res.Reason != want || strings.Contains(res.Expectations[0].Why, "steady") {
			t.Errorf("%s: %s: %s; want %s with a steady baseline", expect, res.Reason, res.Why, want)
		}
		judgetest.AssertEqual(t, "throughput", math.Round(res.Periods[0].Ops.Rate), 10)
	}
}

func TestDroppedRequestsFailAnExpectationOnlyIfTheStoreWouldHaveMissedThem(t *testing.T) {
	// Three clients send 50 requests a second, and drop a request if all are busy.
	requests := func(pause run.Span, thinkTime int64) (ops []history.Op) {
		busyUntil := make([]int64, 3)
		for due := int64(0); due < 12*s; due += 20 * ms {
			slices.Sort(busyUntil)
			if busyUntil[0] > due {
				ops = append(ops, judgetest.ToolDropAt(due))
				continue
			}
			done := due + ms
			if pause.Contains(due) {
				done = pause.End
			}
			busyUntil[0] = done + thinkTime
			ops = append(ops, judgetest.OnTimeOp(history.ToolRequest, history.OK, due, done))
		}
		return ops
	}
	paused := requests(run.Span{Start: 5 * s, End: 8 * s}, 0)
	tooFewClients := requests(run.Span{}, 100*ms)

	for _, tt := range []struct {
		ops    []history.Op
		expect string
		want   run.Reason
		why    string
	}{
		{paused, "p95 in run < 100ms", run.ExpectationMissed, ">3s in run (n=550, 147 dropped"},
		{paused, "mean in run < 100ms", run.ExpectationMissed, "147 dropped"},
		{paused, "mean in run < 10s", run.LoadNotSent, "more clients"},
		{paused, "errors in run < 5%", run.ExpectationMissed, "150 errors of 550"},
		{paused, "p95 in run < 10s", run.LoadNotSent, ">3s"},
		{paused, "p50 in run < 100ms", run.AllChecksPassed, ""},
		{paused, "max in baseline < 100ms", run.AllChecksPassed, ""},
		{tooFewClients, "p95 in run < 100ms", run.LoadNotSent, "more clients"},
		{tooFewClients, "errors in run < 5%", run.LoadNotSent, "more clients"},
		{tooFewClients, "throughput in run > 45/s", run.LoadNotSent, "more clients"},
		{tooFewClients, "p95 in run < 500us", run.ExpectationMissed, ""},
	} {
		res := judgeToolOps(t, run.FromRequestLines, tt.ops, tt.expect)
		if res.Reason != tt.want || !strings.Contains(res.Why, tt.why) {
			t.Errorf("%s: %s: %s; want %s: %s", tt.expect, res.Reason, res.Why, tt.want, tt.why)
		}
	}
}
