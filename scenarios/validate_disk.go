package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
)

// loopProviders work on a file system of the node's own on a loop device.
var loopProviders = []string{"ext4", "io.max", "blkio.throttle"}

// trapProvider works at the targets' calls, whatever their disk is.
const trapProvider = "seccomp"

// needsSlowFS reports whether nothing but the file system of ours, or a device below
// it, gives a fault.
func (f *Fault) needsSlowFS() bool {
	switch {
	case !strings.HasPrefix(f.Kind, "disk.") && f.Kind != "power.loss", f.Kind == "disk.contend",
		f.Kind == plan.DiskDamage:
		return false
	case f.Provider == "":
		return !slices.Contains(plan.Providers[f.Kind], trapProvider) || plan.Selects(f.Kind, f.Params) != ""
	}
	return f.Provider != trapProvider && !slices.Contains(loopProviders, f.Provider)
}

// validatePlain says which faults cannot be given on the host's file system as it is.
func (s *Scenario) validatePlain() (out []problem) {
	if s.Target.Disk != diskPlain {
		return nil
	}
	for i, f := range s.Timeline.Faults {
		if f.needsSlowFS() {
			out = append(out, problem{
				path: fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind),
				msg:  f.Kind + " requires slowfs, but the target has disk: " + diskPlain,
				hint: "target: {disk: " + diskSlowFS + "}", needs: []string{"target.disk"},
			})
		}
	}
	return out
}

// validateDisks says which faults want the nodes to have two kinds of disk: it is chosen
// before they start.
func (t *Timeline) validateDisks() (out []problem) {
	other := slices.IndexFunc(t.Faults, func(f Fault) bool { return f.needsSlowFS() })
	for i, f := range t.Faults {
		if other >= 0 && slices.Contains(loopProviders, f.Provider) {
			out = append(out, problem{
				path: fmt.Sprintf("timeline.faults[%d].%s.provider", i, f.Kind),
				msg: fmt.Sprintf("%s needs a loop device but %s %s needs slowfs, and a node has only one disk",
					f.Provider, faultID(other), t.Faults[other].Kind),
				hint: "use two scenarios", remedies: anyOf("provider: fuse"), needs: []string{"timeline.faults"},
			})
		}
	}
	return out
}

// validateFiles checks a disk fault's glob, and the parameters of each kind of damage.
func (f *Fault) validateFiles() (out []problem) {
	if err := checkGlob(f.Params.String("file")); err != nil {
		out = append(out, problemAt(join(f.Kind, "file"), err))
	}
	for _, p := range []struct{ name, key, how string }{
		{"bits", "bits", "flip"}, {"size", "size_bytes", "truncate"}, {"age", "age_ns", "stale"},
	} {
		if f.Kind == plan.DiskDamage && f.Params.Has(p.key) && cmp.Or(f.Params.String("how"), "flip") != p.how {
			out = append(out, problem{
				path: join(f.Kind, p.name), msg: p.name + " applies only to how: " + p.how,
				remedies: anyOf("how: "+p.how, "no "+p.name),
			})
		}
	}
	return out
}
