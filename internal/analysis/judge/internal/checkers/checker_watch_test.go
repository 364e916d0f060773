package checkers

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"brownout/checker"
	"brownout/checker/watch"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestClientPartitionOrPowerLossDisconnectsClientsSilentlyButKillDoesNot(t *testing.T) {
	for _, tt := range []struct {
		kind, site string
		percent    float64
		cuts       bool
	}{
		{"net.partition", "n2>client", 0, true},
		{"net.partition", "n2>n1", 0, false},
		{"net.halfopen", "client>n2", 0, true},
		{"net.mtu", "n2>client", 0, true},
		{"net.delay", "client>n2", 0, false},
		{"net.loss", "client>n2", 1, false},
		{"net.loss", "client>n2", 90, true},
		{"power.loss", "n2", 0, true},
		{"process.kill", "n2", 0, false},
	} {
		fired := run.Event{T: 3, Type: run.FaultFired, Fault: "f1", Kind: tt.kind, Nodes: []string{tt.site}}
		fired.Requested = map[string]any{"percent": tt.percent}
		got := findSilentDisconnects(Input{
			Plan:   &plan.Plan{},
			Events: []run.Event{fired, {T: 5, Type: run.FaultHealed, Fault: "f1"}},
		})
		var want []watch.Cut
		if tt.cuts {
			want = []watch.Cut{{Span: checker.Span{Start: 3, End: 5}, Node: "n2", Fault: tt.kind}}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %+v", tt, got)
		}
	}
}

// The clients of both nodes count as disconnected until the fault's first heal event.
func TestFaultMovedToAnotherNodeDisconnectsClientsOfBothNodes(t *testing.T) {
	events := []run.Event{
		{T: 1, Type: run.FaultFired, Fault: "f1", Kind: "net.loss", Nodes: []string{"client>n1"}},
		{T: 2, Type: run.FaultChanged, Fault: "f1", Nodes: []string{"client>n2"}},
		{T: 3, Type: run.FaultHealed, Fault: "f1"},
		{T: 4, Type: run.FaultHealed, Fault: "f1"},
	}
	var got []string
	for _, cut := range findSilentDisconnects(Input{Plan: &plan.Plan{}, Events: events}) {
		got = append(got, fmt.Sprintf("%s from %d to %d", cut.Node, cut.Start, cut.End))
	}
	judgetest.AssertEqual(t, "cuts", got, []string{"n1 from 1 to 3", "n2 from 2 to 3"})
}

func TestWatchCheckerAssumptionsDependOnTheScenarioAndStoreGuarantees(t *testing.T) {
	type options = watch.Options
	for _, tt := range []struct {
		name     string
		edit     func(*Input)
		editWant func(*options)
	}{
		{"the base case", func(*Input) {}, func(*options) {}},
		{
			"revisions may have gaps",
			func(r *Input) { r.Manifest.Target.Guarantees.Consecutive = false },
			func(o *options) { *o = options{AllCuts: true, Unwatched: true} },
		},
		{
			"the calibration writes too",
			func(r *Input) { r.Plan.Load.OfMax = 0.5 },
			func(o *options) { *o = options{AllCuts: true, Unwatched: true} },
		},
		{
			"the user's program may compact",
			func(r *Input) { r.Plan.Target.Program = &plan.Program{} },
			func(o *options) { o.SoleCompactor = false },
		},
		{
			"the store compacts by itself",
			func(r *Input) {
				r.Plan.Target.Config = map[string]string{"flags": "--auto-compaction-retention=1"}
			},
			func(o *options) { o.SoleCompactor = false },
		},
		{
			"watchers",
			func(r *Input) { r.Plan.Load.Settings["slow_watchers"] = "2" },
			func(o *options) { o.Unwatched = false },
		},
		{
			"a power loss",
			func(r *Input) {
				r.Events = []run.Event{{Type: run.FaultFired, Kind: "power.loss", Nodes: []string{"n1"}}}
			},
			func(o *options) {
				o.Cuts = []watch.Cut{{Span: checker.Span{End: math.MaxInt64}, Node: "n1", Fault: "power.loss"}}
			},
		},
	} {
		r := Input{Plan: &plan.Plan{}, Manifest: &run.Manifest{}}
		r.Plan.Load.Settings = map[string]string{"watchers": "0", "keys": "5"}
		r.Manifest.Target.Guarantees = &run.Guarantees{Consecutive: true}
		tt.edit(&r)
		want := options{Consecutive: true, SoleCompactor: true, AllCuts: true, Unwatched: true}
		tt.editWant(&want)
		judgetest.AssertEqual(t, tt.name, watchOptions(r), want)
	}
}
