package judge

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// withOps replaces the history. The baseline lasts until 4 s, and the recovery phase until 8 s.
func withOps(ops ...[]history.Op) judgementEdit {
	return func(j *judgement) { j.rec.MeasuredOps = history.NewTable(slices.Concat(ops...)) }
}

func withToolReport(tool run.Tool) judgementEdit {
	return func(j *judgement) {
		j.rec.Plan.Load.Tool = &plan.Tool{}
		withRecordedEvent(run.Event{Type: run.ToolReport, Data: run.Pack(tool)})(j)
	}
}

func ofKind(kind history.Kind, ops []history.Op) []history.Op {
	for i := range ops {
		ops[i].Kind = kind
	}
	return ops
}

func TestOnlyASuccessEndsAnOutage(t *testing.T) {
	before, after := judgetest.OkPutsEvery10ms(0, s, ms), judgetest.OkPutsEvery10ms(7*s, 8*s, ms)
	failures := []history.Op{judgetest.FailedOpAt(history.Put, s, "x"), judgetest.FailedOpAt(history.Put, 4*s, "x")}
	backoff := withOps(before, failures, after)
	shop := func(j *judgement) {
		j.rec.Plan.Load.HTTP = &plan.HTTPLoad{Requests: []plan.HTTPRequest{{Name: "cart"}, {Name: "order"}}}
		withOps(ofKind("cart", judgetest.OkPutsEvery10ms(0, 8*s, ms)), ofKind("order", slices.Concat(before, failures, after)))(j)
	}
	steered := func(j *judgement) { j.rec.Plan.Load.Tool = &plan.Tool{TimeLimit: time.Minute} }

	for name, tt := range map[string]struct {
		edits    []judgementEdit
		limit    string
		want     run.Verdict
		observed int64
	}{
		"brownout's load is idle after a failure": {[]judgementEdit{backoff}, "2s", run.Fail, 3*s + ms},
		"a tool backs off":                        {[]judgementEdit{backoff, withToolReport(run.Tool{})}, "5s", run.Fail, 6*s + ms},
		"another request works":                   {[]judgementEdit{shop}, "2s", run.Fail, 3*s + ms},
		"a test fails beyond the limit":           {[]judgementEdit{backoff, steered}, "2s", run.Fail, 6*s + ms},
		"a test may only have slept":              {[]judgementEdit{backoff, steered}, "5s", run.Inconclusive, 6*s + ms},
	} {
		j := newPassingJudgement(t, append(tt.edits, withParsedExpectation(t, "downtime in run < "+tt.limit))...)
		j.evaluateExpectations()
		e := j.res.Expectations[0]
		judgetest.AssertEqual(t, name+": "+e.Why, []any{e.Verdict, e.Observed}, []any{tt.want, new(float64(tt.observed))})
	}
}

// randomArrivals returns the puts of an open loop of 100/s. After 4 s, serve returns the operation for each due time.
func randomArrivals(seed uint64, serve func(due int64) history.Op) (ops []history.Op) {
	random := rand.New(rand.NewPCG(seed, 0))
	for due := int64(0); due < 8*s; due += int64(random.ExpFloat64() * float64(10*ms)) {
		if due < 4*s {
			ops = append(ops, judgetest.OkPutAt(due, ms))
		} else {
			ops = append(ops, serve(due))
		}
	}
	return ops
}

func TestChanceInTheArrivalsDecidesNoVerdict(t *testing.T) {
	openLoop := func(j *judgement) {
		j.rec.Plan.Load.Mix = []plan.Share{{Kind: "put", P: 1}}
		withRecordedEvent(run.Event{Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{RatePerS: 100})})(j)
	}

	for seed := range uint64(30) {
		var requests, busyUntil int64
		for name, store := range map[string]struct {
			serve      func(due int64) history.Op
			rate, near float64
		}{
			"fast":    {func(due int64) history.Op { return judgetest.OkPutAt(due, ms) }, 100, 1},
			"delayed": {func(due int64) history.Op { return judgetest.OkPutAt(due, 200*ms) }, 95, 3},
			"refuses a fifth": {func(due int64) history.Op {
				if requests++; requests%5 == 0 {
					return judgetest.FailedOpAt(history.Put, due, "busy")
				}
				return judgetest.OkPutAt(due, ms)
			}, 80, 8},
			"saturated at 80/s": {func(due int64) history.Op {
				busyUntil = max(busyUntil, due) + s/80
				return judgetest.OkPutAt(due, busyUntil-due)
			}, 80, 4},
		} {
			j := newPassingJudgement(t, openLoop, withOps(randomArrivals(seed, store.serve)))
			for _, text := range []string{"throughput in recovery > 90% of baseline", "throughput(put) in recovery > 90/s"} {
				if e := j.evaluate(parsedExpectationOf(t, text)); (e.Verdict == run.Pass) != (store.rate > 90) {
					t.Errorf("%s, seed %d: %s: %s", name, seed, e.Verdict, e.Why)
				}
			}

			shown := loadmetrics.Tabulate(j.rec, during(4*s, 8*s)).Ops["all"].Throughput()
			if math.Abs(shown-store.rate) > store.near {
				t.Errorf("%s, seed %d: the table shows %.0f/s, want %.0f/s", name, seed, shown, store.rate)
			}
		}
	}
}

func TestPlannedChangeOfLoadStillChangesTheThroughput(t *testing.T) {
	j := newPassingJudgement(t,
		withRecordedEvent(run.Event{Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{RatePerS: 100})}),
		withOps(judgetest.OkPutsEvery10ms(0, 4*s, ms), judgetest.OkPutsEvery10ms(4*s, 7600*ms, ms)))
	j.rec.Plan.Load.Entries = []plan.LoadEntry{{Start: 4 * time.Second, End: 8 * time.Second}}
	j.rec.Plan.Load.Entries[0].Factor = 0.85

	e := j.evaluate(parsedExpectationOf(t, "throughput in recovery > 90% of baseline"))
	judgetest.AssertEqual(t, e.Why, math.Round(*e.Observed), 85)
}

func TestFiguresThatAreKnownToBeWrongMeetNoLimit(t *testing.T) {
	for name, tt := range map[string]struct {
		tool           run.Tool
		counts, timing run.Verdict
	}{
		"a whole capture":        {run.Tool{Source: run.FromLink, Packets: 999, Dropped: 1}, run.Pass, run.Pass},
		"dropped packets":        {run.Tool{Source: run.FromLink, Packets: 998, Dropped: 1}, run.Inconclusive, run.Inconclusive},
		"HTTP/2":                 {run.Tool{Source: run.FromLink, Multiplexed: true}, run.Inconclusive, run.Inconclusive},
		"counts from its output": {run.Tool{Source: run.FromIntervals, Multiplexed: true}, run.Pass, run.Inconclusive},
	} {
		j := newPassingJudgement(t, withToolReport(tt.tool))
		for text, want := range map[string]run.Verdict{
			"errors in recovery < 1%":        tt.counts,
			"throughput in recovery > 1/s":   tt.counts,
			"mean in recovery < 1s":          tt.timing,
			"downtime in recovery < 1s":      tt.timing,
			"leader_changes in recovery = 0": run.Pass,
		} {
			e := j.evaluate(parsedExpectationOf(t, text))
			judgetest.AssertEqual(t, name+": "+text, []any{e.Verdict, e.Observed != nil}, []any{want, want == run.Pass})
		}

		row := loadmetrics.Tabulate(j.rec, during(0, 8*s)).Ops["all"]
		judgetest.AssertEqual(t, name+": the table",
			[]bool{row.OK > 0, row.Response.N > 0}, []bool{tt.counts == run.Pass, tt.timing == run.Pass})

		j.assessTool()
		isWarned := strings.Contains(strings.Join(j.res.Warnings, ""), "workload.output")
		judgetest.AssertEqual(t, name+": the remedy", isWarned, tt.timing != run.Pass)
	}
}
