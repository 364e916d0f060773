package metric

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestRepeatedFaultAppearsOnceAmongTheFaultsAQueryCanName(t *testing.T) {
	p := newTestPlan()
	p.Faults = append(p.Faults, plan.Fault{ID: "f2.1", Kind: "net.loss"}, plan.Fault{ID: "f2.2", Kind: "net.loss"})
	p.Actions = []plan.Action{{ID: "a1", Kind: plan.LeaderMove}}
	want := []Entry{
		{"f1", "disk.delay", ""}, {"f2", "net.loss", ""}, {"l1", plan.LoadKind, "burst"}, {"a1", plan.LeaderMove, ""},
	}
	if got := ScopeOf(p).Entries; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// A checkCase is a condition in the plan of [newTestPlan], after a change to that plan.
type checkCase struct {
	text   string
	change func(*plan.Plan)
	want   []string // the problems, each as "word | message; hint | fields"
}

func checkProblems(t *testing.T, cases []checkCase) {
	t.Helper()
	for _, tt := range cases {
		p := newTestPlan()
		if tt.change != nil {
			tt.change(p)
		}
		var got []string
		for _, problem := range mustParseCondition(t, tt.text).Check(ScopeOf(p)) {
			got = append(got, problem.Word+" | "+problem.Error()+" | "+strings.Join(problem.Fields, " "))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s:\n got %q\nwant %q", tt.text, got, tt.want)
		}
	}
}

func withoutPhase(name string) func(*plan.Plan) {
	return func(p *plan.Plan) {
		p.Phases = slices.DeleteFunc(p.Phases, func(phase plan.Phase) bool { return phase.Name == name })
	}
}

// This also applies to the phase that a relative limit refers to.
func TestConditionOnAFaultOrPhaseNotInTheScenarioIsRejected(t *testing.T) {
	const (
		fields     = " | timeline.faults timeline.load timeline.actions"
		entries    = "; the timeline has f1 disk.delay, l1 burst" + fields
		noBaseline = " | timeline.baseline is 0s, but this compares with the baseline | timeline.baseline"
	)
	noEntries := func(p *plan.Plan) {
		p.Faults = nil
		p.Load.Entries = nil
	}
	repeats := func(p *plan.Plan) {
		withoutPhase("recovery")(p)
		p.Repeat = &plan.Repeat{}
	}
	checkProblems(t, []checkCase{
		{"p99 during disk.delay < 1s", nil, nil},
		{"p99 in run < 1s", nil, nil},
		{"p99 in recovery < 2x fault", nil, nil},
		{"p99 < 1s", noEntries, nil},
		{"p99 in recovery < 2x baseline", noEntries, nil},
		{"p99 during f2 < 1s", nil, []string{"f2 | there is no f2 in this timeline" + entries}},
		{"p99 during spike < 1s", nil, []string{"spike | there is no spike in this timeline" + entries}},
		{
			"p99 during brust < 1s", nil,
			[]string{`brust | there is no brust in this timeline; did you mean "burst"?` + fields},
		},
		{"p99 during rum < 1s", nil, []string{`rum | there is no rum in this timeline; did you mean "run"?` + fields}},
		{
			"p99 during f2 < 1s", func(p *plan.Plan) { p.Load.Entries[0].Name = "g2" },
			[]string{"f2 | there is no f2 in this timeline; the timeline has f1 disk.delay, l1 g2" + fields},
		},
		{
			"time_to_catch_up(f1) < 1s", noEntries,
			[]string{"f1 | there is no f1 in this timeline; the timeline has no faults" + fields},
		},
		{"time_to_catch_up(n3) < 1s", nil, nil},
		{"time_to_catch_up(n3) < 1s", repeats, nil},
		{
			"time_to_catch_up(n3) < 1s", noEntries,
			[]string{" | time_to_catch_up counts from a heal, but the timeline has no fault" + fields},
		},
		{
			"time_to_catch_up(n3) < 1s", withoutPhase("recovery"),
			[]string{" | timeline.recovery is 0s, so catching up cannot be measured | timeline.recovery"},
		},
		{"time_to_recover(f1) < 1s", withoutPhase("baseline"), []string{noBaseline}},
		{"p99 < 2x baseline", withoutPhase("baseline"), []string{noBaseline}},
		{"p99 in warmup < 1s", nil, []string{"warmup | timeline.warmup is 0s | timeline.warmup"}},
		{"p99 in fixed < 1s", nil, []string{"fixed | the timeline has no fixes | timeline.fixes"}},
		{"p99 in fixed < 1s", func(p *plan.Plan) { p.Phases[2].Name = "fixed" }, nil},
		{"p99 in baseline < 2x baseline", nil, []string{" | this compares the baseline with itself | "}},
		{"p99 < 2x fault", nil, []string{" | this compares the fault phase with itself | "}},
		{
			"p99 in run < 2x fault", noEntries,
			[]string{" | this compares with the fault phase, but the timeline has no fault" + fields},
		},
	})
}

func TestConditionWithAConstantOutcomeIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		"errors < 0":     "always false: no value is less than 0",
		"p99 >= 0s":      "always true: every value is 0s or more",
		"errors < 101%":  "a share cannot exceed 100%",
		"errors > 100%":  "a share cannot exceed 100%",
		"errors <= 100%": "always true: every share is 100% or less",
		"errors <= 0":    "",
		"errors >= 1":    "",
		"errors < 100%":  "",
		"errors > 99%":   "",
		"errors <= 99%":  "",
		"errors > 100":   "",
		"errors <= 100":  "",
		"max(lag) < 0":   "",
	} {
		var problems []Problem
		if want != "" {
			problems = []Problem{{Msg: want}}
		}
		if got := mustParseCondition(t, text).Check(ScopeOf(newTestPlan())); !reflect.DeepEqual(got, problems) {
			t.Errorf("%s: %v, want %v", text, got, problems)
		}
	}
}

func TestQueryOnAnOperationOrShardNotInTheWorkloadIsRejected(t *testing.T) {
	tool := func(p *plan.Plan) { p.Load = plan.Load{Tool: &plan.Tool{}} }
	http := func(p *plan.Plan) { p.Load.Kind = plan.HTTPKind }
	checkProblems(t, []checkCase{
		{"p99 of shard 0 < 1s", nil, nil},
		{"p99(get) < 1s", nil, []string{"(get | the workload has no get; name put | workload timeline.load"}},
		{"p99 < 1s", tool, nil},
		{"leader_changes of shard 0 = 0", tool, nil},
		{
			"p99 of shard 0 < 1s", tool,
			[]string{" | the requests of workload.command have no kinds or shards; write p99 alone | "},
		},
		{
			"p99 of shard 0 < 1s", http,
			[]string{"shard 0 | the workload's requests have no shards; remove of shard 0 | "},
		},
	})
}

func TestQueryOnAMetricThatTheNodesDoNotExportIsRejected(t *testing.T) {
	const cannotSelect = " cannot select telemetry; write nodes, a group, leader or followers | "
	scrapes := func(p *plan.Plan) { p.Target.Metrics = &plan.Scrape{} }
	program := func(nodes int, client string) func(*plan.Plan) {
		return func(p *plan.Plan) {
			p.Target = plan.Target{Kind: plan.ExecKind, Nodes: nodes, Program: &plan.Program{Client: []string{client}}}
		}
	}
	plainDisk := func(p *plan.Plan) { p.Target.Disk = plan.DiskPlain }
	redis := func(p *plan.Plan) { p.Target.Kind = "redis" }
	checkProblems(t, []checkCase{
		{"max(zz_zz) < 1", scrapes, nil},
		{
			`max(ZZ_zz{a="b"}) < 1`, redis,
			[]string{`zz_zz | unknown series "zz_zz"; for a Prometheus series, set target.metrics | target`},
		},
		{
			"max(memory_bytez) < 1", redis,
			[]string{`memory_bytez | unknown series "memory_bytez"; did you mean "memory_bytes"? | target`},
		},
		{"last(pu_t) < 1", redis, []string{`pu_t | unknown series "pu_t"; did you mean last(put)? | target`}},
		{"max(lag) of host < 1", nil, nil},
		{"max(lag) of client, leader < 1", nil, nil},
		{"max(lag) of n1, one follower < 1", nil, []string{"one follower | one follower" + cannotSelect}},
		{"max(lag) of minority < 1", nil, []string{"minority | minority" + cannotSelect}},
		{"max(lag) of leader of key k7 < 1", nil, []string{"leader of key k7 | leader of key k7" + cannotSelect}},
		{"max(lag) < 1", program(3, "redis"), nil},
		{"max(used_memory) < 1GiB", program(3, "redis"), nil},
		{"max(runtime.failed) < 1", redis, nil},
		{"max(goroutines) < 1", func(p *plan.Plan) { p.Target.Kind = "another" }, nil},
		{"leader_changes = 0", program(1, "./client"), nil},
		{
			"leader_changes = 0", program(2, "./client"),
			[]string{
				" | leader_changes needs a leader, and brownout cannot determine this program's; " +
					"set target.leader | target",
			},
		},
		{"max(disk.failed) < 1", nil, nil},
		{"max(memory) < 1GiB", plainDisk, nil},
		{
			"max(disk.failed) < 1", plainDisk,
			[]string{"disk.failed | only slowfs reports disk.failed; set target.disk: slowfs | "},
		},
	})
}

func TestQueryIsRejectedByASubcommandThatCannotMeasureIt(t *testing.T) {
	const (
		oneCluster  = "trials on one cluster have only a baseline and a fault phase"
		notARequest = "whatif divides the time of a request among resources, and "
	)
	for _, tt := range []struct {
		query  string
		use    Purpose
		closed bool
		want   string // the beginning of the reason
	}{
		{"p99 in baseline", ForSharedCluster, false, ""},
		{"p99 during f1", ForSharedCluster, false, ""},
		{"time_to_recover(f1)", ForSharedCluster, false, oneCluster},
		{"errors in recovery", ForGate, false, ""},
		{"errors", ForRanking, false, notARequest + "errors is not"},
		{"first_answer p99", ForRanking, false, notARequest + "first_answer p99 is not"},
		{"p99 in recovery", ForRanking, false, "whatif measures one steady state"},
		{"throughput", ForRanking, false, "an open loop sets its own throughput"},
		{"throughput", ForRanking, true, ""},
	} {
		got := mustParse(t, tt.query).UnsuitableReason(tt.use, plan.Load{Closed: tt.closed})
		if !strings.HasPrefix(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: %q, want %q", tt.query, got, tt.want)
		}
	}
}

func TestQueryMayNameAnyFaultOnlyInASteeredRun(t *testing.T) {
	for _, text := range []string{"p50 during slow < 1s", "p50 in recovery < 2x fault"} {
		condition, err := ParseCondition(text)
		if err != nil {
			t.Fatal(err)
		}
		for _, tool := range []*plan.Tool{{}, {TimeLimit: 1}} {
			p := &plan.Plan{Load: plan.Load{Tool: tool}}
			problems := condition.Check(ScopeOf(p))
			if (problems == nil) != p.Load.IsSteered() {
				t.Errorf("%s, steered %v: %v", text, p.Load.IsSteered(), problems)
			}
		}
	}
}
