package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
)

// loopDeviceProviders lists the injection mechanisms that need each node to have its own file system on a loop device.
var loopDeviceProviders = []string{"ext4", "io.max", "blkio.throttle"}

// seccompProvider is the injection mechanism that intercepts the target's system calls. It works with any kind of disk.
const seccompProvider = "seccomp"

// needsSlowFS reports whether the fault can be injected only by slowfs, brownout's FUSE file system, or by a block
// device below slowfs.
func (f *Fault) needsSlowFS() bool {
	switch {
	case !strings.HasPrefix(f.Kind, "disk.") && f.Kind != "power.loss", f.Kind == "disk.contend",
		f.Kind == plan.DiskDamage:
		return false
	case f.Provider == "":
		return !slices.Contains(plan.Providers[f.Kind], seccompProvider) ||
			plan.FineSelectorParam(f.Kind, f.Params) != ""
	}
	return f.Provider != seccompProvider && !slices.Contains(loopDeviceProviders, f.Provider)
}

// validatePlainDisk rejects the faults that need the FUSE file system slowfs if the target has disk: plain, which
// selects the host's file system.
func (s *Scenario) validatePlainDisk() (out []problem) {
	if s.Target.Disk != diskPlain {
		return nil
	}
	for i, f := range s.Timeline.Faults {
		if f.needsSlowFS() {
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
	other := slices.IndexFunc(t.Faults, func(f Fault) bool { return f.needsSlowFS() })
	for i, f := range t.Faults {
		if other >= 0 && slices.Contains(loopDeviceProviders, f.Provider) {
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

// validateFileParams checks the file pattern of a disk fault. For disk.damage, it also checks that each parameter
// applies to the selected kind of damage.
func (f *Fault) validateFileParams() (out []problem) {
	if err := checkGlob(f.Params.String("file")); err != nil {
		out = append(out, problemAt(joinPath(f.Kind, "file"), err))
	}
	for _, p := range []struct{ name, key, how string }{
		{"bits", "bits", "flip"}, {"size", "size_bytes", "truncate"}, {"age", "age_ns", "stale"},
	} {
		if f.Kind == plan.DiskDamage && f.Params.Has(p.key) && cmp.Or(f.Params.String("how"), "flip") != p.how {
			out = append(out, problem{
				path: joinPath(f.Kind, p.name), msg: p.name + " applies only to how: " + p.how,
				remedies: newRemedies("how: "+p.how, "no "+p.name),
			})
		}
	}
	return out
}
