package faults_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
)

// A busyShellTarget runs shell loops, each of which demands a whole CPU.
type busyShellTarget struct {
	idleTarget
	loops int
}

func (b busyShellTarget) Command(*cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/sh", "-c", strings.Repeat("while :; do :; done & ", b.loops) + "wait"}}
}

// startBusyNode returns a cluster of one node once its shell has started all loops.
func startBusyNode(t *testing.T, loops int) *cluster.Cluster {
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) { cfg.Target = busyShellTarget{loops: loops} })
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(10 * time.Millisecond) {
		pids, err := c.Nodes()[0].Pids()
		if len(pids) > loops {
			return c
		}
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("the node has the processes %v, want a shell and %d loops: %v", pids, loops, err)
		}
	}
}

// The program itself must get the CPU time that the fault leaves it. A probe in its cgroup would take a part.
func TestAccuracyCPUFaultsAgreeWithTheKernelsAccounting(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needsTwoCPUs)
	for _, loops := range []int{1, 16} {
		t.Run(fmt.Sprint(loops, " busy"), func(t *testing.T) {
			c := startBusyNode(t, loops)
			for _, tt := range []cpuFaultCase{
				{"cpu.quota", "cgroup2 cgroup1", faults.Dose{"percent": 30.0}, 30, 30},
				{"cpu.quota", "freezer2", faults.Dose{"percent": 30.0}, 30, 30},
				{"cpu.contend", "cgroup2 cgroup1", faults.Dose{"burners": int64(4), "weight": int64(3072)}, 25, 75},
				{"cpu.steal", "cgroup2 cgroup1", faults.Dose{"percent": 40.0, "cpus": "1"}, 60, 40},
				{"cpu.pin", "cgroup2 cgroup1 affinity", faults.Dose{"cpus": "1"}, 100, 100},
			} {
				t.Run(tt.kind+" by "+tt.providers, func(t *testing.T) { tt.check(t, c) })
			}
		})
	}
}

func TestAccuracyCPUStealLeavesItsShareOfEveryCPU(t *testing.T) {
	needs.QuietHost(t)
	cpus := runtime.NumCPU()
	c := startBusyNode(t, 2*cpus)
	for _, percent := range []float64{5, 40} {
		left := (100 - percent) * float64(cpus)
		cpuFaultCase{"cpu.steal", "cgroup2 cgroup1", faults.Dose{"percent": percent}, left, percent}.check(t, c)
	}
}

type cpuFaultCase struct {
	kind, providers string
	params          faults.Dose
	programPercent  float64 // the CPU usage that the fault leaves to the program
	meterPercent    float64 // what the meter should report
}

func (tt cpuFaultCase) check(t *testing.T, c *cluster.Cluster) {
	n := c.Nodes()[0]
	f := prepareFaultAsInARun(t, c, tt.kind, tt.providers, tt.params)
	pids, err := n.Pids()
	if err != nil {
		t.Fatal(err)
	}
	heal := f.inject(t, tt.params)
	time.Sleep(400 * time.Millisecond) // the scheduler needs this long to apply a weight

	began := time.Now()
	programBefore, cgroupBefore := cpuSecondsOfProcesses(t, pids), cpuSecondsOfCgroup(t, n)
	r := f.measureFor(t, 1500*time.Millisecond)
	program := 100 * (cpuSecondsOfProcesses(t, pids) - programBefore) / time.Since(began).Seconds()
	whole := 100 * (cpuSecondsOfCgroup(t, n) - cgroupBefore) / time.Since(began).Seconds()
	heal()
	awaitHealed(t, f.meter)

	t.Logf("the program used %.1f%% of a CPU, and its cgroup %.1f%%", program, whole)
	if math.Abs(program/tt.programPercent-1) > 0.1 {
		t.Errorf("the program used %.1f%% of a CPU, want %v%%", program, tt.programPercent)
	}
	if whole > 1.02*program {
		t.Errorf("other processes in the node's cgroup used %.1f%% of a CPU", whole-program)
	}
	if !r.isVerified() || math.Abs(r.value("percent")/tt.meterPercent-1) > 0.1 {
		t.Errorf("verified %t at %v%%, want %v%%", r.isVerified(), r.value("percent"), tt.meterPercent)
	}
}

// cpuSecondsOfProcesses returns the CPU time of single-threaded processes.
func cpuSecondsOfProcesses(t *testing.T, pids []int) (seconds float64) {
	for _, pid := range pids {
		seconds += readCPUCounterField(t, fmt.Sprintf("/proc/%d/schedstat", pid), 0) / 1e9
	}
	return seconds
}

func cpuSecondsOfCgroup(t *testing.T, n *cluster.Node) float64 {
	if dir, version, err := n.Group().Dir("cpuacct"); err == nil && version == 1 {
		return readCPUCounterField(t, dir+"/cpuacct.usage", 0) / 1e9
	}
	dir, _, err := n.Group().Dir("cpu")
	if err != nil {
		t.Fatal(err)
	}
	return readCPUCounterField(t, dir+"/cpu.stat", 1) / 1e6 // begins with usage_usec
}

func readCPUCounterField(t *testing.T, file string, field int) float64 {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	value, err := strconv.ParseFloat(strings.Fields(string(text))[field], 64)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func TestAccuracyPausesAgreeWithTheLatencyOfIndependentClients(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needsNoRaceDetector)
	c := startCluster(t, 1)
	params := faults.Dose{"length_ns": 300 * ms}

	for kind, providers := range map[string]string{"process.pause": "freezer2 sigstop", "gc.pause": "agent"} {
		for _, clients := range []int{1, 16} {
			t.Run(fmt.Sprint(kind, " with ", clients), func(t *testing.T) {
				f := prepareFaultAsInARun(t, c, kind, providers, params)
				stop := startPauseWitnesses(t, c, clients)
				defer f.inject(t, params)()
				r := f.measureFor(t, 600*time.Millisecond)
				stalls := stop()

				t.Logf("the clients stalled for %v to %v", slices.Min(stalls), slices.Max(stalls))
				if !r.isVerified() {
					t.Error("not verified")
				}
				for _, stall := range stalls {
					// A client also waits while the node resumes, and finishes its collection after a GC pause.
					if ratio := float64(stall) / r.value("p50_ns"); ratio < 0.95 || ratio > 1.15 {
						t.Errorf("a client stalled for %v, the meter for %v", stall, time.Duration(r.value("p50_ns")))
					}
				}
			})
		}
	}
}

// startPauseWitnesses starts clients that ping n1. stop returns the highest latency of each.
func startPauseWitnesses(t *testing.T, c *cluster.Cluster, clients int) (stop func() []time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	longest := make([]time.Duration, clients)
	var wg sync.WaitGroup
	for i := range clients {
		conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", c.Nodes()[0].Addr(6379))
		if err != nil {
			t.Fatal(err)
		}
		context.AfterFunc(ctx, func() { conn.Close() })

		wg.Go(func() {
			for reply := make([]byte, 64); ; time.Sleep(time.Millisecond) {
				sent := time.Now()
				fmt.Fprint(conn, "*1\r\n$4\r\nPING\r\n")
				if _, err := conn.Read(reply); err != nil {
					return
				}
				longest[i] = max(longest[i], time.Since(sent))
			}
		})
	}
	return func() []time.Duration {
		cancel()
		wg.Wait()
		return longest
	}
}
