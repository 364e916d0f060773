package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster/network"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// sabotageScenario is a format string for a scenario with one fault. It has no latency expectations, so only the fault
// can make the run inconclusive, however busy the host is.
const sabotageScenario = `version: 1
name: sabotaged
target: {kind: kvserver, nodes: 3, config: {log_cache: 64}}
workload:
  keys: {count: 20}
  value: %s
  mix: {get: 50%%, put: 50%%}
  load: {rate: %d/s, clients: 6}
  timeout: 1s
timeline:
  warmup: 200ms
  baseline: 1s
  faults:
    - {at: 1s, for: %s, %s}
  recovery: 500ms
expect:
  - linearizable
  - no acknowledged write is lost
seed: 5
`

// A sabotageTime is the time at which a test interferes with a run: a delay after the first matching event.
type sabotageTime struct {
	description string
	match       func(run.Event) bool
	delay       time.Duration
}

func isFaultFired(e run.Event) bool { return e.Type == run.FaultFired }

var (
	earlyInFault = sabotageTime{"that the fault fired", isFaultFired, 500 * time.Millisecond}
	midFault     = sabotageTime{"that the fault fired", isFaultFired, 1300 * time.Millisecond}
	// lateInFault is near the end of a fault that lasts 4 s.
	lateInFault = sabotageTime{"that the fault fired", isFaultFired, 3500 * time.Millisecond}
	// At onceVerified, brownout has confirmed that the fault takes effect, so the run would pass without the sabotage.
	onceVerified = sabotageTime{"that the fault bites", func(e run.Event) bool { return e.Type == run.FaultMeasured && e.Bit == run.EffectVerified }, 0}
	// beforeFault is shortly before the fault starts, when the fault's probe has already measured the baseline.
	beforeFault = sabotageTime{"the fault's phase", func(e run.Event) bool { return e.Type == run.PhaseStarted && e.Phase == "fault" }, 700 * time.Millisecond}
)

// The test reverts an active fault from outside brownout, as another program on the host might, with at least one case
// for each fault family. Each run must be inconclusive, name the fault, and give the fault as the reason. Each run
// takes 8 s, so only two cases run by default; `make bugs` runs all of them.
func TestLiveFaultRevertedByAnotherProcessIsNotVerified(t *testing.T) {
	sampled := os.Getenv("BROWNOUT_BUGS") == ""
	if sampled { // the two default cases use little CPU time
		t.Parallel()
	}
	needs.Host(t, needs.Root)
	defaultCases := []string{"network: no filters", "cpu: no quota"}
	for _, tt := range []struct {
		name     string
		fault    string
		duration string // duration of the fault; 2500ms if empty
		when     sabotageTime
		do       func(saboteur) error
		why      string // regular expression that the verdict's reason must match
	}{
		{
			"network: no filters", "net.delay: {from: n1, to: n2, add: 30ms}", "5s", midFault, saboteur.removeFilters,
			"did not take effect as requested.*( expected 30ms|undone by another program)",
		},
		{
			"network: tc filters of a partition removed", "net.partition: {isolate: n3}", "", midFault,
			saboteur.removeFilters,
			"undone .*port of n1 are none, not bo_pair",
		},
		// The fault is reverted when it is nearly over, so the probes' measurements alone would not reveal the
		// sabotage.
		{"network: tc filters of a delay removed near its end", "net.delay: {from: n1, to: n2, add: 30ms}", "4s", lateInFault, saboteur.removeFilters, "undone .*port of n1 are none, not bo_pair"},
		{"network: tc filters of a rate limit removed near its end", "net.rate: {from: n1, to: n2, limit: 10Mbit/s}", "4s", lateInFault, saboteur.removeFilters, "undone .*port of n1 are none, not bo_pair"},
		{"network: tc filters removed in one direction only", "net.halfopen: {from: n1, to: n2}", "4s", onceVerified, func(p saboteur) error { return p.removeFiltersAt("bo-port1") }, "undone .*port of n2 are none, not bo_flow"},
		{"network: link emulator killed", "net.loss: {from: n1, to: n2, percent: 20%}", "", midFault, func(p saboteur) error { return p.killByArg("_wire") }, "the testbed failed: the wire ended.*fault f1 net.loss"},
		{
			"cpu: no quota", "cpu.quota: {on: n1, percent: 5%, period: 50ms}",
			"5s", midFault, func(p saboteur) error { return p.writeNodeCgroupV1OrV2("cpu.cfs_quota_us", "-1", "cpu.max", "max") },
			"undone .*n1's CPU quota is now: no limit",
		},
		{
			"cpu: freezer-based quota defeated by thawing the node",
			"cpu.quota: {on: n1, percent: 5%, period: 50ms, provider: freezer2}",
			"6s", midFault, saboteur.keepNodeThawed,
			"undone .*n1 used|did not take effect as requested.*above the quota of 5%",
		},
		{
			"cpu: CPU-burning processes killed", "cpu.steal: {on: n1, percent: 40%}",
			"", midFault, func(p saboteur) error { return p.killByArg("_tenant") }, "did not take effect as requested",
		},
		{"cpu: quota of a CPU-burning process halved", "cpu.steal: {on: n1, percent: 60%}", "4s", onceVerified, saboteur.halveBurnerQuota, `undone .*cpu\.(cfs_quota_us|max) of cgroup`},
		{"cpu: CPU-burning process moved out of its cgroup", "cpu.steal: {on: n1, percent: 50%}", "4s", onceVerified, saboteur.moveBurnerOutOfCgroup, "undone .*has left its cgroup"},
		{"cpu: CPU-burning processes frozen", "cpu.steal: {on: n1, percent: 50%}", "4s", onceVerified, saboteur.freezeBurners, "undone .*burners used"},
		{"cpu: quota added to the cgroup of the whole run", "cpu.quota: {on: n1, percent: 5%, period: 50ms}", "4s", midFault, saboteur.limitRunCPU, `undone .*cpu\.(cfs_quota_us|max) of cgroup bo-[^/]* is`},
		{"cpu: pinning removed", "cpu.pin: {on: n1, cpus: '0'}", "", midFault, func(p saboteur) error {
			all, err := os.ReadFile("/sys/devices/system/cpu/online")
			if err != nil {
				return err
			}
			return p.writeNodeCgroup("cpuset.cpus", string(bytes.TrimSpace(all)))
		}, "undone .*n1 may run on CPUs"},
		{
			"disk: slow file system bypassed with a bind mount", "disk.delay: {on: n1, op: open, add: 20ms}", "5s",
			midFault, saboteur.bypassSlowfs,
			"undone .*n1's data changed to ",
		},
		{
			"disk: tmpfs mounted over the data directory", "disk.delay: {on: n1, add: 5ms, provider: fuse}", "4s",
			onceVerified,
			func(p saboteur) error { return p.mountTmpfs("/data") }, "undone .*n1's data changed to tmpfs",
		},
		{
			"disk: tmpfs mounted over the WAL before the fault", "disk.delay: {on: n1, add: 5ms, provider: fuse}", "",
			beforeFault,
			func(p saboteur) error { return p.mountTmpfs("/data/wal") },
			"undone .*another mount: tmpfs .* at /data/wal",
		},
		{
			"disk: competing process killed", "disk.contend: {on: n1, rate: 100}", "4s", onceVerified,
			func(p saboteur) error { return p.killByArg("_tenant") }, "undone .*helper process [0-9]+ has exited",
		},
		{"memory: no limit", "memory.limit: {on: n1, limit: 38MiB}", "5s", onceVerified, func(p saboteur) error {
			return p.writeNodeCgroupV1OrV2(
				"memory.limit_in_bytes", "-1", "memory.max", "max")
		}, "undone .*memory limit is unlimited"},
		{"memory: out of the limit's cgroup", "memory.limit: {on: n1, limit: 38MiB}", "5s", onceVerified, saboteur.moveNodeOutOfMemoryCgroup, "undone .*has left n1's cgroup"},
		{"memory: a lower limit", "memory.limit: {on: n1, limit: 38MiB}", "5s", onceVerified, func(p saboteur) error {
			return p.writeNodeCgroupV1OrV2("memory.limit_in_bytes", "36M", "memory.max", "36M")
		}, "undone .*memory"},
		{
			"memory: no pressure", "memory.pressure: {on: n1, limit: 16MiB}", "5s", onceVerified,
			func(p saboteur) error { return p.signalByArg("_tenant", unix.SIGSTOP) },
			"undone .*helper process [0-9]+ is stopped",
		},
		{
			"allocation stalls: memory limit removed repeatedly", "memory.stall: {on: n1, length: 200ms, every: 500ms}",
			"5s", onceVerified,
			saboteur.keepMemoryUnlimited,
			"undone .*no allocation stall in",
		},
		{
			"pause: node thawed early", "process.pause: {on: n1, length: 2s}", "", earlyInFault,
			func(p saboteur) error { return p.writeNodeCgroup("cgroup.freeze", "0") },
			"did not take effect as requested: n1: no full stop of at least half the requested 2s",
		},
		{
			"gc: pauses prevented by hiding the admin socket", "gc.pause: {on: n1, length: 50ms, every: 200ms}", "5s",
			onceVerified,
			saboteur.hideAdminSocket,
			"undone .*n1 did not pause for|did not take effect as requested.*no admin socket",
		},
		{
			"gc: heap ballast released", "gc.storm: {on: n1, heap: 32MiB}", "5s", onceVerified,
			func(p saboteur) error { return p.postAdmin("/fault/gcstorm", "{}") }, "undone .*RSS is .* above baseline",
		},
		{
			"power: node restarted early by another program", "power.loss: {on: n1}", "4s", beforeFault,
			func(p saboteur) error { return p.restartNodeAfterExit(func(int) error { return nil }) },
			"another program (restarted the node|removed f1)",
		},
		{"clock: skew reset", "clock.skew: {on: n1, add: 5s}", "", midFault, func(p saboteur) error {
			return p.postAdmin("/fault/clock", "{}")
		}, "did not take effect as requested.*clock offset .*requested"},
		{
			"neighbour: noisy process killed", "neighbour.noisy: {on: n1, cpu: 40%}", "", midFault,
			func(p saboteur) error { return p.killByArg("_tenant") }, "did not take effect as requested.*the neighbour",
		},
		{
			"server: lock released", "lock.hold: {on: n1, add: 20ms}", "5s", midFault,
			func(p saboteur) error { return p.postAdmin("/fault/lock", "{}") }, "did not take effect as requested",
		},
	} {
		if sampled && !slices.Contains(defaultCases, tt.name) {
			continue
		}
		t.Run(tt.name, func(t *testing.T) {
			if sampled {
				t.Parallel()
			}
			value, rate := "64B", 60
			// For the memory faults, the store's log must fill the node's page cache, but not its heap.
			if strings.HasPrefix(tt.name, "memory") {
				value, rate = "64KiB", 200
			}
			res := runAndSabotage(t, fmt.Sprintf(sabotageScenario, value, rate, cmp.Or(tt.duration, "2500ms"),
				tt.fault), tt.when, tt.do)
			kind := regexp.MustCompile(`[a-z]+\.[a-z]+`).FindString(tt.fault)
			if !strings.Contains(res.Why, "f1 "+kind) || !regexp.MustCompile(tt.why).MatchString(res.Why) {
				t.Errorf("why = %q, want f1 %s and %q", res.Why, kind, tt.why)
			}
		})
	}
}

// These cases harm a node or its disk. The verdict's reason then names that harm, and need not name the fault.
func TestLiveFaultRevertedByAnotherProcessWithHarmToTheNode(t *testing.T) {
	if os.Getenv("BROWNOUT_BUGS") == "" {
		t.Skip("takes 20 seconds; run make bugs")
	}
	needs.Host(t, needs.Root)

	t.Run("FUSE connection aborted", func(t *testing.T) {
		scenario := fmt.Sprintf(sabotageScenario, "64B", 60, "4s", "disk.delay: {on: n1, add: 5ms, provider: fuse}")
		res := runAndSabotage(t, scenario, onceVerified, saboteur.abortFUSE)
		checkContainsInOrder(t, res.Why, "the testbed failed", "n1: its slowfs server exited")

		const maxFsyncs = 4000 / 5 // of 5 ms each in 4 s, one at a time
		if delayed, _ := res.Faults[0].Measured["hits"].(float64); delayed > maxFsyncs {
			t.Errorf("%v fsyncs were delayed, but at most %d fit into the fault", delayed, maxFsyncs)
		}
	})

	t.Run("node restarted without its clock offset", func(t *testing.T) {
		scenario := fmt.Sprintf(sabotageScenario, "64B", 60, "6s", "clock.offset: {on: n1, add: 1h}")
		// The fault begins with a restart, which must be over.
		res := runAndSabotage(t, scenario, lateInFault, saboteur.killAndRestartNode)
		checkContainsInOrder(t, res.Why, "n1 exited unexpectedly")
		checkContainsInOrder(t, res.Faults[0].Why, "undone by another program", "clock offset 0s (requested 1h")
	})
}

// The test overloads or kills the link emulator during a run. The run must report that and be inconclusive, although
// the fault itself takes effect.
func TestLiveOverloadedOrKilledLinkEmulatorMakesRunInconclusive(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	const fault = "net.delay: {from: n1, to: n2, add: 30ms}"
	target := netip.AddrPortFrom(network.IP4(1), 9) // a port of n2 without a listener
	for _, tt := range []struct {
		name  string
		fault string
		do    func(saboteur) error
		why   string // regular expression that the verdict's reason must match
	}{
		{"queue overflows", fault, func(p saboteur) error {
			return p.pauseLinkEmulator(func() error { return p.floodUDP(target, 30_000) })
		}, `testbed starved: the link emulator was overloaded and dropped \d+ packets`},
		{
			"killed while two other nodes are partitioned",
			fault + "}\n    - {at: 1s, for: 2500ms, net.partition: {from: n2, to: n3}",
			func(p saboteur) error { return p.killByArg("_wire") }, "the testbed failed: the wire ended",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			res := runAndSabotage(t, fmt.Sprintf(sabotageScenario, "64B", 60, "4s", tt.fault), earlyInFault, tt.do)
			if !regexp.MustCompile(tt.why).MatchString(res.Why) {
				t.Errorf("why = %q, want %q", res.Why, tt.why)
			}
		})
	}
}

func TestLiveStalledLinkEmulatorMakesRunInconclusive(t *testing.T) {
	t.Parallel()
	stallLinkEmulator(t)
}

func TestAccuracyStalledLinkEmulatorIsNamedAsTheLongestDisturbance(t *testing.T) {
	needs.QuietHost(t)
	res := stallLinkEmulator(t)
	checkContainsInOrder(t, res.Why, "the link emulator stalled for")
	if late := time.Duration(res.Wire.LatenessP99); late < 100*time.Millisecond {
		t.Errorf("the link emulator reports a p99 delivery lag of %v, want at least 100ms", late)
	}
}

// stallLinkEmulator stops the link emulator for 200 ms, and checks what holds at any speed. All writes pass through the
// emulator, because its delivery lag matters only if it can change the result of an expectation.
func stallLinkEmulator(t *testing.T) run.Result {
	needs.Host(t, needs.Root)
	scenario := fmt.Sprintf(sabotageScenario, "64B", 60, "4s", "net.delay: {from: leader, to: followers, add: 30ms}")
	scenario = strings.Replace(scenario, "expect:\n", "expect:\n  - p99 during net.delay < 120ms\n", 1)
	// With the default timeouts, a busy host can add an election, which breaks that limit by itself.
	scenario = strings.Replace(scenario, "log_cache: 64", "log_cache: 64, heartbeat: 3s, election: 3s, lease: 3s", 1)
	res := runAndSabotage(t, scenario, earlyInFault, func(p saboteur) error {
		return p.pauseLinkEmulator(func() error {
			time.Sleep(200 * time.Millisecond)
			return nil
		})
	})
	if late := time.Duration(res.Wire.LatenessMax); late < 100*time.Millisecond {
		t.Errorf("the link emulator reports a longest delivery lag of %v, want at least 100ms", late)
	}
	return res
}

// runAndSabotage runs a scenario, calls do at the given time, and returns the result, which must be inconclusive.
func runAndSabotage(t *testing.T, scenario string, when sabotageTime, do func(saboteur) error) (res run.Result) {
	t.Helper()
	dir, file := writeScenario(t, scenario)
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "--no-stacks")
	var errOut bytes.Buffer
	cmd.Stderr = &errOut
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	p := saboteur{cmd, filepath.Join(dir, "r"), ended}
	missed := ""
	withHighestPriority(func() { // on a busy host, the sabotage could otherwise come after the fault has ended
		if !p.awaitEvent(when.match) {
			missed = fmt.Sprintf("nothing to undo: the run never showed %s\n", when.description)
			return
		}
		time.Sleep(when.delay)
		if err := do(p); err != nil {
			missed = fmt.Sprintf("sabotage: %v\n", err)
		}
	})
	<-ended
	if missed != "" {
		t.Fatal(missed + errOut.String())
	}
	b, err := os.ReadFile(filepath.Join(dir, "r", run.ResultFile))
	if err == nil {
		err = json.Unmarshal(b, &res)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, errOut.String())
	}
	t.Log(res.Why)
	if code := cmd.ProcessState.ExitCode(); code != 4 || res.Verdict != run.Inconclusive {
		t.Errorf("exit %d, verdict %s: %s\n%s", code, res.Verdict, res.Why, errOut.String())
	}
	return res
}
