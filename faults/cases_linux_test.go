package faults_test

import (
	"cmp"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/run"
)

// A kindCase holds the faults with which one kind is tested on a real cluster.
type kindCase struct {
	kind     string
	injected []providerCase // at least one for each provider
	absent   []absentFault  // optional beside halved: a meter that rejects half of a fault also rejects none
	halved   []halvedFault
}

// A providerCase is a fault for the conformance tests, both the live one and the one of accuracy.
type providerCase struct {
	group     string // the name of one of [providerGroups]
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

	kind string // set by [providerGroup.cases]
}

// An absentFault is measured but never injected, so its meter must not verify it. This is what makes a run inconclusive
// if its faults had no effect. The intensities are too high for a busy host to imitate.
type absentFault struct {
	params faults.Dose
	why    string // see checkNotVerified
}

// A halvedFault is injected with half of its requested intensity, so its meter must not verify it.
type halvedFault struct {
	providers   string
	whole, half faults.Dose
}

var kindCases = []kindCase{
	{
		kind: "net.delay",
		injected: []providerCase{
			{
				group: "link", providers: "wire",
				dose:    faults.Dose{"add_ns": 10 * ms},
				changed: faults.Dose{"add_ns": 25 * ms},
			},
			{
				group: "link", providers: "wire",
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
				group: "netem", providers: "netem", hold: time.Second,
				dose:    faults.Dose{"add_ns": 200 * ms},
				changed: faults.Dose{"add_ns": 400 * ms},
			},
			{
				group: "netem", providers: "netem",
				dose: faults.Dose{"add_ns": 200 * ms, "jitter_ns": 60 * ms, "dist": "normal"},
			},
			{
				group: "netem", providers: "netem",
				dose: faults.Dose{"add_ns": 200 * ms, "jitter_ns": 80 * ms, "dist": "uniform"},
			},
			{
				group: "netem", providers: "netem",
				dose: faults.Dose{"add_ns": 200 * ms, "jitter_ns": 80 * ms, "dist": "pareto"},
			},
			{
				group: "cache-link", providers: "wire",
				dose:    faults.Dose{"add_ns": 10 * ms},
				changed: faults.Dose{"add_ns": 25 * ms},
			},
		},
		absent: []absentFault{{faults.Dose{"add_ns": 100 * ms}, "not delayed"}},
	},
	{
		kind: "net.rate",
		injected: []providerCase{
			{
				group: "link", providers: "wire",
				dose:    faults.Dose{"limit_bits_per_s": int64(10e6), "queue_bytes": int64(256 << 10)},
				changed: faults.Dose{"limit_bits_per_s": int64(5e6), "queue_bytes": int64(64 << 10)},
			},
			{
				group: "link", providers: "wire", hold: 2 * time.Second,
				dose: faults.Dose{"trace": "0s 2Mbit/s, 400ms 1Mbit/s"},
			},
			{
				group: "netem", providers: "netem", hold: 3 * time.Second,
				dose: faults.Dose{"limit_bits_per_s": int64(500e3), "queue_bytes": int64(64 << 10)},
			},
		},
		absent: []absentFault{{faults.Dose{"limit_bits_per_s": int64(10e6)}, "not limited"}},
	},
	{
		kind: "net.flood",
		injected: []providerCase{{
			group: "link", providers: "flows",
			dose:    faults.Dose{"limit_bits_per_s": int64(20e6), "flows": int64(4), "udp": 20.0},
			changed: faults.Dose{"limit_bits_per_s": int64(10e6), "flows": int64(2), "udp": 50.0},
		}},
		absent: []absentFault{{faults.Dose{"limit_bits_per_s": int64(20e6)}, "of flood traffic (expected"}},
	},
	{
		kind: "net.loss",
		injected: []providerCase{
			{
				group: "packet", providers: "wire",
				dose:    faults.Dose{"percent": 20.0},
				changed: faults.Dose{"percent": 60.0, "burst": int64(3)},
			},
			{group: "packet", providers: "wire", dose: faults.Dose{"every": int64(4)}},
			{group: "packet", providers: "wire", dose: faults.Dose{"first": int64(400)}},
			{
				group: "netem", providers: "netem", hold: time.Second,
				dose:    faults.Dose{"percent": 10.0},
				changed: faults.Dose{"percent": 30.0},
			},
			{group: "netem", providers: "netem", dose: faults.Dose{"percent": 20.0, "burst": 4.0}},
		},
		absent: []absentFault{
			{faults.Dose{"percent": 20.0}, "lost"},
			{faults.Dose{"first": int64(50)}, "not lost"},
		},
	},
	{
		kind: "net.duplicate",
		injected: []providerCase{
			{
				group: "packet", providers: "wire",
				dose:    faults.Dose{"percent": 20.0},
				changed: faults.Dose{"percent": 60.0},
			},
			{group: "netem", providers: "netem", dose: faults.Dose{"percent": 20.0}},
		},
		absent: []absentFault{{faults.Dose{"percent": 20.0}, "duplicated"}},
	},
	{
		kind: "net.reorder",
		injected: []providerCase{
			{
				group: "packet", providers: "wire", hold: time.Second,
				dose:    faults.Dose{"percent": 15.0, "add_ns": 5 * ms},
				changed: faults.Dose{"percent": 60.0, "add_ns": 5 * ms},
			},
			{group: "netem", providers: "netem", dose: faults.Dose{"percent": 25.0, "add_ns": 20 * ms}},
		},
		absent: []absentFault{{faults.Dose{"percent": 20.0, "add_ns": 5 * ms}, "reordered"}},
	},
	{
		kind: "net.corrupt",
		injected: []providerCase{
			{
				group: "packet", providers: "wire",
				dose:    faults.Dose{"percent": 20.0},
				changed: faults.Dose{"percent": 60.0},
			},
			{group: "netem", providers: "netem", dose: faults.Dose{"percent": 20.0}},
		},
		absent: []absentFault{{faults.Dose{"percent": 20.0}, "corrupted"}},
	},
	{
		kind: "net.reset",
		injected: []providerCase{
			{group: "connection", providers: "sock_diag", dose: faults.Dose{"every_ns": 100 * ms}},
		},
		absent: []absentFault{{faults.Dose{"every_ns": 200 * ms}, "not reset"}},
	},
	{
		kind: "net.halfopen",
		injected: []providerCase{
			{group: "connection", providers: "ebpf", dose: faults.Dose{"new": "pass"}},
			{group: "connection", providers: "ebpf", dose: faults.Dose{"new": "drop", "one_way": true}},
		},
		absent: []absentFault{{faults.Dose{"new": "pass"}, "still delivered"}},
	},
	{
		kind:     "net.partition",
		injected: []providerCase{{group: "connection", providers: "ebpf", dose: faults.Dose{"one_way": true}}},
		absent:   []absentFault{{faults.Dose{}, "not dropped"}},
	},
	{
		kind: "net.mtu",
		injected: []providerCase{
			{group: "connection", providers: "ebpf", dose: faults.Dose{"size_bytes": int64(1400)}},
		},
	},
	{
		kind: "dns.delay",
		injected: []providerCase{{
			group: "dns", providers: "nameserver",
			dose:    faults.Dose{"add_ns": 200 * ms, "name": "N1."},
			changed: faults.Dose{"add_ns": 400 * ms, "name": "N1."},
		}},
		halved: []halvedFault{{"nameserver", faults.Dose{"add_ns": 200 * ms}, faults.Dose{"add_ns": 100 * ms}}},
	},
	{
		kind: "dns.error",
		injected: []providerCase{{
			group: "dns", providers: "nameserver",
			dose:    faults.Dose{"error": "nxdomain", "name": "n*"},
			changed: faults.Dose{"error": "timeout", "name": "n*"},
		}},
	},
	{
		kind:     "dns.stale",
		injected: []providerCase{{group: "dns", providers: "nameserver", trigger: changeAddressOfCache}},
	},
	{
		kind: "http.delay",
		injected: []providerCase{{
			group: "request", providers: "proxy",
			dose:    faults.Dose{"port": int64(appPort), "add_ns": 200 * ms, "path": "/orders/{id}"},
			changed: faults.Dose{"port": int64(appPort), "add_ns": 400 * ms, "path": "/orders/{id}"},
		}},
	},
	{
		kind: "http.error",
		injected: []providerCase{{
			group: "request", providers: "proxy",
			dose:    faults.Dose{"port": int64(appPort), "percent": 20.0, "method": "post"},
			changed: faults.Dose{"port": int64(appPort), "percent": 60.0, "method": "post"},
		}},
	},
	{
		kind: "http.lose_reply",
		injected: []providerCase{{
			group: "request", providers: "proxy",
			dose:    faults.Dose{"port": int64(appPort), "mode": "drop"},
			changed: faults.Dose{"port": int64(appPort), "mode": "drop", "path": "*?a=*"},
		}},
	},
	{
		kind: "grpc.delay",
		injected: []providerCase{{
			group: "request", providers: "proxy",
			dose:    faults.Dose{"port": int64(appPort), "add_ns": 200 * ms},
			changed: faults.Dose{"port": int64(appPort), "add_ns": 400 * ms},
		}},
	},
	{
		kind: "grpc.error",
		injected: []providerCase{{
			group: "request", providers: "proxy",
			dose:    faults.Dose{"port": int64(appPort), "method": "Put"},
			changed: faults.Dose{"port": int64(appPort), "method": "Put", "code": "aborted"},
		}},
	},
	{
		kind: "grpc.lose_reply",
		injected: []providerCase{{
			group: "request", providers: "proxy",
			dose:    faults.Dose{"port": int64(appPort), "mode": "reset"},
			changed: faults.Dose{"port": int64(appPort), "mode": "reset", "method": "KV/Put"},
		}},
	},
	{
		kind: "disk.delay",
		injected: []providerCase{
			{
				group: "slow-disk", providers: "fuse",
				dose:    faults.Dose{"op": "fsync", "add_ns": 30 * ms},
				changed: faults.Dose{"op": "fsync", "add_ns": 60 * ms},
			},
			{group: "slow-disk", providers: "fuse", dose: faults.Dose{"op": "write", "add_ns": 30 * ms}},
			{group: "slow-disk", providers: "fuse", dose: faults.Dose{"op": "read", "add_ns": 30 * ms}},
			{group: "slow-disk", providers: "fuse", dose: faults.Dose{"op": "open", "add_ns": 30 * ms}},
			{group: "slow-disk", providers: "fuse", dose: faults.Dose{"op": "rename", "add_ns": 30 * ms}},
			{
				group: "slow-disk", providers: "fuse",
				dose: faults.Dose{"op": "write", "add_ns": 30 * ms, "jitter_ns": 5 * ms, "dist": "normal"},
			},
			{
				group: "slow-disk", providers: "fuse",
				dose: faults.Dose{"op": "fsync", "trace": "20ms, 20ms, 20ms, 80ms"},
			},
			{
				group: "seccomp", providers: "seccomp",
				dose:    faults.Dose{"op": "fsync", "add_ns": 30 * ms},
				changed: faults.Dose{"op": "fsync", "add_ns": 60 * ms},
			},
			{group: "seccomp", providers: "seccomp", dose: faults.Dose{"op": "write", "add_ns": 30 * ms}},
			{group: "seccomp", providers: "seccomp", dose: faults.Dose{"op": "read", "add_ns": 30 * ms}},
			{group: "seccomp", providers: "seccomp", dose: faults.Dose{"op": "open", "add_ns": 30 * ms}},
			{group: "seccomp", providers: "seccomp", dose: faults.Dose{"op": "rename", "add_ns": 30 * ms}},
			{
				group: "dm-delay", providers: "dm-delay", hold: 4 * time.Second,
				dose:    faults.Dose{"op": "fsync", "add_ns": 120 * ms},
				changed: faults.Dose{"op": "fsync", "add_ns": 240 * ms},
			},
			{group: "cache", providers: "fuse", dose: faults.Dose{"op": "fsync", "add_ns": 30 * ms}},
		},
		absent: []absentFault{
			{faults.Dose{"op": "write", "add_ns": 500 * ms, "jitter_ns": 20 * ms, "dist": "normal"}, "tolerance"},
			{faults.Dose{"op": "fsync", "trace": "200ms, 200ms, 200ms, 400ms"}, "tolerance"},
		},
		halved: []halvedFault{
			{"fuse", faults.Dose{"op": "fsync", "add_ns": 40 * ms}, faults.Dose{"op": "fsync", "add_ns": 20 * ms}},
		},
	},
	{
		kind: "disk.hang",
		injected: []providerCase{
			{group: "slow-disk", providers: "fuse", dose: faults.Dose{"op": "write", "each_ns": 50 * ms}},
			{group: "failing-disk", providers: "fuse", dose: faults.Dose{"op": "fsync"}},
			{group: "failing-disk", providers: "fuse", dose: faults.Dose{"op": "all"}},
			{group: "seccomp", providers: "seccomp", dose: faults.Dose{"op": "fsync"}},
			{group: "seccomp", providers: "seccomp", dose: faults.Dose{"op": "all"}},
		},
		absent: []absentFault{
			{faults.Dose{"op": "fsync"}, "returned"},
			{faults.Dose{"op": "all"}, "returned"},
			{faults.Dose{"op": "write", "each_ns": 500 * ms}, "tolerance"},
		},
	},
	{
		kind: "disk.rate",
		injected: []providerCase{
			{
				group: "slow-disk", providers: "fuse",
				dose: faults.Dose{"op": "write", "limit_bytes_per_s": int64(1 << 20)},
			},
			{
				group: "loop", providers: "io.max blkio.throttle", hold: 3 * time.Second,
				dose: faults.Dose{"op": "read", "limit_bytes_per_s": int64(1 << 20)},
			},
			{
				group: "loop", providers: "io.max blkio.throttle", hold: 3 * time.Second, demand: demandWrites,
				dose: faults.Dose{"op": "write", "limit_bytes_per_s": int64(512 << 10)},
			},
		},
		absent: []absentFault{
			{faults.Dose{"op": "write", "limit_bytes_per_s": int64(64 << 10)}, "above the limit"},
		},
		halved: []halvedFault{{
			"fuse",
			faults.Dose{"op": "write", "limit_bytes_per_s": int64(1 << 20)},
			faults.Dose{"op": "write", "limit_bytes_per_s": int64(2 << 20)},
		}},
	},
	{
		kind: "disk.iops",
		injected: []providerCase{
			{group: "slow-disk", providers: "fuse", dose: faults.Dose{"op": "all", "limit": int64(100)}},
			{
				group: "loop", providers: "io.max blkio.throttle", hold: 3 * time.Second,
				dose:    faults.Dose{"op": "write", "limit": int64(200)},
				changed: faults.Dose{"op": "write", "limit": int64(100)},
			},
		},
		absent: []absentFault{{faults.Dose{"op": "all", "limit": int64(20)}, "above the limit"}},
		halved: []halvedFault{{
			"fuse",
			faults.Dose{"op": "write", "limit": int64(100)},
			faults.Dose{"op": "write", "limit": int64(200)},
		}},
	},
	{
		kind: "disk.error",
		injected: []providerCase{
			{
				group: "failing-disk", providers: "fuse",
				dose: faults.Dose{"op": "fsync", "errno": "EIO", "percent": 20.0},
			},
			{
				group: "failing-disk", providers: "fuse",
				dose: faults.Dose{"op": "open", "errno": "EROFS", "after": int64(3)},
			},
			{group: "seccomp", providers: "seccomp", dose: faults.Dose{"op": "fsync", "errno": "EIO", "percent": 30.0}},
			{
				group: "seccomp", providers: "seccomp",
				dose: faults.Dose{"op": "write", "errno": "ENOSPC", "after": int64(5)},
			},
			{
				group: "dm-flakey", providers: "dm-flakey", hold: 4 * time.Second,
				dose: faults.Dose{"op": "fsync", "errno": "EIO", "percent": 100.0},
			},
		},
		absent: []absentFault{
			{faults.Dose{"op": "fsync", "errno": "EIO", "percent": 20.0}, "none of"},
			{faults.Dose{"op": "open", "errno": "EROFS", "after": int64(3)}, "none of"},
		},
		halved: []halvedFault{{
			"fuse",
			faults.Dose{"op": "fsync", "errno": "EIO", "percent": 90.0},
			faults.Dose{"op": "fsync", "errno": "EIO", "percent": 45.0},
		}},
	},
	{
		kind: "disk.full",
		injected: []providerCase{
			{group: "failing-disk", providers: "fuse", dose: faults.Dose{"free_bytes": int64(8192)}},
			{group: "failing-disk", providers: "fuse", dose: faults.Dose{"free_bytes": int64(20e6)}},
		},
		absent: []absentFault{
			{faults.Dose{"free_bytes": int64(8192)}, "none of"},
			{faults.Dose{"free_bytes": int64(20e6)}, "more space is free"},
		},
	},
	{
		kind:     "disk.torn",
		injected: []providerCase{{group: "failing-disk", providers: "fuse", dose: faults.Dose{"prefix": 50.0}}},
		absent:   []absentFault{{faults.Dose{"prefix": 50.0, "restart_ns": 100 * ms}, "still alive"}},
	},
	{
		kind: "power.loss",
		injected: []providerCase{
			{group: "failing-disk", providers: "fuse", dose: faults.Dose{"restart_ns": 100 * ms}},
			{group: "failing-disk", providers: "fuse"},
			{group: "loop", providers: "ext4"},
		},
		absent: []absentFault{{faults.Dose{"restart_ns": 100 * ms}, "still alive"}},
	},
	{
		kind: "disk.corrupt",
		injected: []providerCase{
			{group: "failing-disk", providers: "fuse", dose: faults.Dose{"percent": 30.0, "bits": int64(3)}},
		},
		absent: []absentFault{{faults.Dose{"percent": 30.0, "bits": int64(3)}, "none of"}},
		halved: []halvedFault{
			{"fuse", faults.Dose{"percent": 90.0, "bits": int64(1)}, faults.Dose{"percent": 45.0, "bits": int64(1)}},
		},
	},
	{
		kind: "disk.damage",
		injected: []providerCase{{
			group: "damage", providers: "files",
			dose: faults.Dose{"how": "flip", "file": "log", "files": int64(1), "bits": int64(1)},
		}},
	},
	{
		kind: "cpu.quota",
		injected: []providerCase{
			{
				group: "quota", providers: "cgroup2 cgroup1", hold: 2 * time.Second, demand: demandCPU,
				dose:    faults.Dose{"percent": 20.0, "period_ns": 50 * ms},
				changed: faults.Dose{"percent": 10.0, "period_ns": 50 * ms},
			},
			{
				// The quota is low, so that a busy loop reaches it on a busy host.
				group: "cpu", providers: "freezer2", hold: 2 * time.Second, demand: demandCPU,
				dose:    faults.Dose{"percent": 10.0, "period_ns": 50 * ms},
				changed: faults.Dose{"percent": 5.0, "period_ns": 50 * ms},
			},
		},
		halved: []halvedFault{{
			"cgroup2 cgroup1",
			faults.Dose{"percent": 10.0, "period_ns": 50 * ms},
			faults.Dose{"percent": 20.0, "period_ns": 50 * ms},
		}},
	},
	{
		kind: "cpu.steal",
		injected: []providerCase{{
			group: "cpu", providers: "cgroup2 cgroup1", hold: 2 * time.Second,
			dose:    faults.Dose{"percent": 40.0, "burst_ns": 10 * ms},
			changed: faults.Dose{"percent": 20.0, "burst_ns": 10 * ms},
		}},
		halved: []halvedFault{{
			"cgroup2 cgroup1",
			faults.Dose{"percent": 60.0, "burst_ns": 10 * ms},
			faults.Dose{"percent": 30.0, "burst_ns": 10 * ms},
		}},
	},
	{
		kind: "cpu.contend",
		injected: []providerCase{{
			group: "cpu", providers: "cgroup2 cgroup1", hold: 2 * time.Second,
			dose:    faults.Dose{"burners": int64(2), "weight": int64(512)},
			changed: faults.Dose{"burners": int64(2), "weight": int64(2048)},
		}},
		halved: []halvedFault{{
			"cgroup2 cgroup1",
			faults.Dose{"burners": int64(4), "weight": int64(4096)},
			faults.Dose{"burners": int64(4), "weight": int64(1024)},
		}},
	},
	{
		kind: "cpu.pin",
		injected: []providerCase{
			{
				group: "pin", providers: "cgroup2 cgroup1",
				dose:    faults.Dose{"cpus": "0"},
				changed: faults.Dose{"cpus": "1"},
			},
			{
				group: "pin", providers: "affinity",
				dose:    faults.Dose{"cpus": "1"},
				changed: faults.Dose{"cpus": "0"},
			},
		},
		absent: []absentFault{{faults.Dose{"cpus": "0"}, "n1 may run on CPUs"}},
	},
	{
		kind: "memory.limit",
		injected: []providerCase{{
			group: "memory", providers: "cgroup2 cgroup1", hold: 2 * time.Second, demand: demandPageCache,
			dose:    faults.Dose{"limit_bytes": int64(64 << 20)},
			changed: faults.Dose{"limit_bytes": int64(48 << 20)},
		}},
		absent: []absentFault{{faults.Dose{"limit_bytes": int64(32 << 20)}, "tolerance"}},
	},
	{
		kind: "memory.pressure",
		injected: []providerCase{{
			group: "memory", providers: "cgroup2 cgroup1", hold: time.Second,
			dose:    faults.Dose{"limit_bytes": int64(16 << 20), "rate_bytes_per_s": int64(64 << 20)},
			changed: faults.Dose{"limit_bytes": int64(8 << 20), "rate_bytes_per_s": int64(64 << 20)},
		}},
		halved: []halvedFault{{
			"cgroup2 cgroup1",
			faults.Dose{"limit_bytes": int64(16 << 20), "rate_bytes_per_s": int64(64 << 20)},
			faults.Dose{"limit_bytes": int64(32 << 20), "rate_bytes_per_s": int64(64 << 20)},
		}},
	},
	{
		kind: "memory.stall",
		injected: []providerCase{
			{
				group: "memory", providers: "cgroup1", hold: 2 * time.Second, demand: demandMemory,
				dose: faults.Dose{"length_ns": 400 * ms, "every_ns": 500 * ms},
			},
			{
				group: "memory", providers: "cgroup2", hold: 4 * time.Second, demand: demandMemory,
				dose: faults.Dose{"length_ns": 2000 * ms, "every_ns": 5000 * ms},
			},
		},
		absent: []absentFault{{faults.Dose{"length_ns": 5000 * ms}, "tolerance"}},
	},
	{
		kind:     "memory.oom",
		injected: []providerCase{{group: "memory", providers: "cgroup2 cgroup1"}},
		absent:   []absentFault{{faults.Dose{}, "still alive"}},
	},
	{
		kind: "neighbour.noisy",
		injected: []providerCase{{
			group: "neighbour", providers: "cgroup2 cgroup1", hold: 2 * time.Second,
			dose: faults.Dose{
				"cpu":              30.0,
				"memory_bytes":     int64(32 << 20),
				"net_bits_per_s":   int64(10e6),
				"disk_bytes_per_s": int64(4 << 20),
			},
		}},
		halved: []halvedFault{{"cgroup2 cgroup1", faults.Dose{"cpu": 60.0}, faults.Dose{"cpu": 30.0}}},
	},
	{
		kind: "disk.contend",
		injected: []providerCase{{
			group: "neighbour", providers: "tenant",
			dose: faults.Dose{"rate": int64(100), "size_bytes": int64(16 << 10), "workers": int64(2)},
		}},
		absent: []absentFault{{
			faults.Dose{"rate": int64(100), "size_bytes": int64(16 << 10), "workers": int64(2)},
			"the load process is not running",
		}},
		halved: []halvedFault{{
			"tenant",
			faults.Dose{"rate": int64(200), "size_bytes": int64(16 << 10), "workers": int64(4)},
			faults.Dose{"rate": int64(100), "size_bytes": int64(16 << 10), "workers": int64(4)},
		}},
	},
	{
		kind: "process.pause",
		injected: []providerCase{
			{group: "process", providers: "freezer2", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
			{group: "process", providers: "sigstop", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
			{group: "process", providers: "freezer1", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
			{
				group: "no-admin-socket", providers: "sigstop",
				dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms},
			},
			{group: "cache", providers: "sigstop", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
		},
		halved: []halvedFault{{
			"freezer2 sigstop",
			faults.Dose{"length_ns": 400 * ms, "every_ns": 600 * ms},
			faults.Dose{"length_ns": 200 * ms, "every_ns": 600 * ms},
		}},
	},
	{
		kind: "process.kill",
		injected: []providerCase{
			{group: "process", providers: "signal", dose: faults.Dose{"restart_ns": 300 * ms}},
			{group: "no-admin-socket", providers: "signal", dose: faults.Dose{"restart_ns": 300 * ms}},
			{group: "cache", providers: "signal"},
		},
		absent: []absentFault{{faults.Dose{}, "still alive"}},
	},
	{
		kind: "process.term",
		injected: []providerCase{
			{group: "process", providers: "signal"},
			{group: "process", providers: "signal", dose: faults.Dose{"restart_ns": 300 * ms}},
		},
		absent: []absentFault{{faults.Dose{}, "still alive"}},
	},
	{
		kind: "process.restart",
		injected: []providerCase{
			{group: "process", providers: "signal", dose: faults.Dose{"data": "same", "down_ns": 200 * ms}},
			{group: "process", providers: "signal", dose: faults.Dose{"data": "lost"}},
			{group: "process", providers: "signal", dose: faults.Dose{"data": "older", "age_ns": 1500 * ms}},
		},
		absent: []absentFault{{faults.Dose{"data": "lost"}, "still alive"}},
	},
	{
		kind: "process.crashloop",
		injected: []providerCase{
			{group: "process", providers: "signal", dose: faults.Dose{"every_ns": 250 * ms}},
			{group: "no-admin-socket", providers: "signal", dose: faults.Dose{"every_ns": 500 * ms}},
		},
		halved: []halvedFault{{"signal", faults.Dose{"every_ns": 150 * ms}, faults.Dose{"every_ns": 400 * ms}}},
	},
	{
		kind: "gc.pause",
		injected: []providerCase{
			{group: "collection", providers: "runtime", dose: faults.Dose{"length_ns": 100 * ms, "every_ns": 200 * ms}},
			{group: "gc", providers: "agent", dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
			{
				group: "gc", providers: "agent", hold: 2 * time.Second,
				dose: faults.Dose{"length_ns": 200 * ms, "every_ns": 900 * ms, "dist": "pareto"},
			},
			{
				group: "no-admin-socket", providers: "emulated",
				dose: faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms},
			},
		},
		halved: []halvedFault{
			{
				"agent",
				faults.Dose{"length_ns": 400 * ms, "every_ns": 600 * ms},
				faults.Dose{"length_ns": 200 * ms, "every_ns": 600 * ms},
			},
			{
				"emulated",
				faults.Dose{"length_ns": 400 * ms, "every_ns": 600 * ms},
				faults.Dose{"length_ns": 200 * ms, "every_ns": 600 * ms},
			},
		},
	},
	{
		kind: "gc.storm",
		injected: []providerCase{{
			group: "gc", providers: "agent", hold: 2 * time.Second,
			dose: faults.Dose{
				"heap_bytes":        int64(32 << 20),
				"gogc":              int64(10),
				"alloc_bytes_per_s": int64(32 << 20),
			},
		}},
		halved: []halvedFault{{
			"agent",
			faults.Dose{"heap_bytes": int64(64 << 20), "gogc": int64(10), "alloc_bytes_per_s": int64(64 << 20)},
			faults.Dose{"heap_bytes": int64(64 << 20), "gogc": int64(20), "alloc_bytes_per_s": int64(64 << 20)},
		}},
	},
	{
		kind: "lock.hold",
		injected: []providerCase{
			{
				group: "lock", providers: "agent",
				dose:    faults.Dose{"add_ns": 20 * ms},
				changed: faults.Dose{"add_ns": 40 * ms},
			},
			{
				group: "lock", providers: "agent",
				dose: faults.Dose{"add_ns": 20 * ms, "which": "read", "share": 50.0, "busy": true},
			},
		},
		halved: []halvedFault{{
			"agent",
			faults.Dose{"add_ns": 40 * ms, "which": "apply", "share": 100.0},
			faults.Dose{"add_ns": 20 * ms, "which": "apply", "share": 100.0},
		}},
	},
	{
		kind: "lock.convoy",
		injected: []providerCase{{
			group: "lock", providers: "agent", hold: time.Second,
			dose: faults.Dose{"hold_ns": 15 * ms, "period_ns": 100 * ms, "contenders": int64(1)},
		}},
		halved: []halvedFault{{
			"agent",
			faults.Dose{"hold_ns": 40 * ms, "period_ns": 100 * ms},
			faults.Dose{"hold_ns": 20 * ms, "period_ns": 100 * ms},
		}},
	},
	{
		kind: "codec.switch",
		injected: []providerCase{{
			group: "codec", providers: "agent",
			dose:    faults.Dose{"codec": "xml", "bloat_bytes": int64(4096)},
			changed: faults.Dose{"codec": "json", "fields": int64(20)},
		}},
		halved: []halvedFault{
			{"agent", faults.Dose{"bloat_bytes": int64(2 << 10)}, faults.Dose{"bloat_bytes": int64(1 << 10)}},
		},
	},
	{
		kind: "clock.offset",
		injected: []providerCase{
			{group: "clock", providers: "timens", dose: faults.Dose{"add_ns": 3_600_000 * ms}},
			{group: "clock", providers: "timens", dose: faults.Dose{"add_ns": 60_000 * ms, "direction": "back"}},
			{group: "no-admin-socket", providers: "timens", dose: faults.Dose{"add_ns": 5000 * ms}},
		},
		halved: []halvedFault{{"timens", faults.Dose{"add_ns": 60_000 * ms}, faults.Dose{"add_ns": 30_000 * ms}}},
	},
	{
		kind: "clock.skew",
		injected: []providerCase{
			{
				group: "clock", providers: "agent",
				dose:    faults.Dose{"add_ns": 5000 * ms},
				changed: faults.Dose{"add_ns": 5000 * ms, "direction": "back"},
			},
			{
				group: "clock", providers: "agent",
				dose:    faults.Dose{"rate": 10.0},
				changed: faults.Dose{"rate": 10.0, "direction": "back"},
			},
			{
				group: "no-admin-socket", providers: "vdso",
				dose:    faults.Dose{"add_ns": 5000 * ms},
				changed: faults.Dose{"add_ns": 5000 * ms, "direction": "back"},
			},
		},
		halved: []halvedFault{
			{"agent", faults.Dose{"add_ns": 5000 * ms}, faults.Dose{"add_ns": 2500 * ms}},
			{"agent", faults.Dose{"rate": 20.0}, faults.Dose{"rate": 10.0}},
		},
	},
	{
		kind: "code.delay",
		injected: []providerCase{{
			group: "code", providers: "ptrace",
			dose:    faults.Dose{"function": tickingFunction, "add_ns": 10 * ms},
			changed: faults.Dose{"function": tickingFunction, "add_ns": 20 * ms},
		}},
		halved: []halvedFault{{
			"ptrace",
			faults.Dose{"function": tickingFunction, "add_ns": 20 * ms},
			faults.Dose{"function": tickingFunction, "add_ns": 10 * ms},
		}},
	},
}

// meetsBoundOf replaces those verdicts of a meter that a busy host can change; see [showsEffect].
func (r measureResult) meetsBoundOf(kind string) bool {
	requested := r.params.Float
	switch kind {
	case "net.delay", "dns.delay", "http.delay", "grpc.delay":
		return r.atLeast("p50_ns", requestedDelay(r.params))
	case "net.rate":
		return r.atMost("bits_per_s", cmp.Or(requested("limit_bits_per_s"), r.value("asked_bits_per_s")))
	case "net.flood":
		const backgroundBitsPerSecond = 500e3 // more than the probes and the nodes send
		return r.value("bits_per_s") > backgroundBitsPerSecond && r.atMost("bits_per_s", requested("limit_bits_per_s"))
	case "net.reset", "net.halfopen":
		if r.params.Has("idle_ns") {
			// A late provider misses the meter's connections, which are silent only a little longer than the timeout.
			// TestLiveIdleConnectionIsDroppedAfterItsTimeout waits for the drop.
			return r.value("n") > 0
		}
		if r.params.Has("every_ns") {
			return r.value("resets") >= 2 && r.value("tcp_gone") == r.value("tcp_conns")
		}

	case "disk.delay", "disk.hang":
		if r.params.Has("percent") {
			return r.atLeast("percent", requested("percent"))
		}
		if delay := requestedDelay(r.params); delay > 0 {
			return r.atLeast("p50_ns", delay)
		}
	case "disk.rate":
		return r.atMost("bytes_per_s", requested("limit_bytes_per_s"))
	case "disk.iops":
		return r.atMost("ops_per_s", requested("limit"))
	case "disk.contend":
		return r.atMost("per_s", requested("rate"))

	case "cpu.quota", "cpu.steal":
		return r.atMost("percent", requested("percent"))
	case "cpu.contend": // the burners' share of the CPU time that they and the node got together
		return r.atLeast("percent", r.value("asked_percent"))
	case "cpu.pin":
		return r.Values["cpus"] == r.params["cpus"]
	case "memory.limit":
		return r.atMost("bytes", requested("limit_bytes"))
	case "memory.pressure":
		return r.atMost("bytes", requested("limit_bytes")) && r.value("hits_per_s") > 0
	case "neighbour.noisy":
		usesCPU := r.atMost("percent", requested("cpu"))
		usesIO := r.atMost("bytes_per_s", requested("disk_bytes_per_s")) &&
			r.atMost("bits_per_s", requested("net_bits_per_s"))
		return usesCPU && usesIO && r.atLeast("memory_bytes", requested("memory_bytes"))

	case "process.pause", "memory.stall":
		return r.atLeast("max_ns", requested("length_ns"))
	case "gc.pause":
		hasRightCause := r.Values["emulated"] == true || r.value("runtime_n") > 0 || r.value("lengthened_n") > 0
		return hasRightCause && r.atLeast("max_ns", requested("length_ns"))
	case "gc.storm":
		return r.atLeast("heap_bytes", requested("heap_bytes")) && r.value("n") > 0
	case "process.crashloop":
		return r.value("n") >= 2 && r.value("n") <= r.value("asked")
	case "lock.hold":
		return r.atLeast("hold_ns", requested("add_ns")*cmp.Or(requested("share"), 100)/100)
	case "lock.convoy": // a write waits only for the rest of the convoy that it meets
		return r.value("n") > 0 && r.atLeast("wait_ns", requested("hold_ns")/4)
	}

	// The other verdicts rest on counts or on the kernel's state. Only the restart of a node can be late.
	return r.Yes || r.Values[run.OnlyRestartLateKey] == true
}
