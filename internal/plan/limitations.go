package plan

import (
	"slices"
	"time"
)

// A Refusal says why a provider cannot give what a fault asks for, although its
// kind allows it.
type Refusal struct {
	Param string // whose value it is
	Why   string
	Cure  string // what to write: alternatives with ", or " between them
}

// A limitation is a value that a provider cannot take.
type limitation struct {
	Refusal
	holds func(Params) bool
}

// limitations are what providers cannot give, by kind and provider. A file that
// pins such a provider is refused when it is read; the providers themselves ask
// here when a fault is put on a live cluster.
var limitations = map[string]map[string][]limitation{
	"disk.rate": {"io.max": deviceLimits, "blkio.throttle": deviceLimits},
	"disk.iops": {"io.max": slices.Concat(deviceLimits, deviceOps), "blkio.throttle": slices.Concat(deviceLimits, deviceOps)},
	"disk.delay": {"dm-delay": {
		{Refusal{"trace", "dm-delay has one constant delay", otherDisk}, func(p Params) bool { return p.Has("trace") }},
		{Refusal{"jitter", "dm-delay has one constant delay", otherDisk}, func(p Params) bool { return p.Duration("jitter") > 0 }},
		{
			Refusal{"add", "dm-delay delays by whole milliseconds", "add: 1ms, or provider: fuse"},
			func(p Params) bool { return p.Duration("add")%time.Millisecond != 0 },
		},
		{Refusal{
			"op", "other operations may be served by the kernel's cache and never reach the device",
			"op: fsync, or op: read, or provider: fuse",
		}, notIn("op", "", "fsync", "read")},
	}},
	"disk.error": {"dm-flakey": {
		{Refusal{"op", "other operations may be served by the kernel's cache and never reach the device", "op: fsync, or provider: fuse"}, notIn("op", "", "fsync")},
		{Refusal{"errno", "a failing device gives EIO only", "errno: EIO, or provider: fuse"}, notIn("errno", "", "EIO")},
		{Refusal{"percent", "dm-flakey fails all writes or none", "percent: 100%, or provider: fuse"}, func(p Params) bool { return p.Float("percent") != 100 }},
	}},
	"cpu.quota": {"freezer2": {
		{
			Refusal{"burst", "a freezer cannot save up unused CPU time", "no burst, or no provider"},
			func(p Params) bool { return p.Duration("burst") > 0 },
		},
		{
			Refusal{"period", "a freezer is too slow for periods below 4ms", "period: 4ms, or no provider"},
			func(p Params) bool { return p.Has("period_ns") && p.Duration("period") < FreezerPeriod },
		},
	}},
	"memory.stall": {"cgroup2": {
		{
			Refusal{"length", "cgroup v2 can only stall in steps of 2s (memory.high)", "length: 2s, or provider: cgroup1"},
			func(p Params) bool { return !HighStall(p.Duration("length")) },
		},
	}},
	"net.delay": {"netem": {
		{Refusal{"trace", "netem draws random delays and cannot replay recorded ones", otherNet}, func(p Params) bool { return p.Has("trace") }},
		{Refusal{"order", "with netem, packets overtake each other when their delay varies", "order: free, or provider: wire"}, func(p Params) bool { return p.String("order") == "keep" && p.Duration("jitter") > 0 }},
		{Refusal{"corr", "netem's correlated delays vary less than asked for (Jurgelionis et al., ICCCN 2011)", otherNet}, func(p Params) bool { return p.Float("corr") > 0 }},
	}},
	"net.loss": {"netem": {
		{Refusal{"every", "netem loses packets at random and does not count them", otherNet}, func(p Params) bool { return p.Float("every") > 0 }},
		{Refusal{"first", "netem loses packets at random and does not count them", otherNet}, func(p Params) bool { return p.Float("first") > 0 }},
	}},
}

// FreezerPeriod is the shortest enforcement period of a quota that a freezer gives.
const FreezerPeriod = 4 * time.Millisecond

// HighSleep is how long memory.high makes a process that exceeds it by far sleep at a
// time (MEMCG_MAX_HIGH_DELAY_JIFFIES in the kernel's mm/memcontrol.c). Only death
// ends it sooner.
const HighSleep = 2 * time.Second

// HighStall reports whether memory.high can give a stall of this length, or one that
// is longer by less than a meter would notice.
func HighStall(length time.Duration) bool {
	over := (HighSleep - length%HighSleep) % HighSleep
	return over <= max(length*15/100, 20*time.Millisecond)
}

const (
	otherDisk = "provider: fuse"
	otherNet  = "provider: wire"
)

// A device has a limit for each direction, and knows nothing of other operations.
var (
	deviceLimits = []limitation{{
		Refusal{"op", "a device has one limit for reads and one for writes, none for both together or for other operations", "op: read, or op: write, or provider: fuse"},
		func(p Params) bool { return p.String("op") != "read" && p.String("op") != "write" },
	}}
	// io.max refuses 1.
	deviceOps = []limitation{{Refusal{
		"limit", "the lowest limit of a device is 2 operations per second",
		"limit: 2, or provider: fuse",
	}, func(p Params) bool { return p.Float("limit") < 2 }}}
)

// Cannot says why a provider cannot give what a fault of a kind asks for; nil if it can.
func Cannot(kind, provider string, p Params) *Refusal {
	for _, l := range limitations[kind][provider] {
		if l.holds(p) {
			r := l.Refusal
			return &r
		}
	}
	return nil
}

func notIn(name string, words ...string) func(Params) bool {
	return func(p Params) bool { return !slices.Contains(words, p.String(name)) }
}
