package hunt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
	"brownout/scenarios"
)

func supportsAll(search.Fault) bool { return true }

// This test also checks that a different seed, run number or coverage gives different plans.
func TestPlanGenerationIsDeterministic(t *testing.T) {
	d := NewGenerator(7, threeNodes, supportsAll)
	first := d.Draw(2, 10, Coverage{})
	if diff := cmp.Diff(first, NewGenerator(7, threeNodes, supportsAll).Draw(2, 10, Coverage{})); diff != "" {
		t.Errorf("the same seed gave other plans:\n%s", diff)
	}
	played := Coverage{}
	for _, c := range d.Cells()[1:] {
		played[c] = 9
	}
	for name, other := range map[string][]Plan{
		"seed": NewGenerator(8, threeNodes, supportsAll).Draw(2, 10, Coverage{}), "run": d.Draw(3, 10,
			Coverage{}),
		"coverage": d.Draw(2, 10, played),
	} {
		if cmp.Equal(first, other) {
			t.Errorf("another %s gave the same plans", name)
		}
	}
	if got := d.Draw(2, 10, played)[0].Cell; got != d.Cells()[0] {
		t.Errorf("drew %v, want %v, which alone was never played", got, d.Cells()[0])
	}
}

// This test generates plans until nearly all coverage cells are covered, and loads every fifth run as a scenario.
func TestRandomPlansAreValidScenarios(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		// A hunt asks the scenario about every fault. That is slow, and only a delay can be too long for its fault.
		isValid := func(f search.Fault) bool {
			if f.Kind != "net.delay" {
				return true
			}
			alone := search.Case{Nodes: search.NumberedLayout(nodes), Before: time.Second, Faults: []search.Fault{f}}
			_, _, err := scenarios.Load(scenarios.Hunted, alone.Set([]string{fmt.Sprint("target.nodes=", nodes)}))
			return err == nil
		}
		d := NewGenerator(uint64(nodes), search.NumberedLayout(nodes), isValid)
		played, survivable := Coverage{}, 0
		for n := range 30 {
			settings, outOfReach := SettingsForRun("kvserver", n)
			plans := d.Draw(n, plansPerRun, played, outOfReach...)
			for _, p := range plans {
				played[p.Cell]++
				if slices.Contains(outOfReach, p.Cell.ClusterState) {
					t.Errorf("run %d: drew %v, which %v rule out", n, p.Cell, settings)
				}
				if p.Survivable {
					survivable++
					if affected := maxAffectedNodes(p, nodes); affected > (nodes-1)/2 {
						t.Errorf("%d of %d nodes are hurt at once by %v", affected, nodes, p.Faults)
					}
				}
			}
			if n%5 > 0 { // Loading a scenario is slower than generating its plans.
				continue
			}
			s := NewSession(search.Case{Settings: settings, Nodes: search.NumberedLayout(nodes), Rate: 300}, plans)
			sc, _, err := scenarios.Load(scenarios.Hunted, s.Set(nil))
			if err != nil {
				t.Fatalf("run %d: %v", n, err)
			}
			if got, want := sc.Timeline.Length(), s.Length(); got != want {
				t.Errorf("the scenario lasts %v, the case %v", got, want)
			}
		}
		never := (&CoverageTally{PlansReachingState: played}).UncoveredCells(d.Cells())
		if len(never) > len(d.Cells())/20 {
			t.Errorf("%d of %d combinations were never drawn in 30 runs", len(never), len(d.Cells()))
		}
		if survivable < 90 {
			t.Errorf("only %d plans of 30 runs hurt no more than a minority", survivable)
		}
	}
}

// An invalid fault must be generated again, because a scenario that rejects it would end the hunt.
func TestInvalidRandomFaultIsGeneratedAgain(t *testing.T) {
	long := func(f search.Fault) bool { return f.For >= time.Second }
	for _, p := range NewGenerator(1, threeNodes, long).Draw(0, 200, Coverage{})[:198] {
		if f := p.Faults[p.Main]; !long(f) {
			t.Errorf("drew %v", f)
		}
	}
}

func TestRunEndsWithTwoClusterWidePowerLosses(t *testing.T) {
	for _, p := range NewGenerator(1, threeNodes, supportsAll).Draw(0, plansPerRun, Coverage{})[plansPerRun-2:] {
		if len(p.Faults) != 1 || !strings.Contains(p.Faults[0].String(), "power.loss: {on: all,") {
			t.Errorf("one of the last two plans is %v", p.Faults)
		}
	}
}

func TestRandomPlansAreValidForSingleNodeAndLeaderlessTargets(t *testing.T) {
	for name, tt := range map[string]struct {
		nodes int
		set   []string
	}{
		"one node":  {1, nil},
		"no leader": {3, []string{"target={kind: exec, command: ./store, port: 7000, client: ./client}"}},
	} {
		load := func(c search.Case) error { _, _, err := scenarios.Load(scenarios.Hunted, c.Set(tt.set)); return err }
		d := NewGenerator(1, search.NumberedLayout(tt.nodes),
			func(f search.Fault) bool {
				return load(search.Case{Nodes: search.NumberedLayout(tt.nodes), Before: warmupTime, Faults: []search.Fault{f}}) == nil
			})
		if len(d.Cells()) < 30 {
			t.Fatalf("%s: only %d combinations", name, len(d.Cells()))
		}
		if err := load(NewSession(search.Case{Nodes: search.NumberedLayout(tt.nodes)}, d.Draw(0, 30, Coverage{})).Case); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// maxAffectedNodes returns the largest number of nodes that a plan affects at the same time. Different roles count as
// different nodes.
func maxAffectedNodes(p Plan, nodes int) (peak int) {
	for _, at := range p.Faults {
		var targets []string
		for _, f := range p.Faults {
			_, on, _ := strings.Cut(string(f.Params), ": ")
			if on, _, _ = strings.Cut(on, ","); f.At <= at.At && at.At < f.End() && !slices.Contains(targets, on) {
				targets = append(targets, on)
			}
		}
		n := len(targets)
		if slices.Contains(targets, "all") || slices.Contains(targets, "every pair") {
			n = nodes
		}
		peak = max(peak, n)
	}
	return peak
}

func TestGeneratorOmitsUnsupportedFaults(t *testing.T) {
	d := NewGenerator(1, threeNodes, func(f search.Fault) bool { return strings.HasPrefix(f.Kind, "net.") })
	for _, p := range d.Draw(0, 50, Coverage{}) {
		if p.Cell.Family != "net" {
			t.Fatalf("drew %v", p)
		}
	}
}

// The candidates for reproducing a failure range from the load alone to all fault plans.
func TestFaultSequencesForReproducingAFailureRangeFromNoFaultsToAll(t *testing.T) {
	plans := NewGenerator(1, threeNodes, supportsAll).Draw(0, 4, Coverage{})
	s := NewSession(search.Case{Nodes: threeNodes}, plans)
	// Count the faults that restart a node. The power loss of the last plan is one of them.
	restarts := len(slices.DeleteFunc(slices.Clone(s.Faults), func(f search.Fault) bool { return !f.RestartsNode() }))
	count := func(plans []Plan) (n int) {
		for _, p := range plans {
			n += len(p.Faults)
		}
		return n
	}
	for _, tt := range []struct {
		name string
		at   int64
		want []int // number of faults in each candidate
	}{
		{"failure before any plan", 0, []int{0}},
		{"failure during the first plan", int64(warmupTime), []int{0, count(plans[:1])}},
		{"failure after the last plan", 1 << 62, []int{0, count(plans[3:]), count(plans[2:]), 2 * count(plans[3:]), restarts, count(plans), count(plans)}},
	} {
		var got []int
		for _, c := range NewSession(s.Case, s.PlansStartedBy(tt.at)).Suspects() {
			got = append(got, len(c.Faults))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v faults, want %v", tt.name, got, tt.want)
		}
	}
}
