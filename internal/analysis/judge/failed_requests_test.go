package judge

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newSteadyLoad returns a run of 10 s with a get and a put every 10 ms, which take 1 ms unless edit changes them. edit
// removes an operation by clearing its kind. The fault phase lasts from 2 s to 6 s, and has the repetitions of f1.
func newSteadyLoad(edit func(*history.Op), repetitions ...run.Span) *judgement {
	var ops []history.Op
	for due := int64(0); due < 10*s; due += 10 * ms {
		for _, kind := range []history.Kind{history.Get, history.Put} {
			o := judgetest.OnTimeOp(kind, history.OK, due, due+ms)
			edit(&o)
			if o.Kind != "" {
				ops = append(ops, o)
			}
		}
	}

	rec := judgetest.RecordEndingAt(10*s, ops...)
	rec.Plan.Load.Timeout = time.Second
	res := &run.Result{Phases: []run.Phase{
		{Name: "baseline", End: 2 * s},
		{Name: "fault", Start: 2 * s, End: 6 * s},
		{Name: "recovery", Start: 6 * s, End: 10 * s},
	}}
	for i, span := range repetitions {
		f := run.Fault{ID: fmt.Sprint("f1.", i+1), Bit: run.EffectVerified, Start: span.Start, End: span.End}
		res.Faults = append(res.Faults, f)
		rec.Events = append(rec.Events, run.Event{T: f.Start, Type: run.FaultFired, Fault: f.ID})
	}
	return &judgement{rec: rec, res: res}
}

// evaluateFirstOf evaluates the first of a scenario's expectations, which are separated by semicolons.
func evaluateFirstOf(j *judgement, expectations string) run.Expectation {
	j.rec.Plan.Expect = nil
	for text := range strings.SplitSeq(expectations, "; ") {
		j.rec.Plan.Expect = append(j.rec.Plan.Expect, plan.Expectation{Text: text})
	}
	j.rec.Expectations = record.ParseExpectations(&j.rec.Plan)
	e := j.evaluate(j.rec.Expectations[0])
	return e
}

// failPuts returns an edit that makes the puts that are due in the spans fail after the given time.
func failPuts(after int64, spans ...run.Span) func(*history.Op) {
	return func(o *history.Op) {
		if o.Kind == history.Put && record.OverlapWith(spans, o.Due, o.Due+1) > 0 {
			o.Outcome, o.Return = history.Unknown, o.Due+after
		}
	}
}

func TestFailedRequestsMeetNoLatencyLimit(t *testing.T) {
	fault := run.Span{Start: 2 * s, End: 6 * s}
	timeouts := newSteadyLoad(failPuts(s, run.Span{Start: 2 * s, End: 3 * s}), fault)
	fewRefused := newSteadyLoad(failPuts(ms, run.Span{Start: 2 * s, End: 4 * s}), fault)
	mostRefused := newSteadyLoad(failPuts(ms, run.Span{Start: 2 * s, End: 5 * s}), fault)
	allRefused := newSteadyLoad(failPuts(ms, fault), fault)

	for _, tt := range []struct {
		load         *judgement
		expectations string
		want         run.Verdict
		says         string
	}{
		{timeouts, "p99(put) < 2s", run.Inconclusive, "workload.timeout"},
		{timeouts, "mean(put) < 2s", run.Inconclusive, "100 unanswered"},
		{timeouts, "p99(put) < 5000x baseline", run.Inconclusive, "workload.timeout"},
		{timeouts, "p99(put) < 1s", run.Fail, ">1s"},
		{timeouts, "p99(put) > 500ms", run.Pass, ">1s"},
		{timeouts, "p50(put) < 2ms", run.Pass, " 1ms"},
		{fewRefused, "p99(put) < 2ms", run.Pass, "200 refused"},
		{mostRefused, "p50(put) < 2ms", run.Fail, "300 of 400 requests were refused"},
		{mostRefused, "p50(put) < 2ms; errors in run < 20%", run.Pass, "300 refused"},
		{mostRefused, "p50(put) < 2ms; errors in run < 1%", run.Fail, "were refused"},
		{mostRefused, "p50(put) < 2ms; errors in recovery < 90%", run.Fail, "were refused"},
		{mostRefused, "p50(put) < 2ms; errors(get) < 90%", run.Fail, "were refused"},
		{allRefused, "p50(put) < 2ms", run.Fail, "400 of 400"},
		{allRefused, "p50(put) < 2ms; errors > 10%", run.Inconclusive, "first_answer"},
		{allRefused, "first_answer p99(put) < 2ms", run.Pass, "n=400"},
	} {
		if e := evaluateFirstOf(tt.load, tt.expectations); e.Verdict != tt.want || !strings.Contains(e.Why, tt.says) {
			t.Errorf("%s: %s (%s), want %s with %q", tt.expectations, e.Verdict, e.Why, tt.want, tt.says)
		}
	}
}

func TestFailuresNeverTurnAMissedLimitIntoAMetOneSilently(t *testing.T) {
	statistics := []string{"p50", "p90", "p99", "max", "mean", "trimmed_mean", "service p95"}
	missed := 0
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		limit := fmt.Sprintf("%s in run < %dms", statistics[random.IntN(len(statistics))], 1<<random.IntN(12))
		timeout := ms << random.IntN(12)
		refusedShare := max(2*random.Float64()-1, 0)

		answer := func(o *history.Op) {
			own := rand.New(rand.NewPCG(seed, uint64(o.Due)))
			o.Return = o.Due + 1 + own.Int64N(ms<<own.IntN(13))
		}
		if evaluateFirstOf(newSteadyLoad(answer), limit).Verdict != run.Fail {
			continue
		}
		missed++

		degraded := newSteadyLoad(func(o *history.Op) {
			answer(o)
			isSlow := o.Return-o.Due > timeout/4
			if isSlow && random.Float64() < refusedShare {
				o.Outcome, o.Return = history.Fail, o.Due+1+random.Int64N(timeout/4)
			} else if o.Return-o.Due > timeout {
				o.Outcome, o.Return = history.Unknown, o.Due+timeout
			}
		})
		degraded.rec.Plan.Load.Timeout = time.Duration(timeout)
		if e := evaluateFirstOf(degraded, limit); e.Verdict == run.Pass && e.Refused == 0 {
			t.Errorf("seed %d: %s is met with a timeout of %v: %s", seed, limit, time.Duration(timeout), e.Why)
		}
	}
	if missed < 100 {
		t.Errorf("only %d limits were missed to begin with", missed)
	}
}
