package scenarios

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/scenarios/internal/spec"
)

// validateTargetSupport rejects each fault and fix whose node selector can pick a node that does not support the fault
// or fix.
func (s *Scenario) validateTargetSupport() (out []spec.Problem) {
	t := &s.Target
	for i, f := range s.Timeline.Faults {
		path := fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind)
		k, _ := plan.LookupKind(f.Kind)
		if !k.Emulated || f.Provider == "agent" {
			out = append(out, t.validateAdminSupport(path, k.Name, f.On, k.AdminPath, t.alternativeTo(k, f.On))...)
		}
		for _, g := range t.selectableGroups(f.On) {
			if g.Job && f.On != "" {
				out = append(out, spec.Problem{
					Path: path + ".on", Msg: g.Name + " is a job: it has exited before the first fault",
					Hint: "select nodes that keep running", DependsOn: []string{"target"},
				})
			}
		}
	}
	for i, f := range s.Timeline.Fixes {
		k, _ := plan.LookupFixKind(f.Kind)
		out = append(out, t.validateAdminSupport(fmt.Sprintf("timeline.fixes[%d].%s", i, f.Kind), k.Name, f.On,
			k.AdminPath,
			"fault.heal, limit.raise and load.thin work with every target")...)
	}
	return out
}

// exampleFunctions holds, for each kind of target, a function that runs under a lock and one that encodes. Redis has no
// lock on its data, but runs one command at a time.
var exampleFunctions = map[string]struct{ locked, encoder string }{
	"etcd":   {"(*txWriteBuffer).writeback", "wal.(*encoder).encode"},
	"nats":   {"(*fileStore).storeRawMsg", "(*appendEntry).encode"},
	"redis":  {"setCommand", "addReplyBulk"},
	"valkey": {"setCommand", "addReplyBulk"},
}

// alternativeTo returns what to use instead of a kind of fault that the target cannot inject into itself.
func (t *Target) alternativeTo(k plan.Kind, on string) string {
	var function string
	switch k.Culprit {
	case run.CulpritLocks:
		function = exampleFunctions[t.Kind].locked
	case run.CulpritSerialization:
		function = exampleFunctions[t.Kind].encoder
	default:
		return k.Alternative
	}

	if function == "" {
		return fmt.Sprintf("%s: in Go, C, C++ or Rust, name yours in code.delay: {on: %s, function: NAME, add: 5ms}",
			k.Alternative, quoteScalar(on))
	}
	return fmt.Sprintf("%s, as in code.delay: {on: %s, function: %q, add: 5ms}", k.Alternative, quoteScalar(on), function)
}

// validateAdminSupport returns a problem for the fault or fix at path if its node selector, on, can pick a node whose
// admin socket does not serve the URL path adminPath. name is the kind of the fault or fix, and alternativeHint is the
// problem's hint.
func (t *Target) validateAdminSupport(path, name, on, adminPath, alternativeHint string) []spec.Problem {
	for _, g := range t.selectableGroups(on) {
		k, known := target.LookupKind(t.toPlan().Of(g).Kind)
		if !known || adminPath == "" || k.ServesAdminPath(adminPath) {
			continue
		}
		subject := k.Name
		if subject != t.Kind {
			subject = fmt.Sprintf("the group %s (%s)", g.Name, k.Name)
		}
		return []spec.Problem{{
			Path: path, Msg: fmt.Sprintf("%s needs support from the target, which %s lacks", name, subject),
			Hint: alternativeHint, DependsOn: []string{"target"},
		}}
	}
	return nil
}

// selectableGroups returns the node groups from which the selector on can pick nodes. Nodes that are not replicas can
// be selected only by name.
func (t *Target) selectableGroups(on string) []plan.Group {
	planned := t.toPlan()
	nodes := planned.Layout().Candidates(selector.Parse(cmp.Or(on, selector.All)))
	return slices.DeleteFunc(planned.NodeGroups(), func(g plan.Group) bool { return nodes.InGroup(g.Name) == nil })
}

func (f *Fault) diskNeed() plan.DiskNeed { return plan.DiskNeedOf(f.Kind, f.Provider, f.Params) }

// validatePlainDisk rejects the faults that need the FUSE file system slowfs if the target has disk: plain, which
// selects the host's file system.
func (s *Scenario) validatePlainDisk() (out []spec.Problem) {
	if s.Target.Disk != diskPlain {
		return nil
	}
	for i, f := range s.Timeline.Faults {
		if f.diskNeed() == plan.OnSlowFS {
			out = append(out, spec.Problem{
				Path: fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind),
				Msg:  f.Kind + " requires slowfs, but the target has disk: " + diskPlain,
				Hint: "target: {disk: " + diskSlowFS + "}", DependsOn: []string{"target.disk"},
			})
		}
	}
	return out
}

// validateDiskCompatibility rejects a timeline in which one fault needs a loop device and another needs the FUSE file
// system slowfs. A node has only one disk, which is chosen before the node starts.
func (t *Timeline) validateDiskCompatibility() (out []spec.Problem) {
	other := slices.IndexFunc(t.Faults, func(f Fault) bool { return f.diskNeed() == plan.OnSlowFS })
	for i, f := range t.Faults {
		if other >= 0 && f.diskNeed() == plan.OnLoopDevice {
			out = append(out, spec.Problem{
				Path: fmt.Sprintf("timeline.faults[%d].%s.provider", i, f.Kind),
				Msg: fmt.Sprintf("%s needs a loop device but %s %s needs slowfs, and a node has only one disk",
					f.Provider, faultID(other), t.Faults[other].Kind),
				Hint: "use two scenarios", Remedies: spec.NewRemedies("provider: fuse"),
				DependsOn: []string{"timeline.faults"},
			})
		}
	}
	return out
}

// validateFaultsAgainstSetup rejects the faults that would have no effect, or could not be verified, with the settings
// of the target and the network.
func (s *Scenario) validateFaultsAgainstSetup() (out []spec.Problem) {
	setup := plan.Setup{Config: s.Target.Config, MTU: cmp.Or(s.Network.MTU, defaultMTU), MaxMTU: maxMTU}
	for i, f := range s.Timeline.Faults {
		k, _ := plan.LookupKind(f.Kind)
		if k.CheckSetup == nil {
			continue
		}
		for _, found := range k.CheckSetup(f.asWritten(), setup) {
			p := f.problemOf(found)
			p.Path = spec.JoinPath(spec.ItemPath("timeline.faults", i), p.Path)
			p.DependsOn = []string{"target.config", "network.mtu"}
			out = append(out, p)
		}
	}
	return out
}
