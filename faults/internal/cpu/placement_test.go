package cpu

import (
	"slices"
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
