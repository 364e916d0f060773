package checkers

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// violatedChecks runs a workload's checker on the history in file, and returns the names of the violated checks.
func violatedChecks(t *testing.T, workload string, r Input, file string) (names []string) {
	t.Helper()
	r.Manifest = &run.Manifest{}
	c := ByWorkload[workload](r)
	ops, err := history.ReadAll(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	for i := range ops {
		c.Add(&ops[i])
	}
	checks, err := runChecksAndClose(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	for _, check := range checks {
		if check.Verdict == run.Violation {
			names = append(names, check.Name)
		}
	}
	return names
}

// At other times, and under a skewed wall clock, an early or late expiry is a violation.
func TestMistimedLeaseExpiryIsAllowedOnlyIfAFaultOrElectionExplainsIt(t *testing.T) {
	acquired := judgetest.OpLine(1, "acquire",
		`"data":{"request":{"holder":"a","ttl_ms":500},"reply":{"acquired":true}}`)
	early := acquired + judgetest.OpLine(100, "inspect", `"data":{"reply":{"holder":null}}`)
	late := acquired
	var elections []run.Event
	for at := 100; at < 3000; at += 100 {
		late += judgetest.OpLine(at, "inspect", `"data":{"reply":{"holder":"a"}}`)
		elections = append(elections, run.Event{T: int64(at) * ms, Type: run.LeaderChanged})
	}
	fault := func(kind string, from, to int64) []run.Event {
		return []run.Event{
			{T: from, Type: run.FaultFired, Fault: "f1", Kind: kind},
			{T: to, Type: run.FaultHealed, Fault: "f1"},
		}
	}
	for _, tt := range []struct {
		name, file    string
		events        []run.Event
		wantViolation bool
	}{
		{"late expiry without a fault", late, nil, true},
		{"late expiry during a partition", late, fault("net.partition", 0, 3*s), false},
		{"late expiry long after a partition", late, fault("net.partition", -61*s, -60*s), true},
		{"late expiry during a partition that never heals", late, fault("net.partition", -61*s, 0)[:1], false},
		{"late expiry during repeated elections", late, elections, false},
		{"early expiry during a partition", early, fault("net.partition", 0, 3*s), true},
		{"early expiry with a wrong monotonic clock", early, fault("clock.offset", 0, 3*s), false},
		{"early expiry with a wrong wall clock", early, fault("clock.skew", 0, 3*s), true},
		{"late expiry with a wrong wall clock", late, fault("clock.skew", 0, 3*s), true},
	} {
		got := violatedChecks(t, "lease", Input{Plan: &plan.Plan{}, Events: tt.events}, tt.file)
		if (got != nil) != tt.wantViolation {
			t.Errorf("%s: violations %q, want any: %v", tt.name, got, tt.wantViolation)
		}
	}
}

func TestWatchWorkloadChecksLinearizabilityOnlyIfPlanExpectsIt(t *testing.T) {
	writes := judgetest.OpLine(1, "put", `"value":"v1","data":{"reply":{"revision":1}}`) +
		judgetest.OpLine(2, "txn", `"value":"v2","data":{"reply":{"revision":2}}`)
	for _, tt := range []struct {
		expect, read  string
		wantViolation bool
	}{
		{"linearizable", "v2", false},
		{"linearizable", "v1", true},
		{"errors = 0", "v1", false},
	} {
		p := &plan.Plan{Expect: []plan.Expectation{{Text: tt.expect}}}
		got := violatedChecks(t, "watch", Input{Plan: p}, writes+judgetest.OpLine(3, "get", `"result":"`+tt.read+`"`))
		if slices.Contains(got, "linearizable") != tt.wantViolation {
			t.Errorf("%+v: violations %q", tt, got)
		}
	}
}

// Actions and other services may write to the store or compact it without appearing in the history.
func TestWatchCheckerAllowsForWritesAndCompactionsOutsideTheHistory(t *testing.T) {
	var m run.Manifest
	m.Target.Guarantees = &run.Guarantees{Consecutive: true}
	for _, tt := range []struct {
		name                       string
		plan                       plan.Plan
		consecutive, soleCompactor bool
	}{
		{"only the load writes", plan.Plan{}, true, true},
		{"an action compacts", plan.Plan{Actions: []plan.Action{{Kind: plan.StoreCompact}}}, true, false},
		{"a command may write", plan.Plan{Actions: []plan.Action{{Kind: plan.Exec}}}, false, false},
		{"a sidecar may write", plan.Plan{Target: plan.Target{Groups: []plan.Group{{Name: "app"}}}}, false, false},
	} {
		got := watchOptions(Input{Plan: &tt.plan, Manifest: &m})
		if got.Consecutive != tt.consecutive || got.SoleCompactor != tt.soleCompactor {
			t.Errorf("%s: %+v", tt.name, got)
		}
	}
}

func TestDisconnectAffectsAllNodesIfTheClientPicksTheNode(t *testing.T) {
	lost := run.Event{Type: run.FaultFired, Fault: "f1", Kind: "power.loss", Nodes: []string{"n2"}}
	got := findSilentDisconnects(Input{
		Plan:   &plan.Plan{Load: plan.Load{Endpoints: "client"}},
		Events: []run.Event{lost},
	})
	if len(got) != 1 || got[0].Node != "" {
		t.Errorf("%+v, want one cut without a node", got)
	}
}

func TestNodeRestartWithDataLossIsNotCountedAsCrash(t *testing.T) {
	for data, want := range map[string]int{"kept": 1, "lost": 0} {
		events := []run.Event{
			{T: s, Type: run.NodeExited, Node: "n1"},
			{T: s, Type: run.FaultFired, Kind: "process.restart", Requested: map[string]any{"data": data}},
		}
		if got := crashesDuringLoad(Input{Plan: &plan.Plan{}, Events: events}); len(got) != want {
			t.Errorf("data %s: crashes %v, want %d", data, got, want)
		}
	}
}

func TestUnknownNameOfACheckerAssumptionIsRejected(t *testing.T) {
	for name, want := range map[string]Assumptions{
		"consecutive-revisions": {Consecutive: true},
		"all-compactions":       {SoleCompactor: true},
		"no-faults":             {NoFaults: true},
		"no-fault":              {},
	} {
		if got, err := ParseAssumptions([]string{name}); got != want || (err != nil) != (want == Assumptions{}) {
			t.Errorf("%s: %+v, error %v", name, got, err)
		}
	}
}

func TestUnsortedHistoryFileIsCheckedInCallOrder(t *testing.T) {
	for second, wantViolation := range map[int]bool{6: false, 4: true} {
		file := judgetest.OpLine(2, "put", fmt.Sprintf(`"value":"v2","data":{"reply":{"revision":%d}}`, second)) +
			judgetest.OpLine(1, "put", `"value":"v1","data":{"reply":{"revision":5}}`)
		c, err := CheckHistory(t.Context(), strings.NewReader(file), historyformat.Options{}, Options{})
		if err != nil || (ConsistencyVerdict(c) == run.Violation) != wantViolation {
			t.Errorf("revision %d after 5: %+v, error %v", second, c, err)
		}
	}
}

func TestMalformedHistoryFileReturnsError(t *testing.T) {
	inspect := judgetest.OpLine(1, "inspect", `"data":{"reply":{"holder":null}}`)
	for want, file := range map[string]string{
		"duplicate id":          inspect + inspect,
		"is not in model lease": inspect + judgetest.OpLine(2, "put", `"value":"v1"`),
	} {
		_, err := CheckHistory(t.Context(), strings.NewReader(file), historyformat.Options{}, Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestWorkloadDoesNotAcceptOperationKindsOfOtherWorkloads(t *testing.T) {
	tool := plan.Load{Tool: &plan.Tool{}}
	web := plan.Load{Kind: plan.HTTPKind, HTTP: &plan.HTTPLoad{Requests: []plan.HTTPRequest{{Name: "pay"}}}}
	for _, tt := range []struct {
		name string
		load plan.Load
		want []history.Kind
	}{
		{"kv", plan.Load{}, []history.Kind{history.Put}},
		{"a load tool", tool, []history.Kind{history.ToolRequest, history.IntervalMean}},
		{"HTTP", web, []history.Kind{"pay"}},
	} {
		rec := &record.Record{Plan: plan.Plan{Load: tt.load}}
		all := []history.Kind{history.Put, history.Acquire, history.ToolRequest, history.IntervalMean, "pay"}
		got := slices.DeleteFunc(all, func(kind history.Kind) bool { return !rec.WorkloadHasOpKind(kind) })
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

func TestUnknownWorkloadHasNoChecker(t *testing.T) {
	rec := &record.Record{Plan: plan.Plan{Load: plan.Load{Kind: "graph"}}}
	if err := Open(rec); err == nil || !strings.Contains(err.Error(), `unknown workload "graph"`) {
		t.Errorf("error %v, want an unknown workload", err)
	}
}

// Operations on keys that no get reads are not passed to the linearizability checker.
func TestWatchWorkloadChecksLinearizabilityOnlyOfKeysThatClientsRead(t *testing.T) {
	ops := []history.Op{
		{Kind: history.Put},
		{Kind: history.Txn},
		{Kind: history.Compact},
		{Kind: history.Delete, Phase: history.Background},
		{Kind: history.Delete, Phase: history.Final},
		{Kind: history.Get, Phase: history.Final},
	}
	for workload, want := range map[string][]history.Kind{
		"watch": {history.Put, history.Put, history.Get},
		"kv":    {history.Put, history.Txn, history.Compact, history.Delete, history.Delete, history.Get},
	} {
		p := &plan.Plan{Expect: []plan.Expectation{{Text: "no acknowledged write is lost"}}}
		k := ByWorkload[workload](Input{Plan: p, Manifest: &run.Manifest{}}).(RegisterChecker)
		for i, o := range ops {
			o.ID = int64(i + 1)
			o.Outcome = history.Fail
			o.Value = new("v")
			k.Add(&o)
		}
		var got []history.Kind
		for _, o := range k.All() {
			got = append(got, o.Kind)
		}
		k.Close()
		judgetest.AssertEqual(t, workload, got, want)
	}
}

// A finding without evidence does not pass.
func TestCheckerResultMapsToPassViolationInconclusiveOrNotChecked(t *testing.T) {
	for _, tt := range []struct {
		name       string
		finding    checker.Finding
		want       run.Verdict
		wantReason run.Reason
	}{
		{"it held", checker.Finding{Verdict: checker.OK, Evidence: checker.Evidence{N: 1}}, run.Pass, ""},
		{"no evidence", checker.Finding{Verdict: checker.OK}, run.NotChecked, run.NothingObserved},
		{"a main check", checker.Finding{Verdict: checker.OK, Main: true}, run.Inconclusive, run.NothingObserved},
		{"undecided", checker.Finding{Verdict: checker.Unknown}, run.Inconclusive, run.Undecided},
		{"violated", checker.Finding{Verdict: checker.Illegal}, run.Violation, run.CheckFailed},
		{"a loss", checker.Finding{Name: checker.Durable, Verdict: checker.Illegal}, run.Violation, run.WriteLost},
	} {
		got := CheckFromFinding(tt.finding)
		judgetest.AssertEqual(t, tt.name, got.Verdict, tt.want)
		judgetest.AssertEqual(t, tt.name, got.Reason, tt.wantReason)
	}
}

func TestFirstAnomalyOfAFailedCheckIsExplainedStepByStep(t *testing.T) {
	found := checker.Finding{Name: "serializable", Verdict: checker.Illegal, Conflicts: []checker.Conflict{
		{
			Label: "write skew", Text: "first", Ops: []int64{1, 2}, At: 2 * s, Anomaly: "G2-item",
			Steps: []checker.Step{{Op: 1, At: s, Text: "T1 read x"}}, Cycle: []checker.Dependency{{Name: "T1"}},
		},
		{Label: "lost update", Text: "second", Ops: []int64{3}},
	}}
	for timed, step := range map[bool]string{true: "        1s  T1 read x (op 1)", false: "  T1 read x (op 1)"} {
		judgetest.AssertEqual(t, fmt.Sprint("timed: ", timed), convertFinding(found, timed), run.Check{
			Name: "serializable", Verdict: run.Violation, Reason: run.CheckFailed, Ops: []int64{1, 2},
			Output: []string{step, "lost update: second"},
			Violations: []run.Conflict{
				{
					Label: "write skew", Text: "first", Ops: []int64{1, 2}, At: 2 * s, Anomaly: "G2-item",
					Arrows: []string{"T1 read x (op 1)"}, Steps: []run.ConflictStep{{Op: 1, At: s, Text: "T1 read x"}},
					Cycle: []run.Dependency{{Name: "T1"}}, Untimed: !timed,
				},
				{Label: "lost update", Text: "second", Ops: []int64{3}, Untimed: !timed},
			},
		})
	}
}
