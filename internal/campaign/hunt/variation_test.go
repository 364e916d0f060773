package hunt

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target"
	"brownout/scenarios"
)

// A defaultScenario is a testbed that only loads the scenario of a hunt without a file, for one kind of target.
type defaultScenario struct {
	search.Testbed
	kind string
}

func (s defaultScenario) Source(c search.Case, _ ...string) ([]byte, error) {
	_, source, err := scenarios.LoadForSearch(scenarios.Hunted, c.Set([]string{"target.kind=" + s.kind}))
	return source, err
}

func newVariedHunter(kind string) *Hunter {
	def, _ := target.Lookup(kind)
	h := &Hunter{Variation: Variation{TargetKind: kind, Workloads: def.Workloads, Features: true, Size: true}}
	h.Testbed = defaultScenario{kind: kind}
	h.Like = search.Case{Load: builtinLoad, Nodes: threeNodes, Rate: 300, Before: time.Second}

	isValid := func(entries []search.Fault) bool {
		c := h.Like
		c.Faults = entries
		return h.isValidCase(c)
	}
	h.Generator = NewGenerator(1, threeNodes, supportsAll)
	h.Generator.UseActions(isValid)
	h.Generator.UseTriggers()
	return h
}

func TestVariedRunsAreValidAndHaveEachFeatureOnAndOff(t *testing.T) {
	const runs = 40
	for kind, features := range map[string][]string{
		"etcd": {"nodes: 1", "progress: 200ms", "txn_read_back", "compact: ", "20KiB", "commit_interval", "store.defragment"},
		"nats": {"nodes: 1", "kind: watch", "20KiB"},
	} {
		h := newVariedHunter(kind)
		counts := map[string]int{}
		for number := range runs {
			source, err := h.Testbed.Source(h.generateSession(number, time.Hour, Coverage{}).Case)
			if err != nil {
				t.Fatalf("%s, run %d: %v", kind, number, err)
			}
			for _, feature := range features {
				counts[feature] += min(strings.Count(string(source), feature), 1)
			}
		}

		for feature, count := range counts {
			if count == 0 || count == runs {
				t.Errorf("%s: %d of %d runs have %q", kind, count, runs, feature)
			}
		}
	}
}

func TestEachSettingOfAVariedRunCanBeRemovedAndIsThenOff(t *testing.T) {
	h := newVariedHunter("etcd")
	for number := 1; number < 20; number++ {
		c, _ := h.caseOfRun(number)
		c.Before = warmupTime
		for _, s := range slices.Backward(c.Settings) {
			if c = c.WithoutSetting(s); !h.isValidCase(c) {
				t.Fatalf("run %d is invalid without %v: %v", number, s, c.Set(nil))
			}
		}

		source, _ := h.Testbed.Source(c)
		if hasMix := c.Workload == "" || c.Workload == "watch"; hasMix && !bytes.Contains(source, []byte("put: 90%")) {
			t.Errorf("run %d keeps more than gets and puts:\n%s", number, source)
		}
	}
}

func TestHuntWithoutVariationKeepsTheScenariosCase(t *testing.T) {
	h := newVariedHunter("etcd")
	h.Variation = Variation{}
	for number := range 4 {
		c := h.generateSession(number, time.Hour, Coverage{}).Case
		if c.Settings != nil || c.Workload != "" || c.Rate != h.Like.Rate || len(c.Nodes) != len(threeNodes) {
			t.Errorf("run %d: %v", number, c.Set(nil))
		}
	}
}

func TestFirstClusterHasAllNodesAndTheScenariosMix(t *testing.T) {
	h := newVariedHunter("kvserver")
	for seed := range uint64(8) {
		h.Generator.Seed = seed
		c := h.FirstCase()
		if overrides := strings.Join(c.Set(nil), " "); c.IsSingleNode || strings.Contains(overrides, "workload.mix") {
			t.Errorf("seed %d: %s", seed, overrides)
		}
	}
}

func TestCrashesAimAtTheFileOperationsOfAnAction(t *testing.T) {
	events := []run.Event{
		{T: 10, Type: run.ActionStarted, Fault: "a1"},
		{T: 20, Type: run.ActionEnded, Fault: "a1", Kind: plan.StoreDefragment, Nodes: []string{"n1"}, Bit: run.EffectVerified},
	}
	d := newVariedHunter("etcd").Generator
	d.FileOps = mergeFileOps(nil, []run.FileOp{
		{Node: "n1", Op: "rename", File: "during", First: 15, Last: 15},
		{Node: "n1", Op: "rename", File: "before", First: 5, Last: 5},
		{Node: "n2", Op: "rename", File: "elsewhere", First: 15, Last: 15},
	}, events)
	if want := []FileOp{{"rename", "during", plan.StoreDefragment}}; !slices.Equal(d.FileOps, want) {
		t.Fatalf("learned %v", d.FileOps)
	}

	aimed := 0
	for number := range 20 {
		for _, p := range d.withMaintenancePlans(number, nil) {
			if !strings.Contains(p.Faults[p.Main].When, "during") {
				continue
			}

			aimed++
			crash, action := p.Faults[p.Main], p.Faults[len(p.Faults)-1]
			if action.Kind != plan.StoreDefragment || action.Params.Get("on") != crash.Params.Get("on") {
				t.Errorf("the crash is not in its action: %v", p.Faults)
			}
		}
	}
	if aimed == 0 {
		t.Error("no crash waits for the action's file operation")
	}
}
