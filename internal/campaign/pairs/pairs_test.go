package pairs

import (
	"testing"

	"brownout/internal/plan"
)

func TestBothRunsAreSetUpForTheFaultsOfEither(t *testing.T) {
	for kind, wantDisk := range map[string]string{"power.loss": plan.DiskSlowFS, "cpu.contend": ""} {
		faulty, control := plan.Plan{Faults: []plan.Fault{{Kind: kind}}}, plan.Plan{}
		Options{}.shareSetup(&faulty, &control)

		if faulty.Target.Disk != wantDisk || control.Target.Disk != wantDisk || len(control.ComparedFaults) != 1 {
			t.Errorf("%s: disks %q and %q, for %v", kind, faulty.Target.Disk, control.Target.Disk, control.ComparedFaults)
		}
	}
}
