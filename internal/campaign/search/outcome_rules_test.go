package search

import (
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// An outcomeCase is a run of a key-value workload, and its expected outcome.
type outcomeCase struct {
	name   string
	res    run.Result
	events []run.Event
	want   Outcome
}

func checkOutcomeCases(t *testing.T, cases []outcomeCase) {
	t.Helper()
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			c := Case{Load: builtinLoad, Expect: keyValueExpect}
			if got := c.OutcomeOf(tt.res, tt.events); got != tt.want {
				t.Errorf("\n got %+v\nwant %+v", got, tt.want)
			}
		})
	}
}

// cleanInconclusiveResult returns the result of an inconclusive run whose history has no violation.
func cleanInconclusiveResult(reason run.Reason) run.Result {
	res := cleanResult
	res.Reason = reason
	return res
}

func outOfMemoryExit(at int64) run.Event {
	return run.Event{T: at, Type: run.NodeExited, Node: "n2", Data: run.Pack(run.ExitData{OutOfMemory: true})}
}

func storeFailureAtStage(stage run.Stage) run.Event {
	return run.Event{T: 50 * second, Type: run.StoreFailed, Data: run.Pack(run.FailureData{Stage: stage})}
}

func TestOutcomeShowsWhetherRunWasConclusiveAndStoreFailedToRecover(t *testing.T) {
	for _, tt := range []struct {
		o                  Outcome
		known, unrecovered bool
	}{
		{Outcome{}, false, false},
		{Outcome{Excused: true}, false, false},
		{Outcome{Kept: true}, true, false},
		{Outcome{Stuck: true}, true, true},
		{Outcome{Broken: Liveness}, true, true},
		{Outcome{Broken: Safety}, true, false},
		{Outcome{Broken: Uptime}, true, false},
	} {
		if tt.o.HasVerdict() != tt.known || tt.o.FailedToRecover() != tt.unrecovered {
			t.Errorf("%+v: known = %t and unrecovered = %t, want %t and %t", tt.o, tt.o.HasVerdict(),
				tt.o.FailedToRecover(),
				tt.known, tt.unrecovered)
		}
	}
}

// A violation takes its name and its time from the conflicts that the history or a check reports.
func TestOutcomeGivesKindAndTimeOfAViolation(t *testing.T) {
	passed := run.Check{Name: "sum", Verdict: run.Pass}
	violated := run.Check{Name: "queue", Verdict: run.Violation, Why: "a message was lost"}
	withConflicts := violated
	withConflicts.Violations = []run.Conflict{{Label: "lost message"}, {Label: "duplicate", At: 9}}
	earlier := run.Check{Verdict: run.Violation, Violations: []run.Conflict{{At: 1}, {At: 30}}}
	late := run.Check{Verdict: run.Violation, Violations: []run.Conflict{{Label: "revision fell", At: 20}}}
	lateLoss := late
	lateLoss.Reason = run.WriteLost
	untimed := violated
	untimed.Violations = withConflicts.Violations[:1]
	ofChecks := func(checks ...run.Check) run.Result { return run.Result{Verdict: run.Violation, Checks: checks} }
	ofHistory := func(conflicts ...run.Conflict) run.Result {
		res := ofChecks(violated)
		res.Why = "not linearizable"
		res.Consistency.Violations = conflicts
		return res
	}
	promise := run.Breach{Verdict: "broken", Text: "The store promises durable writes."}
	checkOutcomeCases(t, []outcomeCase{
		{
			name: "conflicts in the history",
			res:  ofHistory(run.Conflict{Label: "stale read", At: 1}, run.Conflict{Label: "lost update", At: 5}),
			want: Outcome{Broken: Safety, Kind: "stale read", Why: "not linearizable", At: 1, IsProof: true},
		},
		{
			name: "a conflict without a time",
			res:  ofHistory(run.Conflict{Label: "stale read"}),
			want: Outcome{Broken: Safety, Kind: "stale read", Why: "not linearizable", At: AtEnd, IsProof: true},
		},
		{
			name: "a check without conflicts",
			res:  ofChecks(violated),
			want: Outcome{Broken: Safety, Kind: "queue", Why: violated.Why, At: AtEnd},
		},
		{
			name: "a check with conflicts after one that passed",
			res:  ofChecks(passed, withConflicts),
			want: Outcome{Broken: Safety, Kind: "lost message", IsLabelled: true, Why: violated.Why, At: 9},
		},
		{
			name: "transactions violate their isolation level",
			res:  ofChecks(violated, run.Check{Verdict: run.Violation, Strongest: "read committed"}),
			want: Outcome{Broken: Safety, Kind: "queue", Why: violated.Why, At: AtEnd, IsProof: true},
		},
		{
			name: "transactions keep their isolation level",
			res:  ofChecks(violated, run.Check{Verdict: run.Pass, Strongest: "serializable"}),
			want: Outcome{Broken: Safety, Kind: "queue", Why: violated.Why, At: AtEnd},
		},
		{
			name: "a check whose conflict has no time",
			res:  ofChecks(untimed),
			want: Outcome{Broken: Safety, Kind: "lost message", IsLabelled: true, Why: violated.Why, At: AtEnd},
		},
		{
			name: "another check shows the violation earlier",
			res:  ofChecks(withConflicts, earlier),
			want: Outcome{Broken: Safety, Kind: "lost message", IsLabelled: true, Why: violated.Why, At: 1},
		},
		{
			name: "another anomaly comes before one with a time",
			res:  ofChecks(late, earlier),
			want: Outcome{Broken: Safety, Kind: "revision fell", IsLabelled: true, At: 20},
		},
		{
			name: "another anomaly comes before the final reads show a loss",
			res:  ofChecks(lateLoss, earlier),
			want: Outcome{Broken: Safety, Kind: "revision fell", IsLabelled: true, At: 1},
		},
		{
			name: "a check command fails",
			res: run.Result{
				Verdict: run.Fail, Reason: run.CheckFailed,
				Checks: []run.Check{passed, {Name: "fsck", Verdict: run.Fail, Why: "exit code 1"}},
			},
			want: Outcome{Broken: Safety, Kind: "fsck", Why: "exit code 1", At: AtEnd},
		},
		{
			name:   "replicas differ",
			res:    run.Result{Verdict: run.Violation, Reason: run.ReplicasDiffer, Checks: []run.Check{passed}},
			events: []run.Event{{T: 2, Type: run.Note}, {T: 3, Type: run.ReplicaState}, {T: 4, Type: run.ReplicaState}},
			want:   Outcome{Broken: Safety, Kind: "replicas differ", At: 3},
		},
		{
			name: "a write is lost against a guarantee",
			res: run.Result{
				Verdict: run.Violation, Reason: run.WriteLost, Guarantee: &promise,
				Durability: run.Durability{Losses: []run.Loss{{First: 5, Last: 6}}},
			},
			want: Outcome{Broken: Safety, Kind: "lost write", At: AtEnd, Guarantee: promise, LostFrom: 5},
		},
	})
}

// A run with the verdict Fail must be classified as a crash, a liveness violation or a store that stays down.
func TestFailedRunIsClassifiedAsCrashLivenessViolationOrNodeStayingDown(t *testing.T) {
	failed := func(reason run.Reason) run.Result { return run.Result{Verdict: run.Fail, Reason: reason} }
	unrecovered := failed(run.NotRecovered)
	overHTTP := unrecovered
	overHTTP.Load.HTTP = true
	splitBrain := overHTTP
	splitBrain.FailedNodes = []run.FailedNode{
		{Node: "n1", State: run.ClaimsLeadership}, {Node: "n2", State: run.ClaimsLeadership},
	}
	noWrites := []run.Event{storeFailureAtStage(run.StageWrites)}
	liveness := func(kind string) Outcome { return Outcome{Broken: Liveness, Kind: kind, At: AtEnd} }
	checkOutcomeCases(t, []outcomeCase{
		{"an unknown node crashes", failed(run.NodeEnded), nil, Outcome{Broken: Uptime, Kind: "node ended", At: AtEnd}},
		{
			"a kill at the memory limit", failed(run.MemoryExceeded),
			[]run.Event{{T: 7, Type: run.NodeOOM}},
			Outcome{Broken: Uptime, Kind: "out of memory", At: 7},
		},
		{
			"a node that never becomes ready again", unrecovered,
			[]run.Event{exitEvent(2*second, true), {T: 60 * second, Type: run.RunEnded}},
			Outcome{
				Stuck: true, Kind: "not recovered", At: 2 * second,
				Why: "n2 went down at 2s and never became ready again",
			},
		},
		{"two nodes claim to lead", splitBrain, noWrites, liveness("several leaders")},
		{"an HTTP request keeps failing", overHTTP, noWrites, liveness("request keeps failing")},
		{
			"a node stays behind under an HTTP load", overHTTP,
			[]run.Event{storeFailureAtStage(run.StageCatchUp)},
			liveness("node stays behind"),
		},
		{"writes fail under another load", unrecovered, noWrites, liveness("node stays behind")},
	})
}

// An inconclusive run counts as upholding all guarantees only if its checks had complete evidence.
func TestInconclusiveRunUpholdsGuaranteesOnlyIfItsChecksHadCompleteData(t *testing.T) {
	stalled := func(reason run.Reason, http bool) run.Result {
		res := cleanInconclusiveResult(reason)
		res.Progress = run.Progress{Verdict: "stalled", Start: 1, End: 2}
		res.Load.HTTP = http
		return res
	}
	overHTTP := cleanResult
	overHTTP.Load.HTTP = true
	for _, tt := range []struct {
		name string
		res  run.Result
		kept bool
	}{
		{"the testbed broke", cleanInconclusiveResult(run.TestbedBroken), false},
		{"the client broke", cleanInconclusiveResult(run.ClientBroken), false},
		{"a reply was unreadable", cleanInconclusiveResult(run.ReplyUnreadable), false},
		{"nothing was observed", cleanInconclusiveResult(run.NothingObserved), false},
		{"the load tool broke", cleanInconclusiveResult(run.ToolBroken), false},
		{"the load tool broke after a stall", stalled(run.ToolBroken, false), true},
		{"a stall", stalled(run.FaultHadNoEffect, false), true},
		{"an HTTP load", overHTTP, true},
		{"a stall under an HTTP load", stalled(run.FaultHadNoEffect, true), false},
		{"too little was observed", cleanInconclusiveResult(run.TooLittleData), true},
		{"a stall of which too little was observed", stalled(run.TooLittleData, false), false},
	} {
		got := Case{Load: builtinLoad, Expect: keyValueExpect}.OutcomeOf(tt.res, nil)
		if want := (Outcome{Kept: tt.kept, Kind: findingKindOf(tt.res.Reason), At: AtEnd}); got != want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, want)
		}
	}
}

// A failed recovery is attributed to a busy host only if a fault plan had begun, and the run was not interrupted and
// had not run out of disk space or files.
func TestFailureToRecoverOnAnOverloadedHostIsNotAViolation(t *testing.T) {
	trial := run.Event{Type: run.TrialStarted, Data: run.Pack(run.TrialData{})}
	failure := storeFailureAtStage(run.StageReady)
	both := []run.Event{trial, failure}
	inDoubt := run.Event{Type: run.StoreFailed, Data: run.Pack(run.FailureData{UnknownMembers: []string{"n4"}})}
	busy := cleanInconclusiveResult(run.HostBusy)
	withProgress := func(verdict string, end int64) run.Result {
		res := busy
		res.Progress = run.Progress{Verdict: verdict, Start: 5, End: end}
		return res
	}
	passed := withProgress("unknown", 6)
	passed.Verdict = run.Pass
	kept := Outcome{Kept: true, Kind: "host busy", At: AtEnd}
	checkOutcomeCases(t, []outcomeCase{
		{"the store failed", busy, both, Outcome{Excused: true, Kind: "host busy", At: AtEnd}},
		{"the store failed before any plan", busy, []run.Event{failure}, Outcome{Kind: "host busy", At: AtEnd}},
		{"an interruption", cleanInconclusiveResult(run.WasInterrupted), both, Outcome{Kind: "interrupted", At: AtEnd}},
		{"a full disk", cleanInconclusiveResult(run.DiskFull), both, Outcome{Kind: "host disk full", At: AtEnd}},
		{"a file limit", cleanInconclusiveResult(run.FileLimit), both, Outcome{Kind: "host file limit", At: AtEnd}},
		{"the store may lack a quorum", busy, []run.Event{trial, inDoubt}, Outcome{Kind: "host busy", At: AtEnd}},
		{"a possible hang", withProgress("unknown", 6), both[:1], Outcome{Excused: true, Kind: "host busy", At: 5}},
		{"unknown progress without a gap", withProgress("unknown", 5), both[:1], kept},
		{"a gap that is no hang", withProgress("ok", 6), both[:1], kept},
		{"a run that passed", passed, both[:1], kept},
	})
}

// The outcome must have the time of the first event after which the run injected no further plans.
func TestOutcomeRecordsWhenAndWhyARunEndedEarly(t *testing.T) {
	const killedWhy = "n2 ran out of memory under memory.pressure and was killed at 3s"
	killed := outOfMemoryExit(3 * second)
	pressure := run.Event{T: 2 * second, Type: run.FaultFired, Kind: "memory.pressure", Nodes: []string{"n2"}}
	// The kill may be recorded before the fault that caused it.
	killedAndNotRecoveredAt := func(at int64) []run.Event {
		return []run.Event{killed, pressure, {T: at, Type: run.NodesNotRecovered}}
	}
	ended := cleanInconclusiveResult(run.NodeEnded)
	endedAt := func(at int64) Outcome {
		return Outcome{Kept: true, Kind: "node ended", Why: killedWhy, At: at, EndedEarly: killedWhy}
	}
	checkOutcomeCases(t, []outcomeCase{
		{"a kill before the nodes were missed", ended, killedAndNotRecoveredAt(4 * second), endedAt(3 * second)},
		{"a kill after the nodes were missed", ended, killedAndNotRecoveredAt(second), endedAt(second)},
		{
			"a kill in a run with undecided checks",
			run.Result{Verdict: run.Inconclusive},
			killedAndNotRecoveredAt(second),
			Outcome{Why: killedWhy, At: second},
		},
	})
}

// A case that must begin on empty disks has an unknown outcome if the disks were emptied after the load began.
func TestRunIsInconclusiveIfInitialDiskWipeHappensAfterLoadStarts(t *testing.T) {
	c := Case{
		Load: builtinLoad, Expect: keyValueExpect, Nodes: NumberedLayout(1),
		Faults: []Fault{{Kind: "process.restart", Params: "on: n1, data: lost"}},
	}
	lost := run.Result{Verdict: run.Violation, Reason: run.WriteLost}
	for exitedAt, want := range map[time.Duration]Outcome{
		wipePause - 1: {Broken: Safety, Kind: "lost write", At: AtEnd},
		wipePause:     {Why: "the nodes' disks were emptied too late, after the load had begun"},
	} {
		events := []run.Event{{T: int64(exitedAt), Type: run.NodeExited, Node: "n1"}}
		if got := c.OutcomeOf(lost, events); got != want {
			t.Errorf("exit at %v: %+v, want %+v", exitedAt, got, want)
		}
	}
}

// The evidence that a run needs in order to pass depends on the kind of its load.
func TestChecksRequiredForARunToPassDependOnTheWorkload(t *testing.T) {
	checks := func(verdicts ...run.Verdict) (res run.Result) {
		for _, v := range verdicts {
			res.Checks = append(res.Checks, run.Check{Verdict: v})
		}
		return res
	}
	served := func(ok int64, reason run.Reason) run.Result {
		return run.Result{Reason: reason, Phases: []run.Phase{{}, {Ops: map[string]run.Ops{"all": {OK: ok}}}}}
	}
	keyed := Case{Load: plan.Source{Keyed: true}}
	expecting := func(e string) Case { return Case{Load: keyed.Load, Expect: []string{e}} }
	for _, tt := range []struct {
		name string
		c    Case
		res  run.Result
		want bool
	}{
		{"a workload's check passes", keyed, checks(run.Pass), true},
		{"one check passes and the next is skipped", keyed, checks(run.Pass, run.NotChecked), true},
		{"one check passes and the next is undecided", keyed, checks(run.Pass, run.Inconclusive), false},
		{"all checks are skipped", keyed, checks(run.NotChecked), false},
		{"requests were served, but no check ran", keyed, served(1, run.AllChecksPassed), false},
		{"linearizability is expected and holds", expecting(Linearizable), cleanResult, true},
		{"linearizability is expected, but only a check passes", expecting(Linearizable), checks(run.Pass), false},
		{"durability is expected, but only a check passes", expecting(Durable), checks(run.Pass), false},
		{"a load without keys is served", Case{}, served(1, run.AllChecksPassed), true},
		{"a load without keys is never served", Case{}, served(0, run.AllChecksPassed), false},
		{"the run is interrupted", Case{}, served(1, run.WasInterrupted), false},
		{"the setup fails", Case{}, served(1, run.SetupFailed), false},
		{"the host's disk is full", Case{}, served(1, run.DiskFull), false},
		{"the host's file limit is reached", Case{}, served(1, run.FileLimit), false},
		{"the host's policy denies an access", Case{}, served(1, run.HostPolicy), false},
		{"a request keeps failing", Case{}, served(1, run.RequestFailing), false},
	} {
		if got := tt.c.checksPassed(tt.res); got != tt.want {
			t.Errorf("%s: passed = %t, want %t", tt.name, got, tt.want)
		}
	}
}

// An out-of-memory kill is blamed on a fault only if memory.pressure hit the same node at about the same time.
func TestOOMKillIsBlamedOnInjectedMemoryPressure(t *testing.T) {
	const at = 20 * second
	const planLength = int64(MaxFaultLength + MinRecoveryTimeout + NodeCheckTime)
	killed := outOfMemoryExit(at)
	malformed := run.Event{T: at, Type: run.NodeExited, Node: "n2", Data: map[string]any{"expected": "maybe"}}
	fault := func(event run.EventType, kind string, t int64) run.Event {
		return run.Event{T: t, Type: event, Kind: kind, Nodes: []string{"n1", "n2"}}
	}
	pressure := func(t int64) run.Event { return fault(run.FaultFired, "memory.pressure", t) }
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   int
	}{
		{"no exit", []run.Event{pressure(at)}, -1},
		{"a kill within the plan", []run.Event{pressure(at - planLength + 1), killed}, 1},
		{"a kill after the plan", []run.Event{pressure(at - planLength), killed}, -1},
		{"a kill just before the fault is recorded", []run.Event{killed, pressure(at + second)}, 0},
		{"a kill a whole plan before the fault", []run.Event{killed, pressure(at + planLength)}, -1},
		{"a kill after a planned exit", []run.Event{exitEvent(1, true), pressure(at), killed}, 2},
		{"a kill after an unreadable exit", []run.Event{malformed, pressure(at), killed}, 2},
		{"a kill after a crash", []run.Event{exitEvent(1, false), pressure(at), killed}, -1},
		{"a crash under pressure", []run.Event{pressure(at), exitEvent(at, false)}, -1},
		{"a kill under another fault", []run.Event{fault(run.FaultFired, "disk.hang", at), killed}, -1},
		{"a fault that failed", []run.Event{fault(run.FaultFailed, "memory.pressure", at), killed}, -1},
	} {
		if got := findMemoryPressureKill(tt.events); got != tt.want {
			t.Errorf("%s: index = %d, want %d", tt.name, got, tt.want)
		}
	}
}

// A node counts as permanently down if it never became ready again, although the run lasted long enough.
func TestDetectsNodeThatNeverRecoversFromAnExit(t *testing.T) {
	const quiet = 7 * time.Second
	const deadline = 10*second + int64(MaxFaultLength+quiet)
	exit := exitEvent(10*second, true)
	event := func(typ run.EventType, node string) run.Event {
		return run.Event{T: deadline + 1, Type: typ, Node: node}
	}
	end := event(run.RunEnded, "")
	removed := run.Event{Type: run.MemberChanged, Node: "n2", Kind: run.MemberRemoved}
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   int
	}{
		{"the node stays down", []run.Event{exit, end}, 0},
		{"the run ends too soon", []run.Event{exit, {T: deadline, Type: run.RunEnded}}, -1},
		{"the run has no end", []run.Event{exit, event(run.Note, "")}, -1},
		{"the node becomes ready", []run.Event{exit, event(run.NodeReady, "n2"), end}, -1},
		{"the node only starts", []run.Event{exit, event(run.NodeStarted, "n2"), end}, 0},
		{"another node becomes ready", []run.Event{exit, event(run.NodeReady, "n1"), end}, 0},
		{"the node was ready only before", []run.Event{{T: 1, Type: run.NodeReady, Node: "n2"}, exit, end}, 1},
		{"the node left the cluster", []run.Event{removed, exit, end}, -1},
		{"an exit before the load", []run.Event{exitEvent(0, true), end}, -1},
		{"an exit at the beginning of the load", []run.Event{exitEvent(1, true), end}, 0},
		{"no exit", []run.Event{{T: 1, Type: run.NodeStarted, Node: "n2"}, end}, -1},
	} {
		if got := findPermanentExit(tt.events, quiet); got != tt.want {
			t.Errorf("%s: index = %d, want %d", tt.name, got, tt.want)
		}
	}
}

// A stall is dated by the last node start during it, ignoring starts in later fault plans.
func TestFindsLastNodeStartDuringAStall(t *testing.T) {
	stall := run.Progress{Start: 10 * second, End: 30 * second}
	limit := stall.Start + int64(MinRecoveryTimeout)
	start := func(t int64) run.Event { return run.Event{T: t, Type: run.NodeStarted} }
	trial := func(t int64) run.Event { return run.Event{T: t, Type: run.TrialStarted} }
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   int64
	}{
		{"a start before the stall", []run.Event{start(second)}, stall.Start},
		{"another event in the stall", []run.Event{exitEvent(20*second, true)}, stall.Start},
		{"two starts in the stall", []run.Event{start(11 * second), start(stall.End)}, stall.End},
		{"a start after the stall", []run.Event{start(stall.End + 1)}, stall.Start},
		{"a start in a plan that begins with the stall", []run.Event{trial(limit), start(20 * second)}, 20 * second},
		{"a start in a later plan", []run.Event{trial(limit + 1), start(20 * second)}, stall.Start},
	} {
		if got := lastNodeStartTime(tt.events, stall); got != tt.want {
			t.Errorf("%s: time = %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestASearchAcceptsAPartlyVerifiedFaultOnlyIfItHitTheStore(t *testing.T) {
	restartedLate := map[string]any{run.OnlyRestartLateKey: true}
	missedSomeNodes := func(hits float64) map[string]any {
		measured := map[string]any{"node_hits": hits}
		run.CauseNoAffectedCall.Mark(measured)
		return measured
	}
	for _, tt := range []struct {
		name  string
		event run.Event
		want  bool
	}{
		{"verified", run.Event{Type: run.FaultMeasured, Bit: run.EffectVerified}, true},
		{"an action", run.Event{Type: run.ActionEnded, Bit: run.EffectVerified}, false},
		{"a late restart", run.Event{Type: run.FaultMeasured, Measured: restartedLate}, true},
		{"calls on some nodes", run.Event{Type: run.FaultMeasured, Measured: missedSomeNodes(1)}, true},
		{"calls on no node", run.Event{Type: run.FaultMeasured, Measured: missedSomeNodes(0)}, false},
		{"another deviation", run.Event{Type: run.FaultMeasured, Measured: map[string]any{"node_hits": 1.0}}, false},
	} {
		if got := IsFaultVerified(tt.event); got != tt.want {
			t.Errorf("%s: got %v", tt.name, got)
		}
	}
}

func TestAnApplicationThatRecoversLateIsNotBlamedForItsStall(t *testing.T) {
	gaveUp := []run.Event{{T: 50 * second, Type: run.NodesNotRecovered}}
	for _, tt := range []struct {
		reason run.Reason
		events []run.Event
		want   bool
	}{
		{run.EndedEarly, gaveUp, true},
		{run.EndedEarly, nil, false},
		{run.TooLittleData, gaveUp, false},
	} {
		res := cleanInconclusiveResult(tt.reason)
		res.Load.HTTP = true
		res.Progress.Verdict = "stalled"
		var o Outcome
		Case{Load: builtinLoad, Expect: keyValueExpect}.classifyRunWithoutFailure(&o, res, tt.events)
		if o.Kept != tt.want {
			t.Errorf("%s with the events %v: passed is %v", tt.reason, tt.events, o.Kept)
		}
	}
}
