package scenarios

import (
	"cmp"

	"brownout/internal/plan"
)

// validateFaultsAgainstSetup rejects the faults that would have no effect, or could not be verified, with the settings
// of the target and the network.
func (s *Scenario) validateFaultsAgainstSetup() (out []problem) {
	setup := plan.Setup{Config: s.Target.Config, MTU: cmp.Or(s.Network.MTU, defaultMTU), MaxMTU: maxMTU}
	for i, f := range s.Timeline.Faults {
		k, _ := plan.LookupKind(f.Kind)
		if k.CheckSetup == nil {
			continue
		}
		for _, found := range k.CheckSetup(f.asWritten(), setup) {
			p := f.problemOf(found)
			p.path = joinPath(itemPath("timeline.faults", i), p.path)
			p.dependsOn = []string{"target.config", "network.mtu"}
			out = append(out, p)
		}
	}
	return out
}

// validateFeasibility checks a fault's parameters against each other and against its length. It rejects a fault that no
// mechanism can inject or no probe can verify, so that the error does not occur in the middle of a run.
func (f *Fault) validateFeasibility(k plan.Kind) (out []problem) {
	if k.Check == nil {
		return nil
	}
	for _, found := range k.Check(f.asWritten()) {
		out = append(out, f.problemOf(found))
	}
	return out
}

// asWritten returns the fault for its kind's checks, without defaults.
func (f *Fault) asWritten() plan.Fault {
	return plan.Fault{Kind: f.Kind, End: f.For, Profile: f.Profile, Params: f.Params}
}

func (f *Fault) problemOf(found plan.Problem) problem {
	p := problem{path: joinPath(f.Kind, found.Param), msg: found.Why, hint: found.Hint, remedies: found.Remedies}
	if found.Param == "" {
		p.path = f.Kind
		p.dependsOn = []string{f.Kind}
	}
	return p
}

// validateNewAddress checks address: new, with which a crashed node restarts at a new address.
func (f *Fault) validateNewAddress() []problem {
	reject := func(msg string, edits ...string) []problem {
		return []problem{{path: joinPath(f.Kind, "address"), msg: msg, remedies: newRemedies(edits...)}}
	}
	switch p := f.Params; {
	case p.NewAddress() && p.StaysDown():
		return reject("a node with restart: never does not return with any address", "no address")
	case p.NewAddress() && p.Has("process"):
		return reject("address: new needs a restart of the whole node", "no address", "no process")
	}
	return nil
}
