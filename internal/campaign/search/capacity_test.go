package search

import "testing"

func TestCapacityEstimatorAllowsMoreRunsWhileCPUsAreIdle(t *testing.T) {
	for _, tt := range []struct {
		name         string
		others, each float64 // number of CPUs, out of 2, that other work uses and that each run uses
		memoryShort  bool
		want         int
	}{
		{"each run uses little CPU", 0, 0.2, false, 9},
		{"each run uses more CPU", 0, 0.4, false, 4},
		{"other work uses half of the CPUs", 1, 0.2, false, 3},
		{"a busy host", 2, 0.2, false, 1},
		{"the host is short of memory", 0, 0.2, true, 1},
	} {
		var r capacityEstimator
		running := 1
		for range 200 {
			busy := min(2, tt.others+tt.each*float64(running))
			r.addSample(HostUsage{Idle: 2 - busy, Busy: busy, IsLowOnMemory: tt.memoryShort}, running)
			if r.hasCapacityFor(running + 1) {
				running++
			}
		}
		if running > tt.want || running < max(tt.want-1, 1) {
			t.Errorf("%s: %d runs, want %d or one less", tt.name, running, tt.want)
		}
	}
}

func TestFewerRunsExecuteInParallelWhenHostCPUsAreSaturated(t *testing.T) {
	for idle, want := range map[float64]int{0: 3, 0.5: 8} {
		var r capacityEstimator
		running := 8
		for range 200 {
			r.addSample(HostUsage{Idle: idle, Busy: 2 - idle}, running)
			if r.shouldShedRun(running) {
				running--
			}
		}
		if running != want {
			t.Errorf("%v idle CPUs: %d runs, want %d", idle, running, want)
		}
	}
}
