package judge

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// onLongLoad makes the load last 30 s, on the nodes n1 and n2. Its last 10 s are the recovery phase.
func onLongLoad(j *judgement) {
	j.res.Phases = []run.Phase{{Name: "baseline", End: 20 * s}, {Name: "recovery", Start: 20 * s, End: 30 * s}}
	j.rec.MeasuredOps = history.NewTable(judgetest.OkPutsEvery10ms(0, 30*s, 10*ms))
	j.rec.Events = []run.Event{
		{Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{})},
		{T: 30 * s, Type: run.LoadEnded, Data: run.Pack(run.LoadData{})},
		{T: 60 * s, Type: run.RunEnded},
	}
	j.rec.Plan.Target.Nodes = 2
	j.rec.Nodes = j.rec.Plan.Layout()
	j.rec.Manifest.Host.FileLimit = 1024
	j.rec.Manifest.Target.Disk.Filter = true
}

// withLogLine lets a node log a line at a time, and then a harmless one.
func withLogLine(node string, at int64, line string) judgementEdit {
	mark := nodelog.Mark{Span: run.Span{Start: at, End: at}, Node: node, Sizes: nodelog.Position{int64(len(line) + 1)}}
	marks, _ := json.Marshal(mark)
	return func(j *judgement) {
		j.rec.Fsys = fstest.MapFS{
			run.LogMarksFile:                {Data: marks},
			"nodes/" + node + "/stderr.log": {Data: []byte(line + "\nbye\n")},
		}
	}
}

func withErrorsFrom(start, end int64, node, text string) judgementEdit {
	return func(j *judgement) {
		for at := start; at < end; at += 10 * ms {
			o := judgetest.FailedOpAt(history.Put, at, text)
			o.Node = node
			j.rec.MeasuredOps.Add(&o)
			j.rec.History.Errors.Add(&o)
		}
	}
}

func withExitAt(at int64, exit run.ExitData) judgementEdit {
	return withRecordedEvent(run.Event{T: at, Type: run.NodeExited, Node: "n1", Data: run.Pack(exit)})
}

func withHangFrom(start int64) judgementEdit {
	return func(j *judgement) {
		j.res.Progress = run.Progress{Verdict: findings.Hang, Start: start, End: start + 6*s, Why: "no writes"}
	}
}

func TestDoubtWithholdsOnlyWhatItCanExplain(t *testing.T) {
	notReady := run.FailureData{Span: run.Span{End: 45 * s}, Stage: run.StageReady, Nodes: []run.FailedNode{{Node: "n1"}}}
	failedCheck := func(j *judgement) {
		j.commandChecks = []run.Check{{Verdict: run.Fail, Reason: run.CheckFailed, Why: "sum"}}
		withRecordedEvent(run.Event{T: 31 * s, Type: run.CheckRan, Data: run.Pack(run.CheckData{})})(j)
	}
	failures := []struct {
		name  string
		onset int64
		edits []judgementEdit
	}{
		{"an exit", 20 * s, []judgementEdit{withExitAt(20*s, run.ExitData{ExitCode: 1})}},
		{"a hang", 20 * s, []judgementEdit{withHangFrom(20 * s)}},
		{"no recovery", 30 * s, []judgementEdit{withRecordedEvent(run.Event{Type: run.StoreFailed, Data: run.Pack(notReady)})}},
		{"errors", 20 * s, []judgementEdit{
			withParsedExpectation(t, "errors in recovery < 1%"), withErrorsFrom(20*s, 21*s, "n1", "refused"),
		}},
		{"latency", 20 * s, []judgementEdit{withParsedExpectation(t, "p50 in recovery < 1ms")}},
		{"a check command", 30 * s, []judgementEdit{failedCheck}},
		{"a violation", 20 * s, []judgementEdit{addViolation}},
	}

	event := func(kind run.EventType, data any) func(string, int64) judgementEdit {
		return func(node string, at int64) judgementEdit {
			return withRecordedEvent(run.Event{T: at, Type: kind, Node: node, Text: "x", Data: run.Pack(data)})
		}
	}
	line := func(text string) func(string, int64) judgementEdit {
		return func(node string, at int64) judgementEdit { return withLogLine(node, at, text) }
	}
	tracedCrash := func(node string, at int64) judgementEdit {
		return withRecordedEvent(run.Event{T: at, Type: run.Note, Kind: run.TracedCrashNote, Node: node})
	}

	lostPacket := func(_ string, at int64) judgementEdit {
		drops := run.WireData{Lost: 1, Drops: []run.Span{{Start: at, End: at}}}
		return func(j *judgement) {
			j.res.Wire.Lost = 1
			withRecordedEvent(run.Event{Type: run.WireReport, Data: run.Pack(drops)})(j)
		}
	}
	removedFault := func(node string, at int64) judgementEdit {
		return func(j *judgement) {
			withHealedFault("cpu.quota", run.EffectVerified, run.CauseRemovedExternally.Mark(map[string]any{}))(j)
			fault := &j.res.Faults[0]
			fault.Nodes = []string{node}
			fault.Start = at
			fault.End = at + ms
			withRecordedEvent(run.Event{T: at, Type: run.FaultFired, Fault: fault.ID, Kind: fault.Kind})(j)
		}
	}
	nodeLeftDown := func(node string, at int64) judgementEdit {
		return withRecordedEvent(run.Event{T: at, Type: run.MemberChanged, Kind: run.MemberDown, Node: node})
	}
	brokenTool := func(string, int64) judgementEdit {
		return func(j *judgement) { j.toolProblem = findings.Finding{Reason: run.ToolBroken, Why: "x"} }
	}
	idleTest := func(_ string, at int64) judgementEdit {
		return func(j *judgement) {
			j.rec.Plan.Load.Tool = &plan.Tool{TimeLimit: time.Minute}
			j.res.Phases[0].Ops = map[string]run.Ops{"all": {Response: run.Quantiles{P99: s}}}
			j.res.Recovery = &run.Recovery{Class: run.Recovered, Start: at - 2*s, End: at + 2*s}
		}
	}

	spoiledCheck := func(_ string, at int64) judgementEdit {
		return withRecordedEvent(run.Event{T: at, Type: run.Note, Kind: run.SpoiledCheckNote, Text: "x"})
	}

	inOrder := []judgementEdit{func(j *judgement) {
		slices.SortStableFunc(j.rec.Events, func(a, b run.Event) int { return cmp.Compare(a.T, b.T) })
	}}

	// A word of withholds is for one failure. It has L if a doubt long before it withholds it, J for one just before
	// it, A for one after it, and O for one just before it on another node.
	for _, d := range []struct {
		reason    run.Reason
		at        func(node string, at int64) judgementEdit
		withholds string
	}{
		{run.FsyncInterrupted, line("fsync: EINTR"), "J JO LJ JO - JO -"},
		{run.FileLimit, line("Too many open files"), "J JO LJ JO - JO -"},
		{run.HostPolicy, event(run.PolicyDenied, run.DenialData{Nodes: true}), "JO JO LJO JO - JO -"},
		{run.HostPolicy, event(run.PolicyDenied, run.DenialData{}), "- - - - - JO -"},
		{run.TestbedBroken, event(run.ProxyReport, run.ProxyData{Errors: 1}), "JO JO LJO JO JO JO -"},
		// These last until the end of the run.
		{run.DiskFull, event(run.DiskSpaceLow, run.SpaceData{}), "LJO LJO LJO LJO - LJO -"},
		{run.NodeEnded, event(run.NodeOOM, run.OOMData{}), "LJO LJO LJO LJO LJO LJO -"},
		{run.NodeEnded, tracedCrash, "- LJO LJO LJO LJO LJO -"},
		{run.NodeEnded, removedFault, "LJ - - - - - -"},
		{run.Undecided, spoiledCheck, "- - - - - LJAO -"},
		// These follow a lost packet, or a time without requests.
		{run.TestbedLate, lostPacket, "- - - JO JO JO -"},
		{run.TooLittleData, idleTest, "- JO - - - - -"},
		// These concern the whole run, whenever they were noticed.
		{run.WasInterrupted, event(run.Interrupted, nil), "- - LJAO LJAO LJAO LJAO -"},
		{run.TestbedBroken, event(run.TestbedFailed, nil), "LJO - LJAO LJAO LJAO LJAO -"},
		{run.ToolBroken, brokenTool, "- - - LJAO LJAO - -"},
		{run.TooLittleData, nodeLeftDown, "- - LJAO - - - -"},
	} {
		var words []string
		for _, f := range failures {
			word := ""
			placements := []judgementEdit{d.at("n1", 2*s), d.at("n1", f.onset-500*ms), d.at("n1", 50*s), d.at("n2", f.onset-500*ms)}
			for i, placed := range placements {
				j := newPassingJudgement(t, slices.Concat([]judgementEdit{onLongLoad, placed}, f.edits, inOrder)...)
				j.decideVerdict()

				res := j.res
				if res.Verdict == run.Inconclusive {
					word += "LJAO"[i : i+1]
				}
				if res.Verdict == run.Pass || (res.Verdict == run.Inconclusive && res.Reason != d.reason) {
					t.Errorf("%s with %s: %s, %s: %s", f.name, d.reason, res.Verdict, res.Reason, res.Why)
				}
				isStillAccused := res.Progress.Verdict == findings.Hang ||
					slices.ContainsFunc(res.Checks, func(c run.Check) bool { return c.Verdict == run.Fail })
				if res.Verdict == run.Inconclusive && isStillAccused {
					t.Errorf("%s with %s: a part of the result still accuses the store", f.name, d.reason)
				}
			}
			words = append(words, cmp.Or(word, "-"))
		}
		judgetest.AssertEqual(t, string(d.reason), strings.Join(words, " "), d.withholds)
	}
}

func TestErrorOfASystemCallCountsOnlyAtItsTimeAndPlace(t *testing.T) {
	const eintr, emfile = "fsync: EINTR", "accept: No file descriptors available"
	type edits = []judgementEdit
	var (
		exit     = withExitAt(s, run.ExitData{ExitCode: 1, LogError: "division by zero"})
		ownLimit = func(node string) judgementEdit {
			return func(j *judgement) { j.rec.Plan.Target.Resources = plan.ResourceMap{node: {Files: 99}} }
		}
		hostLimit = func(limit int) judgementEdit {
			return func(j *judgement) { j.rec.Manifest.Host.FileLimit = limit }
		}
		undatedLog = func(text string) judgementEdit {
			return func(j *judgement) { j.rec.Fsys = fstest.MapFS{"nodes/n1/stderr.log": {Data: []byte(text)}} }
		}
		failedProbe = run.FailureData{Span: run.Span{End: 45 * s}, Stage: run.StageReads, RequestError: emfile}
		failedCheck = func(j *judgement) {
			j.commandChecks = []run.Check{{Verdict: run.Fail, Reason: run.CheckFailed, Why: "x", Output: []string{emfile}}}
		}
		brokenTool = func(j *judgement) { j.toolProblem = findings.Finding{Reason: run.ToolBroken, Why: "x"} }
		toolExit   = run.Event{Type: run.ToolExited, Data: run.Pack(run.ToolExitData{ExitCode: 1, Output: emfile})}
	)

	for name, tt := range map[string]struct {
		edits edits
		want  run.Reason
	}{
		"a line from the start":        {edits{exit, withLogLine("n1", -1, eintr)}, run.NodeEnded},
		"a line under load":            {edits{exit, withLogLine("n1", 0, eintr)}, run.FsyncInterrupted},
		"a reply":                      {edits{exit, withErrorsFrom(0, ms, "n1", eintr)}, run.FsyncInterrupted},
		"a reply of another node":      {edits{exit, withErrorsFrom(0, ms, "n2", eintr)}, run.NodeEnded},
		"undated last words":           {edits{exit, undatedLog(eintr + "\na\nb\n")}, run.FsyncInterrupted},
		"an undated earlier line":      {edits{exit, undatedLog(eintr + "\na\nb\nc\n")}, run.NodeEnded},
		"the scenario's own limit":     {edits{exit, withLogLine("n1", 0, emfile), ownLimit("n1")}, run.NodeEnded},
		"another node's limit":         {edits{exit, withLogLine("n1", 0, emfile), ownLimit("n2")}, run.FileLimit},
		"an ample limit":               {edits{exit, withLogLine("n1", 0, emfile), hostLimit(65535)}, run.NodeEnded},
		"a limit just below that":      {edits{exit, withLogLine("n1", 0, emfile), hostLimit(65534)}, run.FileLimit},
		"a failed step":                {edits{withRecordedEvent(run.Event{Type: run.StepFailed, Text: "x", Tail: []string{emfile}})}, run.FileLimit},
		"a failed tool":                {edits{brokenTool, withRecordedEvent(toolExit)}, run.FileLimit},
		"a failed check":               {edits{failedCheck}, run.FileLimit},
		"a failed probe":               {edits{withRecordedEvent(run.Event{Type: run.StoreFailed, Data: run.Pack(failedProbe)})}, run.FileLimit},
		"errors that lead into a hang": {edits{withHangFrom(20 * s), withLogLine("n1", 9*s, eintr), withErrorsFrom(10*s, 21*s, "n1", "x")}, run.FsyncInterrupted},
		"errors that end before it":    {edits{withHangFrom(20 * s), withLogLine("n1", 9*s, eintr), withErrorsFrom(10*s, 18*s, "n1", "x")}, run.Hang},
	} {
		j := newPassingJudgement(t, append(edits{onLongLoad}, tt.edits...)...)
		j.decideVerdict()
		judgetest.AssertEqual(t, name, j.res.Reason, tt.want)
	}
}

func TestSilentExitUnderTheFsyncFilterFailsWithAHint(t *testing.T) {
	for _, tt := range []struct {
		exit     run.ExitData
		kind     string
		wantHint bool
	}{
		{run.ExitData{ExitCode: 1}, plan.ExecKind, true},
		{run.ExitData{ExitCode: 1}, "kvserver", false},
		{run.ExitData{ExitCode: 1, LogError: "panic: timeout"}, plan.ExecKind, false},
		{run.ExitData{Signal: "SIGSEGV"}, plan.ExecKind, false},
	} {
		j := newPassingJudgement(t, onLongLoad, withExitAt(s, tt.exit))
		j.rec.Plan.Target.Kind = tt.kind
		j.decideVerdict()

		got := []any{j.res.Verdict, strings.Contains(j.res.Why, "EINTR")}
		judgetest.AssertEqual(t, fmt.Sprint(tt), got, []any{run.Fail, tt.wantHint})
	}

	j := newPassingJudgement(t, onLongLoad, withExitAt(s, run.ExitData{ExitCode: 1}), withLogLine("n1", s, "EINTR"))
	j.rec.Plan.Target.Kind = plan.ExecKind
	j.decideVerdict()
	judgetest.AssertEqual(t, "mentions of the filter, given evidence", strings.Count(j.res.Why, "EINTR"), 1)
}

func TestDoubtKeepsAPassedCheckCommand(t *testing.T) {
	j := newPassingJudgement(t, onLongLoad,
		withRecordedEvent(run.Event{T: s, Type: run.DiskSpaceLow, Text: "x", Data: run.Pack(run.SpaceData{})}))
	j.commandChecks = []run.Check{{Verdict: run.Pass, Why: "ok"}, {Verdict: run.Fail, Why: "sum", Brief: "exit 1"}}
	j.decideVerdict()

	passed, failed := j.commandChecks[0], j.commandChecks[1]
	caveat := j.doubtDiskSpace()[0].Why
	judgetest.AssertEqual(t, "passed", []any{passed.Verdict, passed.Why}, []any{run.Pass, "ok"})
	judgetest.AssertEqual(t, "failed", []any{failed.Verdict, failed.Why, failed.Brief},
		[]any{run.Inconclusive, run.WithCaveat("sum", caveat), run.WithCaveat("exit 1", caveat)})
}
