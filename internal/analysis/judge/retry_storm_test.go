package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A retryRun is a run in which every call from n1 to n2 fails from 2 s to 4 s. Each request needs one call before that.
// Without an edit, the requests fail at once during the fault, and n1 is nearly idle.
type retryRun struct {
	before, during     []history.Op
	faults             []run.Fault
	tool               *plan.Tool
	onsetCPU, laterCPU float64 // n1's CPU use until 2.5 s and after that; no telemetry if laterCPU is 0
	stolenCPU          float64
	waitingCPU         float64
}

func newRetryRun(rate int64, callsPerRequest float64) *retryRun {
	requests := float64(2 * rate)
	return &retryRun{
		before: requestsFor2s("order", history.OK, 0, rate), during: requestsFor2s("order", history.Unknown, 2*s, rate),
		faults:   []run.Fault{errorFaultFor2s("f1", 2*s, requests, requests*callsPerRequest)},
		onsetCPU: 0.05, laterCPU: 0.1,
	}
}

func requestsFor2s(name history.Kind, outcome history.Outcome, from, rate int64) (ops []history.Op) {
	for at := from; at < from+2*s; at += s / rate {
		ops = append(ops, judgetest.OnTimeOp(name, outcome, at, at+ms))
	}
	return ops
}

func errorFaultFor2s(id string, start int64, before, calls float64) run.Fault {
	return run.Fault{
		ID: id, Kind: plan.HTTPError, Nodes: []string{"n1>n2"}, Start: start, End: start + 2*s,
		Requested: map[string]any{"percent": 100.0, "status": 503.0},
		Measured: map[string]any{
			run.RequestsBeforeKey: before, run.RequestsMatchedKey: calls, run.RequestsHitKey: calls,
		},
	}
}

func (r *retryRun) judgement(t *testing.T) *judgement {
	var samples []run.Sample
	used := 1e9
	for at := int64(0); at <= 8*s && r.laterCPU > 0; at += 500 * ms {
		values := map[string]float64{run.CgroupCPU: used, run.CPUPressureFull: r.waitingCPU * float64(at)}
		samples = append(samples,
			run.Sample{T: at, Node: "n1", Source: run.CgroupSource, Values: values},
			run.Sample{T: at, Node: "n2", Source: run.CgroupSource, Values: map[string]float64{run.CgroupCPU: 0}})
		if at < 2500*ms {
			used += r.onsetCPU * 500e6
		} else {
			used += r.laterCPU * 500e6
		}
	}

	j := newSmallJudgement(judgetest.NewSmallRecord(t, slices.Concat(r.before, r.during)...))
	j.rec.Fsys = judgetest.TelemetryOf(t, samples...)
	j.rec.Plan.Load.Tool = r.tool
	j.rec.Testbed.HostPhases = judgetest.HostPhaseWithIntervals("fault",
		judgetest.ContendedCPUInterval(2*s, 4*s, 0, r.stolenCPU))
	j.res.Faults = r.faults
	return j
}

func TestRetryStormIsJudgedByCallsPerRequest(t *testing.T) {
	const pass, fail, unknown = run.Pass, run.Fail, run.Inconclusive
	type edit = func(*retryRun)
	cpu := func(onset, later float64) edit { return func(r *retryRun) { r.onsetCPU, r.laterCPU = onset, later } }
	param := func(name string, v any) edit { return func(r *retryRun) { r.faults[0].Requested[name] = v } }
	noStatus := param("status", nil)
	callsBefore := func(n float64) edit { return func(r *retryRun) { r.faults[0].Measured[run.RequestsBeforeKey] = n } }
	endAfter := func(first int, outcome history.Outcome, latency int64) edit {
		return func(r *retryRun) {
			for i := first; i < len(r.during); i++ {
				r.during[i].Outcome = outcome
				r.during[i].Return = r.during[i].Call + latency
			}
		}
	}
	failAfter := func(latency int64) edit { return endAfter(0, history.Unknown, latency) }
	errors := func(n int) edit { return endAfter(n, history.OK, ms) }
	earlierErrors := func(n int) edit {
		return func(r *retryRun) {
			for i := range n {
				r.before[i].Outcome = history.Unknown
			}
		}
	}
	views := func(before, during int64) edit {
		return func(r *retryRun) {
			r.before = append(r.before, requestsFor2s("view", history.OK, 0, before)...)
			r.during = append(r.during, requestsFor2s("view", history.OK, 2*s, during)...)
		}
	}
	repeat := func(calls float64) edit {
		return func(r *retryRun) {
			r.faults = append(r.faults, errorFaultFor2s("f2", 6*s, 3000, calls))
			r.during = append(r.during, requestsFor2s("order", history.Unknown, 6*s, 50)...)
		}
	}
	pauseAt := func(at int64) edit {
		return func(r *retryRun) { r.faults = append(r.faults, run.Fault{ID: "f2", Start: at, End: at + s}) }
	}
	steal := func(share float64) edit { return func(r *retryRun) { r.stolenCPU = share } }
	keepRequests := func(n int) edit { return func(r *retryRun) { r.during = r.during[:n] } }
	hang, busy, half := failAfter(s), cpu(1, 1), param("percent", 50.0)
	fromLoad := func(r *retryRun) { r.faults[0].Nodes = []string{"client>n1"} }
	tool := func(r *retryRun) { r.tool = &plan.Tool{} }
	burst := func(r *retryRun) { r.during = requestsFor2s("order", history.Unknown, 2*s, 500) }

	for _, tt := range []struct {
		name  string
		rate  int64
		calls float64 // per request
		edits []edit
		want  run.Verdict
	}{
		{"the lowest factor and rate", 2, 50, nil, fail},
		{"a lower factor", 50, 49.9, nil, pass},
		{"a poller for a rare job", 1, 99, nil, pass},
		{"a steady poller while the load falls", 50, 14.9, []edit{callsBefore(1000), keepRequests(2)}, pass},
		{"a storm that blocks a closed loop", 50, 15, []edit{callsBefore(1000), keepRequests(2)}, fail},
		{"a cache that cannot be filled", 50, 4.9, []edit{callsBefore(1)}, pass},
		{"a storm of a rare call", 50, 5, []edit{callsBefore(1)}, fail},
		{"a fan-out with retries", 50, 300, []edit{callsBefore(10000)}, pass},
		{"a burst, or the load's own retries", 5, 900, []edit{burst}, pass},
		{"a mix that shifts to the calling request", 5, 27, []edit{views(100, 1)}, pass},
		{"a mix that varies by chance", 4, 100, []edit{views(1, 4)}, fail},
		{"a rare request that becomes less rare", 50, 60, []edit{views(1, 5)}, fail},
		{"a storm in a repetition", 50, 27, []edit{repeat(5000)}, fail},
		{"bounded retries in a repetition", 50, 27, []edit{repeat(2700)}, pass},

		{"a loop at the caller's limit", 50, 8, []edit{hang, busy}, fail},
		{"that loop beside requests that succeed", 50, 20, []edit{hang, busy, views(50, 50)}, fail},
		{"that loop under a higher load", 200, 7.9, []edit{hang, busy}, unknown},
		{"that loop during another fault", 50, 8, []edit{hang, busy, pauseAt(3 * s)}, unknown},
		{"that loop before another fault", 50, 8, []edit{hang, busy, pauseAt(4 * s)}, fail},
		{"that loop under a quota", 50, 8, []edit{hang, cpu(0.1, 0.1), func(r *retryRun) { r.waitingCPU = 0.4 }}, fail},
		{"a loop with a deadline", 50, 30, []edit{failAfter(250 * ms), busy}, unknown},
		{"errors before the timeout", 50, 30, []edit{failAfter(899 * ms), busy}, unknown},
		{"an early timeout", 50, 30, []edit{failAfter(900 * ms), busy}, fail},
		{"a loop in the background", 50, 30, []edit{errors(0), busy}, unknown},
		{"a loop in a small pool", 50, 2, []edit{hang, cpu(0.1, 0.1)}, unknown},
		{"few retries with long pauses", 50, 1.9, []edit{hang, cpu(0.1, 0.1)}, pass},
		{"nested retries that keep up", 50, 27, []edit{failAfter(249 * ms), busy}, pass},
		{"nested retries of which one ends", 50, 10, []edit{endAfter(1, history.Unknown, s), busy}, unknown},
		{"a backoff", 50, 9, []edit{hang, cpu(0.29, 0.5)}, pass},
		{"a backoff on a busy node", 50, 9, []edit{hang, cpu(0.3, 0.5)}, unknown},
		{"work that grows", 50, 9, []edit{hang, cpu(0.74, 1)}, unknown},
		{"work that hardly grows", 50, 9, []edit{hang, cpu(0.75, 1)}, fail},
		{"waiting requests on a busy host", 50, 9, []edit{hang, steal(0.21)}, unknown},
		{"waiting requests on a less busy host", 50, 9, []edit{hang, steal(0.19)}, pass},
		{"quick errors on a busy host", 50, 9, []edit{steal(0.9)}, pass},
		{"an outbox on a busy host", 50, 1.9, []edit{errors(0), steal(0.9)}, pass},
		{"a faster one on a busy host", 50, 2, []edit{errors(0), steal(0.9)}, unknown},
		{"few calls for waiting requests on a busy host", 50, 1, []edit{hang, steal(0.9)}, unknown},
		{"an outbox", 50, 0.4, []edit{errors(0)}, pass},
		{"waiting requests without telemetry", 50, 9, []edit{hang, cpu(0, 0)}, unknown},
		{"quick errors without telemetry", 50, 9, []edit{cpu(0, 0)}, pass},

		{"retries that always succeed", 50, 30, []edit{param("percent", 98.0), errors(0)}, unknown},
		{"nearly all calls fail", 50, 30, []edit{param("percent", 99.0), errors(0)}, pass},
		{"a caller that gives up", 50, 2, []edit{half, errors(3), earlierErrors(2)}, pass},
		{"stray errors", 50, 2, []edit{half, errors(2)}, unknown},
		{"errors as without the fault", 50, 2, []edit{half, earlierErrors(3)}, unknown},
		{"a weak and a full fault", 50, 3, []edit{half, errors(0), repeat(200)}, pass},
		{"an unclear and a clear fault", 50, 3, []edit{hang, busy, repeat(900)}, unknown},
		{"a harmless delay", 50, 1, []edit{noStatus, errors(0)}, unknown},
		{"a gRPC error", 50, 1, []edit{noStatus, param("code", "internal"), errors(0)}, pass},
		{"resets", 50, 1, []edit{noStatus, param("mode", "reset"), errors(0)}, pass},
		{"dropped replies", 50, 9, []edit{noStatus, param("mode", "drop"), hang, busy}, unknown},
		{"no earlier call", 50, 99, []edit{callsBefore(0)}, unknown},
		{"no baseline", 50, 99, []edit{func(r *retryRun) { r.faults[0].Start = 0 }}, unknown},
		{"no injection", 50, 99, []edit{func(r *retryRun) { r.faults[0].End = 2 * s }}, unknown},
		{"no request", 50, 49, []edit{keepRequests(0)}, unknown},
		{"a storm while a tool reports nothing", 50, 50, []edit{tool, keepRequests(0)}, fail},
		{"only brownout's clients", 50, 1, []edit{fromLoad}, unknown},
		{"a tool without retries", 50, 1, []edit{fromLoad, tool}, pass},
		{"a tool's own storm", 5, 100, []edit{fromLoad, tool, burst}, fail},
	} {
		r := newRetryRun(tt.rate, tt.calls)
		for _, apply := range tt.edits {
			apply(r)
		}
		if e := r.judgement(t).evaluate(parsedExpectationOf(t, "no retry storm")); e.Verdict != tt.want {
			t.Errorf("%s: %s: %s; want %s", tt.name, e.Verdict, e.Why, tt.want)
		}
	}
}

func TestRetryVerdictDescribesTheFaultWithTheMostRetries(t *testing.T) {
	r := newRetryRun(50, 60)
	r.faults = append(r.faults, errorFaultFor2s("f2", 6*s, 6100, 7000))
	e := r.judgement(t).evaluate(parsedExpectationOf(t, "no retry storm"))
	judgetest.AssertEqual(t, "why", e.Why, "during f2 http.error, the calls went from 50/s to 3500/s")
	judgetest.AssertEqual(t, "calls per request without requests", e.Observed, nil)
}
