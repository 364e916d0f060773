package metric

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func newTestPlan() *plan.Plan {
	return &plan.Plan{
		Target: plan.Target{Kind: "kvserver", Nodes: 3},
		Load:   plan.Load{Mix: []plan.Share{{Kind: "put", P: 1}}, Entries: []plan.LoadEntry{{ID: "l1", Name: "burst"}}},
		Phases: []plan.Phase{{Name: "baseline"}, {Name: "fault"}, {Name: "recovery"}},
		Faults: []plan.Fault{{ID: "f1", Kind: "disk.delay"}},
	}
}

// Each example must parse on its own, and as part of a condition, a gate and a precision.
func TestExampleOfEveryStatisticParses(t *testing.T) {
	listed := map[string]bool{"response": true}
	for _, s := range Statistics {
		q, err := Parse(s.Example)
		c, err1 := ParseCondition(s.Example + " " + s.Limit)
		g, err2 := ParseGate(s.Example + " < +10%")
		p, err3 := ParsePrecision(s.Example + " ±5%")
		if err := errors.Join(err, err1, err2, err3); err != nil || c.Query != q || g.Query != q || p.Query != q {
			t.Errorf("%s: %v, %v, %v: %v", s.Example, c, g, p, err)
		}
		if problems := c.Check(ScopeOf(newTestPlan())); problems != nil {
			t.Errorf("%s: %v", c, problems)
		}
		listed[strings.FieldsFunc(s.Example, endsWord)[0]] = true
	}
	for _, word := range QueryStartWords() {
		if !listed[word] && canonicalName(word)[0] != 'p' {
			t.Errorf("Statistics has no row for %s", word)
		}
	}
}

func TestQueryIsRejectedIfScenarioOrSubcommandCannotProvideItsData(t *testing.T) {
	asIs := func(*plan.Plan) {}
	redis := func(p *plan.Plan) { p.Target.Kind = "redis" }
	exec := func(p *plan.Plan) { p.Target = plan.Target{Kind: plan.ExecKind, Nodes: 3, Program: &plan.Program{}} }
	http := func(p *plan.Plan) {
		p.Load = plan.Load{Kind: plan.HTTPKind, Mix: []plan.Share{{Kind: "add_to_cart"}, {Kind: "write"}}}
	}
	for _, tt := range []struct {
		text   string
		use    Purpose
		change func(*plan.Plan)
		want   string
	}{
		{"p99(put) during burst", ForGate, asIs, ""},
		{"p99(cas)", ForGate, asIs, "has no cas; name put"},
		{"p99(delivery)", ForGate, asIs, "has no delivery"},
		{"p99(delivery)", ForRanking, func(p *plan.Plan) { p.Load.Kind = "watch" }, ""},
		{"p99(put)", ForGate, func(p *plan.Plan) { p.Load = plan.Load{Tool: &plan.Tool{}} }, "write p99 alone"},
		{"p99(add_to_cart)", ForRanking, http, ""},
		{"p99(write)", ForRanking, http, ""},
		{"p99(add_to_crt)", ForGate, http, "did you mean p99(add_to_cart)?"},
		{"p99 of shard 0", ForGate, http, "no shards"},
		{"p99 of shard 1", ForGate, asIs, "no shard 1"},
		{"p99 during a1", ForGate, asIs, "no a1"},
		{"p99 in fixed", ForGate, asIs, "no fixes"},
		{"max(lag) of n4", ForGate, asIs, "no n4"},
		{"max(lag) of n3", ForGate, asIs, ""},
		{"time_to_recover(f1)", ForGate, func(p *plan.Plan) { p.Phases = p.Phases[:2] }, "timeline.recovery is 0s"},
		{"max(lag)", ForGate, exec, "replication positions"},
		{"leader_changes", ForGate, exec, "set target.leader"},
		{"max(memory)", ForGate, exec, ""},
		{"max(goroutines)", ForGate, asIs, ""},
		{"max(goroutines)", ForGate, redis, "does not report"},
		{"max(used_memory)", ForGate, redis, ""},
		{"max(used_memory)", ForGate, asIs, "does not report"},
		{"max(runtime." + run.KVClients + ")", ForGate, redis, ""},
		{"max", ForGate, asIs, "a single operation"},
		{"max", ForSharedCluster, asIs, ""},
		{"p50 in recovery", ForSharedCluster, asIs, "remove standing"},
		{"time_to_recover(f1)", ForRanking, asIs, "no heal"},
	} {
		p := newTestPlan()
		tt.change(p)
		q, err := Parse(tt.text, OpNames(p.Load)...)
		if err != nil {
			t.Fatal(err)
		}
		if err := q.CheckUsable(tt.use, p); (err == nil) != (tt.want == "") ||
			!strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: %v, want %q", tt.text, err, tt.want)
		}
	}
}

func TestEveryRuntimeMetricIsExportedByAtLeastOneSupportedStore(t *testing.T) {
	stores := slices.Collect(maps.Keys(reportedMetricsByStore))
	for _, m := range run.AllMetrics() {
		has := func(store string) bool { return mayReportSeries(store, strings.ReplaceAll(m.Names()[0], "#", "1")) }
		if m.Source == run.RuntimeSource && !slices.ContainsFunc(stores, has) {
			t.Errorf("no row of reporters has %s (%s)", m.Name, m.Doc)
		}
	}
}

func TestTimeToRecoverIsLowerBoundOrMissingIfRunEndsFirst(t *testing.T) {
	fault := run.Fault{ID: "f1", Bit: run.EffectVerified, Healed: run.HealedYes, Start: 1e9, End: 2e9, Recovery: -1}
	src := Source{
		Phases:              []run.Phase{{Name: "baseline", End: 1e9}, {Name: "recovery", Start: 2e9, End: 5e9}},
		Faults:              []Fault{{Fault: fault, Fired: true}},
		RecoveryConfirmTime: 2e9,
	}
	q := Query{Metric: Metric{Name: TimeToRecover, Fault: "f1"}}
	if got := q.Measure(src, SamplePolicy{}); !got.IsLowerBound || got.Low != 1e9 {
		t.Errorf("%+v, want at least 1s", got)
	}
	src.RecoveryConfirmTime = 4e9
	if got := q.Measure(src, SamplePolicy{}); !strings.Contains(got.Problem, "lengthen timeline.recovery") {
		t.Errorf("%+v, want no value", got)
	}
}

func TestLatencyStatisticsAreComputedOnlyWithEnoughOperations(t *testing.T) {
	var latencies []int64
	for i := range int64(100) {
		latencies = append(latencies, 2*(i+1))
	}
	src := Source{
		Load:      plan.Load{}.Source(),
		Phases:    []run.Phase{{Name: "baseline", End: 1e9}},
		Latencies: latenciesOf(latencies...),
	}
	for _, tt := range []struct {
		name   string
		policy SamplePolicy
		want   float64 // 0 if the policy requires more operations
	}{
		{"p95", SamplePolicy{MinTailOps: 1}, 190},
		{"p95", SamplePolicy{MinTailOps: 10}, 0},
		{"p0.1", SamplePolicy{MinTailOps: 1}, 0},
		{Max, SamplePolicy{MinTailOps: 10}, 200},
		{Mean, SamplePolicy{}, 101},
		{Mean, SamplePolicy{MinLatencies: 101}, 0},
		{TrimmedMean, SamplePolicy{}, 96},
	} {
		if got := NewQuery(tt.name, AllOps, Period{}).Measure(src, tt.policy); got.Value != tt.want ||
			got.TooFew != (tt.want == 0) {
			t.Errorf("%s with %+v: %+v, want %v", tt.name, tt.policy, got, tt.want)
		}
	}
}

// FuzzSuffixes checks that a gate, and the query of a precision, are unchanged after being formatted and parsed again.
func FuzzSuffixes(f *testing.F) {
	for _, s := range Statistics {
		f.Add(s.Example + " < +5ms")
		f.Add(s.Example + " > - 10 %")
		f.Add(s.Example + " / baseline ±5%")
	}
	f.Fuzz(func(t *testing.T, text string) {
		if g, err := ParseGate(text); err == nil {
			if again, err := ParseGate(g.String()); err != nil || again != g {
				t.Errorf("%q prints as %q, which is %+v, %v", text, g, again, err)
			}
		}
		if p, err := ParsePrecision(text); err == nil {
			if again, err := Parse(p.String()); err != nil || again != p.Query {
				t.Errorf("%q prints as %q, which is %+v, %v", text, p, again, err)
			}
		}
	})
}
