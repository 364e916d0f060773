// Package hunt searches for violations with random fault plans.
//
// A [Generator] produces the plans, and a [Session] schedules several of them in one run. Package search executes the
// run, and reproduces and shrinks it if it fails. The run's outcome is added to the [CoverageTally] and the [Report].
//
// The plans depend only on the seed, the coverage so far and the outcomes.
//
// variation.go gives each cluster another configuration, and steering.go avoids the known failures.
// scheduler.go divides the clusters among the random plans and the other searches.
// The failover_*.go files take the leader down again and again, and get most of a hunt's first minutes.
// The race_*.go files replace a leader that is in the middle of something.
// The call*.go files learn an application's calls and schedule the faults on them, in runs with their own numbers. The
// graph*.go and code_*.go files do the same for link graphs and for held functions.
package hunt

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// A Cell is one unit of a hunt's coverage: a combination of a fault family, the target node's role, and the cluster
// state when the fault is injected.
type Cell struct {
	Family       string `json:"family"`
	Role         string `json:"role"`
	ClusterState string `json:"moment"`
}

// allNodesPowerLossCell is the coverage cell of the power losses on all nodes that end a run.
var allNodesPowerLossCell = Cell{"power", roleAll, clusterStates[0].name}

// Coverage holds a number of plans for each combination of fault family, node role and cluster state.
type Coverage map[Cell]int

// A Plan is a group of faults that overlap or follow each other closely.
type Plan struct {
	Cell   Cell
	Faults []search.Fault // the plan's faults and actions, with times relative to the plan's start
	Main   int            // index in Faults of the main fault, which Cell describes

	// Survivable is set if the faults affect only a minority of the nodes at a time, so that the store must also stay
	// available.
	Survivable bool

	// LoadAfter is how long the load continues after the plan, which then has a run to itself, and may change the
	// load. If it is 0, the load continues until the store has recovered.
	LoadAfter time.Duration
}

func (p Plan) length() time.Duration { return search.LatestEnd(p.Faults) }

// A Generator generates random plans for a target.
type Generator struct {
	Seed uint64

	// NoStrictNames disables the strict power-loss model, which keeps only synced file names. It does not change any
	// other random choice.
	NoStrictNames bool
	// FileOps are the frequent file operations of the runs so far; see [Generator.UseTriggers].
	FileOps []FileOp
	// OutageLength is how long a leader must fail until another node leads. It is 0 until a run has measured that.
	OutageLength time.Duration

	replicas               []string // names of the nodes in the first replica set, to which roles refer
	otherGroups            []otherGroup
	templates              []faultTemplate
	extraTemplates         []faultTemplate // templates that UseExtraFaults and UseProcessFaults have enabled
	dnsAndAddressTemplates []faultTemplate // DNS and address templates that UseDNSFaults has enabled
	roles                  []string        // the roles that can be targeted; the last one is roleAll
	clusterStates          []clusterState
	actionSequences        []actionSequence // sequences that UseActions has enabled
	useTriggers            bool             // whether UseTriggers has enabled triggers
	supports               func(search.Fault) bool
}

// NewGenerator returns a generator for the given nodes. It uses only those faults, roles and cluster states for which
// can, called with an example fault, returns true.
func NewGenerator(seed uint64, nodes plan.Layout, can func(search.Fault) bool) *Generator {
	replicas := nodes.InSet(nodes.Sets()[0]).Names()
	d := &Generator{Seed: seed, replicas: replicas, roles: []string{roleOneNode, roleAll}, supports: can}
	r := sampler{rand.New(rand.NewPCG(seed, 0))}
	supports := func(kind, params, target string) bool {
		return can(search.Fault{For: maxFaultLength, Kind: kind, Params: r.fillPlaceholders(params, target)})
	}
	for _, w := range baseTemplates {
		if (len(replicas) > 1 || w.family != "net") && supports(w.kind, w.params, replicas[0]) {
			d.templates = append(d.templates, w)
		}
	}
	if len(d.templates) > 0 && supports(d.templates[0].kind, d.templates[0].params, "one follower") {
		d.roles = []string{roleLeader, roleFollower, roleAll}
	}
	for _, m := range clusterStates {
		if m.kind == "" || supports(m.kind, m.params, replicas[0]) {
			d.clusterStates = append(d.clusterStates, m)
		}
	}
	d.otherGroups = findOtherGroups(nodes, supports)
	return d
}

// Cells returns all combinations of fault family, node role and cluster state that the generator can produce.
func (d *Generator) Cells() []Cell {
	return slices.Concat(d.replicaCells(), d.otherGroupCells(), d.extraCells())
}

// Empty reports whether no fault is possible on the replicas.
func (d *Generator) Empty() bool { return len(d.templates) == 0 && len(d.extraTemplates) == 0 }

func familiesOf(templates []faultTemplate) (families []string) {
	for _, w := range templates {
		if !slices.Contains(families, w.family) {
			families = append(families, w.family)
		}
	}
	return families
}

func (d *Generator) replicaCells() (out []Cell) {
	for _, f := range familiesOf(d.templates) {
		for _, role := range d.roles {
			for _, m := range d.clusterStates {
				out = append(out, Cell{f, role, m.name})
			}
		}
	}
	return out
}

// Draw generates the random fault plans of a run. The result depends only on the seed, the run number and the coverage
// so far. Draw prefers rarely covered cells and skips the cluster states in unreachableStates.
//
// The last two plans cut the power of all nodes: acknowledged writes must survive the first, and a faulty recovery
// often shows only in the second. Plans for other node groups and from extraTemplates come on top of the requested
// number of plans.
func (d *Generator) Draw(run, plans int, coverage Coverage, unreachableStates ...string) []Plan {
	r := sampler{seed.Stream(d.Seed, fmt.Sprintf("hunt %d", run))}
	if len(d.templates) == 0 {
		return d.onlyExtraPlans(r, plans, coverage)
	}

	cells := slices.DeleteFunc(d.replicaCells(),
		func(c Cell) bool { return slices.Contains(unreachableStates, c.ClusterState) })
	weights := make([]float64, len(cells))
	for i, c := range cells {
		weights[i] = cellWeight(coverage[c]) * d.familyWeight(c.Family)
	}
	out := make([]Plan, 0, plans)
	for range plans {
		i := r.weightedIndex(weights)
		out = append(out, d.randomPlan(r, cells[i]))
		weights[i] *= cellWeight(coverage[cells[i]]+1) / cellWeight(coverage[cells[i]])
		// Make this cluster state less likely to be chosen again. Each run configures the store differently, and should
		// test every cluster state with its configuration.
		for k, c := range cells {
			if c.ClusterState == cells[i].ClusterState {
				weights[k] *= cellWeight(1)
			}
		}
	}
	actions := sampler{seed.Stream(d.Seed, fmt.Sprintf("hunt %d actions", run))}
	events := sampler{seed.Stream(d.Seed, fmt.Sprintf("hunt %d triggers", run))}
	for i := range out {
		out[i] = d.withTrigger(events, d.withAction(actions, out[i]))
	}
	if slices.ContainsFunc(d.templates, func(w faultTemplate) bool { return w.kind == "power.loss" }) {
		for i := max(plans-2, 1); i < plans; i++ {
			f := search.Fault{
				For: r.randomDuration(minFaultLength, time.Second), Kind: "power.loss",
				Params: "on: all, " + search.StrictModelParam + ", restart: " + search.LengthPlaceholder,
			}
			out[i] = Plan{Cell: allNodesPowerLossCell, Faults: []search.Fault{f}}
		}
	}
	out = d.withOtherGroups(sampler{seed.Stream(d.Seed, fmt.Sprintf("hunt %d groups", run))}, out, coverage)
	out = d.withExtraPlans(sampler{seed.Stream(d.Seed, fmt.Sprintf("hunt %d added", run))}, out, coverage)
	if d.NoStrictNames {
		for i := range out {
			out[i].Faults = search.WithDefaultPowerLossModel(out[i].Faults)
		}
	}
	return out
}

// runsPerEarlyPowerLoss is how often a run begins with a power loss. The others keep their first leader for a plan.
const runsPerEarlyPowerLoss = 4

// withEarlyPowerLoss puts a power loss on all nodes before the plans, if the hunt may inject one. The files of the
// nodes' first start may then still be unsynced.
func (d *Generator) withEarlyPowerLoss(plans []Plan) []Plan {
	if !slices.ContainsFunc(d.templates, func(w faultTemplate) bool { return w.kind == "power.loss" }) {
		return plans
	}

	f := search.Fault{For: minFaultLength, Kind: "power.loss", Params: "on: all, restart: " + search.LengthPlaceholder}
	return slices.Insert(plans, 0, Plan{Cell: allNodesPowerLossCell, Faults: []search.Fault{f}})
}

// cellWeight returns the relative probability of choosing a coverage cell that already has the given number of plans.
func cellWeight(numPlans int) float64 { return 1 / float64((1+numPlans)*(1+numPlans)*(1+numPlans)) }

// weightedIndex returns a random index of weights, with a probability that is proportional to the weight.
func (s sampler) weightedIndex(weights []float64) int {
	sum := 0.0
	for _, w := range weights {
		sum += w
	}
	at := s.Float64() * sum
	for i, w := range weights {
		at -= w
		if at < 0 {
			return i
		}
	}
	return len(weights) - 1
}

const (
	minFaultLength = search.MinFaultLength
	maxFaultLength = search.MaxFaultLength

	// maxFaultAttempts is the maximum number of attempts to generate valid values for a fault. If all fail, the last
	// values are used, and the run reports why they are invalid.
	maxFaultAttempts = 20
)

// randomPlan returns a random plan for a coverage cell. The plan has the setup fault of the cell's cluster state, if
// there is one, and the main fault. If the plan may affect a majority of the nodes, it sometimes has a further fault.
func (d *Generator) randomPlan(r sampler, c Cell) Plan {
	p := Plan{Cell: c, Survivable: c.Role != roleAll && r.IntN(3) > 0 && len(d.replicas) > 2}
	m := clusterStateNamed(c.ClusterState)
	target := c.Role
	at := time.Duration(0)
	if m.kind != "" {
		victim := r.pickNode(d.replicas)
		setup := search.Fault{
			For: r.randomDuration(m.minLength, m.maxLength), Kind: m.kind,
			Params: r.fillPlaceholders(m.params, victim),
		}
		if needsFailover := m.event == run.LeaderChanged; needsFailover {
			setup.For = max(setup.For, d.OutageLength)
		}
		p.Faults = append(p.Faults, setup)
		if m.sameNode && (c.Role == roleFollower || c.Role == roleOneNode) {
			target = victim
		}
		switch {
		case m.afterSetup:
			at = setup.For + r.randomDuration(10*time.Millisecond, 800*time.Millisecond)
		case p.Survivable && len(d.replicas) < 5:
			// The two faults must not overlap: they may target different nodes, and a minority is only one node.
			at = setup.For
		default:
			at = r.randomDuration(100*time.Millisecond, setup.For)
		}
	}
	p.Main = len(p.Faults)
	p.Faults = append(p.Faults, d.randomFault(r, d.templates, c.Family, target, at))
	if !p.Survivable && r.IntN(2) == 0 {
		other := d.templates[r.IntN(len(d.templates))]
		target = d.roles[r.IntN(len(d.roles)-1)]
		at = r.randomDuration(100*time.Millisecond, 2*time.Second)
		p.Faults = append(p.Faults, d.randomFault(r, d.templates, other.family, target, at))
	}
	return p
}

// randomFault returns a random fault of the given family that starts at the time at. target is a role or a node name.
func (d *Generator) randomFault(r sampler, from []faultTemplate, family, target string, at time.Duration) search.Fault {
	var candidates []faultTemplate
	for _, w := range from {
		if w.family == family {
			candidates = append(candidates, w)
		}
	}
	w := candidates[r.IntN(len(candidates))]
	switch {
	case target == roleFollower:
		target = "one follower"
	case target == roleOneNode:
		target = r.pickNode(d.replicas)
	case target == roleAll && family == "net":
		target = "every pair"
	}
	// Some combinations of values are invalid: for example, a long delay cannot be measured in a short fault.
	var f search.Fault
	for range maxFaultAttempts {
		f = (search.Fault{
			At: at, For: r.randomDuration(w.minLength, maxFaultLength), Kind: w.kind,
			Params: r.fillPlaceholders(w.params, target),
		})
		if d.supports(f) {
			break
		}
	}
	return f
}
