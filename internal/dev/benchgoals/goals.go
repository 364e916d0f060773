package main

import (
	"fmt"
	"slices"
	"strings"
)

var goals = slices.Concat(networkGoals(), diskGoals(), requestGoals(), checkerGoals(), overheadGoals, sideBySideGoals,
	commandGoals)

// commandGoals limit how the cost of a command grows with its input.
var commandGoals = []goal{
	{"check of a register, ten times the operations", "Commands/register/check_history.edn", "ratio", atMost, 15, ""},
	{"dry run of 1000 faults with the same mistake", "Commands/typo/run_-n_s.yaml", "large-cpu-s", atMost, 1, ""},
}

// sideBySideGoals compare this build with the earlier build that package sidebyside uses as its baseline. A
// limit of 1 on a ratio guards against a regression.
var sideBySideGoals = []goal{
	{"a run's time beyond its timeline ÷ that of 780f436d", "FixedCost", "ratio", atMost, 0.4, ""},
	{"testbed's CPU time ÷ the baseline's, 100 operations/s", "TestbedCPU/kvserver_100", "ratio", atMost, 1, ""},
	{"the same, on slowfs", "TestbedCPU/kvserver_100_slowfs", "ratio", atMost, 0.7, ""},
	{"the same, PostgreSQL under sysbench", "TestbedCPU/sysbench_100", "ratio", atMost, 1, ""},
	{"testbed ÷ nodes at 3000 operations/s", "TestbedCPU/kvserver_3000", "testbed/nodes", atMost, 0.4, ""},
	{"the same, on slowfs", "TestbedCPU/kvserver_3000_slowfs", "testbed/nodes", atMost, 0.4, ""},
	{"the same, with a disk.delay", "TestbedCPU/kvserver_3000_delay", "testbed/nodes", atMost, 0.4, ""},
}

// overheadGoals limit the CPU time, memory and throughput that brownout itself costs during a run.
var overheadGoals = []goal{
	{"the testbed's CPU time ÷ the nodes'", "Overhead", "testbed/nodes", atMost, 0.4, ""},
	{"throughput of a saturated Redis lost to request tracing", "Tracing/redis-server", "%lost", atMost, 3, ""},
	{"the same, PostgreSQL", "Tracing/postgres", "%lost", atMost, 3, ""},
	{"saturated etcd before a planned disk.delay ÷ on a plain disk", "SlowFS", "delay-ratio", atLeast, 0.95, ""},
	{"eight threads that write and sync one file, likewise", "SharedLog", "fuse-ratio", atLeast, 0.8, ""},
	{"the same, with provider: seccomp", "SharedLog", "seccomp-ratio", atLeast, 0.8, ""},
	{"peak memory of a run ten times as long", "LongRun/ten_times", "memory-ratio", atMost, 1.5, ""},
	{"check of a whole run, for each operation", "LongRun/ten_times", "check-us/op", atMost, 5, ""},
	{"ten minutes at 3000 operations/s, peak memory", "LongRun/ten_minutes", "peak-MB", atMost, 500, ""},
	{"idle CPU time for each node, 25 nodes ÷ 9", "ClusterSize", "cpu-growth", atMost, 1.25, ""},
	{"telemetry for each node, 25 nodes ÷ 9", "ClusterSize", "size-growth", atMost, 1.25, ""},
	{"load generator's CPU time for each operation ÷ redis-benchmark's", "LoadGenerator", "cpu-ratio", atMost, 1.5, ""},
}

// requestGoals returns the goals for faults that a test adds at run time.
func requestGoals() (all []goal) {
	for _, name := range []string{
		"net.delay", "net.loss", "net.rate", "net.partition", "process.pause", "net.delay during a pause",
	} {
		all = append(all, goal{"slowest call that adds " + name, benchmarkName("Add/" + name), "active-max-ms", atMost, 50, ""})
	}
	return all
}

// diskGoals returns the goals for the overhead and the accuracy of disk fault injection.
func diskGoals() (all []goal) {
	for _, idle := range []string{"slowfs", "passthrough"} {
		all = append(all,
			goal{
				idle + " without rules, append and fdatasync, of native", "IdleByTurns", idle + "-ratio",
				atMost, 1.4, "",
			},
			goal{"the same, alone on the host and in a row", "Idle/append+fdatasync", idle + "-ratio", atMost, 1.4, ""},
			goal{
				idle + " without rules, append of raft-wal, of native", "Idle/raft-wal_append", idle + "-ratio",
				atMost, 1.7, "",
			})
	}
	for _, d := range []string{"1ms", "5ms", "20ms"} {
		all = append(all,
			goal{"disk delay of " + d + ", error p50", "Accuracy/" + d, "error-p50-us", atMost, 300, ""},
			goal{"disk delay of " + d + ", error p99", "Accuracy/" + d, "error-p99-us", atMost, 1500, ""})
	}
	return append(all, goal{"a trapped call without a fault, p50", "Trap", "trap-p50-ns", atMost, 20_000, ""})
}

// checkerGoals returns the goals for the history checker. Times are CPU time on one core.
func checkerGoals() (all []goal) {
	for _, workload := range []string{
		"50 clients, 5% unknown", "50 clients, all known", "50 clients, 10% unknown",
		"5 clients, 5% unknown", "500 clients, 5% unknown",
	} {
		all = append(all, goal{
			"check a million operations, " + workload,
			benchmarkName("Check/1M operations, 1 key, " + workload), "cpu-ms", atMost, 300, "",
		})
	}
	all = append(all, goal{
		"the same with a stale read, and that explained",
		benchmarkName("Check/1M operations, 1 key, 50 clients, 5% unknown, a stale read"), "cpu-ms", atMost,
		300 + 1000, "",
	})
	ten := benchmarkName("Check/10M operations, 1 key, 50 clients, 5% unknown")
	all = append(all,
		goal{"check ten million", ten, "cpu-ms", atMost, 3000, ""},
		goal{"the same, memory beside the history", ten, "MB-more", atMost, 1200, ""},
		goal{"a million from history.jsonl", "CheckFiles/history.jsonl", "cpu-ms", atMost, 3000, ""},
		goal{"a million from history.bin", "CheckFiles/history.bin", "cpu-ms", atMost, 1000, ""})
	for _, keys := range []string{"1 keys", "1000 keys", "30000 keys"} {
		all = append(all,
			goal{
				"check while it runs, 20 000 operations/s, " + keys, benchmarkName("Online/" + keys), "core-%",
				atMost, 5, "",
			},
			goal{"the same, memory", benchmarkName("Online/" + keys), "MB-held", atMost, 64, ""})
	}
	return all
}

// benchmarkName returns a sub-benchmark's name as go test prints it, with underscores for spaces.
func benchmarkName(name string) string { return strings.ReplaceAll(name, " ", "_") }

// networkGoals returns the goals for the network faults.
func networkGoals() (all []goal) {
	for _, d := range []string{"50µs", "100µs", "1ms", "5ms", "10ms", "50ms", "100ms"} {
		for _, g := range []struct {
			q     string
			limit float64
		}{{"p50", 60}, {"p99", 250}} {
			all = append(all, goal{
				"delay of " + d + ", error " + g.q, "DelayError/" + d, g.q + "-µs", atMost, g.limit,
				"host-" + g.q + "-µs",
			})
		}
	}
	for _, share := range []string{"loss-5%", "gilbert-elliott-9.1%", "duplicate-2%", "reorder-25%"} {
		all = append(all,
			goal{share + ", deviation from the request", "Shares/" + share, "off-sigmas", atMost, 3, ""},
			goal{
				share + ", packets treated differently under the same seed", "Shares/" + share, "differ-by-seed",
				atMost, 0, "",
			})
	}
	for _, mbit := range []int{1, 10, 100} {
		all = append(all, goal{
			fmt.Sprintf("rate of %d Mbit/s, UDP", mbit), fmt.Sprintf("UDPRate/%dMbit", mbit),
			"error-%", absAtMost, 1, "",
		})
	}
	for _, mbit := range []int{10, 100} {
		all = append(all, goal{
			fmt.Sprintf("rate of %d Mbit/s, TCP goodput", mbit),
			fmt.Sprintf("TCP/rate-%dMbit", mbit), "goodput-%", atLeast, 93, "",
		})
	}
	all = append(all,
		goal{"wire, small frames read one by one", "WireFrames/single", "frames/s", atLeast, 300_000, "echo-frames/s"},
		goal{
			"wire, the same, ended at the receiver's device", "WireFrames/sunk", "frames/s", atLeast, 300_000,
			"echo-frames/s",
		},
		goal{
			"wire, the same, of a bare echo's for as much CPU time", "WireFrames/single", "of-echo-%",
			atLeast, 75, "",
		},
		goal{
			"wire, small frames of super-packets it splits", "WireFrames/split", "frames/s", atLeast, 300_000,
			"echo-frames/s",
		},
		goal{"wire, requests a second at 10 µs ÷ the bare link's", "Path/requests", "emulator-ratio", atLeast, 0.5, ""},
		goal{"wire, pure delay, one TCP flow", "TCP/delay-100µs", "Mbit/s", atLeast, 5000, ""},
		goal{"wire, per-packet faults, one TCP flow", "TCP/split-duplicate", "Mbit/s", atLeast, 1000, ""},
		goal{
			"clean pair, round trip added while another is impaired", "HealthyPair", "added-by-fault-µs",
			atMost, 1, "",
		},
		goal{"clean pair, round trip added to a bare bridge's", "HealthyPair", "added-by-switch-µs", atMost, 1, ""})
	for _, change := range []string{"delay", "delay-and-heal", "partition-and-heal", "loss", "rate"} {
		for _, q := range []string{"p50", "p99", "max"} {
			all = append(all, goal{
				"change of a fault (" + change + "), " + q, "Impair/" + change, q + "-µs", atMost,
				1000, "host-" + q + "-µs",
			})
		}
	}
	return append(all,
		goal{"wire, CPU at 2000 frames/s", "WireCPU", "cpu-%", atMost, 15, ""},
		goal{"wire, CPU while no pair is impaired", "WireCPU", "healthy-cpu-%", atMost, 0.5, ""})
}
