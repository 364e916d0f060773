package sweep

import (
	"cmp"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/scenarios"
)

// diskNeeds is what the settings of a sweep need of the nodes' disks. Each run would otherwise choose a disk for its
// own faults, and the kinds of disk differ in speed.
type diskNeeds struct {
	faults      []plan.Fault // one of each sort, without those that name a provider
	needsSlowFS bool
}

func (n *diskNeeds) add(sc *scenarios.Scenario) {
	n.needsSlowFS = n.needsSlowFS || sc.Target.Resources.LimitsDisk()
	for _, e := range sc.Expect {
		parsed, _ := expect.Parse(e.Text) // the scenario is valid
		n.needsSlowFS = n.needsSlowFS || parsed.Series.IsOfDisk()
	}

	sortOf := func(f plan.Fault) [3]string {
		return [...]string{f.Kind, f.Params.String("op"), plan.FineSelectorParam(f.Kind, f.Params)}
	}
	for _, written := range sc.Timeline.Faults {
		f := plan.Fault{Kind: written.Kind, Params: written.Params}
		isListed := slices.ContainsFunc(n.faults, func(listed plan.Fault) bool { return sortOf(listed) == sortOf(f) })
		if plan.SubsystemOf(f.Kind) == plan.SubsystemDisk && written.Provider == "" && !isListed {
			n.faults = append(n.faults, f)
		}
	}
}

// shareDisk gives a run the disk that all runs of the sweep get, unless the scenario chooses one.
func (d *Design) shareDisk(p *plan.Plan) {
	namesProvider := func(f plan.Fault) bool { return plan.SubsystemOf(f.Kind) == plan.SubsystemDisk && f.Provider != "" }
	if p.Target.Disk == plan.DiskPlain || slices.ContainsFunc(p.WithComparedFaults().Faults, namesProvider) {
		return
	}
	p.ComparedFaults = slices.Concat(p.ComparedFaults, d.diskNeeds.faults)

	// Some stores need slowfs for a fault that others get without it.
	variesStore := slices.ContainsFunc(d.Sweep.Factors, func(f scenarios.Factor) bool {
		return strings.HasPrefix(f.Path, "target")
	})
	measuresDisk := slices.ContainsFunc(d.queries(), func(q metric.Query) bool { return q.Series.IsOfDisk() })
	if d.diskNeeds.needsSlowFS || measuresDisk || (variesStore && d.diskNeeds.faults != nil) {
		p.Target.Disk = cmp.Or(p.Target.Disk, plan.DiskSlowFS)
	}
}
