package scenarios

import (
	"slices"
	"testing"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/plan"
)

// TestValidationAndFaultInjectionRequireTheSameDiskType compares the kind of disk that validation assumes for each
// injection mechanism with the kind that package faults requests. Validation has its own lists because it must also
// work on systems other than Linux.
func TestValidationAndFaultInjectionRequireTheSameDiskType(t *testing.T) {
	for _, k := range plan.Kinds {
		for _, p := range k.Providers {
			d := faults.Needs([]plan.Fault{{Kind: k.Name, Provider: p, Params: plan.Params{"op": "fsync"}}})
			f := Fault{Kind: k.Name, Provider: p}
			if got := f.needsSlowFS(); got != (d.Disk == cluster.DiskSlowFS) {
				t.Errorf("%s by %s: needs our file system: %v, its disk is %q", k.Name, p, got, d.Disk)
			}
			if got := slices.Contains(loopDeviceProviders, p); got != d.Loop {
				t.Errorf("%s by %s: needs a file system of the node's own: %v, not %v", k.Name, p, got, d.Loop)
			}
			if got := p == seccompProvider; got != (d.Trap != nil) {
				t.Errorf("%s by %s: needs traps: %v, for %v", k.Name, p, got, d.Trap)
			}
		}
	}
}
