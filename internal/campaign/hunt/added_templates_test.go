package hunt

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
)

func TestEnablingExtraFaultKindsOnlyAddsToTheGeneratedPlans(t *testing.T) {
	want := NewGenerator(7, threeNodes, supportsAll).Draw(1, plansPerRun, Coverage{})
	for _, tt := range []struct {
		name   string
		report Report
		added  int
	}{
		{"new", Report{}, extraPlansPerRun},
		{"resumed", Report{Runs: 1, FaultSet: extraFaultSet}, extraPlansPerRun},
		{"resumed from a report without the added faults", Report{Runs: 1}, 0},
	} {
		d := NewGenerator(7, threeNodes, supportsAll)
		d.UseExtraFaults(&tt.report)
		got := d.Draw(1, plansPerRun, Coverage{})
		if len(got) != len(want)+tt.added || (tt.report.FaultSet > 0) != (tt.added > 0) {
			t.Errorf("%s: %d plans of fault set %d", tt.name, len(got), tt.report.FaultSet)
		}
		got = slices.DeleteFunc(got, func(p Plan) bool { return slices.Contains(d.extraCells(), p.Cell) })
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", tt.name, diff)
		}
	}
	for _, family := range familiesOf(extraTemplates) {
		if slices.Contains(familiesOf(baseTemplates), family) {
			t.Errorf("both tables have the family %q", family)
		}
	}
}

func TestAnExtraFaultAloneFillsARun(t *testing.T) {
	for _, kind := range []string{"net.mtu", "clock.skew"} {
		d := NewGenerator(7, threeNodes, func(f search.Fault) bool { return f.Kind == kind })
		d.UseExtraFaults(&Report{})
		d.UseProcessFaults("worker")

		plans := d.Draw(1, plansPerRun, Coverage{})
		hasOtherKind := slices.ContainsFunc(plans, func(p Plan) bool { return p.Faults[0].Kind != kind })
		if d.Empty() || len(plans) != plansPerRun || hasOtherKind {
			t.Errorf("%s: empty: %t, plans: %v", kind, d.Empty(), plans)
		}
	}
}

func TestFaultFilterAppliesToFaultsOnOneProcess(t *testing.T) {
	d := NewGenerator(7, threeNodes, func(f search.Fault) bool { return f.Kind == "process.pause" })
	d.UseExtraFaults(&Report{})
	d.UseProcessFaults("worker")

	if len(d.extraTemplates) != 1 || d.extraTemplates[0].kind != "process.pause" {
		t.Errorf("the templates are %v, want only process.pause", d.extraTemplates)
	}
}
