package request

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
)

const ms = time.Millisecond

// resultsOf returns a round of n matching requests, of which hits ended as hit and the others were served in 1 ms.
func resultsOf(n, hits int, hit testResult) linkResults {
	usual := []testResult{{ending: served, arrived: true, latency: ms}}
	return linkResults{
		control: usual, sampled: n == 100,
		matching: slices.Concat(slices.Repeat([]testResult{hit}, hits), slices.Repeat(usual, n-hits)),
	}
}

func TestOnlyTheRequestedEffectVerifiesAFault(t *testing.T) {
	failed := testResult{ending: gotError, status: 503}
	slow := func(d time.Duration) testResult { return testResult{ending: served, arrived: true, latency: d + ms} }
	withControl := func(r linkResults, control testResult) linkResults {
		r.control = []testResult{control}
		return r
	}
	reset := testResult{ending: wasReset, arrived: true}
	silent := testResult{ending: gotNoReply, arrived: true}
	delayed := resultsOf(100, 20, slow(100*ms))
	fifth := fault.Dose{"percent": 20.0}
	delay := fault.Dose{"add_ns": 100 * ms, "percent": 20.0}
	drop := fault.Dose{"mode": "drop"}
	for _, tt := range []struct {
		name, kind string
		dose       fault.Dose
		results    linkResults
		want       bool
	}{
		{"the percentage", "http.error", fifth, resultsOf(100, 20, failed), true},
		{"one error too few", "http.error", fifth, resultsOf(100, 19, failed), false},
		{"one error too many", "http.error", fifth, resultsOf(100, 21, failed), false},
		{"a fraction, rounded up", "http.error", fault.Dose{"percent": 1.5}, resultsOf(100, 2, failed), true},
		{"another status", "http.error", nil, resultsOf(3, 3, testResult{ending: gotError, status: 500}), false},
		{
			"an error after forwarding", "http.error", nil,
			resultsOf(3, 3, testResult{ending: gotError, status: 503, arrived: true}), false,
		},
		{"the control fails too", "http.error", nil, withControl(resultsOf(3, 3, failed), failed), false},
		{"the delay", "http.delay", delay, delayed, true},
		{"two more requests on a busy host", "http.delay", delay, resultsOf(100, 22, slow(100*ms)), true},
		{"three more requests", "http.delay", delay, resultsOf(100, 23, slow(100*ms)), false},
		{"too short a delay", "http.delay", delay, resultsOf(100, 20, slow(80*ms)), false},
		{"too long a delay", "http.delay", delay, resultsOf(100, 20, slow(120*ms)), false},
		{"the control is slow too", "http.delay", delay, withControl(delayed, slow(100*ms)), false},
		{"a reset after forwarding", "http.lose_reply", nil, resultsOf(3, 3, reset), true},
		{"a reset before forwarding", "http.lose_reply", nil, resultsOf(3, 3, testResult{ending: wasReset}), false},
		{"silence after forwarding", "http.lose_reply", drop, resultsOf(3, 3, silent), true},
		{"a lost request", "http.lose_reply", drop, resultsOf(3, 3, testResult{ending: gotNoReply}), false},
		{"a callee that is down", "http.error", nil, resultsOf(3, 3, testResult{ending: notSent}), false},
	} {
		var f fault.Findings
		judgeFault(&f, ruleOf(tt.kind, tt.dose), []linkResults{tt.results})
		if f.IsEmpty() != tt.want {
			t.Errorf("%s: verified %t, want %t", tt.name, f.IsEmpty(), tt.want)
		}
		if tt.want && !tt.results.sampled {
			if judgeHeal(&f, ruleOf(tt.kind, tt.dose), []linkResults{tt.results}); f.IsEmpty() {
				t.Errorf("%s: healed while the fault is active", tt.name)
			}
		}
	}
}

func TestHealToleratesOnlyWhatABusyHostCanCause(t *testing.T) {
	slow := testResult{ending: served, latency: 101 * ms}
	for _, tt := range []struct {
		name, kind string
		results    linkResults
		want       bool
	}{
		{"no error", "http.error", resultsOf(3, 0, slow), true},
		{"one error", "http.error", resultsOf(3, 1, testResult{ending: gotError, status: 503}), false},
		{"one fast request", "http.delay", resultsOf(3, 2, slow), true},
		{"only slow requests", "http.delay", resultsOf(3, 3, slow), false},
		{"a reset", "http.delay", resultsOf(3, 1, testResult{ending: wasReset}), false},
	} {
		var f fault.Findings
		judgeHeal(&f, ruleOf(tt.kind, fault.Dose{"add_ns": 100 * ms}), []linkResults{tt.results})
		if f.IsEmpty() != tt.want {
			t.Errorf("%s: healed %t, want %t", tt.name, f.IsEmpty(), tt.want)
		}
	}
}
