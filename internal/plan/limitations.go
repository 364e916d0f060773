package plan

import (
	"slices"
	"time"
)

// A Refusal explains why a provider does not support a parameter value that is valid for its kind of fault.
type Refusal struct {
	Param string // name of the unsupported parameter
	Why   string
	Cure  string // alternative settings that would work, separated by ", or "
}

// A limitation describes parameter values that a provider does not support.
type limitation struct {
	Refusal
	// applies reports whether a fault's parameters contain an unsupported value.
	applies func(Params) bool
}

// limitations lists the unsupported parameter values by fault kind and provider. A scenario that names a provider and
// uses such a value is rejected when it is read. The providers also consult this table when a fault is injected into a
// running cluster.
var limitations = map[string]map[string][]limitation{
	"disk.rate": {"io.max": blockDeviceLimitations, "blkio.throttle": blockDeviceLimitations},
	"disk.iops": {
		"io.max":         slices.Concat(blockDeviceLimitations, blockIOPSLimitations),
		"blkio.throttle": slices.Concat(blockDeviceLimitations, blockIOPSLimitations),
	},
	"disk.delay": {"dm-delay": {
		{
			Refusal{"trace", "dm-delay cannot vary the delay from one request to the next", useFuseRemedy},
			func(p Params) bool { return p.Has("trace") },
		},
		{
			Refusal{"jitter", "dm-delay cannot vary the delay from one request to the next", useFuseRemedy},
			func(p Params) bool { return p.Duration("jitter") > 0 },
		},
		{
			Refusal{"add", "dm-delay delays by whole milliseconds", "add: 1ms, or provider: fuse"},
			func(p Params) bool { return p.Duration("add")%time.Millisecond != 0 },
		},
		{Refusal{
			"op", "this provider delays only the device's reads and the cache flushes that an fsync causes",
			"op: fsync, or op: read, or provider: fuse",
		}, paramIsNoneOf("op", "", "fsync", "read")},
	}},
	"disk.error": {"dm-flakey": {
		{Refusal{
			"op", "this provider fails the device's writes, and a program reliably notices that only at an fsync",
			"op: fsync, or provider: fuse",
		}, paramIsNoneOf("op", "", "fsync")},
		{
			Refusal{"errno", "dm-flakey can only return EIO", "errno: EIO, or provider: fuse"},
			paramIsNoneOf("errno", "", "EIO"),
		},
		{
			Refusal{"after", "dm-flakey cannot count writes", useFuseRemedy},
			func(p Params) bool { return p.Has("after") },
		},
		{
			Refusal{"percent", "dm-flakey fails all writes or none", "percent: 100%, or provider: fuse"},
			func(p Params) bool { return !p.Has("after") && p.Float("percent") != 100 },
		},
	}},
	"cpu.quota": {"freezer2": {
		{
			Refusal{
				"burst",
				"this provider does not save unused CPU time for a later period",
				"no burst, or no provider",
			},
			func(p Params) bool { return p.Duration("burst") > 0 },
		},
		{
			Refusal{
				"period",
				"this provider reads the node's CPU time at most every 1ms, too rarely for a period below 4ms",
				"period: 4ms, or no provider",
			},
			func(p Params) bool { return p.Has("period_ns") && p.Duration("period") < MinFreezerPeriod },
		},
	}},
	"power.loss": {"ext4": {
		{
			Refusal{"tail", "on a real ext4 file system, brownout cannot make a file end in zeros", useFuseRemedy},
			paramIsNoneOf("tail", "", "cut"),
		},
		{
			Refusal{"names", "ext4 itself decides which file names survive", useFuseRemedy},
			paramIsNoneOf("names", "", "ordered"),
		},
	}},
	"process.pause": {"freezer2": freezerLimitations, "freezer1": freezerLimitations},
	"memory.stall": {"cgroup2": {
		{
			Refusal{
				"length", "cgroup v2 can only stall in steps of 2s (memory.high)",
				"length: 2s, or provider: cgroup1",
			},
			func(p Params) bool { return !MemoryHighCanStallFor(p.Duration("length")) },
		},
	}},
	"net.delay": {"netem": {
		{
			Refusal{"trace", "netem draws random delays and cannot replay recorded ones", useWireRemedy},
			func(p Params) bool { return p.Has("trace") },
		},
		{
			Refusal{
				"order",
				"netem reorders packets when their delay varies, so it cannot keep their order under jitter",
				"order: free, or provider: wire",
			},
			func(p Params) bool { return p.String("order") == "keep" && p.Duration("jitter") > 0 },
		},
		{Refusal{
			"corr", "netem's correlated delays vary less than requested (Jurgelionis et al., ICCCN 2011)",
			useWireRemedy,
		}, func(p Params) bool { return p.Float("corr") > 0 }},
	}},
	"net.rate": {"netem": {{
		Refusal{
			"trace",
			"a trace keeps changing the rate, and netem cannot change it for packets that are already queued",
			useWireRemedy,
		},
		func(p Params) bool { return p.Has("trace") },
	}}},
	"net.loss": {"netem": {
		{
			Refusal{"every", "netem drops packets at random and does not count them", useWireRemedy},
			func(p Params) bool { return p.Float("every") > 0 },
		},
		{
			Refusal{"first", "netem drops packets at random and does not count them", useWireRemedy},
			func(p Params) bool { return p.Float("first") > 0 },
		},
	}},
}

// MinFreezerPeriod is the shortest period of a CPU quota that a freezer can enforce.
const MinFreezerPeriod = 4 * time.Millisecond

// MemoryHighSleep is how long the kernel puts a process to sleep, each time, when its cgroup is far above memory.high
// (MEMCG_MAX_HIGH_DELAY_JIFFIES in the kernel's mm/memcontrol.c). Only a fatal signal ends the sleep sooner.
const MemoryHighSleep = 2 * time.Second

// MemoryHighCanStallFor reports whether cgroup v2's memory.high can cause a stall of this length, within the tolerance
// of the fault's probe.
func MemoryHighCanStallFor(length time.Duration) bool {
	overshoot := (MemoryHighSleep - length%MemoryHighSleep) % MemoryHighSleep
	return overshoot <= max(length*15/100, 20*time.Millisecond)
}

const (
	useFuseRemedy = "provider: fuse"
	useWireRemedy = "provider: wire"
)

// These are the limitations of block device throttling, which has one limit for reads, one for writes, and none for
// other operations.
var (
	blockDeviceLimitations = []limitation{{
		Refusal{
			"op", "a cgroup has separate read and write limits, but no limit for both together and none for fsync",
			"op: read, or op: write, or provider: fuse",
		},
		func(p Params) bool { return p.String("op") != "read" && p.String("op") != "write" },
	}}
	// io.max rejects a limit of 1 operation per second.
	blockIOPSLimitations = []limitation{{Refusal{
		"limit", "brownout sets no limit below 2 operations per second, the lowest that cgroup v2 accepts",
		"limit: 2, or provider: fuse",
	}, func(p Params) bool { return p.Float("limit") < 2 }}}
)

var freezerLimitations = []limitation{{
	Refusal{
		"process",
		"a freezer stops all of a node's processes, and cannot select one by name",
		"provider: sigstop",
	},
	func(p Params) bool { return p.Has("process") },
}}

// FindUnsupportedParam returns the reason why a provider does not support a fault of the given kind with the parameters
// p, or nil if the provider supports it.
func FindUnsupportedParam(kind, provider string, p Params) *Refusal {
	if name := FineSelectorParam(kind, p); name != "" && provider != "" && provider != "fuse" {
		return &Refusal{name, "only slowfs can select files, a share of the calls, or this operation", useFuseRemedy}
	}
	for _, l := range limitations[kind][provider] {
		if l.applies(p) {
			r := l.Refusal
			return &r
		}
	}
	return nil
}

// Refusals lists the parameter values that a provider does not support for a kind of fault.
func Refusals(kind, provider string) (all []Refusal) {
	for _, l := range limitations[kind][provider] {
		all = append(all, l.Refusal)
	}
	return all
}

// paramIsNoneOf returns a predicate that reports whether the named string parameter differs from all the given values.
func paramIsNoneOf(name string, values ...string) func(Params) bool {
	return func(p Params) bool { return !slices.Contains(values, p.String(name)) }
}
