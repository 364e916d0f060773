package scenarios

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
	"brownout/internal/workload"
)

// describeNoOps returns an empty list of operations. It replaces the slow workload.Describe where the operations of a
// plan are not needed.
func describeNoOps(plan.Load, uint64) plan.Ops { return plan.Ops{} }

var updateGolden = flag.Bool("update", false, "write the golden files")

func mustParse(t testing.TB, src string) *Scenario {
	t.Helper()
	s, err := Parse([]byte(src), "small.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestEncodedPlanMatchesGoldenFile checks the exact bytes of plan.json. A change to these bytes changes the meaning of
// every recorded run, so it needs a reason. The golden file lists only the first operations, and its hash covers the
// other operations.
func TestEncodedPlanMatchesGoldenFile(t *testing.T) {
	p, err := Resolve(mustParse(t, smallScenario), 7, "v0")
	if err != nil {
		t.Fatal(err)
	}
	p.Ops.Rows = p.Ops.Rows[:12]
	got := plan.Encode(p)
	const golden = "testdata/small.plan.json"
	if *updateGolden {
		if err := os.WriteFile(golden, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Error(diff)
	}
}

func TestPlanDependsOnlyOnScenarioAndSeed(t *testing.T) {
	s := mustParse(t, smallScenario)
	var plans []*plan.Plan
	for _, seed := range []uint64{7, 7, 8} {
		p, err := Resolve(s, seed, "v0")
		if err != nil {
			t.Fatal(err)
		}
		plans = append(plans, p)
	}
	a, b, c := plans[0], plans[1], plans[2]
	if !bytes.Equal(plan.Encode(a), plan.Encode(b)) {
		t.Error("the same seed gave different bytes")
	}
	if a.Ops.SHA256 == c.Ops.SHA256 {
		t.Error("another seed gave the same operations")
	}
	if diff := cmp.Diff(a.Faults, c.Faults); diff != "" {
		t.Errorf("another seed moved the faults:\n%s", diff)
	}
	// Field order, comments and spaces must not change the operations.
	other := mustParse(t, strings.Replace(smallScenario, "load: {rate: 100/s}",
		"mix: {put: 50%, get: 50%}   # swapped\n  load: {rate: 0.1k/s}", 1))
	d, err := Resolve(other, 7, "v0")
	if err != nil {
		t.Fatal(err)
	}
	if d.Ops.SHA256 != a.Ops.SHA256 || d.SHA256 == a.SHA256 {
		t.Errorf("operations %s and %s, scenarios %s and %s", a.Ops.SHA256, d.Ops.SHA256, a.SHA256, d.SHA256)
	}
}

func TestPlanEncodingRoundTrips(t *testing.T) {
	p, err := Resolve(mustParse(t, smallScenario), 7, "v0")
	if err != nil {
		t.Fatal(err)
	}
	b := plan.Encode(p)
	var back plan.Plan
	if err := json.Unmarshal(b, &back); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(plan.Encode(&back), b) {
		t.Error("encoding what was decoded gives other bytes")
	}
	if n := bytes.Count(b, []byte("\n      {\"op\":")); n != len(p.Ops.Rows) {
		t.Errorf("%d lines of operations, want %d", n, len(p.Ops.Rows))
	}
	p.Ops.Rows = nil
	if err := json.Unmarshal(plan.Encode(p), &back); err != nil {
		t.Errorf("without operations: %v", err)
	}
}

func TestResolveComputesPhaseBoundaries(t *testing.T) {
	const s = time.Second
	fault := func(at, length time.Duration) Fault {
		return Fault{At: at, For: length, Kind: "disk.delay", On: "leader", Params: plan.Params{"add_ns": int64(1e6)}}
	}
	fix := func(at time.Duration) Fix { return Fix{At: at, Kind: "leader.move"} }
	kill := Fault{At: 2 * s, Kind: "process.kill", On: "leader", Params: plan.Params{"restart_ns": int64(3e9)}}
	pause := Fault{At: s, Kind: "process.pause", On: "leader", Params: plan.Params{"length_ns": int64(5e8)}}
	for _, tt := range []struct {
		name string
		in   Timeline
		want []plan.Phase
	}{
		{"warm-up, baseline, fault and recovery phases", Timeline{Warmup: s, Baseline: 2 * s, Faults: []Fault{fault(0, s), fault(3*s, 2*s)}, Recovery: 4 * s}, []plan.Phase{{Name: "warmup", End: s}, {Name: "baseline", Start: s, End: 3 * s}, {Name: "fault", Start: 3 * s, End: 8 * s}, {Name: "recovery", Start: 8 * s, End: 12 * s}}},
		{"fault phase ends with the longest fault", Timeline{Warmup: 0, Baseline: s, Faults: []Fault{fault(0, 9*s), fault(s, s)}, Recovery: 0}, []plan.Phase{{Name: "baseline", End: s}, {Name: "fault", Start: s, End: 10 * s}}},
		{"no fault", Timeline{Warmup: 0, Baseline: s, Faults: nil, Recovery: s}, []plan.Phase{{Name: "baseline", End: s}, {Name: "recovery", Start: s, End: 2 * s}}},
		{
			"fixed phase starts at the earliest fix",
			Timeline{Baseline: s, Faults: []Fault{fault(0, 9*s)}, Fixes: []Fix{fix(5 * s), fix(4 * s)}, Recovery: s},
			[]plan.Phase{
				{Name: "baseline", End: s},
				{Name: "fault", Start: s, End: 5 * s},
				{Name: "fixed", Start: 5 * s, End: 10 * s},
				{Name: "recovery", Start: 10 * s, End: 11 * s},
			},
		},
		{"a kill lasts until the restart", Timeline{Warmup: 0, Baseline: s, Faults: []Fault{kill}, Recovery: s}, []plan.Phase{{Name: "baseline", End: s}, {Name: "fault", Start: s, End: 6 * s}, {Name: "recovery", Start: 6 * s, End: 7 * s}}},
		{"a single pause lasts for its length parameter", Timeline{Warmup: 0, Baseline: s, Faults: []Fault{pause}, Recovery: s}, []plan.Phase{{Name: "baseline", End: s}, {Name: "fault", Start: s, End: 2500 * time.Millisecond}, {Name: "recovery", Start: 2500 * time.Millisecond, End: 3500 * time.Millisecond}}},
	} {
		p, err := Resolve(&Scenario{Name: "x", Timeline: tt.in}, 1, "v0")
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
			continue
		}
		if diff := cmp.Diff(tt.want, p.Phases); diff != "" {
			t.Errorf("%s:\n%s", tt.name, diff)
		}
	}
}

func TestPlanIncludesDefaultValuesOfFaultParameters(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for _, k := range plan.Kinds {
		f := Fault{At: 0, For: time.Second, Kind: k.Name, Params: plan.Params{}}
		switch k.SelectorForm {
		case plan.OnNodes:
			f.On = "leader"
		case plan.OnCalls:
			f.To = "leader"
		default:
			f.From = "leader"
		}
		for _, p := range k.Params {
			for _, text := range []string{p.Min, p.Max, p.Default} {
				if text == "" {
					continue
				}
				if _, err := parseParam(p, text); err != nil {
					t.Errorf("%s %s: %v", k.Name, p.Name, err)
				}
			}
			if p.Required || (len(k.OneOf) > 0 && k.OneOf[0] == p.Name) || (len(k.AnyOf) > 0 && k.AnyOf[0] == p.Name) {
				v, err := parseParam(p, paramExample(p))
				if err != nil {
					t.Fatal(err)
				}
				f.Params[p.Key()] = v
			}
		}
		if k.Name == "codec.switch" {
			f.Params["codec"] = "json" // the default codec would change nothing, which validation rejects
		}
		p, err := resolve(&Scenario{Name: "x", Timeline: Timeline{Faults: []Fault{f}}}, 1, "v0", describeNoOps)
		if err != nil {
			t.Errorf("%s: %v", k.Name, err)
			continue
		}
		for _, param := range k.Params {
			if ((param.Default != "" && param.OnlyWith == nil) || param.Required) &&
				!p.Faults[0].Params.Has(param.Key()) {
				t.Errorf("%s: no %s in the plan", k.Name, param.Key())
			}
		}
	}
}

// TestPlanOmitsDefaultsOfFaultParametersThatWouldHaveNoEffect checks that a plan omits the default value of a fault
// parameter that has no effect in combination with the given parameters.
func TestPlanOmitsDefaultsOfFaultParametersThatWouldHaveNoEffect(t *testing.T) {
	for _, tt := range []struct {
		kind  string
		given plan.Params
		name  string
		want  any
	}{
		{"net.delay", plan.Params{"add_ns": int64(5e6)}, "dist", nil},
		{"net.delay", plan.Params{"add_ns": int64(5e6), "jitter_ns": int64(1e6)}, "dist", "uniform"},
		{"net.rate", plan.Params{"limit_bits_per_s": int64(1e7)}, "queue_bytes", int64(256 << 10)},
		{"net.rate", plan.Params{"limit_bits_per_s": int64(1e7), "queue_time_ns": int64(3e8)}, "queue_bytes", nil},
	} {
		f := Fault{Kind: tt.kind, For: time.Second, From: "leader", Params: tt.given}
		if got := f.resolve(0, nil).Params[tt.name]; got != tt.want {
			t.Errorf("%s %v: %s = %v, want %v", tt.kind, tt.given, tt.name, got, tt.want)
		}
	}
}

func TestResolveValidatesScenariosBuiltInGoCode(t *testing.T) {
	ok := Scenario{Name: "x", Timeline: Timeline{Baseline: time.Second}}
	if _, err := Resolve(&ok, 1, "v0"); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name   string
		change func(*Scenario)
		want   string
	}{
		{"name", func(s *Scenario) { s.Name = "" }, "name: invalid name"},
		{"target", func(s *Scenario) { s.Target.Kind = "raftd" }, `target.kind: unknown target "raftd"`},
		{"nodes", func(s *Scenario) { s.Target.Nodes = 99 }, "target.nodes: 99 nodes"},
		{"config", func(s *Scenario) { s.Target.Config = map[string]string{"x": "y"} }, "target.config.x: unknown setting"},
		{"config value", func(s *Scenario) { s.Target.Config = map[string]string{"log": "y"} }, "target.config.log:"},
		{
			"lock_shards without a sharded lock",
			func(s *Scenario) { s.Target.Config = map[string]string{"lock_shards": "4"} },
			"target.config.lock_shards: lock_shards requires lock: sharded",
		},
		{"downstream", func(s *Scenario) { s.Target.Downstream = map[string]string{"x": "y"} }, "target.downstream.x: unknown setting"},
		{"downstream value", func(s *Scenario) { s.Target.Downstream = map[string]string{"mode": "later"} }, "target.downstream.mode:"},
		{"fault on a cache that does not exist", func(s *Scenario) {
			s.Timeline.Faults = []Fault{{Kind: "process.pause", On: "cache", Params: plan.Params{"length_ns": 1e6}}}
		}, "there is no cache"},
		{"keys", func(s *Scenario) { s.Workload.Keys.Count = -1 }, "workload.keys.count: -1 keys"},
		{
			"mix", func(s *Scenario) { s.Workload.Mix = []plan.Share{{Kind: "scan", P: 1}} },
			`workload.mix: invalid share 1 of "scan"`,
		},
		{
			"operation listed twice in the mix",
			func(s *Scenario) { s.Workload.Mix = []plan.Share{{Kind: "get", P: .5}, {Kind: "get", P: .5}} },
			"get is listed twice",
		},
		{"rate", func(s *Scenario) { s.Workload.Load.Rate = -1 }, "workload.load.rate: -1/s"},
		{"both an absolute and a relative rate", func(s *Scenario) { s.Workload.Load = Offer{Rate: 5, OfMax: 5} }, "workload.load:"},
		{"timeout", func(s *Scenario) { s.Workload.Timeout = time.Hour }, "workload.timeout:"},
		{"warmup", func(s *Scenario) { s.Timeline.Warmup = -1 }, "timeline.warmup: -1ns is negative"},
		{"empty timeline", func(s *Scenario) { s.Timeline = Timeline{} }, "timeline: the timeline is empty"},
		{"unknown fault", func(s *Scenario) { s.Timeline.Faults = []Fault{{Kind: "disk.dely"}} }, "timeline.faults[0]: unknown fault"},
		{"parameter", func(s *Scenario) {
			s.Timeline.Faults = []Fault{{Kind: "disk.delay", On: "n1", For: 1e9, Params: plan.Params{"add_ms": 5}}}
		}, `has no parameter "add_ms"`},
		{"network fault with an on selector", func(s *Scenario) {
			s.Timeline.Faults = []Fault{{Kind: "net.delay", On: "n1", From: "n1", For: 1e9, Params: plan.Params{"add_ns": 1e6}}}
		}, "net.delay does not take on"},
		{"disk fault with a from selector", func(s *Scenario) {
			s.Timeline.Faults = []Fault{{Kind: "disk.delay", On: "n1", From: "n1", For: 1e9, Params: plan.Params{"add_ns": 1e6}}}
		}, "disk.delay does not take from"},
		{"invalid expectation", func(s *Scenario) { s.Expect = []Expectation{{Text: "p99 < 5"}} }, "expect[0]: 5 has no unit"},
	} {
		s := ok
		tt.change(&s)
		_, err := Resolve(&s, 1, "v0")
		var errs Errors
		if !errors.As(err, &errs) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %s", tt.name, err, tt.want)
		}
	}
}

// FuzzParse checks that no input panics or takes long, that every error has a position, and that a valid scenario
// resolves to the same bytes twice.
func FuzzParse(f *testing.F) {
	f.Add(smallScenario)
	f.Add(mixedStyleScenario)
	for _, name := range builtinNames() {
		src, _ := Get(name)
		f.Add(string(src))
	}
	for _, m := range invalidEdits {
		f.Add(strings.Replace(smallScenario, m.old, m.new, 1))
	}
	f.Fuzz(func(t *testing.T, src string) {
		began := time.Now()
		s, err := Parse([]byte(src), "x.yaml")
		if d := time.Since(began); d > 10*time.Second {
			t.Fatalf("took %v", d)
		}
		if err != nil {
			var errs Errors
			if !errors.As(err, &errs) {
				t.Fatalf("%T %v", err, err)
			}
			for _, e := range errs {
				if e.Line < 1 || e.Col < 1 || e.Msg == "" || strings.Contains(e.Excerpt, "\x1b") {
					t.Fatalf("%#v", e)
				}
			}
			return
		}
		if s.Workload.Keys.Count > 10_000 { // building the zipf table for many keys is slow
			return
		}
		describeFirstOps := func(l plan.Load, seed uint64) plan.Ops { // hashing all operations would take most of the time
			ops, stream := plan.Ops{}, workload.NewStream(l, seed)
			for range 20 {
				ops.Rows = append(ops.Rows, stream.Next())
			}
			return ops
		}
		a, err := resolve(s, s.Seed, "v0", describeFirstOps)
		if err != nil {
			t.Fatalf("parsed, but: %v\n%s", err, src)
		}
		b, err := resolve(s, s.Seed, "v0", describeFirstOps)
		if err != nil || !bytes.Equal(plan.Encode(a), plan.Encode(b)) {
			t.Fatalf("resolved twice to different bytes: %v", err)
		}
	})
}
