package faults_test

import (
	"context"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
)

// A providerCase is a fault for the conformance tests, both the live one and the one of accuracy.
type providerCase struct {
	kind      string
	providers string // space-separated alternatives, of which a host supports at most one
	dose      faults.Dose
	// changed replaces dose while the fault is active, unless it is nil. Choose it so that dose misses its bound in
	// [showsEffect]: twice the delay, or half the rate.
	changed faults.Dose
	hold    time.Duration // see faultstest.Subject; 0 for a meter that needs little time

	// demand makes the node use the limited resource, without which the meter does not verify a limit. The live test
	// saves this CPU time, since the meter's own probe reaches the limit.
	demand func(*testing.T, faults.Bench)
	// trigger causes the event without which the active fault has no effect.
	trigger func(*testing.T, faults.Bench)
}

// A providerGroup holds cases that run in turn on one cluster.
type providerGroup struct {
	name  string
	start func(*testing.T) *cluster.Cluster
	site  faults.Site
	cases []providerCase
	needs []needs.Need
}

var providerGroups = []providerGroup{
	{name: "link", start: clusterOf(2), site: linkSite("n1", "n2"), cases: linkCases},
	{name: "packet", start: clusterOf(2), site: linkSite("n1", "n2"), cases: packetCases},
	{name: "connection", start: clusterOf(2), site: linkSite("n1", "n2"), cases: connectionCases},
	{name: "netem", start: clusterOf(2), site: linkSite("n1", "n2"), cases: netemCases, needs: []needs.Need{needsNetem}},
	{name: "dns", start: clusterOf(1, withCache, withNewAddresses), site: siteN1, cases: dnsCases},
	{name: "request", start: startUncalledApp, site: clientToFirstNode, cases: requestCases},

	{name: "slow-disk", start: clusterOf(1), site: siteN1, cases: slowDiskCases},
	{name: "failing-disk", start: clusterOf(1), site: siteN1, cases: failingDiskCases},
	{name: "damage", start: startNodeWithAFile, site: siteN1, cases: damageCases},
	{name: "seccomp", start: startSeccompNode, site: siteN1, cases: seccompCases},
	{
		name: "loop", start: clusterOf(1, withLoopDevice), site: siteN1, cases: loopDeviceCases,
		needs: []needs.Need{needsLoopDevice},
	},
	{
		name: "dm-delay", start: clusterOf(1, withBlock(cluster.BlockExt4)), site: siteN1, cases: dmDelayCases,
		needs: []needs.Need{needsDeviceMapper},
	},
	{
		name: "dm-flakey", start: clusterOf(1, withBlock(cluster.BlockBare)), site: siteN1, cases: dmFlakeyCases,
		needs: []needs.Need{needsDeviceMapper},
	},

	{name: "quota", start: clusterOf(1), site: siteN1, cases: quotaCases},
	{name: "cpu", start: clusterOf(1), site: siteN1, cases: cpuCases},
	{name: "pin", start: clusterOf(1), site: siteN1, cases: pinCases, needs: []needs.Need{needsTwoCPUs}},
	{name: "memory", start: startNodeOnDisk, site: siteN1, cases: memoryCases},
	{name: "neighbour", start: startNodeOnDisk, site: siteN1, cases: neighbourCases},

	{name: "process", start: clusterOf(3), site: siteN1, cases: processCases},
	{name: "gc", start: clusterOf(1), site: siteN1, cases: gcCases, needs: []needs.Need{needsNoRaceDetector}},
	{name: "collection", start: startCollectingGoCluster, site: siteN1, cases: collectionCases},
	{name: "lock", start: clusterOf(3), site: siteN1, cases: lockCases},
	// Only the leader encodes commands, so the fault is on all nodes.
	{name: "codec", start: clusterOf(3), site: faults.Site{Nodes: []string{"n1", "n2", "n3"}}, cases: codecCases},
	{name: "clock", start: clusterOf(1), site: siteN1, cases: clockCases},
	{name: "code", start: clusterOf(1), site: siteN1, cases: codeCases},
	{name: "no-admin-socket", start: clusterOf(1, withOKTarget), site: siteN1, cases: anyProgramCases},

	// The cache runs in a sandbox that does not count as a node, but faults can address it by name like a node.
	{name: "cache", start: startNodeAndCache, site: faults.Site{Nodes: []string{"cache"}}, cases: cacheCases},
	{name: "cache-link", start: startNodeAndCache, site: linkSite("n1", "cache"), cases: linkCases[:1]},
}

var linkCases = []providerCase{
	{
		kind: "net.delay", providers: "wire",
		dose:    faults.Dose{"add_ns": 10 * ms},
		changed: faults.Dose{"add_ns": 25 * ms},
	},
	{
		kind: "net.delay", providers: "wire",
		dose: faults.Dose{"trace": "5ms, 15ms, 10ms"},
		changed: faults.Dose{
			"add_ns":    20 * ms,
			"jitter_ns": 5 * ms,
			"dist":      "normal",
			"corr":      30.0,
			"order":     "keep",
		},
	},
	{
		kind: "net.rate", providers: "wire",
		dose:    faults.Dose{"limit_bits_per_s": int64(10e6), "queue_bytes": int64(256 << 10)},
		changed: faults.Dose{"limit_bits_per_s": int64(5e6), "queue_bytes": int64(64 << 10)},
	},
	{
		kind: "net.rate", providers: "wire", hold: 2 * time.Second,
		dose: faults.Dose{"trace": "0s 2Mbit/s, 400ms 1Mbit/s"},
	},
	{
		kind: "net.flood", providers: "flows",
		dose:    faults.Dose{"limit_bits_per_s": int64(20e6), "flows": int64(4), "udp": 20.0},
		changed: faults.Dose{"limit_bits_per_s": int64(10e6), "flows": int64(2), "udp": 50.0},
	},
}

var packetCases = []providerCase{
	{
		kind: "net.loss", providers: "wire",
		dose:    faults.Dose{"percent": 20.0},
		changed: faults.Dose{"percent": 60.0, "burst": int64(3)},
	},
	{kind: "net.loss", providers: "wire", dose: faults.Dose{"every": int64(4)}},
	{kind: "net.loss", providers: "wire", dose: faults.Dose{"first": int64(400)}},
	{
		kind: "net.duplicate", providers: "wire",
		dose:    faults.Dose{"percent": 20.0},
		changed: faults.Dose{"percent": 60.0},
	},
	{
		kind: "net.reorder", providers: "wire", hold: time.Second,
		dose:    faults.Dose{"percent": 15.0, "add_ns": 5 * ms},
		changed: faults.Dose{"percent": 60.0, "add_ns": 5 * ms},
	},
	{
		kind: "net.corrupt", providers: "wire",
		dose:    faults.Dose{"percent": 20.0},
		changed: faults.Dose{"percent": 60.0},
	},
}

var connectionCases = []providerCase{
	{kind: "net.reset", providers: "sock_diag", dose: faults.Dose{"every_ns": 100 * ms}},
	{kind: "net.halfopen", providers: "ebpf", dose: faults.Dose{"new": "pass"}},
	{kind: "net.halfopen", providers: "ebpf", dose: faults.Dose{"new": "drop", "one_way": true}},
	{kind: "net.partition", providers: "ebpf", dose: faults.Dose{"one_way": true}},
	{kind: "net.mtu", providers: "ebpf", dose: faults.Dose{"size_bytes": int64(1400)}},
}

// The intensities are large, because these cases usually run in an emulated machine.
var netemCases = []providerCase{
	{
		kind: "net.delay", providers: "netem", hold: time.Second,
		dose:    faults.Dose{"add_ns": 200 * ms},
		changed: faults.Dose{"add_ns": 400 * ms},
	},
	{
		kind: "net.delay", providers: "netem",
		dose: faults.Dose{"add_ns": 200 * ms, "jitter_ns": 60 * ms, "dist": "normal"},
	},
	{
		kind: "net.delay", providers: "netem",
		dose: faults.Dose{"add_ns": 200 * ms, "jitter_ns": 80 * ms, "dist": "uniform"},
	},
	{
		kind: "net.delay", providers: "netem",
		dose: faults.Dose{"add_ns": 200 * ms, "jitter_ns": 80 * ms, "dist": "pareto"},
	},
	{
		kind: "net.rate", providers: "netem", hold: 3 * time.Second,
		dose: faults.Dose{"limit_bits_per_s": int64(500e3), "queue_bytes": int64(64 << 10)},
	},
	{
		kind: "net.loss", providers: "netem", hold: time.Second,
		dose:    faults.Dose{"percent": 10.0},
		changed: faults.Dose{"percent": 30.0},
	},
	{kind: "net.loss", providers: "netem", dose: faults.Dose{"percent": 20.0, "burst": 4.0}},
	{kind: "net.duplicate", providers: "netem", dose: faults.Dose{"percent": 20.0}},
	{kind: "net.reorder", providers: "netem", dose: faults.Dose{"percent": 25.0, "add_ns": 20 * ms}},
	{kind: "net.corrupt", providers: "netem", dose: faults.Dose{"percent": 20.0}},
}

var dnsCases = []providerCase{
	{
		kind: "dns.delay", providers: "nameserver",
		dose:    faults.Dose{"add_ns": 200 * ms, "name": "N1."},
		changed: faults.Dose{"add_ns": 400 * ms, "name": "N1."},
	},
	{
		kind: "dns.error", providers: "nameserver",
		dose:    faults.Dose{"error": "nxdomain", "name": "n*"},
		changed: faults.Dose{"error": "timeout", "name": "n*"},
	},
	{kind: "dns.stale", providers: "nameserver", trigger: changeAddressOfCache},
}

var requestCases = []providerCase{
	{
		kind: "http.delay", providers: "proxy",
		dose:    faults.Dose{"port": int64(appPort), "add_ns": 200 * ms, "path": "/orders/{id}"},
		changed: faults.Dose{"port": int64(appPort), "add_ns": 400 * ms, "path": "/orders/{id}"},
	},
	{
		kind: "http.error", providers: "proxy",
		dose:    faults.Dose{"port": int64(appPort), "percent": 20.0, "method": "post"},
		changed: faults.Dose{"port": int64(appPort), "percent": 60.0, "method": "post"},
	},
	{
		kind: "http.lose_reply", providers: "proxy",
		dose:    faults.Dose{"port": int64(appPort), "mode": "drop"},
		changed: faults.Dose{"port": int64(appPort), "mode": "drop", "path": "*?a=*"},
	},
	{
		kind: "grpc.delay", providers: "proxy",
		dose:    faults.Dose{"port": int64(appPort), "add_ns": 200 * ms},
		changed: faults.Dose{"port": int64(appPort), "add_ns": 400 * ms},
	},
	{
		kind: "grpc.error", providers: "proxy",
		dose:    faults.Dose{"port": int64(appPort), "method": "Put"},
		changed: faults.Dose{"port": int64(appPort), "method": "Put", "code": "aborted"},
	},
	{
		kind: "grpc.lose_reply", providers: "proxy",
		dose:    faults.Dose{"port": int64(appPort), "mode": "reset"},
		changed: faults.Dose{"port": int64(appPort), "mode": "reset", "method": "KV/Put"},
	},
}

var slowDiskCases = []providerCase{
	{
		kind: "disk.delay", providers: "fuse",
		dose:    faults.Dose{"op": "fsync", "add_ns": 30 * ms},
		changed: faults.Dose{"op": "fsync", "add_ns": 60 * ms},
	},
	{kind: "disk.delay", providers: "fuse", dose: faults.Dose{"op": "write", "add_ns": 30 * ms}},
	{kind: "disk.delay", providers: "fuse", dose: faults.Dose{"op": "read", "add_ns": 30 * ms}},
	{kind: "disk.delay", providers: "fuse", dose: faults.Dose{"op": "open", "add_ns": 30 * ms}},
	{kind: "disk.delay", providers: "fuse", dose: faults.Dose{"op": "rename", "add_ns": 30 * ms}},
	{
		kind: "disk.delay", providers: "fuse",
		dose: faults.Dose{"op": "write", "add_ns": 30 * ms, "jitter_ns": 5 * ms, "dist": "normal"},
	},
	{kind: "disk.delay", providers: "fuse", dose: faults.Dose{"op": "fsync", "trace": "20ms, 20ms, 20ms, 80ms"}},
	{kind: "disk.hang", providers: "fuse", dose: faults.Dose{"op": "write", "each_ns": 50 * ms}},
	{kind: "disk.rate", providers: "fuse", dose: faults.Dose{"op": "write", "limit_bytes_per_s": int64(1 << 20)}},
	{kind: "disk.iops", providers: "fuse", dose: faults.Dose{"op": "all", "limit": int64(100)}},
}

var failingDiskCases = []providerCase{
	{kind: "disk.hang", providers: "fuse", dose: faults.Dose{"op": "fsync"}},
	{kind: "disk.hang", providers: "fuse", dose: faults.Dose{"op": "all"}},
	{kind: "disk.error", providers: "fuse", dose: faults.Dose{"op": "fsync", "errno": "EIO", "percent": 20.0}},
	{kind: "disk.error", providers: "fuse", dose: faults.Dose{"op": "open", "errno": "EROFS", "after": int64(3)}},
	{kind: "disk.full", providers: "fuse", dose: faults.Dose{"free_bytes": int64(8192)}},
	{kind: "disk.full", providers: "fuse", dose: faults.Dose{"free_bytes": int64(20e6)}},
	{kind: "disk.torn", providers: "fuse", dose: faults.Dose{"prefix": 50.0}},
	{kind: "power.loss", providers: "fuse", dose: faults.Dose{"restart_ns": 100 * ms}},
	{kind: "disk.corrupt", providers: "fuse", dose: faults.Dose{"percent": 30.0, "bits": int64(3)}},
	{kind: "power.loss", providers: "fuse"},
}

var damageCases = []providerCase{
	{
		kind: "disk.damage", providers: "files",
		dose: faults.Dose{"how": "flip", "file": "log", "files": int64(1), "bits": int64(1)},
	},
}

var seccompCases = []providerCase{
	{
		kind: "disk.delay", providers: "seccomp",
		dose:    faults.Dose{"op": "fsync", "add_ns": 30 * ms},
		changed: faults.Dose{"op": "fsync", "add_ns": 60 * ms},
	},
	{kind: "disk.delay", providers: "seccomp", dose: faults.Dose{"op": "write", "add_ns": 30 * ms}},
	{kind: "disk.delay", providers: "seccomp", dose: faults.Dose{"op": "read", "add_ns": 30 * ms}},
	{kind: "disk.delay", providers: "seccomp", dose: faults.Dose{"op": "open", "add_ns": 30 * ms}},
	{kind: "disk.delay", providers: "seccomp", dose: faults.Dose{"op": "rename", "add_ns": 30 * ms}},
	{kind: "disk.hang", providers: "seccomp", dose: faults.Dose{"op": "fsync"}},
	{kind: "disk.hang", providers: "seccomp", dose: faults.Dose{"op": "all"}},
	{kind: "disk.error", providers: "seccomp", dose: faults.Dose{"op": "fsync", "errno": "EIO", "percent": 30.0}},
	{kind: "disk.error", providers: "seccomp", dose: faults.Dose{"op": "write", "errno": "ENOSPC", "after": int64(5)}},
}

var loopDeviceCases = []providerCase{
	{
		kind: "disk.iops", providers: "io.max blkio.throttle", hold: 3 * time.Second,
		dose:    faults.Dose{"op": "write", "limit": int64(200)},
		changed: faults.Dose{"op": "write", "limit": int64(100)},
	},
	{
		kind: "disk.rate", providers: "io.max blkio.throttle", hold: 3 * time.Second,
		dose: faults.Dose{"op": "read", "limit_bytes_per_s": int64(1 << 20)},
	},
	{
		kind: "disk.rate", providers: "io.max blkio.throttle", hold: 3 * time.Second, demand: demandWrites,
		dose: faults.Dose{"op": "write", "limit_bytes_per_s": int64(512 << 10)},
	},
	{kind: "power.loss", providers: "ext4"},
}

var dmDelayCases = []providerCase{
	{
		kind: "disk.delay", providers: "dm-delay", hold: 4 * time.Second,
		dose:    faults.Dose{"op": "fsync", "add_ns": 120 * ms},
		changed: faults.Dose{"op": "fsync", "add_ns": 240 * ms},
	},
}

var dmFlakeyCases = []providerCase{
	{
		kind: "disk.error", providers: "dm-flakey", hold: 4 * time.Second,
		dose: faults.Dose{"op": "fsync", "errno": "EIO", "percent": 100.0},
	},
}

var quotaCases = []providerCase{
	{
		kind: "cpu.quota", providers: "cgroup2 cgroup1", hold: 2 * time.Second, demand: demandCPU,
		dose:    faults.Dose{"percent": 20.0, "period_ns": 50 * ms},
		changed: faults.Dose{"percent": 10.0, "period_ns": 50 * ms},
	},
}

var cpuCases = []providerCase{
	{
		kind: "cpu.steal", providers: "cgroup2 cgroup1", hold: 2 * time.Second,
		dose:    faults.Dose{"percent": 40.0, "burst_ns": 10 * ms},
		changed: faults.Dose{"percent": 20.0, "burst_ns": 10 * ms},
	},
	{
		kind: "cpu.contend", providers: "cgroup2 cgroup1", hold: 2 * time.Second,
		dose:    faults.Dose{"burners": int64(2), "weight": int64(512)},
		changed: faults.Dose{"burners": int64(2), "weight": int64(2048)},
	},
	{
		// The quota is low, so that a busy loop reaches it on a busy host.
		kind: "cpu.quota", providers: "freezer2", hold: 2 * time.Second, demand: demandCPU,
		dose:    faults.Dose{"percent": 10.0, "period_ns": 50 * ms},
		changed: faults.Dose{"percent": 5.0, "period_ns": 50 * ms},
	},
}

var pinCases = []providerCase{
	{
		kind: "cpu.pin", providers: "cgroup2 cgroup1",
		dose:    faults.Dose{"cpus": "0"},
		changed: faults.Dose{"cpus": "1"},
	},
	{
		kind: "cpu.pin", providers: "affinity",
		dose:    faults.Dose{"cpus": "1"},
		changed: faults.Dose{"cpus": "0"},
	},
}

var memoryCases = []providerCase{
	{
		kind: "memory.limit", providers: "cgroup2 cgroup1", hold: 2 * time.Second, demand: demandPageCache,
		dose:    faults.Dose{"limit_bytes": int64(64 << 20)},
		changed: faults.Dose{"limit_bytes": int64(48 << 20)},
	},
	{
		kind: "memory.pressure", providers: "cgroup2 cgroup1", hold: time.Second,
		dose:    faults.Dose{"limit_bytes": int64(16 << 20), "rate_bytes_per_s": int64(64 << 20)},
		changed: faults.Dose{"limit_bytes": int64(8 << 20), "rate_bytes_per_s": int64(64 << 20)},
	},
	{
		kind: "memory.stall", providers: "cgroup1", hold: 2 * time.Second, demand: demandMemory,
		dose: faults.Dose{"length_ns": 400 * ms, "every_ns": 500 * ms},
	},
	{
		kind: "memory.stall", providers: "cgroup2", hold: 4 * time.Second, demand: demandMemory,
		dose: faults.Dose{"length_ns": 2000 * ms, "every_ns": 5000 * ms},
	},
	{kind: "memory.oom", providers: "cgroup2 cgroup1"},
}

var neighbourCases = []providerCase{
	{
		kind: "neighbour.noisy", providers: "cgroup2 cgroup1", hold: 2 * time.Second,
		dose: faults.Dose{
			"cpu":              30.0,
			"memory_bytes":     int64(32 << 20),
			"net_bits_per_s":   int64(10e6),
			"disk_bytes_per_s": int64(4 << 20),
		},
	},
	{
		kind: "disk.contend", providers: "tenant",
		dose: faults.Dose{"rate": int64(100), "size_bytes": int64(16 << 10), "workers": int64(2)},
	},
}

var processCases = []providerCase{
	{kind: "process.pause", providers: "freezer2", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
	{kind: "process.pause", providers: "sigstop", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
	{kind: "process.pause", providers: "freezer1", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
	{kind: "process.kill", providers: "signal", dose: faults.Dose{"restart_ns": 300 * ms}},
	{kind: "process.term", providers: "signal"},
	{kind: "process.term", providers: "signal", dose: faults.Dose{"restart_ns": 300 * ms}},
	{kind: "process.restart", providers: "signal", dose: faults.Dose{"data": "same", "down_ns": 200 * ms}},
	{kind: "process.restart", providers: "signal", dose: faults.Dose{"data": "lost"}},
	{kind: "process.restart", providers: "signal", dose: faults.Dose{"data": "older", "age_ns": 1500 * ms}},
	{kind: "process.crashloop", providers: "signal", dose: faults.Dose{"every_ns": 250 * ms}},
}

var collectionCases = []providerCase{
	{kind: "gc.pause", providers: "runtime", dose: faults.Dose{"length_ns": 100 * ms, "every_ns": 200 * ms}},
}

var gcCases = []providerCase{
	{kind: "gc.pause", providers: "agent", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
	{
		kind: "gc.pause", providers: "agent", hold: 2 * time.Second,
		dose: faults.Dose{"length_ns": 200 * ms, "every_ns": 900 * ms, "dist": "pareto"},
	},
	{
		kind: "gc.storm", providers: "agent", hold: 2 * time.Second,
		dose: faults.Dose{
			"heap_bytes":        int64(32 << 20),
			"gogc":              int64(10),
			"alloc_bytes_per_s": int64(32 << 20),
		},
	},
}

var lockCases = []providerCase{
	{
		kind: "lock.hold", providers: "agent",
		dose:    faults.Dose{"add_ns": 20 * ms},
		changed: faults.Dose{"add_ns": 40 * ms},
	},
	{
		kind: "lock.hold", providers: "agent",
		dose: faults.Dose{"add_ns": 20 * ms, "which": "read", "share": 50.0, "busy": true},
	},
	{
		kind: "lock.convoy", providers: "agent", hold: time.Second,
		dose: faults.Dose{"hold_ns": 15 * ms, "period_ns": 100 * ms, "contenders": int64(1)},
	},
}

var codecCases = []providerCase{
	{
		kind: "codec.switch", providers: "agent",
		dose:    faults.Dose{"codec": "xml", "bloat_bytes": int64(4096)},
		changed: faults.Dose{"codec": "json", "fields": int64(20)},
	},
}

var clockCases = []providerCase{
	{kind: "clock.offset", providers: "timens", dose: faults.Dose{"add_ns": 3_600_000 * ms}},
	{kind: "clock.offset", providers: "timens", dose: faults.Dose{"add_ns": 60_000 * ms, "direction": "back"}},
	{
		kind: "clock.skew", providers: "agent",
		dose:    faults.Dose{"add_ns": 5000 * ms},
		changed: faults.Dose{"add_ns": 5000 * ms, "direction": "back"},
	},
	{
		kind: "clock.skew", providers: "agent",
		dose:    faults.Dose{"rate": 10.0},
		changed: faults.Dose{"rate": 10.0, "direction": "back"},
	},
}

// tickingFunction is a function that an idle kvserver calls many times a second.
const tickingFunction = "(*readConfirmer).failTimedOut"

var codeCases = []providerCase{
	{
		kind: "code.delay", providers: "ptrace",
		dose:    faults.Dose{"function": tickingFunction, "add_ns": 10 * ms},
		changed: faults.Dose{"function": tickingFunction, "add_ns": 20 * ms},
	},
}

var anyProgramCases = []providerCase{
	{kind: "process.pause", providers: "sigstop", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
	{kind: "gc.pause", providers: "emulated", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
	{kind: "process.kill", providers: "signal", dose: faults.Dose{"restart_ns": 300 * ms}},
	{kind: "process.crashloop", providers: "signal", dose: faults.Dose{"every_ns": 500 * ms}},
	{kind: "clock.offset", providers: "timens", dose: faults.Dose{"add_ns": 5000 * ms}},
	{
		kind: "clock.skew", providers: "vdso",
		dose:    faults.Dose{"add_ns": 5000 * ms},
		changed: faults.Dose{"add_ns": 5000 * ms, "direction": "back"},
	},
}

var cacheCases = []providerCase{
	{kind: "process.pause", providers: "sigstop", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
	{kind: "disk.delay", providers: "fuse", dose: faults.Dose{"op": "fsync", "add_ns": 30 * ms}},
	{kind: "process.kill", providers: "signal"},
}

func clusterOf(nodes int, change ...func(*cluster.Config)) func(*testing.T) *cluster.Cluster {
	return func(t *testing.T) *cluster.Cluster { return startClusterWith(t, nodes, nil, change...) }
}

func startNodeOnDisk(t *testing.T) *cluster.Cluster { return startClusterOnDisk(t, 1) }

func startNodeWithAFile(t *testing.T) *cluster.Cluster {
	bench, n := startScriptNode(t, "echo started >> /data/log; exec sleep 600")
	awaitProgram(t, n, "sleep")
	return bench.Cluster
}

func startNodeAndCache(t *testing.T) *cluster.Cluster {
	c := startClusterWith(t, 1, nil, withCache)
	if len(c.Nodes()) != 1 || len(c.Boxes()) != 2 {
		t.Fatalf("%d nodes and %d sandboxes, want 1 and 2", len(c.Nodes()), len(c.Boxes()))
	}
	return c
}

// startSeccompNode starts a node without slowfs, whose system calls are intercepted. The node must still reply to a
// write when the test ends.
func startSeccompNode(t *testing.T) *cluster.Cluster {
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) {
		cfg.Disk = cluster.DiskPlain
		cfg.Trap = []faultfs.Op{faultfs.All}
	})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		if _, err := setKey(ctx, c, c.Nodes()[0], "after", "all"); err != nil {
			t.Errorf("write after the faults: %v", err)
		}
	})
	return c
}

// startUncalledApp starts an application that the meters' test requests must never reach.
func startUncalledApp(t *testing.T) *cluster.Cluster {
	a := startApp(t, withProxy)
	t.Cleanup(func() {
		if n := a.requests.Load(); n != 0 {
			t.Errorf("%d test requests reached the application", n)
		}
	})
	return a.cluster
}

func changeAddressOfCache(t *testing.T, b faults.Bench) {
	restart := injectAt(t, b, "process.kill", faults.Site{Nodes: []string{"cache"}}, faults.Dose{"address": "new"})
	restart()
}

func demandCPU(t *testing.T, b faults.Bench) { startPingLoad(t, b.Cluster, "n1") }

func demandWrites(t *testing.T, b faults.Bench) { startLargeWriteLoad(t, b.Cluster, "n1") }

func demandPageCache(t *testing.T, b faults.Bench) {
	b.StartPageCacheLoad(t.Context(), t.Cleanup, b.Cluster.Nodes()[0])
}

func demandMemory(t *testing.T, b faults.Bench) {
	b.StartAllocationLoad(t.Context(), t.Cleanup, b.Cluster.Nodes()[0])
}
