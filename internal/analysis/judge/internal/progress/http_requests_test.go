package progress

import (
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestHTTPFailuresCountAsPersistentOnlyIfNumerousAndLongLasting(t *testing.T) {
	const long = int64(loadResumeTimeout) / 2
	for _, tt := range []struct {
		name           string
		streak, before int
		lasted         int64
		want           bool
	}{
		{"at all limits", MinHangAttempts, MinHangAttempts - 1, long, true},
		{"too few failures", MinHangAttempts - 1, 0, long, false},
		{"as many failures as before the fault", MinHangAttempts, MinHangAttempts, long, false},
		{"too short", MinHangAttempts, 0, long - 1, false},
	} {
		tally := requestTally{failureStreak: tt.streak, maxStreakBeforeFault: tt.before, streakEnd: tt.lasted}
		judgetest.AssertEqual(t, tt.name, tally.keptFailing(), tt.want)
	}
}

// newShopRecord returns an HTTP load of the requests "browse" and "pay" that ends at 20 s. A fault starts at 5 s.
func newShopRecord(t *testing.T, ops ...history.Op) *record.Record {
	t.Helper()
	rec := judgetest.NewBareRecord(t, ops...)
	rec.Plan.Load.Mix = []plan.Share{{Kind: "browse"}, {Kind: "pay"}}
	rec.Events = []run.Event{{T: 5 * s, Type: run.FaultFired}, {T: 20 * s, Type: run.LoadEnded}}
	return rec
}

func servedRequest(kind history.Kind, at int64) history.Op {
	return judgetest.OpSentWhenDue(kind, history.OK, at, at+ms)
}

func failedPayment(at int64) history.Op {
	o := judgetest.OpSentWhenDue("pay", history.Fail, at, at+ms)
	o.Error = "pay: HTTP 500"
	return o
}

func TestConsecutiveHTTPFailuresAreCountedOnlyWhileNoFaultIsActive(t *testing.T) {
	const status = "HTTP 500"
	unsent := failedPayment(s)
	unsent.Return = unsent.Call
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want requestTally
	}{
		{"an unknown request and an unsent one", []history.Op{servedRequest("other", s), unsent}, requestTally{}},
		{"a failure during the fault", []history.Op{failedPayment(6 * s)}, requestTally{failed: 1, lastError: status}},
		{"a failure as the load ends", []history.Op{failedPayment(20 * s)}, requestTally{failed: 1, lastError: status}},
		{
			"a streak that ends before the fault, and a later one",
			[]history.Op{failedPayment(s), servedRequest("pay", 2*s), failedPayment(9 * s), failedPayment(10 * s)},
			requestTally{
				ok: 1, failed: 3, lastOK: 2 * s, failureStreak: 2, maxStreakBeforeFault: 1, streakStart: 9 * s,
				streakEnd: 10 * s, lastError: status,
			},
		},
		{
			"a streak that ends as the fault starts",
			[]history.Op{failedPayment(s), servedRequest("pay", 5*s)},
			requestTally{ok: 1, failed: 1, lastOK: 5 * s, streakEnd: s, lastError: status},
		},
	} {
		got := tallyRequests(newShopRecord(t, tt.ops...),
			[]run.Span{{Start: 0, End: 5 * s}, {Start: 8 * s, End: 20 * s}})
		judgetest.AssertEqual(t, tt.name, got, map[history.Kind]*requestTally{"browse": {}, "pay": &tt.want})
	}
}

// It is enough that one kind of request never succeeds, or keeps failing until the end.
func TestHTTPLoadCountsAsStalledIfOneRequestKindKeepsFailing(t *testing.T) {
	stalled := func(start int64, why string) run.Progress {
		return run.Progress{Verdict: findings.Stalled, Start: start, End: 20 * s, Why: why}
	}
	browse := []history.Op{servedRequest("browse", s)}
	failures := []history.Op{failedPayment(9 * s), failedPayment(10 * s), failedPayment(11 * s)}
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want run.Progress
	}{
		{"no request", nil, stalled(0, "no request was sent")},
		{"only one failure", failures[:1], stalled(0, "request pay never succeeded in 1 attempts (HTTP 500)")},
		{"two failures while browsing works", slices.Concat(browse, failures[:2]), run.Progress{Verdict: findings.OK}},
		{
			"three failures while browsing works", slices.Concat(browse, failures),
			stalled(0, "request pay never succeeded in 3 attempts (HTTP 500)"),
		},
		{
			"three failures after a success", slices.Concat([]history.Op{servedRequest("pay", 2*s)}, failures),
			stalled(2*s, "request pay did not succeed from 2s to the end, and failed 3 times with no fault active "+
				"(HTTP 500)"),
		},
	} {
		judgetest.AssertEqual(t, tt.name, httpProgress(newShopRecord(t, tt.ops...), nil), tt.want)
	}
}
