package hunt

import (
	"slices"
	"testing"

	"brownout/internal/campaign/search"
)

func TestExtraFaultsGetPlansOfTheirOwn(t *testing.T) {
	d := NewGenerator(7, threeNodes, supportsAll)
	d.UseExtraFaults()
	plans := d.Draw(1, plansPerRun, Coverage{})
	extra := slices.DeleteFunc(plans, func(p Plan) bool { return !slices.Contains(d.extraCells(), p.Cell) })
	if len(extra) != extraPlansPerRun {
		t.Errorf("%d plans with extra faults, want %d", len(extra), extraPlansPerRun)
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
		d.UseExtraFaults()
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
	d.UseExtraFaults()
	d.UseProcessFaults("worker")

	if len(d.extraTemplates) != 1 || d.extraTemplates[0].kind != "process.pause" {
		t.Errorf("the templates are %v, want only process.pause", d.extraTemplates)
	}
}
