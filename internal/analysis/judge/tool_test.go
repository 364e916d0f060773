package judge

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newLoadToolRun returns a healthy run whose requests come from a load tool.
func newLoadToolRun(report run.Tool, expect ...string) *fakeRun {
	st := newHealthyRun()
	st.plan.Load = plan.Load{Kind: plan.ToolKind, Closed: true, Tool: &plan.Tool{Command: []string{"bench"}}}
	st.plan.Expect = nil
	for _, text := range expect {
		st.plan.Expect = append(st.plan.Expect, plan.Expectation{Text: text})
	}
	kind := history.ToolRequest
	if report.Source == run.FromIntervals {
		kind = history.IntervalMean
	}
	st.ops = slices.DeleteFunc(st.ops, func(o history.Op) bool { return o.Phase != "" })
	for i, o := range st.ops {
		st.ops[i] = history.Op{
			ID: o.ID, Kind: kind, Outcome: o.Outcome, Due: o.Due, Call: o.Due, Return: o.Return, Data: "{}",
			Client: int((o.Return + s/2) / max(report.Interval, s)),
		}
	}
	st.addEvent(run.Event{T: 12 * s, Type: run.ToolReport, Data: run.Pack(report)})
	return st
}

func (r *fakeRun) removeRequests(from, to int64) *fakeRun {
	r.ops = slices.DeleteFunc(r.ops, func(o history.Op) bool { return o.Due >= from && o.Due < to })
	return r
}

func (r *fakeRun) addToolExits(times ...int64) *fakeRun {
	data := run.Pack(run.ToolExitData{ExitCode: 2, Output: "no such table"})
	for _, at := range times {
		r.addEvent(run.Event{T: at, Type: run.ToolExited, Data: data})
	}
	return r
}

func TestRunWithExternalLoadToolIsJudgedFromItsOutputAndExits(t *testing.T) {
	link, summaries := run.Tool{Source: run.FromLink, Packets: 1000}, run.Tool{Source: run.FromIntervals, Interval: s}
	coarse, lossy := summaries, link
	coarse.Interval, lossy.Dropped = 5*s, 50
	never := newLoadToolRun(link, "throughput > 1/s").removeRequests(0, 12*s)
	never.addEvent(run.Event{Type: run.ToolFailed, Text: "the load tool failed; the end of its output:\nbad option"})
	mixed := newLoadToolRun(summaries, "mean in recovery < 2x baseline")
	for i := range mixed.ops {
		if o := &mixed.ops[i]; o.Client == 8 { // the interval in which the fault ends
			o.Due, o.Call = o.Return-100*ms, o.Return-100*ms
		}
	}
	late := newLoadToolRun(link).removeRequests(6*s, 12*s)
	late.event(run.FaultHealed).T = 13 * s
	for _, tt := range []struct {
		name   string
		input  *fakeRun
		reason run.Reason
		why    string
	}{
		{"percentiles from the packet capture", newLoadToolRun(link, "p50 > 10ms"), run.AllChecksPassed, ""},
		{"the mean from summaries", newLoadToolRun(summaries, "mean > 10ms"), run.AllChecksPassed, ""},
		{"no percentiles from summaries", newLoadToolRun(summaries, "p50 < 1s"), run.NoPercentiles, "p50 is unknown"},
		{"a summary that spans two phases", mixed, run.AllChecksPassed, ""},
		{"summaries longer than the period", newLoadToolRun(coarse, "mean < 1s"), run.NoPercentiles, "not measured"},
		{"a stall", newLoadToolRun(summaries, "throughput > 10/s").removeRequests(5*s, 8*s+3*ms), run.ExpectationMissed, "0/s"},
		{"dropped packets", newLoadToolRun(lossy, "p50 > 10ms"), run.TestbedLate, "dropped 50"},
		{"restarts during a fault", newLoadToolRun(link).addToolExits(5500*ms, 6*s, 7*s), run.AllChecksPassed, ""},
		{
			"an outage that the summaries omit",
			newLoadToolRun(summaries, "errors in run = 0").removeRequests(6*s, 8*s).addToolExits(6 * s),
			run.NoPercentiles,
			"exited with code 2",
		},
		{
			"an outage in another period",
			newLoadToolRun(summaries, "errors in baseline = 0").removeRequests(6*s, 8*s).addToolExits(6 * s),
			run.AllChecksPassed, "",
		},
		{"the tool never works", never, run.ToolBroken, "bad option"},
		{"the tool fails without a fault", newLoadToolRun(link, "p50 < 1ms").addToolExits(s, 2*s, 3*s), run.ToolBroken, "no such table"},
		{"the tool keeps failing after the fault", newLoadToolRun(link).addToolExits(9*s, 10*s, 11*s), run.ToolBroken, "kept failing"},
		{"the nodes return too late", late, run.ToolBroken, "before the nodes were back"},
		{"the tool does not resume after the fault", newLoadToolRun(link).removeRequests(6*s, 12*s), run.ToolBroken, "completed no request"},
	} {
		res := mustJudge(t, tt.input.files(t))
		if res.Reason != tt.reason || !strings.Contains(res.Why, tt.why) {
			t.Errorf("%s: %s: %s; want %s: %s", tt.name, res.Reason, res.Why, tt.reason, tt.why)
		}
		if res.Consistency.Verdict != run.NotChecked || res.Durability.Verdict != run.NotChecked {
			t.Errorf("%s: consistency %s, durability %s", tt.name, res.Consistency.Verdict, res.Durability.Verdict)
		}
		all := res.Phases[1].Ops["all"]
		if res.Load.Tool.Source == run.FromIntervals && (all.Response.N > 0 || (all.Mean == 0) != all.NotMeasured) {
			t.Errorf("%s: summaries give %+v", tt.name, all)
		}
	}
}

func TestPercentilesComeFromPacketCaptureIfLoadToolPrintsOnlyMeans(t *testing.T) {
	for linkMean, mean := range map[bool]string{false: "mean > 10ms", true: "mean < 1ms"} {
		report := run.Tool{Source: run.FromIntervals, Interval: s, LinkLatency: true, LinkMean: linkMean}
		st := newLoadToolRun(report, "p90 < 1ms", mean)
		for _, o := range slices.Clone(st.ops) {
			o.ID += history.BackgroundIDBase
			o.Kind = history.ToolRequest
			o.Phase = history.Background
			o.Return = o.Due + 100
			st.ops = append(st.ops, o)
		}
		res := mustJudge(t, st.files(t))
		if all := res.Phases[1].Ops["all"]; res.Reason != run.AllChecksPassed || all.Response.P50 != 100 ||
			all.OK != 150 {
			t.Errorf("%s: %s: %s; %+v", mean, res.Reason, res.Why, all)
		}
	}
}

func TestCheckCommandsAreJudgedFromEventsWithoutRerunning(t *testing.T) {
	markerFile := filepath.Join(t.TempDir(), "executed")
	for _, tt := range []struct {
		recorded *run.CheckData
		verdict  run.Verdict
		why      string
	}{
		{&run.CheckData{}, run.Pass, "1 of 1 checks passed"},
		{&run.CheckData{ExitCode: 3, Output: "99"}, run.Fail, "sum on n1 failed with exit code 3; its output ends: 99"},
		{&run.CheckData{ExitCode: 127}, run.Inconclusive, "could not be started"},
		{&run.CheckData{ExitCode: 137, Error: "timeout after 1s"}, run.Inconclusive, "timeout after 1s"},
		{nil, run.Inconclusive, "did not run"},
	} {
		st := newHealthyRun()
		st.plan.Checks = []plan.Check{{Name: "sum", Command: []string{"touch", markerFile}}}
		if tt.recorded != nil {
			st.addEvent(run.Event{T: 13 * s, Type: run.CheckRan, Node: "n1", Data: run.Pack(*tt.recorded)})
		}
		if res := mustJudge(t, st.files(t)); res.Verdict != tt.verdict || !strings.Contains(res.Why, tt.why) {
			t.Errorf("%+v: %s: %s", tt.recorded, res.Verdict, res.Why)
		}
	}
	if _, err := os.Stat(markerFile); err == nil {
		t.Error("judging executed a check")
	}
}
