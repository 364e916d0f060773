package main

import (
	"slices"

	"brownout/internal/campaign/hunt"
	"brownout/internal/selector"
	"brownout/internal/target"
)

// newFaultGenerator returns the generator of the random faults that "brownout hunt" injects.
func (s *faultSearch) newFaultGenerator(seed uint64, r *hunt.Report) *hunt.Generator {
	g := hunt.NewGenerator(seed, s.Like.Nodes, func(f hunt.Fault) bool {
		return s.supportsFault(f) && (f.Kind != "clock.skew" || s.mustSurviveClockSteps())
	})
	if s.plan.NeedsDNS() || (s.baseScenario.Target.Compose != nil && len(s.Like.Nodes) > 1) {
		g.UseDNSFaults(s.plan.ChangesAddresses())
	}
	g.UseExtraFaults(r)
	for _, name := range s.processNames() {
		g.UseProcessFaults(name)
	}
	return g
}

// mustSurviveClockSteps reports whether the random faults may make the nodes' wall clocks jump. They may if the store's
// documented guarantees do not depend on the wall clock.
func (s *faultSearch) mustSurviveClockSteps() bool {
	t := s.baseScenario.Target
	k, _ := target.LookupKind(t.Kind)
	if k.Guarantees == nil { // the guarantees are unknown, and leases may be designed to expire by the wall clock
		return s.baseScenario.Workload.Kind != "lease"
	}
	g := k.Guarantees(k.WithDefaults(t.Config), t.Nodes)
	except := g.Consistency.Except
	if g.Lease != nil {
		except = slices.Concat(except, g.Lease.Except)
	}
	return !slices.Contains(except, "clock") && !slices.Contains(except, "clock.skew")
}

// processNames returns the names by which the scenario's own faults select processes of the first replica set.
func (s *faultSearch) processNames() (names []string) {
	nodes := s.Like.Nodes
	for _, f := range s.baseScenario.Timeline.Faults {
		name := f.Params.String("process")
		if name != "" && len(nodes.Candidates(selector.Parse(f.On)).InSet(nodes.Sets()[0])) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
