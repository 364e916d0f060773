package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

func TestOnlyACallerThatWaitsBeyondTheLimitHasNoTimeout(t *testing.T) {
	const s = int64(time.Second)
	drop := run.Fault{Kind: "http.lose_reply", Start: 2 * s, End: 4 * s}
	waited := func(seconds int64) *run.WaitsData {
		return &run.WaitsData{Longest: []run.Wait{{Since: 3 * s, Until: (3 + seconds) * s}}}
	}
	for _, tt := range []struct {
		name   string
		faults []run.Fault
		waits  *run.WaitsData
		want   run.Verdict
	}{
		{"a long timeout", []run.Fault{drop}, waited(29), run.Pass},
		{"no timeout", []run.Fault{drop}, waited(30), run.Fail},
		{"a kill closes connections", []run.Fault{drop, {Kind: "process.kill", End: 5 * s}}, waited(30), run.Fail},
		{"a power loss does not", []run.Fault{drop, {Kind: "power.loss", End: 5 * s}}, waited(30), run.Inconclusive},
		{"an earlier power loss", []run.Fault{drop, {Kind: "power.loss", End: s}}, waited(30), run.Fail},
		{"a power loss until the wait", []run.Fault{{Kind: "power.loss", End: 3 * s}}, waited(30), run.Inconclusive},
		{"a pause", []run.Fault{{Kind: "process.pause", Start: 33 * s, End: 35 * s}}, waited(30), run.Inconclusive},
		{"a later power loss", []run.Fault{{Kind: "power.loss", Start: 34 * s, End: 35 * s}}, waited(30), run.Fail},
		{"no node waited", []run.Fault{drop}, &run.WaitsData{}, run.Inconclusive},
		{"an interrupted run", []run.Fault{drop}, nil, run.Inconclusive},
	} {
		rec := &record{testbed: testbedEvents{waits: tt.waits}}
		e := rec.judgeCallTimeouts(tt.faults, 30*time.Second)
		if e.Verdict != tt.want || (e.Since == 3*s) != (tt.want == run.Fail) {
			t.Errorf("%s: %s since %d: %s; want %s", tt.name, e.Verdict, e.Since, e.Why, tt.want)
		}
	}
}

func TestCallerIsNotBlamedIfAStalledProxyMayHaveMissedItsTimeout(t *testing.T) {
	for stallEnd, want := range map[int64]run.Verdict{32 * s: run.Fail, 32900 * ms: run.Inconclusive} {
		rec := newSmallRecord(t)
		rec.plan.RecordCalls = true
		rec.testbed.waits = &run.WaitsData{Longest: []run.Wait{{Since: 3 * s, Until: 33 * s}}}
		stall := run.StallData{Span: run.Span{Start: 20 * s, End: stallEnd}, Kind: run.SupervisorStalled}
		rec.testbed.nodeStalls = []interference.NodeStall{stallOf("", stall)}
		if e := rec.judgeCallTimeouts(nil, 30*time.Second); e.Verdict != want {
			t.Errorf("a stall until %d: %s: %s; want %s", stallEnd, e.Verdict, e.Why, want)
		}
	}
}
