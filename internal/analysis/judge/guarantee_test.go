package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// guaranteesOf returns guarantees whose texts are "reads" for consistency and "writes" for durability.
func guaranteesOf(reads, writes run.Promised) *run.Guarantees {
	return &run.Guarantees{
		Consistency: run.Claim{Promised: reads, Text: "reads"}, Durability: run.Claim{Promised: writes, Text: "writes"},
	}
}

func brokenBreach(text string) run.Breach {
	return run.Breach{Verdict: run.GuaranteeBroken, Text: "the store violated its guarantee: " + text}
}

func unpromisedBreach(text string) run.Breach {
	return run.Breach{Verdict: run.GuaranteeNotPromised, Text: "not guaranteed by the store: " + text}
}

func undeclaredBreach(text string) run.Breach {
	return run.Breach{Verdict: run.GuaranteeUndeclared, Text: "no guarantee declared: " + text}
}

func TestAnomalyIsJudgedAgainstTheStoresReadAndWriteGuarantees(t *testing.T) {
	const yes, no, undeclared = run.PromisedYes, run.PromisedNo, run.Undeclared
	unwritten := brokenBreach("a read returns only values that were written")
	for _, tt := range []struct {
		label         string
		reads, writes run.Promised
		want          run.Breach
	}{
		{"stale read", yes, yes, brokenBreach("reads")},
		{"stale read", yes, no, unpromisedBreach("writes")},
		{"stale read", yes, undeclared, undeclaredBreach("writes")},
		{"stale read", no, yes, unpromisedBreach("reads")},
		{"stale read", no, no, unpromisedBreach("reads")},
		{"stale read", undeclared, no, unpromisedBreach("writes")},
		{"stale read", undeclared, yes, undeclaredBreach("reads")},
		{"phantom value", undeclared, undeclared, undeclaredBreach("reads")},
		{"phantom value", undeclared, no, unwritten},
		{"phantom value", no, undeclared, unwritten},
		{"lost append", yes, yes, brokenBreach("writes")},
		{"lost append", no, yes, unpromisedBreach("reads")},
		{"lost append", no, no, unpromisedBreach("writes")},
		{"lost update", no, yes, brokenBreach(writesInOrder)},
		{"lost update", yes, no, unpromisedBreach("writes")},
		{"lost update", undeclared, undeclared, undeclaredBreach("reads")},
		{"diverging appends", yes, yes, brokenBreach(writesInOrder)},
		{"append in two places", no, no, unpromisedBreach("writes")},
		{"reordered appends", yes, no, brokenBreach("reads")},
		{"reordered appends", no, yes, brokenBreach(writesInOrder)},
		{"aborted write observed", yes, yes, brokenBreach(refusalHasNoEffect)},
		{"aborted write observed", no, no, brokenBreach(refusalHasNoEffect)},
		{"aborted write observed", undeclared, undeclared, undeclaredBreach("reads")},
		{"double apply", yes, yes, brokenBreach(appliesOnce)},
		{"cas ignored its expectation", no, no, brokenBreach(swapsOnlyOnMatch)},
	} {
		c := run.Consistency{Verdict: string(checker.Illegal), Violations: []run.Conflict{{Label: tt.label}}}
		j := &judgement{rec: &record.Record{}, res: &run.Result{Consistency: c}}
		j.rec.Manifest.Target.Guarantees = guaranteesOf(tt.reads, tt.writes)
		name := fmt.Sprintf("%s, reads %s, writes %s", tt.label, tt.reads, tt.writes)
		judgetest.AssertEqual(t, name, j.assessGuarantees(), &tt.want)
	}
}

func TestBrokenGuaranteeIsReportedInPreferenceToAnAnomalyTheStoreAllows(t *testing.T) {
	illegal := run.Consistency{Verdict: string(checker.Illegal)}
	violated := run.Result{Checks: []run.Check{{Verdict: run.Violation}}}
	lost := run.Durability{Lost: []run.LostWrite{{Key: "k"}}}
	stale := run.Consistency{Violations: []run.Conflict{{Label: "stale read"}}}
	var diverged run.Result
	diverged.Replicas.Verdict = findings.Diverged
	for _, tt := range []struct {
		name, workload string
		res            run.Result
		want           *run.Breach
	}{
		{"no violation", "", run.Result{Checks: []run.Check{{Verdict: run.Pass}}}, nil},
		{"an unexplained violation", "", run.Result{Consistency: illegal}, new(unpromisedBreach("reads"))},
		{"a lost write", "", run.Result{Durability: lost}, new(brokenBreach("writes"))},
		{"a stale read and a loss", "", run.Result{Consistency: stale, Durability: lost}, new(brokenBreach("writes"))},
		{"diverged replicas", "", diverged, new(brokenBreach(replicasAgree))},
		{"a workload with a guarantee", "lease", violated, new(brokenBreach("leases"))},
		{
			"a workload without one", "queue", violated,
			new(undeclaredBreach("the target declares none for the workload queue")),
		},
		{"transactions without a level", "txn", violated, new(undeclaredBreach(
			"to declare a level, add one such as target.guarantees: {isolation: serializable}"))},
	} {
		j := &judgement{rec: &record.Record{}, res: &tt.res}
		j.rec.Plan.Load.Kind = tt.workload
		j.rec.Manifest.Target.Guarantees = guaranteesOf(run.PromisedNo, run.PromisedYes)
		j.rec.Manifest.Target.Guarantees.Lease = &run.Claim{Promised: run.PromisedYes, Text: "leases"}
		judgetest.AssertEqual(t, tt.name, j.assessGuarantees(), tt.want)
	}
}

// The store's guarantees do not apply after the corruption.
func TestViolationBreaksStoreGuaranteeBeforeDiskCorruptionButNotAfter(t *testing.T) {
	check := run.Check{Verdict: run.Violation, Violations: []run.Conflict{{At: s}}}
	rec := &record.Record{Events: []run.Event{{T: 5 * s, Type: run.FaultFired, Fault: "f1", Kind: "disk.corrupt"}}}
	rec.Manifest.Target.Guarantees = guaranteesOf(run.PromisedYes, run.PromisedYes)
	j := &judgement{rec: rec, res: &run.Result{Checks: []run.Check{check}}}
	judgetest.AssertEqual(t, "before the fault", j.assessGuarantees(), new(brokenBreach("writes")))
	check.Violations[0].At = 6 * s
	judgetest.AssertEqual(t, "after the fault", j.assessGuarantees().Verdict, run.GuaranteeNotPromised)
}

// The store allows stale reads here, so the final reads are proof only if the nodes have caught up.
func TestFinalReadsProveAWriteLostOnlyIfNodesHaveCaughtUp(t *testing.T) {
	unknown := run.Breach{
		Verdict: run.GuaranteeUnknown,
		Text: "this may violate a guarantee: writes, but the nodes had not caught up, " +
			"so the final reads may be stale",
	}
	for _, tt := range []struct {
		name, lostKey string
		failure       *run.FailureData
		want          run.Breach
	}{
		{"the final reads miss it", "k", nil, brokenBreach("writes")},
		{"they miss only another key", "other", nil, unpromisedBreach("reads")},
		{"the nodes did not catch up", "k", &run.FailureData{Stage: run.StageCatchUp}, unknown},
		{"the nodes caught up but refuse writes", "k", &run.FailureData{Stage: run.StageWrites}, brokenBreach("writes")},
	} {
		j := &judgement{
			rec: &record.Record{Testbed: record.TestbedEvents{StoreFailure: tt.failure}},
			res: &run.Result{},
		}
		j.res.Durability.Lost = []run.LostWrite{{Key: tt.lostKey}}
		got := j.assessMissingWrite(guaranteesOf(run.PromisedNo, run.PromisedYes), run.Conflict{Key: "k"})
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

// These are the events that the guarantee lists as exceptions, and the events that destroy data.
func TestGuaranteeDoesNotApplyAfterDiskDamageOrADocumentedException(t *testing.T) {
	const (
		anomalyAt = 5 * s
		disk      = ": its guarantees assume that a disk returns what was synced to it"
	)
	fault := func(kind string, requested plan.Params) run.Event {
		return run.Event{Type: run.FaultFired, Fault: "f1", Kind: kind, Requested: requested}
	}
	lossAt := func(at int64) run.Event { return run.Event{T: at, Type: run.FaultFired, Fault: "f1", Kind: "net.loss"} }
	exit := run.Event{Type: run.NodeExited, Node: "n1"}
	for _, tt := range []struct {
		name, except string
		event        run.Event
		want         string
	}{
		{"an excepted family", "net", lossAt(0), "f1 net.loss: claim"},
		{"another family", "disk", lossAt(0), ""},
		{
			"a fault that may have acted early", "net", lossAt(anomalyAt + record.FaultTimeSlackNanos),
			"f1 net.loss: claim",
		},
		{"a later fault", "net", lossAt(anomalyAt + record.FaultTimeSlackNanos + 1), ""},
		{"a fault that failed", "net", run.Event{Type: run.FaultFailed, Kind: "net.loss"}, ""},
		{"a fix", "node", run.Event{Type: run.FixApplied, Fix: "x1", Kind: "node.restart"}, "x1 node.restart: claim"},
		{"an action", "exec", run.Event{Type: run.ActionStarted, Fix: "a1", Kind: "exec"}, "a1 exec: claim"},
		{"an excepted exit", run.AnyExit, exit, "the exit of n1: claim"},
		{"an exit that is not excepted", "net", exit, ""},
		{"a fault without an exit", run.AnyExit, lossAt(0), ""},
		{"corruption", "", fault("disk.corrupt", nil), "f1 disk.corrupt" + disk},
		{"damage", "", fault("disk.damage", nil), "f1 disk.damage" + disk},
		{"lost data", "", fault("process.restart", plan.Params{"data": "lost"}), "f1 process.restart" + disk},
		{"older data", "", fault("process.restart", plan.Params{"data": "older"}), "f1 process.restart" + disk},
		{"kept data", "", fault("process.restart", plan.Params{"data": "kept"}), ""},
		{"another fault that loses data", "", fault("power.loss", plan.Params{"data": "lost"}), ""},
		{"another fault with older data", "", fault("power.loss", plan.Params{"data": "older", "reads": "x"}), ""},
		{
			"a new read mode", "", fault("node.restart", plan.Params{"reads": "local"}),
			"f1 node.restart: the guarantees apply to the earlier settings",
		},
		{"the same read mode", "", fault("node.restart", nil), ""},
	} {
		rec := judgetest.NewBareRecord(t)
		rec.Events = []run.Event{tt.event}
		claim := run.Claim{Text: "claim", Except: []string{tt.except}}
		judgetest.AssertEqual(t, tt.name, describeGuaranteeVoidingEvent(rec, claim, anomalyAt), tt.want)
	}
}

// All nodes must have lost their data before the first request.
func TestWipingAllNodesBeforeTheLoadDoesNotVoidStoreGuarantees(t *testing.T) {
	const firstDue = 5 * s
	// These are positions in the events below.
	const wipeOfN2, exitOfN2 = 2, 3
	for _, tt := range []struct {
		name string
		edit func(*record.Record)
		want bool
	}{
		{"both nodes are wiped", func(*record.Record) {}, true},
		{"keys are preloaded", func(rec *record.Record) { rec.Plan.Load.Preload = true }, false},
		{"a warm-up", func(rec *record.Record) { rec.Plan.Phases[0].End = time.Second }, false},
		{"n2 keeps its data", func(rec *record.Record) { rec.Events[wipeOfN2].Requested = nil }, false},
		{"the wipe of n2 fails", func(rec *record.Record) { rec.Events[wipeOfN2].Type = run.FaultFailed }, false},
		{"n2 is wiped at the first request", func(rec *record.Record) { rec.Events[wipeOfN2].T = firstDue }, false},
		{"n2 exits at the first request", func(rec *record.Record) { rec.Events[exitOfN2].T = firstDue }, false},
		{"n2 does not exit", func(rec *record.Record) { rec.Events[exitOfN2].Type = run.NodeReady }, false},
	} {
		rec := judgetest.NewBareRecord(t, judgetest.AckedPut(firstDue, firstDue, 6*s))
		rec.Plan.Target.Nodes = 2
		rec.Plan.Phases = []plan.Phase{{Name: "warmup"}, {Name: "fault", End: 9 * time.Second}}
		lost := map[string]any{"data": "lost"}
		rec.Events = []run.Event{
			{T: s, Type: run.FaultFired, Kind: "process.restart", Nodes: []string{"n1"}, Requested: lost},
			{T: s, Type: run.NodeExited, Node: "n1"},
			{T: s, Type: run.FaultFired, Kind: "process.restart", Nodes: []string{"n2"}, Requested: lost},
			{T: s, Type: run.NodeExited, Node: "n2"},
			{T: 2 * s, Type: run.FaultHealed, Nodes: []string{"n1", "n2"}},
			{T: 3 * s, Type: run.FaultFired, Fault: "f3", Kind: "disk.corrupt"},
		}
		tt.edit(rec)
		judgetest.AssertEqual(t, tt.name, isWipeBeforeLoad(rec, s), tt.want)
		judgetest.AssertEqual(t, tt.name+": a wipe at the first request", isWipeBeforeLoad(rec, firstDue), false)
		// Corruption voids the guarantees even before the first request.
		voidedBy := describeGuaranteeVoidingEvent(rec, run.Claim{}, 9*s)
		judgetest.AssertEqual(t, tt.name+": only the corruption voids them", strings.HasPrefix(voidedBy, "f3 "),
			tt.want)
	}
}

func TestStaleReadNamesTheExpectationThatConflictsWithTheGuarantee(t *testing.T) {
	for consistency, wantRemedy := range map[string]bool{plan.StaleReads: true, "linearizable": false} {
		r := newHealthyRun()
		r.plan.Target.Program = &plan.Program{Guarantees: map[string]string{"consistency": consistency}}
		r.manifest.Target.Guarantees = guaranteesOf(run.PromisedNo, run.PromisedYes)
		r.ops[300].Result = r.ops[5].Value

		remedy := mustJudge(t, r.files(t)).Guarantee.Remedy
		judgetest.AssertEqual(t, consistency, strings.Contains(remedy, "Remove the expectation"), wantRemedy)
	}
}
