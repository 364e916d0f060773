package code

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
	"brownout/internal/sys/tracer"
)

type wanted = evidencetest.Want

// callsOf returns the log of a node whose counters have grown by those in change, after an earlier fault.
func callsOf(node string, change tracer.Stats, hits ...tracer.Hit) callLog {
	const earlier = 7
	l := callLog{
		Node: node, Function: "example.com/db.(*T[go.shape.a/b]).put",
		Before: tracer.Stats{Calls: earlier, Hits: earlier, Overflow: earlier},
	}
	change.Calls += earlier
	change.Hits += earlier
	change.Overflow += earlier
	for i, hit := range hits {
		hit.Number = earlier + 1 + i
		change.Recent = append(change.Recent, hit, tracer.Hit{Number: earlier, Requested: hit.Requested})
	}
	l.update(change)
	return l
}

func checkDelay(t *testing.T, want wanted, add time.Duration, percent float64, nodes ...callLog) fault.Reading {
	t.Helper()
	d := fault.Dose{"add_ns": int64(add), "percent": percent}
	reading, answer, err := judgeDelay(samples{Elapsed: 4 * time.Second, Nodes: nodes}, d)
	want.Check(t, reading, answer, err)
	return reading
}

func TestCallsMustBeHeldForTheRequestedTime(t *testing.T) {
	const us, ms = time.Microsecond, time.Millisecond
	yes, no := wanted{Verdict: evidencetest.Yes}, wanted{Verdict: evidencetest.No, Why: "were held for"}
	late := wanted{Verdict: evidencetest.Unknown, Cause: run.CauseProbeStarved}
	tooShort := wanted{Verdict: evidencetest.Unknown, Cause: run.CauseTooShort}

	for name, tt := range map[string]struct {
		add  time.Duration
		hit  tracer.Hit
		want wanted
	}{
		"exact": {10 * ms, tracer.Hit{Length: 10 * ms, IsGoroutine: true, SchedulerWait: ms}, wanted{
			Verdict: evidencetest.Yes, Why: "delayed 1 of 1 call by p50 10ms; goroutines waited in db.(*T).put",
			Values: map[string]any{"n": 1, "p50_ns": int64(10 * ms), run.FunctionCallsKey: 1, run.FunctionHitsKey: 1},
		}},
		"busy scheduler": {10 * ms, tracer.Hit{Length: 10 * ms, SchedulerWait: 1010 * us}, wanted{
			Verdict: evidencetest.Yes, Why: "waited 1.01ms to run again; threads waited",
			Values: map[string]any{run.SchedulerWaitKey: int64(1010 * us), "p99_ns": int64(10 * ms), "max_ns": int64(10 * ms)},
		}},
		"shortest":               {10 * ms, tracer.Hit{Length: 9 * ms}, yes},
		"too short":              {10 * ms, tracer.Hit{Length: 9*ms - 1}, no},
		"longest":                {10 * ms, tracer.Hit{Length: 11 * ms}, yes},
		"too long":               {10 * ms, tracer.Hit{Length: 11*ms + 1}, late},
		"small, longest":         {ms, tracer.Hit{Length: 1300 * us}, yes},
		"small, too long":        {ms, tracer.Hit{Length: 1301 * us}, late},
		"near a profile's peak":  {10 * ms, tracer.Hit{Requested: 9500 * us, Length: 9500 * us}, yes},
		"below a profile's peak": {10 * ms, tracer.Hit{Requested: 9499 * us, Length: 9499 * us}, tooShort},
		"held until the heal": {time.Hour, tracer.Hit{Length: 250 * ms, Unfinished: true}, wanted{
			Verdict: evidencetest.Yes, Why: "until the end, for up to 250ms", Values: map[string]any{"p50_ns": nil},
		}},
		"called just before the heal": {time.Hour, tracer.Hit{Length: 250*ms - 1, Unfinished: true}, tooShort},
		"cut in half":                 {10 * ms, tracer.Hit{Length: 5 * ms, Unfinished: true}, yes},
		"cut shorter":                 {10 * ms, tracer.Hit{Length: 5*ms - 1, Unfinished: true}, tooShort},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.hit.Requested == 0 {
				tt.hit.Requested = tt.add
			}
			checkDelay(t, tt.want, tt.add, 100, callsOf("n1", tracer.Stats{Calls: 1, Hits: 1}, tt.hit))
		})
	}
}

func TestRequestedShareOfCallsMustBeDelayed(t *testing.T) {
	const add, us = 9 * time.Millisecond, time.Microsecond
	no := func(why string) wanted { return wanted{Verdict: evidencetest.No, Why: why} }
	costs := func(percent any) wanted {
		return wanted{Verdict: evidencetest.Yes, Values: map[string]any{run.BreakpointShareKey: percent}}
	}

	for name, tt := range map[string]struct {
		percent float64
		stats   tracer.Stats
		want    wanted
	}{
		"fewest":             {20, tracer.Stats{Calls: 10_000, Hits: 1797}, costs(nil)},
		"too few":            {20, tracer.Stats{Calls: 10_000, Hits: 1795}, no("1795 of 10000")},
		"too many":           {20, tracer.Stats{Calls: 10_000, Hits: 2205}, no("requested 20%")},
		"one of all escaped": {100, tracer.Stats{Calls: 100, Hits: 99}, no("99 of 100")},
		"too many waiting":   {100, tracer.Stats{Calls: 100, Hits: 99, Overflow: 1}, no("already waiting")},
		"no debug register":  {100, tracer.Stats{Problem: "no space"}, no("n2: no space")},

		"cost is a tenth of the added time": {10, tracer.Stats{Calls: 1100, Hits: 100, StopCost: 100 * us}, costs(nil)},
		"cost is more":                      {10, tracer.Stats{Calls: 1100, Hits: 100, StopCost: 102 * us}, costs(10.2)},
		"cost is 2% of the fault":           {1, tracer.Stats{Calls: 1010, Hits: 10, StopCost: 80 * us}, costs(nil)},
		"cost is more of the fault":         {1, tracer.Stats{Calls: 1010, Hits: 10, StopCost: 81 * us}, costs(47.4)},
	} {
		t.Run(name, func(t *testing.T) {
			called := callsOf("n2", tt.stats, tracer.Hit{Requested: add, Length: add})
			checkDelay(t, tt.want, add, tt.percent, callsOf("n1", tracer.Stats{}), called)
		})
	}
}

func TestFaultWithoutAHitIsNotVerified(t *testing.T) {
	const add = time.Millisecond
	idle := callsOf("n1", tracer.Stats{})
	checkDelay(t, wanted{Verdict: evidencetest.No, Cause: run.CauseNoAffectedCall, Why: "n1 did not call"}, add, 100, idle)

	spared := callsOf("n1", tracer.Stats{Calls: 50})
	reading := checkDelay(t, wanted{Verdict: evidencetest.Unknown, Cause: run.CauseTooShort}, add, 1, spared)
	if got := (run.Fault{Measured: reading.Values}).NeedsFor(); got != time.Minute {
		t.Errorf("the fault needs %v, want 1m", got)
	}

	called := callsOf("n2", tracer.Stats{Calls: 1, Hits: 1}, tracer.Hit{Requested: add, Length: add})
	checkDelay(t, wanted{Verdict: evidencetest.Yes, Why: "; n1 did not call it"}, add, 100, idle, called)
}

func TestHealNeedsReleasedCallsAndNoTracer(t *testing.T) {
	for why, tt := range map[string]struct {
		sample healSample
		want   evidencetest.Verdict
	}{
		"has detached":        {healSample{}, evidencetest.Yes},
		"still stops":         {healSample{After: tracer.Stats{Held: 1}}, evidencetest.No},
		"stops at the":        {healSample{After: tracer.Stats{Calls: 1}}, evidencetest.No},
		"at the function":     {healSample{After: tracer.Stats{IsActive: true, StaysAttached: true}}, evidencetest.No},
		"still traced":        {healSample{TracedThreads: 1}, evidencetest.No},
		"stays attached":      {healSample{TracedThreads: 1, After: tracer.Stats{StaysAttached: true}}, evidencetest.Yes},
		"another fault still": {healSample{HasTwin: true, After: tracer.Stats{Calls: 1}}, evidencetest.Yes},
	} {
		reading, answer, err := judgeHeal([]healSample{tt.sample})
		wanted{Verdict: tt.want, Why: why}.Check(t, reading, answer, err)
	}
}

func TestDelayIsNotVerifiedIfAnUpgradeRemovesItsFunction(t *testing.T) {
	const add = 10 * time.Millisecond
	calls := callsOf("n1", tracer.Stats{Calls: 1, Hits: 1}, tracer.Hit{Requested: add, Length: add})
	calls.WasRemoved = true
	checkDelay(t, wanted{Verdict: evidencetest.No, Why: "n1 restarted with a program that lacks"}, add, 100, calls)
}
