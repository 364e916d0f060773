package judge

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newBareRecord returns a record that holds ops and nothing else. A test sets the plan and the events before it calls
// a method, because the first call builds the record's index.
func newBareRecord(t *testing.T, ops ...history.Op) *record {
	t.Helper()
	rec := &record{
		fsys: fstest.MapFS{}, checker: noopChecker{},
		measuredOps: &history.Table{}, backgroundOps: &history.Table{}, dropped: &history.Table{},
	}
	t.Cleanup(func() {
		if err := errors.Join(rec.measuredOps.Close(), rec.backgroundOps.Close(), rec.dropped.Close()); err != nil {
			t.Error(err)
		}
	})
	for i := range ops {
		rec.addOp(&ops[i])
	}
	return rec
}

// opSentWhenDue returns an operation that was sent when it was due.
func opSentWhenDue(kind history.Kind, outcome history.Outcome, call, ret int64) history.Op {
	return history.Op{Key: "k", Kind: kind, Outcome: outcome, Due: call, Call: call, Return: ret, Node: "n1"}
}

// ackedPut returns a successful put.
func ackedPut(due, call, ret int64) history.Op {
	o := opSentWhenDue(history.Put, history.OK, call, ret)
	o.Due = due
	return o
}

// newTwoPhaseJudgement returns the judgement of a run without faults, and the parsed form of its only expectation. The
// run has a baseline up to 10 s and a recovery phase up to 20 s. Every 100 ms a put is due, which takes 1 ms unless
// edit changes it.
func newTwoPhaseJudgement(t *testing.T, text string, edit func(*history.Op)) (*judgement, expectation) {
	t.Helper()
	var ops []history.Op
	for due := int64(0); due < 20*s; due += 100 * ms {
		o := ackedPut(due, due, due+ms)
		o.ID = int64(len(ops) + 1)
		if edit != nil {
			edit(&o)
		}
		ops = append(ops, o)
	}
	rec := newBareRecord(t, ops...)
	rec.plan.File = "scenario.yaml"
	rec.plan.Load.Clients = 4
	rec.plan.Phases = []plan.Phase{{Name: "recovery", End: 20 * time.Second}}
	rec.plan.Expect = []plan.Expectation{{Text: text, Line: 7}}
	rec.expectations = parseExpectations(&rec.plan)
	rec.testbed.load = &run.LoadData{MinStallNS: ms}
	phases := []run.Phase{{Name: "baseline", End: 10 * s}, {Name: "recovery", Start: 10 * s, End: 20 * s}}
	return &judgement{rec: rec, res: &run.Result{Phases: phases}}, rec.expectations[0]
}

// telemetryOf returns a run directory whose only file holds the samples.
func telemetryOf(t *testing.T, samples ...run.Sample) fstest.MapFS {
	t.Helper()
	var file bytes.Buffer
	for _, sample := range samples {
		if err := json.NewEncoder(&file).Encode(sample); err != nil {
			t.Fatal(err)
		}
	}
	return fstest.MapFS{run.TelemetryFile: {Data: file.Bytes()}}
}
