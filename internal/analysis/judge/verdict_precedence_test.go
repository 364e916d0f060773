package judge

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A judgementEdit changes the inputs of a verdict.
type judgementEdit = func(*judgement)

// newPassingJudgement returns the judgement of a run that passes unless edits change it. The run has no faults and no
// expectations. Its puts take 1 ms in the baseline and 10 ms in the recovery phase.
func newPassingJudgement(t *testing.T, edits ...judgementEdit) *judgement {
	t.Helper()
	ops := slices.Concat(judgetest.OkPutsEvery10ms(0, 4*s, ms), judgetest.OkPutsEvery10ms(4*s, 8*s, 10*ms))
	j := newSmallJudgement(judgetest.NewSmallRecord(t, ops...))
	j.rec.Events = []run.Event{{T: 9 * s, Type: run.RunEnded}}
	j.checks = []run.Check{{Name: "linearizable", Verdict: run.Pass, Why: "linearizable"}}
	for _, edit := range edits {
		edit(j)
	}
	j.res.Checks = j.checks
	var err error
	if j.rec.Testbed, err = record.ParseTestbedEvents(j.rec.Events); err != nil {
		t.Fatal(err)
	}
	return j
}

func withRecordedEvent(e run.Event) judgementEdit {
	return func(j *judgement) { j.rec.Events = append(j.rec.Events, e) }
}

func withParsedExpectation(t *testing.T, text string) judgementEdit {
	return func(j *judgement) { j.rec.Expectations = append(j.rec.Expectations, parsedExpectationOf(t, text)) }
}

func withCheckResult(c run.Check) judgementEdit {
	return func(j *judgement) { j.checks = append(j.checks, c) }
}

func withProgressVerdict(verdict string, reason run.Reason) judgementEdit {
	return func(j *judgement) {
		j.res.Progress = run.Progress{
			Verdict: verdict, Reason: reason, Start: s, End: 7 * s, Tried: 2,
			Why: "no writes",
		}
	}
}

// withHealedFault returns an edit that adds a fault on n1, which lasts from 2 s to 3 s and is healed.
func withHealedFault(kind string, effect run.Bit, measured map[string]any) judgementEdit {
	return func(j *judgement) {
		j.res.Faults = append(j.res.Faults, run.Fault{
			ID: "f1", Kind: kind, Nodes: []string{"n1"}, Provider: "fuse", Start: 2 * s, End: 3 * s, Overlap: 1,
			Bit: effect, Healed: run.HealedYes, Measured: measured, Why: "late",
		})
	}
}

// addClientCrash adds a crash of the client program at 5 s.
func addClientCrash(j *judgement) {
	j.rec.History.NumOps = 800
	j.rec.History.ClientCrashes = record.ClientCrashes{
		Count: 1, FirstAt: 5 * s, FirstText: "the client exited",
		FirstKind: history.ClientExited,
	}
}

// These are the expected messages after the edits [addClientCrash], [addNodeCrash] and [addHostOOMKill].
const (
	clientCrashMessage = "the client exited (1 of 800 requests ended that way)"
	nodeCrashMessage   = "n1 exited unexpectedly at 2s: exit 1; its log is in nodes/n1/"
	hostOOMKillMessage = "a process of n1 was OOM-killed at 2s because the host, or a cgroup around brownout, " +
		"ran out of memory"
)

var (
	addNodeCrash = withRecordedEvent(run.Event{
		T: 2 * s, Type: run.NodeExited, Node: "n1", Text: "exit 1", Data: run.Pack(run.ExitData{ExitCode: 1}),
	})
	addHostOOMKill = withRecordedEvent(run.Event{T: 2 * s, Type: run.NodeOOM, Node: "n1", Data: run.Pack(run.OOMData{})})
	addInterrupt   = withRecordedEvent(run.Event{T: 8 * s, Type: run.Interrupted})
	addViolation   = withCheckResult(run.Check{Verdict: run.Violation, Reason: run.WriteLost, Why: "lost"})
	// addFaultEvent adds the start of a fault at 1 s. A client crash after a fault does not invalidate the run.
	addFaultEvent = withRecordedEvent(run.Event{T: s, Type: run.FaultFired})
)

func TestMostSevereProblemInARunDecidesItsVerdict(t *testing.T) {
	const (
		passed  = "no expectations, linearizable"
		oneMet  = "1 of 1 expectations met, linearizable"
		overMem = "n1 exceeded its memory limit of 1 MiB (target.resources.memory) at 2s " +
			"and one of its processes was OOM-killed"
		tooLong  = "no writes, longer than any plan and its recovery timeout of 1s"
		noEffect = "fault f1 net.delay did not take effect as requested: late"
	)
	var (
		hang        = withProgressVerdict(findings.Hang, "")
		stall       = withProgressVerdict(findings.Stalled, "")
		met         = withParsedExpectation(t, "leader_changes in recovery = 0")
		search      = func(j *judgement) { j.rec.Plan.Search = &plan.Search{Recover: time.Second} }
		http        = func(j *judgement) { j.rec.Plan.Load.Kind = plan.HTTPKind }
		starved     = func(j *judgement) { j.res.Load = run.Load{Verdict: loadStarved, Why: "late"} }
		brokenTool  = func(j *judgement) { j.toolProblem = findings.Finding{Reason: run.ToolBroken, Why: "broken"} }
		ineffective = withHealedFault("net.delay", run.EffectAbsent, nil)
		lateStart   = withHealedFault("net.delay", run.EffectAbsent, map[string]any{run.OnlyRestartLateKey: true})
		overLimit   = withRecordedEvent(run.Event{
			T: 2 * s, Type: run.NodeOOM, Node: "n1",
			Data: run.Pack(run.OOMData{Limit: 1 << 20}),
		})
		notStarted = withRecordedEvent(run.Event{
			Type: run.StoreFailed,
			Data: run.Pack(run.FailureData{Stage: run.StageStart}),
		})
	)
	command := func(v run.Verdict, r run.Reason) judgementEdit {
		return func(j *judgement) { j.commandChecks = []run.Check{{Verdict: v, Reason: r, Why: "check sum"}} }
	}
	for _, tt := range []struct {
		name    string
		edits   []judgementEdit
		verdict run.Verdict
		reason  run.Reason
		why     string
	}{
		{"nothing is wrong", nil, run.Pass, run.AllChecksPassed, passed},
		{"an expectation is met", []judgementEdit{met}, run.Pass, run.AllChecksPassed, oneMet},
		{
			"a command passes",
			[]judgementEdit{command(run.Pass, "")},
			run.Pass, run.AllChecksPassed, passed + ", 1 of 1 checks passed",
		},
		{"a check has no data", []judgementEdit{
			withCheckResult(run.Check{Name: "revisions", Verdict: run.NotChecked, Reason: run.NothingObserved}),
		}, run.Pass, run.AllChecksPassed, passed + ", revisions not checked"},
		{"an HTTP load", []judgementEdit{
			func(j *judgement) { j.res.Load.HTTP = true },
		}, run.Pass, run.AllChecksPassed, passed + ", consistency not checked"},

		{
			"a violation in an interrupted run",
			[]judgementEdit{addViolation, addInterrupt},
			run.Violation, run.WriteLost, "lost",
		},
		{"replicas differ", []judgementEdit{
			func(j *judgement) { j.res.Replicas = run.Replicas{Verdict: findings.Diverged, Why: "two\nstates"} },
		}, run.Violation, run.ReplicasDiffer, "two states"},

		{"a hang", []judgementEdit{hang}, run.Fail, run.Hang, "no writes"},
		{
			"a hang after exceeding the memory limit",
			[]judgementEdit{hang, overLimit},
			run.Fail, run.MemoryExceeded, overMem,
		},
		{
			"a hang after the host ran out of memory",
			[]judgementEdit{hang, addHostOOMKill},
			run.Inconclusive, run.NodeEnded, hostOOMKillMessage,
		},
		{"a crash", []judgementEdit{addNodeCrash}, run.Fail, run.NodeEnded, nodeCrashMessage},
		{"the store does not start", []judgementEdit{notStarted}, run.Fail, run.NeverReady, "the store did not start"},
		{"a long stall in a search", []judgementEdit{search, stall}, run.Fail, run.NotRecovered, tooLong},
		{
			"an interrupted search",
			[]judgementEdit{search, stall, addInterrupt},
			run.Inconclusive, run.WasInterrupted, "interrupted",
		},
		{
			"a command fails",
			[]judgementEdit{command(run.Fail, run.CheckFailed), brokenTool},
			run.Fail, run.CheckFailed, "check sum",
		},
		{"a command fails in an interrupted run", []judgementEdit{
			command(run.Fail, run.CheckFailed), addInterrupt,
		}, run.Inconclusive, run.WasInterrupted, "interrupted"},

		{
			"a command did not run",
			[]judgementEdit{command(run.Inconclusive, run.CheckNotRun)},
			run.Inconclusive,
			run.CheckNotRun, "check sum",
		},
		{
			"a missed expectation",
			[]judgementEdit{withParsedExpectation(t, "leader_changes in recovery = 1")},
			run.Fail, run.ExpectationMissed, "leader_changes in recovery = 1: 0 leader changes in recovery, limit = 1",
		},
		{
			"no completed read",
			[]judgementEdit{withParsedExpectation(t, "linearizable")},
			run.Inconclusive, run.NothingObserved,
			"nothing observed: none of the workload's 800 operations was a completed read, " +
				"and the final reads check only the end state",
		},
		{"a broken load tool", []judgementEdit{brokenTool}, run.Inconclusive, run.ToolBroken, "broken"},
		{
			"HTTP requests fail at the end",
			[]judgementEdit{http, stall},
			run.Inconclusive, run.RequestFailing, "no writes",
		},
		{
			"a write gap on a busy host",
			[]judgementEdit{withProgressVerdict(findings.Unknown, run.HostBusy)},
			run.Inconclusive, run.HostBusy, "no writes",
		},
		{"a starved testbed when timing does not matter", []judgementEdit{starved}, run.Pass, run.AllChecksPassed, passed},
		{
			"a starved testbed when timing matters",
			[]judgementEdit{starved, met},
			run.Inconclusive, run.TestbedLate, "testbed starved: late",
		},
		{"an undecided check", []judgementEdit{
			withCheckResult(run.Check{Verdict: run.Inconclusive, Reason: run.Undecided, Why: "out of time"}),
		}, run.Inconclusive, run.Undecided, "out of time"},
		{"an unmeasured resource limit", []judgementEdit{
			func(j *judgement) { j.rec.Plan.Target.Resources = plan.ResourceMap{"n1": {}} },
		}, run.Inconclusive, run.ResourceUnverified, "the scenario's resources and link delays were never measured"},
		{"a fault without effect", []judgementEdit{ineffective}, run.Inconclusive, run.FaultHadNoEffect, noEffect},
		{"a late restart when timing does not matter", []judgementEdit{lateStart}, run.Pass, run.AllChecksPassed, passed},
		{
			"a late restart when timing matters",
			[]judgementEdit{lateStart, met},
			run.Inconclusive, run.FaultHadNoEffect, noEffect,
		},
		{"an unverified load entry", []judgementEdit{
			func(j *judgement) { j.rec.LoadEntries = []run.LoadEntry{{ID: "l1", Why: "too slow"}} },
		}, run.Inconclusive, run.LoadNotSent, run.LoadEntry{ID: "l1"}.Label() + " was not verified: too slow"},
		{"an unverified action", []judgementEdit{
			func(j *judgement) { j.res.Actions = []run.Action{{ID: "a1", Kind: "member.add", Why: "timeout"}} },
		}, run.Inconclusive, run.ActionUnverified, "an action could not be verified: a1 member.add: timeout"},
		{"an unverified fix", []judgementEdit{
			func(j *judgement) { j.res.Fixes = []run.Fix{{ID: "fix1", Kind: "load.thin"}} },
		}, run.Inconclusive, run.FixUnverified, "a fix could not be verified: fix1 load.thin"},
		{"an inconclusive expectation", []judgementEdit{
			withParsedExpectation(t, "p99 during f9 < 1s"),
		}, run.Inconclusive, run.FaultNotFired, "p99 during f9 < 1s: there was no fault f9"},

		{
			"a crash under the host's limit of open files",
			[]judgementEdit{addNodeCrash, func(j *judgement) {
				j.rec.Manifest.Host.FileLimit = 64
				j.rec.History.Errors.Add(new(judgetest.FailedOpAt(history.Put, s, "too many open files")))
			}},
			run.Inconclusive, run.FileLimit,
			nodeCrashMessage + "; but a process ran out of open files under the host's limit of 64",
		},
		{"a crash on a full host disk", []judgementEdit{
			addNodeCrash, withRecordedEvent(run.Event{Type: run.DiskSpaceLow, Text: "full"}),
		}, run.Inconclusive, run.DiskFull, nodeCrashMessage + "; but full"},
		{"a tool that the host's policy blocked", []judgementEdit{
			brokenTool, withRecordedEvent(run.Event{Type: run.PolicyDenied, Text: "denied"}),
		}, run.Inconclusive, run.HostPolicy, "broken; but denied"},
		{"a crash with ignored compose keys", []judgementEdit{addNodeCrash, func(j *judgement) {
			container := &plan.Container{Service: "db", Ignored: []string{"sysctls"}}
			j.rec.Plan.Target.Groups = []plan.Group{{Program: &plan.Program{Container: container}}}
		}}, run.Fail, run.NodeEnded, nodeCrashMessage + "; possible cause: brownout ignores sysctls of db"},
		{
			"a violation after a power loss",
			[]judgementEdit{
				addViolation, withHealedFault("power.loss", run.EffectVerified,
					map[string]any{"strict_only_n": 0.0, "default_lost_n": 1.0}),
			},
			run.Violation, run.WriteLost,
			"lost; the power loss discarded only what common file systems can lose",
		},
	} {
		j := newPassingJudgement(t, tt.edits...)
		j.decideVerdict()
		judgetest.AssertEqual(t, tt.name, []any{j.res.Verdict, j.res.ExitCode, j.res.Reason, j.res.Why},
			[]any{tt.verdict, tt.verdict.ExitCode(), tt.reason, tt.why})
	}
}

func TestProblemsThatDoNotDecideTheVerdictAreReportedAsWarnings(t *testing.T) {
	type details struct {
		warnings               []string
		hidden                 run.Reason
		failedStep             string
		moreClients, guarantee bool
	}
	warning := func(text string) details { return details{warnings: []string{text}} }
	noise := func(metric string) judgementEdit {
		return func(j *judgement) {
			j.res.Host = run.Noise{Noise: interference.Noisy, Why: "throttled", Cause: &run.NoiseCause{Metric: metric}}
		}
	}
	lateStart := func(effect run.Bit) judgementEdit {
		return withHealedFault("process.kill", effect, map[string]any{run.OnlyRestartLateKey: true})
	}
	var (
		timed      = withParsedExpectation(t, "p50 in recovery < 1s")
		failedStep = withRecordedEvent(run.Event{Type: run.StepFailed, Kind: "init", Text: "init failed"})
		unsent     = func(j *judgement) { j.rec.History.AnyUnsent = true }
		tooSlow    = func(j *judgement) { j.rec.LoadEntries = []run.LoadEntry{{ID: "l1"}} }
		http       = func(j *judgement) { j.rec.Plan.Load.Kind = plan.HTTPKind }
		ownClient  = func(j *judgement) { j.rec.Plan.Target.Program = &plan.Program{Client: []string{"./client"}} }
		promised   = func(j *judgement) { j.rec.Manifest.Target.Guarantees = &run.Guarantees{} }
		diverged   = func(j *judgement) { j.res.Replicas = run.Replicas{Verdict: findings.Diverged, Why: "differ"} }
	)
	refusals := func(j *judgement) {
		refused := history.Op{Kind: history.Put, Outcome: history.Fail, Return: 1, Error: "read only"}
		j.rec.MeasuredOps = history.NewTable(slices.Repeat([]history.Op{refused}, 10))
	}
	idleAfterFault := func(j *judgement) {
		j.rec.Plan.Load.Endpoints = plan.RouteAny
		j.rec.Nodes = plan.Layout{{Name: "n1", Serves: true}}
		j.rec.MeasuredOps.Add(&history.Op{Kind: history.Put, Outcome: history.OK, Node: "n1"})
		withHealedFault("net.delay", run.EffectVerified, nil)(j)
	}
	for _, tt := range []struct {
		name  string
		edits []judgementEdit
		want  details
	}{
		{"nothing is wrong", []judgementEdit{ownClient, promised}, details{}},
		{"a crash is the reason", []judgementEdit{addNodeCrash}, details{}},
		{
			"a hang outranks a crash",
			[]judgementEdit{addNodeCrash, withProgressVerdict(findings.Hang, "")},
			details{warnings: []string{nodeCrashMessage}, hidden: run.NodeEnded},
		},
		{"a client crash is the reason", []judgementEdit{addClientCrash}, details{}},
		{
			"a client crash after a fault",
			[]judgementEdit{addClientCrash, addFaultEvent},
			warning(clientCrashMessage),
		},
		{"a CPU quota is the reason", []judgementEdit{noise(run.BrownoutCPUQuota), timed}, details{}},
		{"a CPU quota does not matter", []judgementEdit{noise(run.BrownoutCPUQuota)}, warning("throttled")},
		{"other noise does not matter", []judgementEdit{noise("stolen_cpu")}, details{}},
		{
			"refused writes",
			[]judgementEdit{refusals},
			warning("10 of the 10 writes (100 %) of the run were not acknowledged: read only"),
		},
		{"refused HTTP requests", []judgementEdit{refusals, http}, details{}},
		{"notes", []judgementEdit{
			withRecordedEvent(run.Event{Type: run.Note, Kind: run.WarningNote, Text: "old\nkernel"}),
			withRecordedEvent(run.Event{Type: run.Note, Text: "a plain note"}),
			withRecordedEvent(run.Event{Type: run.NodeReady, Kind: run.WarningNote, Text: "no note"}),
		}, warning("old kernel")},
		{"a restart by policy", []judgementEdit{withRecordedEvent(run.Event{
			T: s, Type: run.NodeExited, Node: "n1", Data: run.Pack(run.ExitData{Expected: true, Restarted: true}),
		})}, warning("n1 exited once, and its restart policy started it again")},
		{
			"a late restart",
			[]judgementEdit{lateStart(run.EffectAbsent)},
			warning("fault f1 process.kill took effect, but the restart was late: late"),
		},
		{"a verified restart", []judgementEdit{lateStart(run.EffectVerified)}, details{}},
		{"a violation", []judgementEdit{diverged, promised}, details{guarantee: true}},
		{"a violation with the user's own client", []judgementEdit{diverged, promised, ownClient}, details{
			guarantee: true,
			warnings: []string{"no fault was injected, so check the outcomes of the client program (./client): " +
				"it may report ok only for a request that the store acknowledged"},
		}},
		{
			"a pass with an idle replica",
			[]judgementEdit{idleAfterFault},
			warning("n1 served no request after f1 net.delay " +
				"was healed, so the checks say nothing about its state; lengthen timeline.recovery"),
		},
		{"an interrupt with an idle replica", []judgementEdit{idleAfterFault, addInterrupt}, details{}},
		{"a failed setup step", []judgementEdit{failedStep}, details{failedStep: "init"}},
		{"an interrupted setup step", []judgementEdit{failedStep, addInterrupt}, details{}},
		{"the load was not sent for lack of clients", []judgementEdit{tooSlow, unsent}, details{moreClients: true}},
		{"the load was not sent for another reason", []judgementEdit{tooSlow}, details{}},
		{"unsent operations do not matter", []judgementEdit{unsent}, details{}},
	} {
		j := newPassingJudgement(t, tt.edits...)
		j.decideVerdict()
		res := j.res
		got := details{res.Warnings, res.HiddenReason, res.FailedStep, res.Load.MoreClients, res.Guarantee != nil}
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

func TestAbnormalRunReportsItsRootCause(t *testing.T) {
	toolFailed := withRecordedEvent(run.Event{Type: run.ToolFailed, Text: "bench failed", Tail: []string{"usage"}})
	testbedFailed := withRecordedEvent(run.Event{Type: run.TestbedFailed, Text: "no link\nlog"})
	step := func(kind string) judgementEdit {
		return withRecordedEvent(run.Event{Type: run.StepFailed, Kind: kind, Text: "failed", Tail: []string{"usage"}})
	}
	broken := findings.Finding{Reason: run.TestbedBroken, Why: "the testbed failed: no link"}
	clientCrash := findings.Finding{Reason: run.ClientBroken, Why: clientCrashMessage}
	for _, tt := range []struct {
		name  string
		edits []judgementEdit
		want  findings.Finding
	}{
		{"no problem", nil, findings.Finding{}},
		{
			"no end",
			[]judgementEdit{func(j *judgement) { j.rec.Events = nil }},
			findings.Finding{Reason: run.EndedEarly, Why: "the run did not finish: its event log has no end"},
		},
		{
			"a fault that the user healed",
			[]judgementEdit{withRecordedEvent(run.Event{T: s, Type: run.FaultRemoved, Fault: "f1", Kind: "net.delay"})},
			findings.Finding{
				Reason: run.ChangedByHand,
				Why:    "changed by hand: the user healed f1 net.delay early, at 1s",
			},
		},
		{
			"a held phase",
			[]judgementEdit{withRecordedEvent(run.Event{T: s, Type: run.PhaseHeld, Phase: "fault"})},
			findings.Finding{Reason: run.ChangedByHand, Why: "changed by hand: the user held the phase fault at 1s"},
		},
		{
			"a failed tool",
			[]judgementEdit{toolFailed},
			findings.Finding{Reason: run.ToolBroken, Why: "bench failed; its output ends: usage"},
		},
		{"a failed tool on a broken testbed", []judgementEdit{toolFailed, testbedFailed}, broken},
		{
			"a refused login",
			[]judgementEdit{step(string(run.LoginRefused))},
			findings.Finding{Reason: run.LoginRefused, Why: "failed"},
		},
		{
			"a failed step",
			[]judgementEdit{step("init")},
			findings.Finding{Reason: run.SetupFailed, Why: "failed; its output ends: usage"},
		},
		{
			"the host ran out of memory",
			[]judgementEdit{addHostOOMKill},
			findings.Finding{Reason: run.NodeEnded, Why: hostOOMKillMessage},
		},
		{"a client crash", []judgementEdit{addClientCrash}, clientCrash},
		{"a client crash after a fault", []judgementEdit{addClientCrash, addFaultEvent}, findings.Finding{}},
		{"a client crash on a broken testbed", []judgementEdit{addClientCrash, testbedFailed}, clientCrash},
		{
			"a client crash and a node crash",
			[]judgementEdit{addClientCrash, addNodeCrash},
			findings.Finding{Reason: run.NodeEnded, Why: nodeCrashMessage},
		},
		{
			"one lost packet",
			[]judgementEdit{func(j *judgement) { j.res.Wire.Lost = 1 }},
			findings.Finding{
				Reason: run.TestbedLate,
				Why:    "testbed starved: the link emulator was overloaded and dropped 1 packets",
			},
		},
	} {
		j := newPassingJudgement(t, tt.edits...)
		j.doubts = j.collectDoubts()
		judgetest.AssertEqual(t, tt.name, j.findDoubtAboutRun(), tt.want)
	}
}

func TestNodeCrashIsNotBlamedOnTheStoreAfterExternalInterference(t *testing.T) {
	reverted := func(node string, start int64) judgementEdit {
		return func(j *judgement) {
			j.res.Faults = []run.Fault{{
				Nodes: []string{node}, Start: start,
				Measured: run.CauseRemovedExternally.Mark(map[string]any{}),
			}}
		}
	}
	overLimit := withRecordedEvent(run.Event{
		T: 2 * s, Type: run.NodeOOM, Node: "n1",
		Data: run.Pack(run.OOMData{Limit: 1 << 20}),
	})
	for _, tt := range []struct {
		name    string
		edit    judgementEdit // n1 crashes at 2 s
		verdict run.Verdict
		reason  run.Reason
	}{
		{"an ordinary fault on the node", withHealedFault("net.delay", run.EffectVerified, nil), run.Fail, run.NodeEnded},
		{"a reverted fault that began at the crash", reverted("n1", 2*s), run.Inconclusive, run.NodeEnded},
		{"a reverted fault on another node", reverted("n2", s), run.Fail, run.NodeEnded},
		{"a reverted fault that began later", reverted("n1", 2*s+1), run.Fail, run.NodeEnded},
		{"the host ran out of memory", addHostOOMKill, run.Inconclusive, run.NodeEnded},
		{"the node exceeded its memory limit", overLimit, run.Fail, run.MemoryExceeded},
	} {
		j := newPassingJudgement(t, addNodeCrash, tt.edit)
		j.decideVerdict()
		judgetest.AssertEqual(t, tt.name,
			[]any{j.res.Verdict, j.res.Reason, j.res.HiddenReason}, []any{tt.verdict, tt.reason, run.Reason("")})
	}
}

// The client program must have crashed on at least half of the writes.
func TestWriteOutageMayBeBlamedOnAClientCrash(t *testing.T) {
	gap := withProgressVerdict(findings.Unknown, "")
	failedWrite := func(j *judgement) {
		j.rec.MeasuredOps.Add(&history.Op{
			Kind: history.Put, Outcome: history.Unknown, Due: 2 * s, Call: 2 * s, Return: 3 * s,
			Error: string(history.ClientExited),
		})
	}
	noAttempts := func(j *judgement) { j.res.Progress.Tried = 0 }
	late := findings.Finding{Reason: run.TestbedLate, Why: "no writes"}
	for _, tt := range []struct {
		name  string
		edits []judgementEdit
		want  findings.Finding
	}{
		{"a hang", []judgementEdit{withProgressVerdict(findings.Hang, "")}, findings.Finding{}},
		{"an empty period", []judgementEdit{gap, func(j *judgement) { j.res.Progress.End = s }}, findings.Finding{}},
		{"no client crash", []judgementEdit{gap, noAttempts}, late},
		{"a client crash at another time", []judgementEdit{gap, addClientCrash}, late},
		{
			"a client crash on half of the writes",
			[]judgementEdit{gap, addClientCrash, failedWrite},
			findings.Finding{Reason: run.ClientBroken, Why: clientCrashMessage},
		},
	} {
		judgetest.AssertEqual(t, tt.name, newPassingJudgement(t, tt.edits...).findUnjudgedWriteGap(), tt.want)
	}
}

func TestUndecidedCheckIsReportedInPreferenceToACheckWithoutData(t *testing.T) {
	check := func(name string, reason run.Reason) run.Check {
		return run.Check{Name: name, Verdict: run.Inconclusive, Reason: reason, Why: name}
	}
	unread := &run.FinalReadsData{Keys: 5, UnreadKeys: 1, DurationNS: 2 * s}
	durable := []run.Check{check("durable", run.Undecided)}
	for _, tt := range []struct {
		name       string
		checks     []run.Check
		finalReads *run.FinalReadsData
		want       findings.Finding
	}{
		{
			"no data twice",
			[]run.Check{check("a", run.NothingObserved), check("b", run.NothingObserved)},
			nil,
			findings.Finding{Reason: run.NothingObserved, Why: "a"},
		},
		{
			"undecided second",
			[]run.Check{check("a", run.NothingObserved), check("b", run.Undecided)},
			unread,
			findings.Finding{Reason: run.Undecided, Why: "b"},
		},
		{"no final reads", durable, nil, findings.Finding{Reason: run.Undecided, Why: "durable"}},
		{
			"all keys were read", durable, &run.FinalReadsData{Keys: 5},
			findings.Finding{Reason: run.Undecided, Why: "durable"},
		},
		{
			"a key was not read", durable, unread,
			findings.Finding{
				Reason: run.Undecided,
				Why:    "durable; 1 of 5 written keys could not be read within 2s after the run",
			},
		},
	} {
		j := judgement{rec: &record.Record{Testbed: record.TestbedEvents{FinalReads: tt.finalReads}}, checks: tt.checks}
		judgetest.AssertEqual(t, tt.name, j.findInconclusiveCheck(), tt.want)
	}
}

// This applies only to the key-value workload.
func TestLinearizabilityNeedsACompletedRead(t *testing.T) {
	const none = "nothing observed: none of the workload's 1 operations was a completed read, " +
		"and the final reads check only the end state"
	for _, tt := range []struct {
		name, workload, expect string
		kind                   history.Kind
		outcome                history.Outcome
		want                   string
	}{
		{"only a put", "", "linearizable", history.Put, history.OK, none},
		{"a failed get", "", "linearizable", history.Get, history.Fail, none},
		{"a get", "", "linearizable", history.Get, history.OK, ""},
		{"a compare-and-swap", "", "linearizable", history.CAS, history.OK, ""},
		{"a range read", "", "linearizable", history.Range, history.OK, ""},
		{"only durability is expected", "", "durable", history.Put, history.OK, ""},
		{"another workload", "watch", "linearizable", history.Put, history.OK, ""},
	} {
		j := newSmallJudgement(judgetest.NewSmallRecord(t, history.Op{Kind: tt.kind, Outcome: tt.outcome}))
		j.rec.Plan.Load.Kind = tt.workload
		withParsedExpectation(t, tt.expect)(j)
		judgetest.AssertEqual(t, tt.name, j.noReadsReason(), tt.want)
	}
}

// Nothing is appended to a reason that already explains the fault, or that ends with a command's output or a remedy.
func TestInconclusiveReasonMentionsAnUnverifiedFault(t *testing.T) {
	const appended = "x; fault f1 net.delay did not take effect as requested: late"
	faults := []judgementEdit{withHealedFault("disk.delay", run.EffectVerified, nil), withHealedFault("net.delay", run.EffectAbsent, nil)}
	j := newPassingJudgement(t, faults...)
	for reason, want := range map[run.Reason]string{
		run.TestbedLate: appended, run.SetupFailed: "x", run.ToolBroken: "x",
		run.LoginRefused: "x", run.FaultNotHealed: "x",
	} {
		judgetest.AssertEqual(t, string(reason), j.withUnverifiedFault(findings.Finding{Reason: reason, Why: "x"}),
			findings.Finding{Reason: reason, Why: want})
	}
	judgetest.AssertEqual(t, "no reason", j.withUnverifiedFault(findings.Finding{}), findings.Finding{})
	interrupt := findings.Finding{Reason: run.WasInterrupted, Why: "interrupted"}
	j = newPassingJudgement(t, append(faults, addInterrupt)...)
	judgetest.AssertEqual(t, "an interrupt", j.withUnverifiedFault(interrupt), interrupt)
}

func TestFaultCountsAsInjectedIfItsMechanismStartOrEndWasRecorded(t *testing.T) {
	unmeasured := findings.Finding{Reason: run.FaultUnmeasured, Why: "fault f1 net.delay could not be verified"}
	for _, tt := range []struct {
		name  string
		fault run.Fault
		want  findings.Finding
	}{
		{
			"neither",
			run.Fault{},
			findings.Finding{Reason: run.FaultNotFired, Why: "fault f1 net.delay was never injected"},
		},
		{"a provider", run.Fault{Provider: "wire"}, unmeasured},
		{"a start", run.Fault{Start: s}, unmeasured},
		{"an end", run.Fault{End: s}, unmeasured},
	} {
		tt.fault.ID = "f1"
		tt.fault.Kind = "net.delay"
		judgetest.AssertEqual(t, tt.name, unverifiedFaultFinding(&tt.fault), tt.want)
	}
}
