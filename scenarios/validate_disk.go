package scenarios

import (
	"fmt"
	"slices"

	"brownout/internal/plan"
)

func (f *Fault) diskNeed() plan.DiskNeed { return plan.DiskNeedOf(f.Kind, f.Provider, f.Params) }

// validatePlainDisk rejects the faults that need the FUSE file system slowfs if the target has disk: plain, which
// selects the host's file system.
func (s *Scenario) validatePlainDisk() (out []problem) {
	if s.Target.Disk != diskPlain {
		return nil
	}
	for i, f := range s.Timeline.Faults {
		if f.diskNeed() == plan.OnSlowFS {
			out = append(out, problem{
				path: fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind),
				msg:  f.Kind + " requires slowfs, but the target has disk: " + diskPlain,
				hint: "target: {disk: " + diskSlowFS + "}", dependsOn: []string{"target.disk"},
			})
		}
	}
	return out
}

// validateDiskCompatibility rejects a timeline in which one fault needs a loop device and another needs the FUSE file
// system slowfs. A node has only one disk, which is chosen before the node starts.
func (t *Timeline) validateDiskCompatibility() (out []problem) {
	other := slices.IndexFunc(t.Faults, func(f Fault) bool { return f.diskNeed() == plan.OnSlowFS })
	for i, f := range t.Faults {
		if other >= 0 && f.diskNeed() == plan.OnLoopDevice {
			out = append(out, problem{
				path: fmt.Sprintf("timeline.faults[%d].%s.provider", i, f.Kind),
				msg: fmt.Sprintf("%s needs a loop device but %s %s needs slowfs, and a node has only one disk",
					f.Provider, faultID(other), t.Faults[other].Kind),
				hint: "use two scenarios", remedies: newRemedies("provider: fuse"),
				dependsOn: []string{"timeline.faults"},
			})
		}
	}
	return out
}
