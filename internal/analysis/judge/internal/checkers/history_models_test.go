package checkers

import (
	"fmt"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

// failedRangeLine returns the history line of a range read that failed. at is both its time in milliseconds and its id.
func failedRangeLine(at int) string {
	return strings.Replace(judgetest.OpLine(at, "range", `"data":{"request":{"end":"l"}}`), `"ok"`, `"fail"`, 1)
}

// The first operation that belongs to only one workload decides the model.
func TestDataModelIsInferredFromTheOperations(t *testing.T) {
	for _, tt := range []struct {
		name        string
		selected    historyformat.Model
		kinds       []history.Kind
		want        historyformat.Model
		wantWatches bool
	}{
		{"key-value operations", "", []history.Kind{history.Put, history.CAS}, "", false},
		{"a kind of several workloads", "", []history.Kind{history.Delivery}, "", false},
		{"a compaction", "", []history.Kind{history.Compact}, historyformat.Watch, false},
		{"a watch", "", []history.Kind{history.Watch, history.Put}, historyformat.Watch, true},
		{"a poll", "", []history.Kind{history.Poll}, historyformat.Watch, true},
		{"two workloads", "", []history.Kind{history.Acquire, history.Enqueue}, historyformat.Lease, false},
		{"the user selects watch", historyformat.Watch, []history.Kind{history.Put}, historyformat.Watch, true},
	} {
		f := newHistoryFile(checker.NewKeyValue(), tt.selected, Assumptions{})
		for _, kind := range tt.kinds {
			f.add(&history.Op{Kind: kind, Outcome: history.Fail, Value: new("v")})
		}
		f.kv.Close()
		judgetest.AssertEqual(t, tt.name, f.model, tt.want)
		judgetest.AssertEqual(t, tt.name+": has watches", f.hasWatches, tt.wantWatches)
	}
}

// The file's last line is in order and has no revision, which must not disable the check.
func TestRevisionsAreCheckedInAnUnsortedFile(t *testing.T) {
	put := func(at, revision int) string {
		return judgetest.OpLine(at, "put", fmt.Sprintf(`"value":"v%d","data":{"reply":{"revision":%d}}`, at, revision))
	}
	last := judgetest.OpLine(9, "get", `"result":"v2"`) // in order, and without data
	for second, want := range map[int]run.Verdict{6: run.Pass, 4: run.Violation} {
		c := mustCheckHistory(t, put(2, second)+put(1, 5)+last, historyformat.Options{}, Assumptions{})
		judgetest.AssertEqual(t, fmt.Sprintf("revision %d after 5", second), ConsistencyVerdict(c), want)
	}
}

func TestStaleRangeReadIsFoundInAnUnsortedFile(t *testing.T) {
	put := judgetest.OpLine(1, "put", `"value":"v1","data":{"reply":{"revision":5}}`)
	stale := judgetest.OpLine(2, "range", `"data":{"request":{"end":"l"},"reply":{"revision":4}}`)
	c := mustCheckHistory(t, stale+put, historyformat.Options{}, Assumptions{})
	judgetest.AssertEqual(t, "verdict", ConsistencyVerdict(c), run.Violation)
}

// Range reads are stored apart from the other operations, but their lines must still be counted.
func TestLineNumberInHistoryErrorIsCorrectAfterRangeReads(t *testing.T) {
	put := judgetest.OpLine(1, "put", `"value":"v1"`)
	file := put + failedRangeLine(2) + put + failedRangeLine(4) + failedRangeLine(5)
	for _, model := range []historyformat.Model{historyformat.KV, historyformat.Watch} {
		_, err := CheckHistory(t.Context(), strings.NewReader(file), historyformat.Options{Model: model}, Options{})
		if err == nil || !strings.HasPrefix(err.Error(), "line 3: operation 1: ") {
			t.Errorf("model %s: error %v, want one for operation 1 in line 3", model, err)
		}
	}
}

// The same history passes if the model is inferred instead of selected by the user.
func TestExplicitlyRequestedWatchCheckIsInconclusiveWithoutWatchEvents(t *testing.T) {
	file := judgetest.OpLine(1, "txn", `"value":"v1","data":{"reply":{"revision":1}}`) +
		judgetest.OpLine(2, "put", `"value":"v2","data":{"reply":{"revision":2}}`) + failedRangeLine(3)
	for model, want := range map[historyformat.Model]run.Verdict{"": run.Pass, historyformat.Watch: run.Inconclusive} {
		c := mustCheckHistory(t, file, historyformat.Options{Model: model}, Assumptions{})
		judgetest.AssertEqual(t, "model "+string(model), ConsistencyVerdict(c), want)
		got := run.Consistency{Format: c.Format, Model: c.Model, Ops: c.Ops, Keys: c.Keys}
		judgetest.AssertEqual(t, "summary", got, run.Consistency{Format: "brownout", Model: "watch", Ops: 3, Keys: 1})
	}
}

func TestConsistencyVerdictIsTheWorstResultOfAllChecks(t *testing.T) {
	for _, tt := range []struct {
		name    string
		check   run.Check
		want    checker.Verdict
		wantWhy string
	}{
		{"a pass", run.Check{Verdict: run.Pass}, checker.OK, ""},
		{"an optional check", run.Check{Verdict: run.NotChecked, Reason: run.NothingObserved}, checker.OK, ""},
		{"a violation", run.Check{Verdict: run.Violation}, checker.Illegal, "why"},
		{"no evidence", run.Check{Verdict: run.Inconclusive, Reason: run.NothingObserved}, checker.NotChecked, "why"},
		{"undecided", run.Check{Verdict: run.Inconclusive}, checker.Unknown, "why"},
		{
			"a fault may explain it",
			run.Check{Verdict: run.Inconclusive, Code: checker.NeedsMonitoring},
			checker.Unknown, "why; if there was none, add --assume no-faults",
		},
	} {
		tt.check.Why = "why"
		checks := []run.Check{tt.check, {Verdict: run.Pass}}
		judgetest.AssertEqual(t, tt.name, consistencyOfChecks(checks), run.Consistency{
			Verdict: string(tt.want), Why: tt.wantWhy, Violations: []run.Conflict{}, Checks: checks,
		})
	}
}

func TestHistoryCheckReturnsErrorIfItsTemporaryFileLostOperations(t *testing.T) {
	f := newHistoryFile(checker.NewKeyValue(), historyformat.Lease, Assumptions{})
	defer f.kv.Close()
	f.numOps = 1 // an operation was read, but the checker does not hold it
	_, err := f.checkWorkload(t.Context(), &historyformat.History{})
	judgetest.AssertEqual(t, "error", fmt.Sprint(err),
		"cannot keep the history in a temporary file: check the space in $TMPDIR")
}
