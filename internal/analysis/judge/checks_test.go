package judge

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// checkKeyValueHistory returns the results of the key-value checks for a history file and the events of its run.
func checkKeyValueHistory(t *testing.T, file string, events ...run.Event) (res run.Result) {
	t.Helper()
	rec := judgetest.NewBareRecord(t)
	rec.Events = events
	rec.Fsys = fstest.MapFS{run.HistoryFile: {Data: []byte(file)}}
	if err := errors.Join(checkers.Open(rec), rec.ReadHistory()); err != nil {
		t.Fatal(err)
	}
	defer rec.Checker.Close()
	checks, _, err := runChecks(t.Context(), rec, Options{})
	if err != nil {
		t.Fatal(err)
	}
	addChecks(t.Context(), rec, &res, checks)
	return res
}

func TestDurabilityResultSaysWhatFinalReadsShowed(t *testing.T) {
	put := judgetest.OpLine(1, "put", `"value":"v1"`)
	kept := put + judgetest.OpLine(5, "get", `"phase":"final","result":"v1"`)
	crash := run.Event{T: 3 * ms, Type: run.NodeExited}
	audited := run.Event{Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{ReadsBeforeOverwrite: true})}
	const caveat = "a loss that was overwritten is not visible"
	for _, tt := range []struct {
		name              string
		events            []run.Event
		unit, why, caveat string
	}{
		{"no crash", nil, "writes read back", "1 read back", ""},
		{
			"a crash without audit reads",
			[]run.Event{crash},
			"writes read back", "1 read back (keys were read only at the end, so " + caveat + ")", caveat,
		},
		{
			"a crash with audit reads",
			[]run.Event{audited, crash},
			"writes read back after a crash or failover", "1 read back (1 across a crash or failover)", "",
		},
	} {
		judgetest.AssertEqual(t, tt.name, checkKeyValueHistory(t, kept, tt.events...).Durability, run.Durability{
			Verdict: string(checker.OK), Acknowledged: 1, Kept: 1, Lost: []run.LostWrite{}, Brief: "1 read back",
			Evidence: run.Evidence{N: 1, Unit: tt.unit}, Why: tt.why, Caveat: tt.caveat,
		})
	}
	lost := checkKeyValueHistory(t, put+judgetest.OpLine(5, "get", `"phase":"final","result":null`)).Durability
	judgetest.AssertEqual(t, "losses", lost.Losses, []run.Loss{{Node: "n1", Writes: 1, First: ms + 1, Last: ms + 1}})
	judgetest.AssertEqual(t, "summary of a loss", lost.Brief, "")
}

func TestEmptyHistoryIsReportedAsNotChecked(t *testing.T) {
	res := checkKeyValueHistory(t, "")
	judgetest.AssertEqual(t, "verdicts", []string{res.Consistency.Verdict, res.Durability.Verdict},
		[]string{run.NotChecked, run.NotChecked})
	judgetest.AssertEqual(t, "reason for durability", res.Durability.Why, "no write was acknowledged")
	if why := res.Consistency.Why; !strings.HasPrefix(why, "nothing observed: ") {
		t.Errorf("reason for consistency %q, want that nothing was observed", why)
	}
}

func TestDecreasingRevisionInAKeyValueHistoryIsAViolation(t *testing.T) {
	res := checkKeyValueHistory(t, judgetest.OpLine(1, "put", `"value":"v1","data":{"reply":{"revision":2}}`)+
		judgetest.OpLine(2, "put", `"value":"v2","data":{"reply":{"revision":1}}`))
	judgetest.AssertEqual(t, "a decreasing revision", checkers.WorstCheck(res.Checks).Verdict, run.Violation)
}

func TestOperationOfAnotherWorkloadIsAnError(t *testing.T) {
	rec := judgetest.NewBareRecord(t, judgetest.OpSentWhenDue(history.Acquire, history.OK, 1, 2))
	_, _, err := runChecks(t.Context(), rec, Options{})
	judgetest.AssertEqual(t, "error", fmt.Sprint(err), `line 1: workload kv has no operation "acquire"`)
}

func TestResultSaysWhyKeyValueChecksDoNotApply(t *testing.T) {
	checks := []run.Check{{Name: "exclusive"}}
	for why, load := range map[string]plan.Load{
		"workload lease has its own checks":                                                       {Kind: "lease"},
		"the keys and values of a load tool are unknown":                                          {Tool: &plan.Tool{}},
		"an HTTP load checks status codes, not data; add verify to a request to check its effect": {Kind: plan.HTTPKind},
	} {
		rec := &record.Record{Plan: plan.Plan{Load: load}, History: record.HistorySummary{NumOps: 3}}
		var res run.Result
		addChecks(t.Context(), rec, &res, checks)
		judgetest.AssertEqual(t, why, res, run.Result{
			Checks:      checks,
			Consistency: run.Consistency{Verdict: run.NotChecked, Why: why, Ops: 3, Violations: []run.Conflict{}},
			Durability:  run.Durability{Verdict: run.NotChecked, Why: why, Lost: []run.LostWrite{}},
		})
	}
}

func TestReadWriteRatioIsZeroForAnEmptyHistory(t *testing.T) {
	judgetest.AssertEqual(t, "no operations", checkers.ConvertConsistency(checker.Result{}).Counts, run.Counts{})
	got := checkers.ConvertConsistency(checker.Result{Ops: 8, Counts: checker.Counts{Reads: 4, Writes: 2, Unknown: 2}})
	want := run.Counts{Reads: 4, Writes: 2, Unknown: 2, ReadsPerWrite: 2, UnknownShare: 0.25}
	judgetest.AssertEqual(t, "counts", got.Counts, want)
}

// A conflict in a history from another tool keeps that tool's wording, so its Overtaken field is not set.
func TestStaleReadReportForImportedHistoryOmitsTheWriteItMissed(t *testing.T) {
	conflict := checker.Conflict{Text: "process 1's read is stale", Overtaken: &checker.Overtaken{Op: 2, Write: 1}}
	got := checkers.ConvertConsistency(checker.Result{Conflicts: []checker.Conflict{conflict}})
	judgetest.AssertEqual(t, "conflicts", got.Violations, []run.Conflict{{Text: conflict.Text}})
}

func TestSessionGuaranteeIsUnknownUnlessChecked(t *testing.T) {
	got := checkers.ConvertConsistencyLevels([]checker.Level{{
		ReadYourWrites: checker.Guarantee{Checked: 2, Broken: 1, First: 7},
		MonotonicReads: checker.Guarantee{Checked: 1},
	}}, nil)
	judgetest.AssertEqual(t, "levels", got, []run.Level{{
		ReadYourWrites:    run.Guarantee{Verdict: "no", Checked: 2, Broken: 1, First: 7},
		MonotonicReads:    run.Guarantee{Verdict: "ok", Checked: 1},
		MonotonicWrites:   run.Guarantee{Verdict: findings.Unknown},
		WritesFollowReads: run.Guarantee{Verdict: findings.Unknown},
	}})
}

func TestReadIsLabelledWithReadModeAndRoleOfItsNode(t *testing.T) {
	leaders := []run.LeaderEvent{{At: 10, Node: "n1"}, {At: 20, Node: "n2"}}
	for _, tt := range []struct {
		name, target, mode string
		leaders            []run.LeaderEvent
		returned           int64
		want               string
	}{
		{"before the first election", "etcd", "local", leaders, 9, "local by others"},
		{"as the node is elected", "etcd", "local", leaders, 10, "local by the leader"},
		{"after another election", "etcd", "local", leaders, 20, "local by others"},
		{"no leader and no mode", "etcd", "", nil, 10, "by any node"},
		{"the default of kvserver", "kvserver", "", nil, 10, "readindex by any node"},
		{"another mode of kvserver", "kvserver", "lease", nil, 10, "lease by any node"},
	} {
		rec := &record.Record{Testbed: record.TestbedEvents{Leaders: tt.leaders}}
		rec.Plan.Target = plan.Target{Kind: tt.target, Config: map[string]string{"reads": tt.mode}}
		judgetest.AssertEqual(t, tt.name, newReadModeLabeler(rec)(&history.Op{Node: "n1", Return: tt.returned}),
			tt.want)
	}
}

func TestReadsAreLabelledByNodeRoleEvenIfOnlyOneShardHasALeader(t *testing.T) {
	rec := &record.Record{Testbed: record.TestbedEvents{Leaders: []run.LeaderEvent{{Node: "n2"}}}}
	rec.Plan.Target.Config = map[string]string{"shards": "2"}
	judgetest.AssertEqual(t, "label", newReadModeLabeler(rec)(&history.Op{Node: "n1"}), "by others")
}

func TestOnlyTheFirstLostWriteHasAShortDescription(t *testing.T) {
	got := convertDurability(checker.DurabilityResult{
		Verdict: checker.Lost, Acknowledged: 9, Kept: 4, Unlisted: 3,
		Lost: []checker.LostWrite{{Op: 1, Key: "a", Text: "long", Brief: "short"}, {Op: 2, Brief: "short"}},
	})
	judgetest.AssertEqual(t, "durability", got, run.Durability{
		Verdict: string(checker.Lost), Acknowledged: 9, Kept: 4, Unlisted: 3,
		Lost: []run.LostWrite{{Op: 1, Key: "a", Text: "long", Brief: "short"}, {Op: 2}},
	})
}

func TestStaleReadIsReportedWithItsOperationsAndTheWriteItMissed(t *testing.T) {
	file := judgetest.OpLine(1, "put", `"value":"v1"`) + judgetest.OpLine(2, "put", `"value":"v2"`) +
		judgetest.OpLine(3, "get", `"result":"v1"`)
	c := checkKeyValueHistory(t, file).Consistency
	got := run.Consistency{Conflicts: c.Conflicts, IllegalKeys: c.IllegalKeys, Why: c.Why}
	judgetest.AssertEqual(t, "summary", got, run.Consistency{
		Conflicts: 1, IllegalKeys: 1, Why: "1 of 1 keys are not linearizable, 1 conflicts",
	})
	judgetest.AssertEqual(t, "missed write", c.Violations[0].Overtaken, &run.Overtaken{Op: 3, Write: 2})
	judgetest.AssertEqual(t, "operations of the counterexample", len(c.Violations[0].Core), 3)
}
