package judge

import (
	"iter"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// This file has helpers for tests that build a record directly, without the files of a run.

// newSmallRecord returns a record with the given measured operations and no events. Its load ends at 8 s, and its
// operations time out after 1 s.
func newSmallRecord(t *testing.T, ops ...history.Op) *record {
	rec := &record{measuredOps: history.NewTable(ops), backgroundOps: &history.Table{}, dropped: &history.Table{}}
	rec.plan.Load.Timeout = time.Second
	rec.plan.Phases = []plan.Phase{{Name: "recovery", Start: 4 * time.Second, End: 8 * time.Second}}
	t.Cleanup(func() {
		if err := rec.measuredOps.Close(); err != nil {
			t.Error(err)
		}
	})
	return rec
}

// newSmallJudgement returns the judgement of a run without faults: a baseline until 4 s, and a recovery until 8 s.
func newSmallJudgement(rec *record) *judgement {
	phases := []run.Phase{{Name: "baseline", End: 4 * s}, {Name: "recovery", Start: 4 * s, End: 8 * s}}
	return &judgement{rec: rec, res: &run.Result{Phases: phases}}
}

// okPutAt returns a successful put that was sent when it was due.
func okPutAt(due, latency int64) history.Op {
	return history.Op{Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + latency}
}

// okPutsEvery10ms returns the successful puts of a load of 100 operations per second in [from, to).
func okPutsEvery10ms(from, to, latency int64) (ops []history.Op) {
	for due := from; due < to; due += 10 * ms {
		ops = append(ops, okPutAt(due, latency))
	}
	return ops
}

// longKeyPutsEvery10ms returns 70 puts that are due from 10 ms on. Their keys are so long that
// [record.splitForSorting] divides them into two parts, at 650 ms.
func longKeyPutsEvery10ms(latency int64) []history.Op {
	key := strings.Repeat("k", 16<<10)
	ops := okPutsEvery10ms(10*ms, 710*ms, latency)
	for i := range ops {
		ops[i].Key = key
	}
	return ops
}

func collectDueTimes(ops iter.Seq[*history.Op]) (times []int64) {
	for o := range ops {
		times = append(times, o.Due)
	}
	return times
}

// checkStopsAfterFirst fails the test unless seq yields exactly one value to a caller that wants no more.
func checkStopsAfterFirst[T any](t *testing.T, seq iter.Seq[T]) {
	t.Helper()
	calls := 0
	seq(func(T) bool {
		calls++
		return false
	})
	if calls != 1 {
		t.Errorf("the iterator yielded %d values to a caller that stopped after the first", calls)
	}
}

func parsedExpectationOf(t *testing.T, text string) expectation {
	t.Helper()
	sentence, err := expect.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return expectation{Expectation: plan.Expectation{Text: text}, Expression: sentence}
}

// assertEqual compares two values, including their unexported fields. It ignores rounding errors, and the
// difference between nil and empty.
func assertEqual[T any](t *testing.T, name string, got, want T) {
	t.Helper()
	allFields := cmp.Exporter(func(reflect.Type) bool { return true })
	if diff := cmp.Diff(want, got, allFields, cmpopts.EquateEmpty(), cmpopts.EquateApprox(1e-12, 0)); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}
