package campaigns

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/scenarios"
)

// newFaultGenerator returns the generator of the random faults that "brownout hunt" injects.
func (s *faultSearch) newFaultGenerator(seed uint64) *hunt.Generator {
	g := hunt.NewGenerator(seed, s.Like.Nodes, func(f search.Fault) bool {
		return s.maySelectFault(f) && (f.Kind != "clock.skew" || s.mustSurviveClockSteps())
	})
	if s.plan.NeedsDNS() || (s.baseScenario.Target.Compose != nil && len(s.Like.Nodes) > 1) {
		g.UseDNSFaults(s.plan.ChangesAddresses())
	}
	g.UseExtraFaults()
	for _, name := range s.processNames() {
		g.UseProcessFaults(name)
	}
	return g
}

// maySelectFault reports whether --fault allows a fault, and the host and the target support it.
func (s *faultSearch) maySelectFault(f search.Fault) bool {
	if f.ChangesLoad() {
		return s.isValidEntry(f)
	}
	if needsStacks := f.Kind == plan.CodeDelay; needsStacks && s.noStacks {
		return false
	}
	if len(s.faultFilter) > 0 {
		return filterSelects(s.faultFilter, f.Kind) && s.supportsFault(f)
	}
	return !s.voidsDurability(f.Kind) && s.supportsFault(f)
}

// voidsDurability reports whether the store may lose writes after a kind of fault. A run with such a fault could not
// show a loss that has another cause.
func (s *faultSearch) voidsDurability(kind string) bool {
	return target.Guarantees(s.plan.Target).Durability.Excepts(kind)
}

// describeSkippedFaults names the faults that a hunt leaves out because of the store's guarantees, or returns "".
func (s *faultSearch) describeSkippedFaults() string {
	skipped := slices.DeleteFunc(plan.KindsWith(plan.LosesUnsyncedData), func(kind string) bool {
		return !s.voidsDurability(kind)
	})
	if len(skipped) == 0 || len(s.faultFilter) > 0 {
		return ""
	}
	return fmt.Sprintf("no %s was injected: %s", quantity.List(skipped, "or"),
		target.Guarantees(s.plan.Target).Durability.Text)
}

// allGraphsFilter lists the values of --fault that select all link graphs and no other fault.
var allGraphsFilter = []string{"graphs", "graph"}

// selectGraphs returns the link graphs that --fault allows, and that the host and the target support.
func (s *faultSearch) selectGraphs() []hunt.Graph {
	isListed := func(name string) bool { return slices.Contains(s.faultFilter, name) }
	wantsAll := len(s.faultFilter) == 0 || filterSelects(s.faultFilter, plan.Partition) ||
		slices.ContainsFunc(allGraphsFilter, isListed)
	graphs := slices.DeleteFunc(hunt.Graphs(s.Like.Nodes), func(g hunt.Graph) bool {
		return !wantsAll && !slices.ContainsFunc(g.Shapes, isListed)
	})
	// All graphs need the same of the host and the target, so one example is enough.
	if len(graphs) == 0 || !s.supportsFault(graphs[0].Plan(time.Second).Faults[0]) {
		return nil
	}
	return graphs
}

// defaultHoldRate is the default scenario's rate while functions are held. It lets more clusters share the host.
const defaultHoldRate = 60

// codeOptions returns the options for holding the functions of the scenario in file.
func (s *faultSearch) codeOptions(file string, overrides []string) hunt.CodeOptions {
	opt := hunt.CodeOptions{
		FailoverTime: target.FailoverTime(s.plan.Target), Timeout: s.plan.Load.Timeout, Supports: s.supportsFault,
	}
	changesWorkload := slices.ContainsFunc(overrides, func(set string) bool { return strings.HasPrefix(set, "workload") })
	if file == scenarios.Hunted && !changesWorkload {
		opt.Rate = defaultHoldRate
	}
	return opt
}

// whyFilterSelectsNothing explains why --fault leaves a hunt without faults, and what to change.
func (s *faultSearch) whyFilterSelectsNothing() string {
	needed := 0
	if slices.ContainsFunc(s.faultFilter, namesGraphs) {
		needed = 3
	}
	if slices.Contains(s.faultFilter, plan.RingGraph) {
		needed = 4 // a ring of three cuts no link
	}

	if replicas := len(s.Like.Nodes.Scope(selector.Word{}).Replicas()); replicas < needed {
		return fmt.Sprintf("needs at least %d replicas, and the target has %d; add replicas, as with --nodes %[1]d",
			needed, replicas)
	}
	return "a hunt injects no such fault into this target on this host; add another fault, or remove the flag"
}

// namesGraphs reports whether a value of --fault selects only link graphs.
func namesGraphs(name string) bool {
	return slices.Contains(allGraphsFilter, name) || slices.Contains(plan.GraphNames, name)
}

// validateFaultFilter rejects a value of --fault that is not a kind of fault, a family or a name of link graphs.
func validateFaultFilter(filter []string) error {
	for _, name := range filter {
		if namesGraphs(name) {
			continue
		}
		if !slices.ContainsFunc(plan.Kinds, func(k plan.Kind) bool { return filterSelects([]string{name}, k.Name) }) {
			return fmt.Errorf("--fault %s: no such fault or family; brownout help faults lists them, and graphs or "+
				"one of %s selects link graphs", name, strings.Join(plan.GraphNames, ", "))
		}
	}
	return nil
}

// shouldLearnCalls reports whether the hunt injects faults into HTTP and gRPC calls. It does so by default only for an
// application, since the calls between the nodes of a store are seldom independent requests.
func (s *faultSearch) shouldLearnCalls() bool {
	if len(s.faultFilter) > 0 {
		return slices.ContainsFunc(plan.Kinds, func(k plan.Kind) bool {
			return plan.IsRequestFault(k.Name) && filterSelects(s.faultFilter, k.Name) && s.hostSupports(k.Name)
		})
	}
	hasRequestFault := slices.ContainsFunc(s.plan.Faults, func(f plan.Fault) bool { return plan.IsRequestFault(f.Kind) })
	return (s.plan.Load.Kind == plan.HTTPKind || hasRequestFault) && s.hostSupports(plan.HTTPError)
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
