package callers

import (
	"testing"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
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
		rec := &record.Record{Testbed: record.TestbedEvents{Waits: tt.waits}}
		e := JudgeCallTimeouts(rec, tt.faults, 30*time.Second)
		if e.Verdict != tt.want || (e.Since == 3*s) != (tt.want == run.Fail) {
			t.Errorf("%s: %s since %d: %s; want %s", tt.name, e.Verdict, e.Since, e.Why, tt.want)
		}
	}
}

func TestCallerIsNotBlamedIfAStalledProxyMayHaveMissedItsTimeout(t *testing.T) {
	for stallEnd, want := range map[int64]run.Verdict{32 * s: run.Fail, 32900 * ms: run.Inconclusive} {
		rec := judgetest.NewSmallRecord(t)
		rec.Plan.RecordCalls = true
		rec.Testbed.Waits = &run.WaitsData{Longest: []run.Wait{{Since: 3 * s, Until: 33 * s}}}
		stall := run.StallData{Span: run.Span{Start: 20 * s, End: stallEnd}, Kind: run.SupervisorStalled}
		rec.Testbed.NodeStalls = []interference.NodeStall{judgetest.StallOf("", stall)}
		if e := JudgeCallTimeouts(rec, nil, 30*time.Second); e.Verdict != want {
			t.Errorf("a stall until %d: %s: %s; want %s", stallEnd, e.Verdict, e.Why, want)
		}
	}
}

func TestWaitIsATimeoutOnlyIfTheCallerChoseToEndIt(t *testing.T) {
	fault := func(kind, site string) []run.Fault {
		return []run.Fault{{Kind: kind, Nodes: []string{site}, Start: 12 * s, End: 13 * s}}
	}
	exit := func(node string, at int64) run.Event { return run.Event{T: at, Type: run.NodeExited, Node: node} }
	restart := run.Event{T: 12 * s, Type: run.ActionStarted, Kind: plan.NodeRestart}
	for _, tt := range []struct {
		name     string
		cutShort bool
		faults   []run.Fault
		events   []run.Event
		want     run.Verdict
	}{
		{"the callee's restart", true, nil, nil, run.Inconclusive},
		{"the caller's kill", false, nil, []run.Event{exit("n1", 12100*ms)}, run.Inconclusive},
		{"the caller's shutdown", false, fault("process.term", "n1"), nil, run.Inconclusive},
		{"an operator's restart", false, nil, []run.Event{restart, exit("n1", 15*s)}, run.Inconclusive},
		{"a reset", false, fault("net.reset", "n2>n1"), nil, run.Inconclusive},
		{"a partition", false, fault("net.partition", "n1>n2"), nil, run.Inconclusive},
		{"a later kill", false, nil, []run.Event{exit("n1", 13*s)}, run.Pass},
		{"a callee that stays down", false, fault("process.kill", "n2"), []run.Event{exit("n2", 12*s)}, run.Pass},
		{"a reset elsewhere", false, fault("net.reset", "n1>n3"), nil, run.Pass},
		{"a delay", false, fault("net.delay", "n1>n2"), nil, run.Pass},
	} {
		// A much shorter timeout belongs to other requests, and a wait that ended at the same time proves no more.
		for earlier, want := range map[run.Span]run.Verdict{
			{}: tt.want, {End: s}: tt.want, {End: 1700 * ms}: run.Pass,
		} {
			w := run.Wait{From: "n1", To: "n2", Since: 10 * s, Until: 12 * s, CutShort: tt.cutShort}
			if !tt.cutShort {
				w.Shorter = append(w.Shorter, run.Span{Start: w.Since + ms, End: w.Until})
			}
			if earlier.End > 0 {
				w.Shorter = append(w.Shorter, earlier)
			}

			rec := &record.Record{
				Events:  tt.events,
				Testbed: record.TestbedEvents{Waits: &run.WaitsData{Longest: []run.Wait{w}}},
			}
			if e := JudgeCallTimeouts(rec, tt.faults, 5*time.Second); e.Verdict != want {
				t.Errorf("%s, after a timeout of %d ns: %s: %s; want %s", tt.name, earlier.End, e.Verdict, e.Why, want)
			}
		}
	}
}
