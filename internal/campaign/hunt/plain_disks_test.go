package hunt

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/campaign/search"
)

func TestMostClustersOfAHuntNeedNoSlowFS(t *testing.T) {
	const runs = 5
	h := newVariedHunter("etcd")
	h.Variation = Variation{}
	planner := h.Generator.newFailoverPlanner()

	for name, faultsOfRun := range map[string]func(int) []search.Fault{
		"random plans": func(number int) []search.Fault {
			return h.generateSession(number, time.Hour, Coverage{}).Faults
		},
		"failover plans": func(number int) []search.Fault {
			return NewSession(h.Like, planner.draw(number, 2, time.Second)).Faults
		},
	} {
		plain := 0
		for number := range runs {
			if !slices.ContainsFunc(faultsOfRun(number), needsSlowFS) {
				plain++
			}
		}
		if plain <= runs/2 || plain > runs*3/4 {
			t.Errorf("%s: %d of %d runs need no slowfs", name, plain, runs)
		}
	}
}

func TestEveryFailoverPlanOnSlowFSEndsInAPowerLoss(t *testing.T) {
	cutsAllPower := func(f search.Fault) bool { return f.Kind == "power.loss" && f.Params.Get("on") == roleAll }
	for _, p := range NewGenerator(1, threeNodes, supportsAll).newFailoverPlanner().draw(0, 10, time.Second) {
		if !slices.ContainsFunc(p.Faults, cutsAllPower) {
			t.Errorf("a plan has no power loss on all nodes: %v", p.Faults)
		}
	}
}

func TestHuntWithOnlyDiskFaultsHasThemInEveryCluster(t *testing.T) {
	d := NewGenerator(1, threeNodes, needsSlowFS)
	if len(d.withoutDiskFaults().Draw(1, 3, Coverage{})) != 3 {
		t.Error("a run has no random plans")
	}
	if plans := d.newFailoverPlanner().draw(1, 1, time.Second); len(leaderOutagesOf(plans[0])) < 2 {
		t.Errorf("a failover plan has no outages: %v", plans)
	}
}

func TestPlainDisksDoNotMakeRandomDiskFaultsRare(t *testing.T) {
	const seeds, runs = 20, 5

	plansByFamily := map[string]int{}
	for seed := range uint64(seeds) {
		h := newVariedHunter("etcd")
		h.Variation = Variation{}
		h.Generator.Seed = seed

		coverage := Coverage{}
		for number := range runs {
			for _, p := range h.generateSession(number, time.Hour, coverage).Plans {
				coverage[p.Cell]++
				plansByFamily[p.Cell.Family]++
			}
		}
	}

	if onDisk, onCPU := plansByFamily["disk"], plansByFamily["cpu"]; 2*onDisk < onCPU {
		t.Errorf("%d plans with a disk fault, against %d with a fault on the CPU", onDisk, onCPU)
	}
}
