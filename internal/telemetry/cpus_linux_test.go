package telemetry

import (
	"fmt"
	"math"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

func parseCPUList(t *testing.T, list string) []int {
	t.Helper()
	if list == "" {
		return nil
	}
	cpus, err := plan.ParseCPUs(list)
	if err != nil {
		t.Fatal(err)
	}
	return cpus
}

// readingsOneSecondApart returns two readings of the host's CPU counters. load maps lists of CPUs to how busy they were
// between the readings, in percent.
func readingsOneSecondApart(t *testing.T, allowed string, load map[string]int) (first, last hostReading) {
	t.Helper()
	read := func(second int) hostReading {
		text := "cpu  0 0 0 0 0 0 0 0 0 0\n"
		for list, busy := range load {
			for _, cpu := range parseCPUList(t, list) {
				text += fmt.Sprintf("cpu%d %d 0 0 %d 0 0 0 0 0 0\n", cpu, second*busy, second*(100-busy))
			}
		}
		stat, err := proc.ParseHost([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return hostReading{stat: stat, allowedCPUs: parseCPUList(t, allowed), at: time.Unix(int64(second), 0)}
	}
	return read(10), read(11)
}

func equalCPUUse(a, b *run.CPUUse) bool {
	if a == nil || b == nil {
		return a == b
	}
	return math.Abs(a.Testbed-b.Testbed)+math.Abs(a.Idle-b.Idle)+math.Abs(a.Stolen-b.Stolen) < 1e-6
}

// The usage is computed for all CPUs, and separately for the CPU capacity to which brownout is confined.
func TestCPUUsageAccountsForPinningAndQuotas(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		name            string
		allowed, pinned string
		load            map[string]int
		testbed, nodes  time.Duration
		// CPU time per second allowed by an outer cgroup quota that throttled brownout; 0 for none
		quota    time.Duration
		all      run.CPUUse
		confined *run.CPUUse
	}{
		{
			name: "2 shared CPUs", allowed: "0-1", load: map[string]int{"0-1": 100}, testbed: s,
			all: run.CPUUse{Testbed: 0.5},
		},
		{
			name: "8 CPUs, brownout's own CPUs are saturated", allowed: "0-7", pinned: "0-1",
			load: map[string]int{"0-1": 100, "2-7": 20}, testbed: 2 * s,
			all: run.CPUUse{Testbed: 0.25, Idle: 0.6}, confined: &run.CPUUse{Testbed: 1},
		},
		{
			name: "8 CPUs, the nodes' CPUs are saturated", allowed: "0-7", pinned: "0-1",
			load: map[string]int{"0-1": 40, "2-7": 100}, testbed: 8 * s / 10,
			all: run.CPUUse{Testbed: 0.1, Idle: 0.15}, confined: &run.CPUUse{Testbed: 0.4, Idle: 0.6},
		},
		{
			name: "64 CPUs, brownout's own CPUs are saturated", allowed: "0-63", pinned: "0-7,32-39",
			load: map[string]int{"0-7,32-39": 100, "8-31,40-63": 0}, testbed: 16 * s,
			all: run.CPUUse{Testbed: 0.25, Idle: 0.75}, confined: &run.CPUUse{Testbed: 1},
		},
		{
			name: "64 CPUs, the nodes' CPUs are saturated", allowed: "0-63", pinned: "0-7,32-39",
			load: map[string]int{"0-7,32-39": 25, "8-31,40-63": 100}, testbed: 4 * s,
			all: run.CPUUse{Testbed: 0.0625, Idle: 0.1875}, confined: &run.CPUUse{Testbed: 0.25, Idle: 0.75},
		},
		{
			name: "a cpuset of 2 of 64 CPUs", allowed: "62-63", load: map[string]int{"0-61": 0, "62-63": 100},
			testbed: s, all: run.CPUUse{Testbed: 0.5},
		},
		{
			name: "a quota of 2 of 64 CPUs", allowed: "0-63", pinned: "0-15",
			load: map[string]int{"0-15": 10, "16-55": 1, "56-63": 0}, testbed: 16 * s / 10, nodes: 4 * s / 10,
			quota: 2 * s, all: run.CPUUse{Testbed: 0.025, Idle: 62.0 / 64}, confined: &run.CPUUse{Testbed: 0.8},
		},
		{
			name: "every other CPU is offline", allowed: "0,2,4,6", load: map[string]int{"0,2": 0, "4,6": 100},
			testbed: s, all: run.CPUUse{Testbed: 0.25, Idle: 0.5},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			first, last := readingsOneSecondApart(t, tt.allowed, tt.load)
			last.testbedCPU = tt.testbed
			last.ownCPU = tt.testbed + tt.nodes
			if tt.quota > 0 {
				quota := cgroup.AncestorQuota{Quota: cgroup.Quota{Quota: tt.quota, Period: s}}
				first.quotas = []quotaReading{{quota: quota}}
				last.quotas = []quotaReading{{quota: quota, throttledSumOverCPUs: s, throttledPeriodsTime: s}}
			}
			if got := last.cpuUseSince(first, last.allowedCPUs); !equalCPUUse(got, &tt.all) {
				t.Errorf("use of all CPUs = %+v, want %+v", got, tt.all)
			}
			if got := last.confinedCPUUseSince(first, parseCPUList(t, tt.pinned)); !equalCPUUse(got, tt.confined) {
				t.Errorf("confined use = %+v, want %+v", got, tt.confined)
			}
		})
	}
}

func TestCPUUsageOfOtherProgramsIsAveragedOverAllOnlineCPUs(t *testing.T) {
	first, last := readingsOneSecondApart(t, "0,2,4,6", map[string]int{"0,2": 0, "4,6": 100})
	if got := last.noiseSince(first).ForeignCPU; got != 0.5 {
		t.Errorf("with gaps in the numbers, other programs used %v, want 0.5", got)
	}
	delete(last.stat.PerCPU, 0)
	delete(first.stat.PerCPU, 6)
	if got := last.noiseSince(first).ForeignCPU; got != 0.5 {
		t.Errorf("while CPUs went offline and online, other programs used %v, want 0.5", got)
	}
}
