package cpu

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestBurnersTakeAsManyOfANodesCPUsAsSpareTheOthers(t *testing.T) {
	var host []int
	for len(host) < 64 {
		host = append(host, 2*len(host))

		if got := (burnerSite{cpus: host, sharers: 1}).chooseCPUs(); !slices.Equal(got, host) {
			t.Errorf("a node that has %d CPUs to itself keeps %v", len(host), got)
		}
		for nodes := 2; nodes <= 9; nodes++ {
			checkPartsOfSharedCPUs(t, host, nodes)
		}
	}
}

// checkPartsOfSharedCPUs gives each node a part, with faults that alternate between a steal and a contention.
func checkPartsOfSharedCPUs(t *testing.T, host []int, nodes int) {
	t.Helper()
	users := map[int]int{}
	for i := range nodes {
		site := burnerSite{cpus: host, sharers: nodes, earlier: i, needsOneCPU: i%2 == 1}
		got := site.chooseCPUs()

		isLargest := (len(got)+1)*nodes > len(host)
		if len(got) == 0 || (site.needsOneCPU && len(got) > 1) || (!site.needsOneCPU && !isLargest) {
			t.Errorf("%+v gets %v", site, got)
		}
		for _, cpu := range got {
			if users[cpu]++; users[cpu] > 1+i/len(host) {
				t.Errorf("%+v shares CPU %d, although another has fewer nodes", site, cpu)
			}
		}
	}
}

func TestFaultKeepsTheCPUsThatWereChosenBeforeTheBaseline(t *testing.T) {
	all := []int{0, 1, 2, 3}
	for _, tt := range []struct {
		name, targets string
		first         []int // the CPUs of n1; n2 has all
		needsOneCPU   bool
		want          string
	}{
		{"a steal on all", "n1 n2", all, false, "map[n1:[0 1 2 3] n2:[0 1 2 3]]"},
		{"a steal on one", "n2", all, false, "map[n2:[2 3]]"},
		{"a steal beside a pinned node", "n1 n2", all[2:], false, "map[n1:[2 3] n2:[0 1]]"},
		{"contention on all", "n1 n2", all, true, "map[n1:[3] n2:[1]]"},
	} {
		l := cpuLayout{len(all), map[string][]int{"n1": tt.first, "n2": all}}
		for _, when := range []string{"before the baseline", "at the injection"} {
			placed := l.placeBurners(strings.Fields(tt.targets), tt.needsOneCPU)
			if fmt.Sprint(placed) != tt.want {
				t.Errorf("%s, %s: %v, want %s", tt.name, when, placed, tt.want)
			}
			maps.Copy(l.nodes, placed)
		}
	}
}

func TestLineSaysIfTheFaultTookCPUsAway(t *testing.T) {
	for baseline, want := range map[int]bool{1: false, 4: true} {
		_, line := summarizeContention([]contendSample{{Node: "n1", CPUs: 1, BaselineCPUs: baseline}}, 5)
		if strings.Contains(line, "n1 pinned to 1 of its") != want {
			t.Errorf("with %d CPUs before: %s", baseline, line)
		}
	}
}
