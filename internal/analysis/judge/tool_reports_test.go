package judge

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// toolRequestsReturning returns requests of a load tool that succeed every 100 ms, from first to last inclusive.
func toolRequestsReturning(first, last int64) (ops []history.Op) {
	for at := first; at <= last; at += 100 * ms {
		ops = append(ops,
			history.Op{Kind: history.ToolRequest, Outcome: history.OK, Due: at - ms, Call: at - ms, Return: at})
	}
	return ops
}

func toolExitsAt(times ...int64) (exits []record.ToolExit) {
	for _, at := range times {
		exits = append(exits, record.ToolExit{At: at, ToolExitData: run.ToolExitData{ExitCode: 2, Output: "no table"}})
	}
	return exits
}

func TestEachExecutionOfACheckCommandIsJudgedByItsExitCode(t *testing.T) {
	rec := &record.Record{Plan: plan.Plan{Checks: []plan.Check{{Name: "sum"}, {Name: "count"}, {Name: "skipped"}}}}
	rec.Testbed.Checks = []record.CheckCommandRun{
		{Node: "", CheckData: run.CheckData{Index: 1, ExitCode: 126}},
		{Node: "n1", CheckData: run.CheckData{DurationNS: s}},
		{Node: "n2", CheckData: run.CheckData{ExitCode: 3, Output: "a\nb\nc\n"}},
	}
	const (
		notStarted = "could not be started (exit code 126)"
		notRun     = "did not run: the run did not reach a recovered cluster"
	)
	once := run.Evidence{N: 1, Unit: "execution"}
	judgetest.AssertEqual(t, "checks", commandChecks(rec), []run.Check{
		{Name: "sum on n1", Verdict: run.Pass, Why: "exit code 0 after 1s", Evidence: once},
		{
			Name: "sum on n2", Verdict: run.Fail, Reason: run.CheckFailed, Evidence: once, Output: []string{
				"a",
				"b", "c",
			},
			Why: "check sum on n2 failed with exit code 3; its output ends: b | c", Brief: "failed with exit code 3",
		},
		{
			Name: "count", Verdict: run.Inconclusive, Reason: run.CheckNotRun, Why: "check count " + notStarted,
			Brief: notStarted,
		},
		{
			Name: "skipped", Verdict: run.Inconclusive, Reason: run.CheckNotRun, Why: "check skipped " + notRun,
			Brief: notRun,
		},
	})
}

// newToolJudgement returns the judgement of a run in which the load tool "bench -c" sent ops and left a report. A fault
// starts at 4 s.
func newToolJudgement(t *testing.T, report *run.Tool, ops ...history.Op) *judgement {
	rec := judgetest.NewSmallRecord(t, ops...)
	rec.Plan.Load.Tool = &plan.Tool{Command: []string{"bench", "-c"}}
	rec.Events = []run.Event{{T: s, Type: run.Note}, {T: 4 * s, Type: run.FaultFired}}
	rec.Testbed.Tool = report
	return newSmallJudgement(rec)
}

func TestSourceOfLoadToolLatenciesIsInferredFromHistoryIfNotRecorded(t *testing.T) {
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want run.Source
	}{
		{"no requests", nil, run.FromLink},
		{"requests to a known node", []history.Op{{Kind: history.ToolRequest, Node: "n1"}}, run.FromLink},
		{"requests without a node", []history.Op{{Kind: history.ToolRequest}}, run.FromRequestLines},
		{"summaries", []history.Op{{Kind: history.IntervalMean}}, run.FromIntervals},
	} {
		j := newToolJudgement(t, nil, tt.ops...)
		j.rec.Plan.Load.Tool.Output.Format = "pgbench"
		j.res.Load.Lateness.N = 5 // A tool has no schedule, so it cannot be late.
		j.assessTool()
		judgetest.AssertEqual(t, tt.name, j.res.Load, run.Load{Tool: &run.Tool{Command: "bench -c", Source: tt.want}})
		judgetest.AssertEqual(t, tt.name+": warnings", j.res.Warnings, nil)
	}
}

func TestLoadToolExitsAndUnparsedOutputAreReportedAsErrorsOrWarnings(t *testing.T) {
	type report struct {
		load     run.Load // the load's result, with its Tool field cleared
		problem  findings.Finding
		warnings []string
	}
	const (
		tail      = "; its output ends: no table"
		unmatched = "no line of the load tool's output matched workload.output during the timeline (see " +
			run.LoadLogFile + "); latency and throughput come from the clients' link"
	)
	warning := func(text string) report { return report{warnings: []string{text}} }
	exits := func(times ...int64) func(*record.Record) {
		return func(rec *record.Record) { rec.Testbed.ToolExits = toolExitsAt(times...) }
	}
	format := func(name string, source run.Source, turns *plan.Turns) func(*record.Record) {
		return func(rec *record.Record) {
			rec.Plan.Load.Tool.Output.Format = name
			rec.Plan.Load.Turns = turns
			rec.Testbed.Tool.Source = source
		}
	}
	capture := func(packets, dropped int64) func(*record.Record) {
		return func(rec *record.Record) { rec.Testbed.Tool = &run.Tool{Packets: packets, Dropped: dropped} }
	}
	for _, tt := range []struct {
		name   string
		change func(*record.Record)
		want   report
	}{
		{"no problem", func(*record.Record) {}, report{}},
		{
			"an HTTP load", func(rec *record.Record) { rec.Plan.Load = plan.Load{HTTP: &plan.HTTPLoad{}} },
			report{load: run.Load{HTTP: true}},
		},
		{"the tool never worked", func(rec *record.Record) {
			rec.Events = []run.Event{{Type: run.ToolFailed, Text: "failed:\nbad option"}}
		}, report{load: run.Load{Output: []string{"bad option"}}}},
		{"three exits before the fault", exits(s, 2*s, 3*s), report{
			load: run.Load{Output: []string{"no table"}},
			problem: findings.Finding{
				Reason: run.ToolBroken,
				Why:    "the load tool failed 3 times before any fault, with exit code 2" + tail,
			},
		}},
		{
			"the third exit is at the fault", exits(s, 2*s, 4*s),
			warning("the load tool exited with code 2 at 1s, before any fault" + tail),
		},
		{"no fault", func(rec *record.Record) { rec.Events = nil }, report{}},
		{"no request, but a fault", func(rec *record.Record) { rec.MeasuredOps = &history.Table{} }, report{}},
		{"no request and no fault", func(rec *record.Record) {
			rec.Events = nil
			rec.MeasuredOps = &history.Table{}
		}, report{problem: findings.Finding{
			Reason: run.ToolBroken,
			Why:    "the load tool completed no request during the timeline",
		}}},
		{"dropped packets at the limit", capture(999, 1), report{}},
		{"more dropped packets", capture(998, 2), report{load: run.Load{
			Verdict: loadStarved,
			Why:     "the capture on the clients' link dropped 2 of 1000 packets, so requests are missing",
		}, warnings: []string{"latency is not measured: the capture on the clients' link dropped 2 of 1000 packets, " +
			"so requests are missing; let it print its requests (workload.output)"}}},
		{
			"multiplexed requests", func(rec *record.Record) { rec.Testbed.Tool.Multiplexed = true },
			warning("latency is not measured: the load tool speaks or offers HTTP/2, whose replies cannot be " +
				"matched to requests on the clients' link; let it print its requests (workload.output)"),
		},
		{"unmatched output", format(plan.OutputJSON, run.FromLink, nil), warning(unmatched)},
		{
			"unmatched output of a preset",
			format("pgbench", run.FromLink, nil), warning(unmatched + "; pgbench needs -P 1"),
		},
		{"matched output", format("pgbench", run.FromIntervals, nil), report{}},
		{"output in time slices", format("pgbench", run.FromLink, &plan.Turns{Slice: time.Second}), report{}},
	} {
		j := newToolJudgement(t, &run.Tool{Source: run.FromLink}, toolRequestsReturning(s, s)...)
		tt.change(j.rec)
		j.assessTool()
		j.res.Load.Tool = nil
		judgetest.AssertEqual(t, tt.name, report{j.res.Load, j.toolProblem, j.res.Warnings}, tt.want)
	}
}

func TestLoadToolDowntimeMakesAPassInconclusive(t *testing.T) {
	const noErrors = "errors in recovery = 0" // The recovery phase lasts from 4 s to 8 s.
	down := func(from, until string) string {
		return "the load tool exited with code 2 at " + from + " and completed nothing until " + until +
			", which its output does not count as errors"
	}
	failed := judgetest.OkPutAt(5500*ms, ms)
	failed.Outcome = history.Fail
	ops := []history.Op{judgetest.OkPutAt(4*s, ms), judgetest.OkPutAt(5*s, ms), failed, judgetest.OkPutAt(6*s, ms)}
	for _, tt := range []struct {
		name, expect string
		verdict      run.Verdict
		source       run.Source
		exit         int64
		want         string
	}{
		{"errors", noErrors, run.Pass, run.FromRequestLines, 5 * s, down("5s", "6s")},
		{"latency", "p99 in recovery < 1s", run.Pass, run.FromRequestLines, 5 * s, down("5s", "6s")},
		{"the tool never resumes", noErrors, run.Pass, run.FromRequestLines, 7 * s, down("7s", "8s")},
		{"the tool resumes when the period starts", noErrors, run.Pass, run.FromRequestLines, 3 * s, ""},
		{"throughput shows the outage", "throughput in recovery > 1/s", run.Pass, run.FromRequestLines, 5 * s, ""},
		{"a lower limit", "errors in recovery > 0", run.Pass, run.FromRequestLines, 5 * s, ""},
		{"a missed expectation", noErrors, run.Fail, run.FromRequestLines, 5 * s, ""},
		{"the packet capture shows the outage", noErrors, run.Pass, run.FromLink, 5 * s, ""},
	} {
		j := newToolJudgement(t, nil, ops...)
		j.res.Load.Tool = &run.Tool{Source: tt.source}
		j.rec.Testbed.ToolExits = toolExitsAt(tt.exit)
		judgetest.AssertEqual(t, tt.name, j.findToolDowntime(parsedExpectationOf(t, tt.expect), tt.verdict).Why,
			tt.want)
	}
}

func TestLimitThatErrorsCouldBreakCannotPassOnRepliesThatBrownoutCannotRead(t *testing.T) {
	opaque := run.Tool{Source: run.FromLink, OpaqueReplies: true}
	for _, tt := range []struct {
		expect  string
		verdict run.Verdict
		tool    run.Tool
		want    run.Reason
	}{
		{"errors in recovery = 0", run.Pass, opaque, run.LoadUnmeasured},
		{"errors in recovery = 0", run.Fail, opaque, ""},
		{"errors in recovery = 0", run.Pass, run.Tool{Source: run.FromIntervals, OpaqueReplies: true}, ""},
		{"downtime < 1s", run.Pass, run.Tool{Source: run.FromIntervals, OpaqueReplies: true}, run.LoadUnmeasured},
		{"errors in recovery > 0", run.Pass, opaque, ""},
		{"throughput in recovery > 10/s", run.Pass, opaque, run.LoadUnmeasured},
		{"throughput in recovery < 10/s", run.Pass, opaque, ""},
		{"downtime < 1s", run.Pass, opaque, run.LoadUnmeasured},
		{"time_to_recover(disk.delay) < 1s", run.Pass, opaque, run.LoadUnmeasured},
		{"p99 in recovery < 1s", run.Pass, opaque, ""},
		{"errors in recovery = 0", run.Pass, run.Tool{Source: run.FromLink}, ""},
		{"errors in recovery = 0", run.Pass, run.Tool{Source: run.FromRequestLines, OpaqueReplies: true}, ""},
	} {
		j := newToolJudgement(t, nil, judgetest.OkPutAt(5*s, ms))
		j.res.Load.Tool = &tt.tool
		judgetest.AssertEqual(t, tt.expect, j.findOpaqueReplies(parsedExpectationOf(t, tt.expect), tt.verdict).Reason, tt.want)
	}
}

// A tool is stalled if it completes no requests, or keeps exiting with errors, at the end of the load.
func TestStalledLoadToolIsDetected(t *testing.T) {
	const end = 20 * s
	until := func(last int64) []history.Op { return toolRequestsReturning(100*ms, last) }
	// pause returns requests until 17.1 s, without any between from and to.
	pause := func(from, to int64) []history.Op { return append(until(from), toolRequestsReturning(to, 17100*ms)...) }
	stalled := func(start int64, why string) run.Progress {
		return run.Progress{Verdict: findings.Stalled, Start: start, End: end, Why: why}
	}
	silent := func(start int64, length, faultFree string) run.Progress {
		return stalled(start, "the load tool completed no request in the last "+length+
			", although no fault was active for "+faultFree)
	}
	failing := func(start int64, text string) run.Progress {
		return stalled(start, "the load tool kept failing from "+text+
			" to the end, with no fault active; its output ends: no table")
	}
	ok := run.Progress{Verdict: findings.OK}
	reversed := until(end)
	slices.Reverse(reversed)
	failure := history.Op{Kind: history.ToolRequest, Outcome: history.Fail, Due: 19 * s, Call: 19 * s, Return: 19 * s}
	large := slices.Concat([]history.Op{judgetest.OkPutAt(0, 3*s)}, judgetest.LongKeyPutsEvery10ms(ms), until(18*s))
	for _, tt := range []struct {
		name     string
		ops      []history.Op
		interval int64
		exits    []int64
		want     run.Progress
	}{
		{"silent for less than 2 s", until(18100 * ms), 0, nil, ok},
		{"silent for 2 s", until(18 * s), 0, nil, silent(18*s, "2s", "2s")},
		{"silent since the fault began", until(4 * s), 0, nil, silent(4*s, "16s", "12s")},
		{"only a failure at the end", append(until(18*s), failure), 0, nil, silent(18*s, "2s", "2s")},
		{"an unsorted history", reversed, 0, nil, ok},
		{"a slow request in a large history is no pause", large, 0, nil, silent(18*s, "2s", "2s")},
		{"silent for less than three summaries", until(17100 * ms), s, nil, ok},
		{"silent for three summaries", until(17 * s), s, nil, silent(17*s, "3s", "3s")},
		{"pauses are normal before the fault", pause(2*s, 3*s), 0, nil, ok},
		{"a pause until the fault is not normal", pause(3*s, 4*s), 0, nil, silent(17100*ms, "2.9s", "2.9s")},
		{"two exits 1 s apart", until(end), 0, []int64{18 * s, 19 * s}, failing(18*s, "18s")},
		{"two exits closer together", until(end), 0, []int64{18*s + 1, 19 * s}, ok},
		{"no exit in the last 1.2 s", until(end), 0, []int64{17 * s, 18800 * ms}, ok},
		{"the first exit is 5 s before the end", until(end), 0, []int64{15 * s, 19 * s}, failing(15*s, "15s")},
		{"the first exit is earlier", until(end), 0, []int64{15*s - 1, 19 * s}, ok},
	} {
		rec := newToolJudgement(t, &run.Tool{Interval: tt.interval}, tt.ops...).rec
		rec.Plan.Phases[0].End = time.Duration(end)
		rec.Testbed.ToolExits = toolExitsAt(tt.exits...)
		got := progress.ToolProgress(rec, []run.Fault{{Start: 4 * s, End: 8 * s, Healed: run.HealedYes}})
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

func TestLoadToolSilentDuringAFaultThatOutlastsTheLoadIsReportedAsStalled(t *testing.T) {
	unfinished := run.Progress{Verdict: run.NotChecked, Why: "the load tool did not run to the end"}
	faulty := run.Progress{Verdict: run.NotChecked, Why: "a fault lasted to the end of the load"}
	stalled := run.Progress{
		Verdict: findings.Stalled, Start: 7 * s, End: 8 * s,
		Why: "the load tool completed no request in the last 1s, and the timeline ended before the nodes were back",
	}
	unchanged := func(*record.Record) {}
	for _, tt := range []struct {
		name                    string
		faultStart, lastSuccess int64 // The fault lasts until the load ends at 8 s.
		change                  func(*record.Record)
		want                    run.Progress
	}{
		{"silent for 1 s", 4 * s, 7 * s, unchanged, stalled},
		{"silent for less", 4 * s, 7100 * ms, unchanged, faulty},
		{"a fault from the start", 0, 7 * s, unchanged, stalled},
		{"no recovery phase", 4 * s, 7 * s, func(rec *record.Record) { rec.Plan.Phases[0].Name = "fault" }, faulty},
		{"no phases", 4 * s, 7 * s, func(rec *record.Record) { rec.Plan.Phases = nil }, unfinished},
		{"no report", 4 * s, 7 * s, func(rec *record.Record) { rec.Testbed.Tool = nil }, unfinished},
	} {
		rec := newToolJudgement(t, &run.Tool{}, toolRequestsReturning(100*ms, tt.lastSuccess)...).rec
		tt.change(rec)
		judgetest.AssertEqual(t, tt.name, progress.ToolProgress(rec, []run.Fault{{Start: tt.faultStart, End: 8 * s}}),
			tt.want)
	}
}

func TestStalledHTTPLoadOrToolIsNotBlamedOnTheStore(t *testing.T) {
	for _, tt := range []struct {
		name, progress string
		load           plan.Load
		want           findings.Finding
	}{
		{"a key-value load", findings.Stalled, plan.Load{}, findings.Finding{}},
		{
			"an HTTP load", findings.Stalled,
			plan.Load{Kind: plan.HTTPKind},
			findings.Finding{Reason: run.RequestFailing, Why: "gap"},
		},
		{
			"a load tool", findings.Stalled,
			plan.Load{Tool: &plan.Tool{}},
			findings.Finding{Reason: run.ToolBroken, Why: "gap"},
		},
		{"a load tool that did not stall", run.NotChecked, plan.Load{Tool: &plan.Tool{}}, findings.Finding{}},
	} {
		j := newSmallJudgement(&record.Record{Plan: plan.Plan{Load: tt.load}})
		j.res.Progress = run.Progress{Verdict: tt.progress, Why: "gap"}
		judgetest.AssertEqual(t, tt.name, j.stalledLoadFinding(), tt.want)
	}
}

// The tool counts as active if it completed a request at most one summary interval and 100 ms before the fault.
func TestLoadToolCountsAsActiveIfARequestCompletedJustBeforeTheFault(t *testing.T) {
	summaries := &run.Tool{Interval: s}
	for _, tt := range []struct {
		name     string
		tool     *run.Tool
		returned int64 // The fault starts at 4 s.
		want     bool
	}{
		{"at the fault", summaries, 4 * s, true},
		{"after the fault began", summaries, 4*s + 1, false},
		{"one summary and 100 ms earlier", summaries, 2900 * ms, true},
		{"earlier still", summaries, 2900*ms - 1, false},
		{"no tool", nil, 4 * s, false},
	} {
		rec := newToolJudgement(t, tt.tool, judgetest.OkPutAt(0, tt.returned)).rec
		judgetest.AssertEqual(t, tt.name, progress.WasToolActiveJustBefore(rec, &run.Fault{Start: 4 * s}), tt.want)
	}
}
