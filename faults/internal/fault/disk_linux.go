package fault

import (
	"slices"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

// A DiskNeed is the disk setup that a provider requires before the nodes start; see [cluster.Config].
type DiskNeed struct {
	Disk       string // [cluster.DiskSlowFS] or [cluster.DiskPlain]; "" if either works
	Block      string // file system to create on a dedicated block device for each node; "" for none
	LoopDevice bool   // whether each node needs a dedicated file system on a loop device
	Seccomp    bool   // whether the nodes need a seccomp filter that intercepts the fault's file operations
}

// DisksFor returns the disk setup that the nodes need for these faults. hasSlowFS is whether this host supports slowfs,
// brownout's FUSE file system. If it does not, or if the nodes need dedicated file systems, then faults that name no
// provider use seccomp where they can.
func DisksFor(mechanisms []Mechanism[Bench], fs []plan.Fault, hasSlowFS bool) cluster.Disk {
	preferSeccomp := !hasSlowFS ||
		slices.ContainsFunc(fs, func(f plan.Fault) bool { return diskNeedOf(mechanisms, f, false).LoopDevice })
	d := cluster.Disk{Disk: cluster.DiskAny, Passthrough: true}
	for _, f := range fs {
		need := diskNeedOf(mechanisms, f, preferSeccomp)
		op := faultfs.Op(f.Params.String("op"))
		if need.Disk == cluster.DiskSlowFS || (need.Disk == cluster.DiskPlain && d.Disk == cluster.DiskAny) {
			d.Disk = need.Disk
		}
		// the first fault that needs a block device chooses its file system; a later fault that needs another one
		// reports an error when it is probed
		if d.Block == "" {
			d.Block = need.Block
		}
		d.Loop = d.Loop || need.LoopDevice
		if need.Seccomp && op != "" && !slices.Contains(d.Trap, op) {
			d.Trap = append(d.Trap, op)
		}
		if need.Disk != "" && (op == faultfs.Read || op == faultfs.Write || op == faultfs.All ||
			interceptsData(mechanisms, f.Kind)) {
			d.Passthrough = false
		}
	}
	d.Loop = d.Loop && d.Disk == cluster.DiskPlain
	return d
}

// diskNeedOf returns the disk setup that a fault's provider requires. It uses the provider that the fault names, or
// else the preferred one. If preferSeccomp is set, a seccomp provider is preferred where it can inject the fault.
func diskNeedOf(mechanisms []Mechanism[Bench], f plan.Fault, preferSeccomp bool) DiskNeed {
	i := slices.IndexFunc(mechanisms, func(m Mechanism[Bench]) bool { return m.Kind == f.Kind })
	if i < 0 {
		return DiskNeed{}
	}
	sources := mechanisms[i].Providers
	sourceIndex := slices.IndexFunc(sources, func(s ProviderSpec[Bench]) bool {
		return s.Name == f.Provider ||
			(f.Provider == "" && preferSeccomp && s.Needs.Seccomp && plan.FineSelectorParam(f.Kind, f.Params) == "")
	})
	if sourceIndex < 0 && f.Provider != "" {
		return DiskNeed{}
	}
	return sources[max(sourceIndex, 0)].Needs
}

// interceptsData reports whether a kind of fault needs reads and writes to go through slowfs; see [Mechanism.Data].
func interceptsData(mechanisms []Mechanism[Bench], kind string) bool {
	return slices.ContainsFunc(mechanisms, func(m Mechanism[Bench]) bool { return m.Kind == kind && m.Data })
}
