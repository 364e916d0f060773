package hunt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/seed"
	"brownout/internal/target"
)

// This file gives each cluster of a hunt another configuration, as in swarm testing (Groce et al., ISSTA 2012). A
// cluster with few features reaches states that a mix of all never does, and is free of the bugs in the others.
// The first cluster of each search has the full size and the usual features, so that a short hunt misses none.

// A Variation says what differs between the clusters of a hunt. The zero value keeps the scenario as it is.
type Variation struct {
	TargetKind string   // the built-in store whose settings vary; see [SettingsForRun]
	Workloads  []string // the kinds of workload that alternate with the scenario's own
	Features   bool     // whether the workload's rate, keys, values and features vary
	Size       bool     // whether some clusters have a single node
}

// A feature lists equally likely choices, the usual one first. Each has fields of the workload, separated by spaces,
// or is "" for none.
type feature []string

// A workloadSwarm says how one kind of workload varies. Each feature switches one thing on, always with the same
// values. The settings of a shrunk case then name what its failure needs, in terms that other runs share.
type workloadSwarm struct {
	base     string // the fields that switch all features off
	features []feature
}

const largeValues = "value=20KiB compression=100x"

var (
	keyFeature   = feature{"", "", "keys.count=2", "keys.count=300"}
	valueFeature = feature{"", "", "", largeValues}
	// rates holds the choices for the operations per second. 0 keeps the scenario's rate.
	rates = []int{0, 100, 100, 60, 25}
)

// maxRateOfLargeValues keeps a cluster's disks from becoming the only thing that it tests.
const maxRateOfLargeValues = 100

// swarmsByWorkload has the key-value workload under "". A feature comes after those that it depends on.
var swarmsByWorkload = map[string]workloadSwarm{
	"": {
		base: "mix={} mix.get=10%",
		features: []feature{
			keyFeature, valueFeature,
			{"mix.get=45%", "mix.get=45%", ""},
			{"mix.cas=5%", "mix.cas=5%", ""},
			{"mix.append=20%", "mix.append=20%", ""},
			{"mix.delete=15%", "mix.delete=15%", ""},
		},
	},
	"watch": {
		base: "mix.get=10% progress=0s resuming_watchers=0 past_watchers=0 future_watchers=0 slow_watchers=0",
		features: []feature{
			keyFeature, valueFeature,
			{"mix.delete=35%", "mix.delete=35%", ""},
			{"mix.compact=3%", "mix.compact=3%", ""},
			{"mix.txn=15%", ""},
			{"", "", "txn_read_back=20"},
			{"progress=200ms", "", ""},
			{"resuming_watchers=1", ""},
			{"past_watchers=2 reopen=150ms", ""},
			{"future_watchers=2", ""},
			{"", "distance=10000"},
			{"slow_watchers=2 stall=5s", ""},
		},
	},
	"lease": {features: []feature{{"", "hold=1h"}, {"", "holders=24 keys.count=12"}}},
}

// caseOfRun returns the settings and the workload of the run with the given number; see [SettingsForRun].
func (h *Hunter) caseOfRun(number int) (like search.Case, unreachableStates []string) {
	like = h.Like
	like.Settings, unreachableStates = SettingsForRun(h.Variation.TargetKind, number)

	turns := h.Variation.workloadTurns()
	// Each round begins one turn later, so that a workload does not keep meeting the same settings of the store.
	turn := h.Generator.Seed + uint64(number+number/len(turns))
	like.Workload = turns[turn%uint64(len(turns))]
	if isScenarioAsItIs := number == 0 && like.Workload == ""; h.Variation.Features && !isScenarioAsItIs {
		like = h.withFeatures(like, number)
	}
	like.CanUseSingleNode = h.Variation.Size && h.isValidCase(like.OnSingleNode())
	return steerSettings(&h.Report.Findings, number, like), unreachableStates
}

// workloadTurns returns the cycle of workloads. One with many features has more combinations, so it gets more turns.
func (v Variation) workloadTurns() []string {
	const featuresPerTurn = 3

	turns := append([]string{""}, v.Workloads...)
	for _, workload := range v.Workloads {
		for range (len(swarmsByWorkload[workload].features) + featuresPerTurn - 1) / featuresPerTurn {
			turns = append(turns, workload)
		}
	}
	return turns
}

// withSize returns the case of a run of random plans, on a single node in half of the runs. Such a cluster costs a
// third of the CPU time, and no peer repairs what it has lost.
func (h *Hunter) withSize(c search.Case, number int) search.Case {
	r := seed.Stream(h.Generator.Seed, fmt.Sprintf("hunt %d size", number))
	if c.CanUseSingleNode && number > 0 && r.IntN(2) == 0 {
		return c.OnSingleNode()
	}
	return c
}

// withFeatures returns the case with a random rate and features, or with the usual ones for the first run. It leaves
// out what the target lacks.
func (h *Hunter) withFeatures(c search.Case, number int) search.Case {
	draw := seed.Stream(h.Generator.Seed, fmt.Sprintf("hunt %d features", number)).IntN
	if number == 0 {
		draw = func(int) int { return 0 }
	}

	swarm := swarmsByWorkload[c.Workload]
	c.Base = workloadOverrides(swarm.base)
	c.Rate = cmp.Or(rates[draw(len(rates))], c.Rate)
	for _, choices := range swarm.features {
		choice := choices[draw(len(choices))]
		varied := c
		varied.Settings = append(slices.Clip(c.Settings), workloadOverrides(choice))
		if choice == largeValues {
			varied.Rate = min(c.Rate, maxRateOfLargeValues)
		}
		if choice != "" && h.isValidCase(varied) {
			c = varied
		}
	}
	return c
}

func workloadOverrides(fields string) (overrides []string) {
	for field := range strings.FieldsSeq(fields) {
		overrides = append(overrides, "workload."+field)
	}
	return overrides
}

func (h *Hunter) isValidCase(c search.Case) bool {
	c.Before = warmupTime
	_, err := h.Testbed.Source(c)
	return err == nil
}

// forSingleNode returns a generator without the faults and actions that need peers.
func (d *Generator) forSingleNode() *Generator {
	needsPeers := func(kind, params string) bool {
		return strings.HasPrefix(kind, "net.") || strings.HasPrefix(kind, "member.") || strings.Contains(params, roleLeader)
	}
	isClusterFault := func(t faultTemplate) bool { return needsPeers(t.kind, t.params) }

	single := *d
	single.replicas = d.replicas[:1]
	single.roles = []string{roleOneNode, roleAll}
	single.templates = slices.DeleteFunc(slices.Clone(d.templates), isClusterFault)
	single.extraTemplates = slices.DeleteFunc(slices.Clone(d.extraTemplates), isClusterFault)
	single.clusterStates = slices.DeleteFunc(slices.Clone(d.clusterStates), func(s clusterState) bool {
		return needsPeers(s.kind, s.params) || s.name == snapshotInstall
	})
	single.actionSequences = slices.DeleteFunc(slices.Clone(d.actionSequences), func(a actionSequence) bool {
		return needsPeers(a.steps[0].kind, a.steps[0].params)
	})
	return &single
}

// SettingsForRun returns the settings that exercise a target's rarer code paths in one run, and the cluster states that
// cannot occur with those settings.
func SettingsForRun(kind string, run int) (out []search.Setting, unreachableStates []string) {
	d, _ := target.Lookup(kind)
	if d.Variants == nil {
		return nil, nil
	}
	sets, unreachableStates := d.Variants(run)
	for _, s := range sets {
		out = append(out, s)
	}
	return out, unreachableStates
}
