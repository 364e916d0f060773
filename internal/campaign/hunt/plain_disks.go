package hunt

import (
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
)

// Power losses, most disk faults and all triggers need slowfs, which takes almost half as much CPU time as the nodes
// that it serves. So a hunt gathers them in some clusters, and the others run on plain disks.

// hasDiskFaults reports whether the run with the given number may have faults that need slowfs. The cycle has no
// divisor in common with those of the workloads and of most settings.
func hasDiskFaults(number int) bool { return number%5 == 0 || number%5 == 2 }

func isDiskFault(kind string) bool { return plan.SubsystemOf(kind) == plan.SubsystemDisk }

// needsSlowFS reports whether a fault needs slowfs.
func needsSlowFS(f search.Fault) bool { return isDiskFault(f.Kind) || f.When != "" }

// diskFaultWeight is how much likelier a disk fault is than another one, to make up for the runs on plain disks.
const diskFaultWeight = 3

// withMoreDiskFaults returns the templates with each disk fault repeated by its weight.
func withMoreDiskFaults(templates []faultTemplate) []faultTemplate {
	onDisk := slices.DeleteFunc(slices.Clone(templates), func(t faultTemplate) bool { return !isDiskFault(t.kind) })
	return slices.Concat(templates, slices.Repeat(onDisk, diskFaultWeight-1))
}

// familyWeight returns the weight of a fault family in the random plans. A single node never runs on a plain disk.
func (d *Generator) familyWeight(family string) float64 {
	actsOnDisk := func(t faultTemplate) bool { return t.family == family && isDiskFault(t.kind) }
	if len(d.replicas) > 1 && slices.ContainsFunc(d.templates, actsOnDisk) {
		return diskFaultWeight
	}
	return 1
}

// withoutDiskFaults returns a generator for plain disks. It returns d if no fault would remain.
func (d *Generator) withoutDiskFaults() *Generator {
	actsOnDisk := func(t faultTemplate) bool { return isDiskFault(t.kind) }

	plain := *d
	plain.useTriggers = false
	plain.supports = func(f search.Fault) bool { return !needsSlowFS(f) && d.supports(f) }
	plain.templates = slices.DeleteFunc(slices.Clone(d.templates), actsOnDisk)
	plain.extraTemplates = slices.DeleteFunc(slices.Clone(d.extraTemplates), actsOnDisk)
	plain.clusterStates = slices.DeleteFunc(slices.Clone(d.clusterStates), func(s clusterState) bool {
		return isDiskFault(s.kind)
	})
	if len(plain.templates) == 0 {
		return d
	}
	return &plain
}
