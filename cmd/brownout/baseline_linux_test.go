package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	"brownout/internal/undo"
)

// These tests require that a store's throughput depends on its faults, and not on how or where brownout runs.

// enterChildCgroup moves this process into a cgroup with the default CPU weight, as systemd does with a shell.
func enterChildCgroup(t *testing.T) (leave func()) {
	t.Helper()
	owner, err := undo.CurrentOwner("slice")
	if err != nil {
		t.Fatal(err)
	}
	group, err := cgroup.JoinSupervisorGroup(owner.String(), cgroup.DefaultShares)
	needs.Supported(t, err)
	return func() {
		if err := group.Remove(); err != nil {
			t.Error(err)
		}
	}
}

// mediansByTurns takes the measurements in turn, several times, and returns the median of each.
func mediansByTurns(measurements ...func() float64) (medians []float64) {
	const rounds = 5
	values := make([][]float64, len(measurements))
	for range rounds {
		for i, measure := range measurements {
			values[i] = append(values[i], measure())
		}
	}
	for _, v := range values {
		medians = append(medians, stats.Median(v))
	}
	return medians
}

func checkRatio(t *testing.T, got, reference float64) {
	t.Helper()
	t.Logf("%.4g against %.4g: ratio %.3f", got, reference, got/reference)
	if ratio := got / reference; !(ratio >= 1-maxFigureShift && ratio <= 1+maxFigureShift) {
		t.Errorf("the figure moved by more than %.0f%%", 100*maxFigureShift)
	}
}

// measureThroughputs runs a closed loop, and returns the throughput of each phase.
func measureThroughputs(t *testing.T, target, fault string) map[string]float64 {
	t.Helper()
	_, file := writeScenario(t, fmt.Sprintf(`version: 1
name: baseline
target: {%s}
workload: {load: {closed: true, clients: 4}}
timeline: {warmup: 300ms, baseline: 1500ms, faults: [{at: 0s, for: 1500ms, %s}], recovery: 0s}
`, target, fault))

	res, _ := runForResult(t, file)
	rates := map[string]float64{}
	for _, p := range res.Phases {
		rates[p.Name] = p.Ops["all"].Rate
	}
	return rates
}

func TestAccuracyBaselineIsTheSameForTheFiveMainFaults(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)

	var baselines []func() float64
	for _, fault := range []string{
		"net.delay: {from: leader, to: followers, add: 5ms}",
		"net.rate: {from: leader, to: followers, limit: 1Mbit/s}",
		"cpu.quota: {on: leader, percent: 20%}",
		"disk.delay: {on: leader, add: 5ms}",
		"gc.pause: {on: leader, length: 50ms, every: 200ms}",
	} {
		baselines = append(baselines, func() float64 { return measureThroughputs(t, "kind: kvserver", fault)["baseline"] })
	}
	medians := mediansByTurns(baselines...)
	t.Logf("%.0f", medians)
	checkRatio(t, slices.Min(medians), slices.Max(medians))
}

func TestAccuracyBaselineShareUnderContentionIsTheSameFromAChildCgroup(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root, needs.Program("redis-server"))

	cpus := proc.AllowedCPUs()
	fault := fmt.Sprintf(`cpu.contend: {on: n1, burners: %d, cpus: "%s"}`, 2*len(cpus), plan.FormatCPUs(cpus))
	fromHere := func() float64 { return measureThroughputs(t, "kind: redis, nodes: 1", fault)["fault"] }
	fromChild := func() float64 {
		defer enterChildCgroup(t)()
		return fromHere()
	}
	medians := mediansByTurns(fromChild, fromHere)
	checkRatio(t, medians[0], medians[1])
}

func TestAccuracyBaselineFallsLittleUnderASmallSteal(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)

	kept := mediansByTurns(func() float64 {
		rates := measureThroughputs(t, `kind: kvserver, placement: "off"`, "cpu.steal: {on: all, percent: 5%}")
		return rates["fault"] / rates["baseline"]
	})
	checkRatio(t, kept[0], 0.95)
}

func TestAccuracyBaselineAgreesWithRedisStartedByHand(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root, needs.Program("redis-server"), needs.Program("redis-benchmark"))

	t.Run("the store is the bottleneck", func(t *testing.T) {
		inBrownout, byHand := countRedisRequests(t, "eval 'for i=1,40000 do end return redis.call(ARGV[1],KEYS[1])' 1 n incr")
		checkRatio(t, inBrownout, byHand)
	})
	// The tool shares its CPUs with the virtual network, and with the packet capture that times its requests.
	t.Run("the tool is the bottleneck", func(t *testing.T) {
		inBrownout, byHand := countRedisRequests(t, "incr n")
		t.Logf("ratio %.3f", inBrownout/byHand)
		if inBrownout < byHand/2 {
			t.Errorf("the testbed costs more than the tool: %v requests against %v", inBrownout, byHand)
		}
	})
}

// countRedisRequests lets redis-benchmark send a command that increments the key n, and returns Redis's own counts.
func countRedisRequests(t *testing.T, command string) (float64, float64) {
	const server = "redis-server --protected-mode no --appendonly yes"
	counter := filepath.Join(t.TempDir(), "counter")
	load := func(address string) string {
		return fmt.Sprintf("timeout 2 redis-benchmark %s -q -n 100000000 %s || redis-cli %[1]s get n >%[3]s",
			address, command, counter)
	}
	readCounter := func() float64 {
		text, _ := os.ReadFile(counter)
		count, err := strconv.ParseFloat(strings.TrimSpace(string(text)), 64)
		if err != nil || os.Remove(counter) != nil {
			t.Fatalf("Redis counted %q requests", text)
		}
		return count
	}

	_, file := writeScenario(t, fmt.Sprintf(`version: 1
name: by-hand
target: {kind: exec, nodes: 1, port: 6379, command: "%s --dir {data}"}
workload: {command: "%s; sleep {duration}"}
timeline: {warmup: 0s, baseline: 2500ms, recovery: 0s}
`, server, load("-h {leader}")))
	inBrownout := func() float64 {
		if res, _ := runForResult(t, file); res.Target.Disk != (run.DiskPath{}) {
			t.Errorf("a run without faults is %s", res.Target.Disk)
		}
		return readCounter()
	}

	byHand := func() float64 {
		port := pickLoopbackPort(t)
		script := fmt.Sprintf("%s --bind 127.0.0.1 --port %s & sleep 0.3; %s; kill $!; wait", server, port, load("-p "+port))
		shell := exec.Command("sh", "-c", script)
		shell.Dir = t.TempDir()
		if out, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return readCounter()
	}
	medians := mediansByTurns(inBrownout, byHand)
	return medians[0], medians[1]
}

func pickLoopbackPort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}
