package request

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
	"brownout/internal/sys/httpproxy"
)

const ms = time.Millisecond

type values = map[string]any

// A row is a set of samples with the verdict that they must get.
type row struct {
	name    string
	samples samples
	want    verdict
}

type verdict evidencetest.Want

func yes(why string) verdict { return verdict{Verdict: evidencetest.Yes, Why: why} }
func no(why string) verdict  { return verdict{Verdict: evidencetest.No, Why: why} }

func noEffect(cause run.Cause, why string) verdict {
	return verdict{Verdict: evidencetest.No, Cause: cause, Why: why}
}

func unknown(cause run.Cause, why string) verdict {
	return verdict{Verdict: evidencetest.Unknown, Cause: cause, Why: why}
}

func tooShort(why string) verdict { return unknown(run.CauseTooShort, why) }

func (v verdict) with(reported values) verdict {
	v.Values = reported
	return v
}

func (v verdict) needing(d time.Duration) verdict { return v.with(values{"needs_for_ns": int64(d)}) }

func checkFault(t *testing.T, rows []row) {
	checkRows(t, func(s samples) (fault.Reading, fault.Answer, error) { return judgeFault(s, nil) }, rows)
}

// checkRows checks each row's verdict, and that a failing live test could print its samples.
func checkRows(t *testing.T, judge func(samples) (fault.Reading, fault.Answer, error), rows []row) {
	for _, tt := range rows {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judge(tt.samples)
			evidencetest.Want(tt.want).Check(t, reading, answer, err)
			if _, err := json.Marshal(tt.samples); err != nil {
				t.Error(err)
			}
		})
	}
}

func times[T any](n int, value T) []T { return slices.Repeat([]T{value}, n) }

var (
	failed = testResult{Ending: gotError, Status: 503}
	reset  = testResult{Ending: wasReset, Arrived: true}
	silent = testResult{Ending: gotNoReply, Arrived: true}

	errorRule = ruleOf("http.error", nil)
	resetRule = ruleOf("http.lose_reply", nil)
	dropRule  = ruleOf("http.lose_reply", fault.Dose{"mode": "drop"})
)

func delayRule(d time.Duration) httpproxy.Rule { return ruleOf("http.delay", fault.Dose{"add_ns": d}) }

func slow(added time.Duration) testResult {
	return testResult{Ending: served, Arrived: true, Latency: ms + added}
}

// roundOf returns a round of n matching requests, of which hits ended as hit and the others were served in 1 ms.
func roundOf(rule httpproxy.Rule, n, hits int, hit testResult) samples {
	return samples{Rule: rule, Links: []linkResults{{
		Control:  times(1, slow(0)),
		Matching: slices.Concat(times(hits, hit), times(n-hits, slow(0))),
	}}}
}

// allEnded returns a round whose three matching requests have the same result.
func allEnded(rule httpproxy.Rule, result testResult) samples { return roundOf(rule, 3, 3, result) }

// sampled returns a round of 100 requests, of which the rule should hit a percentage.
func sampled(rule httpproxy.Rule, percent float64, hits int, hit testResult) samples {
	rule.Percent = percent
	s := roundOf(rule, 100, hits, hit)
	s.Links[0].Sampled = true
	return s
}

func (s samples) withControls(results ...testResult) samples {
	s.Links[0].Control = results
	return s
}

func TestOnlyTheRequestedEffectVerifiesAFault(t *testing.T) {
	otherWay := no("3 of 3 test requests ended in another way")
	checkFault(t, []row{
		{"an error", allEnded(errorRule, failed), yes("HTTP 503 for 100% of test requests")},
		{
			"a gRPC error", allEnded(ruleOf("grpc.error", nil), testResult{Ending: gotError, Status: 14}),
			yes("unavailable for 100%"),
		},
		{"no effect", allEnded(errorRule, slow(0)), no("it hit 0 of 3")},
		{"another status", allEnded(errorRule, testResult{Ending: gotError, Status: 500}), otherWay},
		{
			"an error after forwarding",
			allEnded(errorRule, testResult{Ending: gotError, Status: 503, Arrived: true}),
			otherWay,
		},
		{"the control fails too", allEnded(errorRule, failed).withControls(failed), no("does not match")},

		{"a reset after forwarding", allEnded(resetRule, reset), yes("a reset instead of the reply")},
		{"a reset before forwarding", allEnded(resetRule, testResult{Ending: wasReset}), otherWay},
		{"silence instead of a reset", allEnded(resetRule, silent), otherWay},
		{"silence after forwarding", allEnded(dropRule, silent), yes("no reply for")},
		{"a lost request", allEnded(dropRule, testResult{Ending: gotNoReply}), otherWay},
		{"a reset instead of silence", allEnded(dropRule, reset), otherWay},
		{
			"a timeout instead of a delay",
			allEnded(delayRule(50*ms), testResult{Ending: gotNoReply, Latency: 51 * ms}),
			otherWay,
		},

		{
			"a callee that is down", allEnded(errorRule, testResult{Ending: notSent, Err: "refused"}),
			unknown(run.CauseOtherFault, "could not connect: refused").with(values{"n": 0, "percent": nil}),
		},
		{
			"a stalled probe", allEnded(errorRule, testResult{Ending: missedProxy}),
			unknown(run.CauseProbeStarved, "did not reach the proxy"),
		},
		{"no round has ended", samples{Rule: delayRule(time.Second)}, tooShort("").needing(2 * time.Second)},
		{"an equal fault", samples{Masked: true}, unknown(run.CauseOtherFault, "another fault does the same")},
	})
}

func TestRuleHitsItsPercentageOfTestRequests(t *testing.T) {
	twoLinks := sampled(errorRule, 20, 20, failed)
	twoLinks.Links = append(twoLinks.Links, allEnded(errorRule, failed).Links...)
	checkFault(t, []row{
		{"the percentage on the first link", twoLinks, yes("").with(values{"n": 103, "percent": 20.0})},
		{"one error too few", sampled(errorRule, 20, 19, failed), no("it hit 19 of 100")},
		{"one error too many", sampled(errorRule, 20, 21, failed), no("it hit 21 of 100")},
		{"a fraction, rounded down", sampled(errorRule, 1.5, 1, failed), yes("")},
		{"a fraction, rounded up", sampled(errorRule, 1.5, 2, failed), yes("")},
		{"a fraction without a hit", sampled(errorRule, 0.5, 0, failed), no("it hit 0 of 100")},
		{"two more delays on a busy host", sampled(delayRule(100*ms), 20, 22, slow(100*ms)), yes("")},
		{"three more delays", sampled(delayRule(100*ms), 20, 23, slow(100*ms)), no("it hit 23 of 100")},
		{"two more lost replies on a busy host", sampled(dropRule, 20, 22, silent), yes("")},
		{"three more lost replies", sampled(dropRule, 20, 23, silent), no("it hit 23 of 100")},
	})
}

func TestRequestDelayIsVerifiedWithinItsTolerance(t *testing.T) {
	delayed := func(requested, added time.Duration) samples { return allEnded(delayRule(requested), slow(added)) }
	busyHost := delayed(100*ms, 200*ms).withControls(slow(50*ms), slow(0), failed)
	busyHost.Links[0].Matching[0] = slow(100 * ms)
	checkFault(t, []row{
		{
			"a busy host slows most requests", busyHost,
			yes("(requested +100ms)").with(values{"p50_ns": int64(200 * ms), "p99_ns": int64(200 * ms)}),
		},
		{"no effect", delayed(100*ms, 0), no("a delay for 0%")},
		{"the control is slow too", delayed(100*ms, 100*ms).withControls(slow(100 * ms)), no("it hit 0 of 3")},
		{"15 % below", delayed(100*ms, 85*ms), yes("")},
		{"over 15 % below", delayed(100*ms, 85*ms-1), no("±15ms")},
		{"15 % above", delayed(100*ms, 115*ms), yes("")},
		{"over 15 % above", delayed(100*ms, 115*ms+1), no("±15ms")},
		{"3 ms below", delayed(10*ms, 7*ms), yes("")},
		{"over 3 ms below", delayed(10*ms, 7*ms-1), no("±3ms")},
		{"3 ms above", delayed(10*ms, 13*ms), yes("")},
		{"over 3 ms above", delayed(10*ms, 13*ms+1), no("±3ms")},
	})
}

func TestHealToleratesOnlyWhatABusyHostCanCause(t *testing.T) {
	delay := delayRule(100 * ms)
	withTraffic := allEnded(errorRule, slow(0))
	withTraffic.Traffic = &traffic{Counts: httpproxy.Counts{Hit: 5}}
	checkRows(t, judgeHeal, []row{
		{"no error", withTraffic, yes("served as usual").with(values{"n": 3, run.RequestsHitKey: 5})},
		{"one error", roundOf(errorRule, 3, 1, failed), no("1 of 3 test requests are still affected")},
		{"one reset", roundOf(resetRule, 3, 1, reset), no("1 of 3")},
		{"no reply", allEnded(dropRule, silent), no("3 of 3")},
		{"one fast request", roundOf(delay, 3, 2, slow(100*ms)), yes("")},
		{"half of the delay", allEnded(delay, slow(50*ms)), no("3 of 3")},
		{"less than half", allEnded(delay, slow(50*ms-1)), yes("")},
		{"a reset after a delay", roundOf(delay, 3, 1, reset), no("1 of 3")},
		{"a stalled probe", allEnded(delay, testResult{Ending: missedProxy}), unknown(run.CauseProbeStarved, "")},
		{"an equal fault", samples{Masked: true}, unknown(run.CauseOtherFault, "another fault does the same")},
	})
}
