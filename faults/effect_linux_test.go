package faults_test

import (
	"cmp"
	"strings"
	"time"

	"brownout/faults"
	"brownout/internal/run"
)

// A criterion returns the condition that a measurement of a kind of fault must meet. Accuracy tests use
// [withinTolerance], and live tests use [showsEffect].
type criterion func(kind string) func(measureResult) bool

func withinTolerance(string) func(measureResult) bool { return measureResult.isVerified }

// showsEffect requires only what a busy host cannot prevent. Such a host lengthens delays and lowers rates, so a delay
// has only a lower bound, and a rate only an upper one.
func showsEffect(kind string) func(measureResult) bool {
	if kind == "code.delay" { // its meter calls a longer delay inconclusive
		return func(r measureResult) bool { return r.atLeast("p50_ns", requestedDelay(r.params)) }
	}
	return func(r measureResult) bool { return r.isConclusive() && r.meetsBoundOf(kind) }
}

// boundMargin loosens each bound, because a meter estimates its value and subtracts a noisy baseline. A fault of half
// the requested intensity still misses the bound.
const boundMargin = 0.7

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

func (r measureResult) value(key string) float64 { return faults.Dose(r.Values).Float(key) }

func (r measureResult) atLeast(key string, bound float64) bool {
	return r.value(key) > 0 && r.value(key) >= bound*boundMargin
}

func (r measureResult) atMost(key string, bound float64) bool {
	return r.value(key) > 0 && r.value(key) <= bound/boundMargin
}

// requestedDelay returns a fault's delay in nanoseconds. For a trace, which must begin with its shortest delay, it
// returns that delay.
func requestedDelay(d faults.Dose) float64 {
	first, _, _ := strings.Cut(d.String("trace"), ",")
	shortest, _ := time.ParseDuration(first) // 0 without a trace
	return cmp.Or(d.Float("add_ns"), d.Float("each_ns"), float64(shortest))
}
