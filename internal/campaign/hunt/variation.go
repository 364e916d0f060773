package hunt

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/seed"
	"brownout/internal/target"
)

// This file gives each cluster of a hunt another configuration, as in swarm testing (Groce et al., ISSTA 2012). A
// cluster with few features reaches states that a mix of all never does, and is free of the bugs in the others.
// The first cluster of each search has the full size and the default features, so that a short hunt misses none.

// A Variation says what differs between the clusters of a hunt. The zero value keeps the scenario as it is.
type Variation struct {
	TargetKind string   // the built-in store whose settings vary; see [SettingsForRun]
	Workloads  []string // the kinds of workload that alternate with the scenario's own
	Features   bool     // whether the workload's rate, keys, values and features vary
	Size       bool     // whether some clusters have a single node
}

// A feature lists equally likely choices. Each has fields of the workload, separated by spaces. "" keeps the default.
type feature []string

const largeValues = "value=20KiB compression=100x"

var (
	keyFeature   = feature{"", "", "keys.count=2", "keys.count=300"}
	valueFeature = feature{"", "", "", largeValues}
	// rates holds the choices for the operations per second. 0 keeps the scenario's rate.
	rates = []int{0, 100, 100, 60, 25}
)

// maxRateOfLargeValues keeps a cluster's disks from becoming the only thing that it tests.
const maxRateOfLargeValues = 100

// featuresByWorkload lists what varies in each kind of workload, apart from its mix. "" is the key-value workload.
// Each choice switches something on, so that the settings of a shrunk case name what its failure needs.
var featuresByWorkload = map[string][]feature{
	"": {keyFeature, valueFeature},
	"watch": {
		keyFeature, valueFeature,
		{"progress=0s resuming_watchers=0 past_watchers=0 future_watchers=0 slow_watchers=0"},
		{"", "", "progress=200ms"},
		{"", "resuming_watchers=1"},
		{"", "past_watchers=2 reopen=150ms"},
		{"", "future_watchers=1", "future_watchers=3 distance=10000"},
		{"", "slow_watchers=2 stall=5s"},
		{"", "", "txn_read_back=20"},
	},
	"lease": {{"", "hold=1h"}, {"", "holders=24 keys.count=12"}},
}

// An optionalOp is an operation that a cluster's mix may have, with equally likely percentages.
type optionalOp struct {
	name     string
	percents []int
}

// optionalOpsByWorkload lists the operations of each workload's mix. The rest are puts.
var optionalOpsByWorkload = map[string][]optionalOp{
	"": {
		{"get", []int{10, 45, 45}},
		{"cas", []int{0, 5, 10}},
		{"append", []int{0, 20, 20}},
		{"delete", []int{0, 15, 15}},
	},
	"watch": {
		{"get", []int{5, 15}}, {"delete", []int{0, 25, 50}}, {"txn", []int{0, 15}}, {"compact", []int{0, 1, 4}},
	},
}

// caseOfRun returns the settings and the workload of the run with the given number; see [SettingsForRun].
func (h *Hunter) caseOfRun(number int) (like search.Case, unreachableStates []string) {
	like = h.Like
	like.Settings, unreachableStates = SettingsForRun(h.Variation.TargetKind, number)

	turns := h.Variation.workloadTurns()
	like.Workload = turns[(h.Generator.Seed+uint64(number))%uint64(len(turns))]
	if h.Variation.Features && number > 0 {
		like = h.withFeatures(like, number)
	}
	return steerSettings(&h.Report.Findings, number, like), unreachableStates
}

// workloadTurns returns the cycle of workloads. One with many features has more combinations, so it gets more turns.
func (v Variation) workloadTurns() []string {
	const featuresPerTurn = 2

	turns := append([]string{""}, v.Workloads...)
	for _, workload := range v.Workloads {
		for range len(featuresByWorkload[workload]) / featuresPerTurn {
			turns = append(turns, workload)
		}
	}
	return turns
}

// withSize returns the case of a run of random plans, on a single node in half of the runs. Such a cluster costs a
// third of the CPU time, and no peer repairs what it has lost.
func (h *Hunter) withSize(c search.Case, number int) search.Case {
	r := seed.Stream(h.Generator.Seed, fmt.Sprintf("hunt %d size", number))
	if h.Variation.Size && number > 0 && r.IntN(2) == 0 && h.isValidCase(c.OnSingleNode()) {
		return c.OnSingleNode()
	}
	return c
}

// withFeatures returns the case with a random rate, features and mix. It leaves out what the target lacks.
func (h *Hunter) withFeatures(c search.Case, number int) search.Case {
	r := sampler{seed.Stream(h.Generator.Seed, fmt.Sprintf("hunt %d features", number))}
	if rate := rates[r.IntN(len(rates))]; rate > 0 {
		c.Rate = rate
	}
	for _, choices := range featuresByWorkload[c.Workload] {
		choice := choices[r.IntN(len(choices))]
		c = h.withWorkloadFields(c, strings.Fields(choice))
		if choice == largeValues {
			c.Rate = min(c.Rate, maxRateOfLargeValues)
		}
	}
	return h.withWorkloadFields(c, r.drawMix(optionalOpsByWorkload[c.Workload]))
}

// drawMix returns the field for a random mix, or nil without any operation to choose from.
func (s sampler) drawMix(ops []optionalOp) []string {
	if ops == nil {
		return nil
	}

	var shares []string
	puts := 100
	for _, op := range ops {
		if percent := op.percents[s.IntN(len(op.percents))]; percent > 0 {
			shares = append(shares, fmt.Sprintf("%s: %d%%", op.name, percent))
			puts -= percent
		}
	}
	return []string{fmt.Sprintf("mix={put: %d%%, %s}", puts, strings.Join(shares, ", "))}
}

// withWorkloadFields returns the case with one more setting, unless that is empty or invalid.
func (h *Hunter) withWorkloadFields(c search.Case, fields []string) search.Case {
	var setting search.Setting
	for _, field := range fields {
		setting = append(setting, "workload."+field)
	}

	varied := c
	varied.Settings = append(slices.Clip(c.Settings), setting)
	if setting == nil || !h.isValidCase(varied) {
		return c
	}
	return varied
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
