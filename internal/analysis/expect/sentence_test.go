package expect

import (
	"errors"
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// Expectations about the history or the baseline can be evaluated in a run without faults.
func TestExpectationsOnTheHistoryOrTheBaselineNeedNoFault(t *testing.T) {
	for text, want := range map[string]bool{
		"p99 < 1s": true, "recovers": true, "p99 in baseline < 1s": false, "linearizable": false,
	} {
		if s, err := Parse(text); err != nil || s.NeedsFault() != want {
			t.Errorf("%s: needs a fault = %t, error %v; want %t", text, s.NeedsFault(), err, want)
		}
	}
}

func TestEmptyExpressionIsInconclusive(t *testing.T) {
	want := run.Expectation{Verdict: run.Inconclusive, Reason: run.ExpectationUnsupported, Why: "invalid expectation"}
	if got := Eval(Expression{}, metric.Source{}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestExpectationMayNameACustomOperationThatTheRunRecorded(t *testing.T) {
	res := run.Result{Phases: []run.Phase{{Ops: map[string]run.Ops{"checkout": {}}}}}
	if s, err := ParseFromResult(run.Expectation{Text: "p99(checkout) < 1s"},
		res); err != nil || s.Op != "checkout" || s.IsSeries() {
		t.Errorf("got %+v, error %v; want the latency of checkout", s, err)
	}
}

// The cases cover named checks, isolation levels and expectations on recovery.
func TestEquivalentExpectationsPrintTheSame(t *testing.T) {
	for text, want := range map[string]string{
		"read committed":                        "check read committed",
		"snapshot-isolation":                    "check snapshot isolation",
		"check Row Count":                       "check row count",
		"check durable":                         "no acknowledged write is lost",
		"recovery is recovered":                 "recovers",
		"recovery = draining":                   "recovery is draining",
		"recovery before the fix is metastable": "recovery before the fix is metastable",
	} {
		if s, err := Parse(text); err != nil || s.String() != want {
			t.Errorf("%s: got %q, error %v; want %q", text, s, err, want)
		}
	}
}

// The cases cover named checks, isolation levels, and expectations on recovery and on the diagnosis.
func TestSyntaxErrorUnderlinesTheInvalidWords(t *testing.T) {
	for _, tt := range []struct{ text, underlined, message string }{
		{"check", " ", "expected the name of a check"},
		{"repeatable read", "repeatable read", "differs between databases"},
		{"read everything", "read everything", "unknown isolation level"},
		{"snapshot  ", "snapshot", "unknown isolation level"},
		{"read-committed please", "please", "the end of the expectation"},
		{"recovery metastable", "metastable", `expected "is"`},
		{"recovery is slow", "slow", "expected recovered, draining, metastable or unavailable"},
		{"diagnosis in baseline disk", "disk", "expected during, in or is"},
		{"p99x", "p99x", "a metric or a check"},
	} {
		_, err := Parse(tt.text)
		e, ok := errors.AsType[*metric.Error](err)
		if !ok || (e.Text + " ")[e.Start:e.Start+e.Width] != tt.underlined || !strings.Contains(e.Msg, tt.message) {
			t.Errorf("%s: %v; want %q at %q", tt.text, err, tt.message, tt.underlined)
		}
	}
}
