package blindtest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// A faultTemplate generates random faults of one kind. Their intensities range from no client impact to a nearly
// stopped node.
type faultTemplate struct {
	kind       string
	culprits   []string // the correct diagnoses, the typical one first; empty if the fault should have no client impact
	params     func(d paramSource) string
	onlyOn     string // the only place where the fault has an effect, such as "cache"; "" for any node
	hostWide   bool   // the fault degrades a resource of the host, so every node is a correct answer
	mustBeLast bool   // a store may not survive the fault, so it must be the last of its run
}

// A paramSource generates the random parameters of one case. All parameters of a case have the same severity.
type paramSource struct {
	*rand.Rand
	severity  float64 // from 0 (mild) to 1 (severe)
	writeRate float64 // bytes per second that the clients' writes add to the log
}

// interpolate returns a value between mild and severe according to the severity, on a logarithmic scale.
func (s paramSource) interpolate(mild, severe float64) float64 {
	return mild * math.Pow(severe/mild, s.severity)
}

func (s paramSource) interpolateInt(mild, severe float64) int {
	return int(s.interpolate(mild, severe))
}

// millis is like interpolate for durations in milliseconds. It returns the duration in scenario syntax.
func (s paramSource) millis(mild, severe float64) string {
	return fmt.Sprintf("%dus", s.interpolateInt(mild*1000, severe*1000))
}

func (s paramSource) percent(mild, severe float64) string {
	return fmt.Sprintf("%.1f%%", s.interpolate(mild, severe))
}

func (s paramSource) pick(choices ...string) string { return choices[s.IntN(len(choices))] }

// periodicParams returns a generator for the parameters of a repeating pause, whose length is from mild to severe
// milliseconds.
func periodicParams(mild, severe float64) func(paramSource) string {
	return func(d paramSource) string {
		return fmt.Sprintf("length: %s, every: %dms", d.millis(mild, severe), 500+d.IntN(1000))
	}
}

func fixedParams(params string) func(paramSource) string {
	return func(paramSource) string { return params }
}

func delayParams(d paramSource) string {
	add := d.interpolateInt(200, 100e3)
	return fmt.Sprintf("add: %dus", add) + d.pick("", "", fmt.Sprintf(", jitter: %dus", add/2))
}

var (
	networkCulprits    = []string{run.CulpritNetwork}
	cpuCulprits        = []string{run.CulpritCPU}
	diskCulprits       = []string{run.CulpritDisk}
	memoryCulprits     = []string{run.CulpritMemory}
	locks              = []string{run.CulpritLocks}
	downCulprits       = []string{run.CulpritDown}
	downstreamCulprits = []string{run.CulpritDownstream}
	// A store reacts to a failing disk by refusing writes or by exiting.
	failingDiskCulprits = []string{run.CulpritDisk, run.CulpritRefused, run.CulpritDown}
)

// faultTemplates lists how to generate each kind of fault, and which diagnoses are correct for it.
var faultTemplates = []faultTemplate{
	{kind: "net.delay", culprits: networkCulprits, params: delayParams},
	{kind: "net.delay", culprits: networkCulprits, onlyOn: "client", params: delayParams},
	{kind: "net.delay", culprits: downstreamCulprits, onlyOn: "cache", params: delayParams},
	{kind: "net.loss", culprits: networkCulprits, params: func(d paramSource) string {
		return "percent: " + d.percent(0.5, 20) + d.pick("", ", burst: 3")
	}},
	{
		kind: "net.duplicate", culprits: networkCulprits,
		params: func(d paramSource) string { return "percent: " + d.percent(10, 100) },
	},
	{
		kind: "net.reorder", culprits: networkCulprits,
		params: func(d paramSource) string { return "percent: 25%, add: " + d.millis(1, 50) },
	},
	{
		kind: "net.corrupt", culprits: networkCulprits,
		params: func(d paramSource) string { return "percent: " + d.percent(0.5, 20) },
	},
	{kind: "net.rate", culprits: networkCulprits, params: func(d paramSource) string {
		return fmt.Sprintf("limit: %dkbit/s, queue: 128KiB", max(16, int(8*d.writeRate*d.interpolate(20, 1.2)/1000)))
	}},
	{kind: "net.partition", culprits: networkCulprits, params: fixedParams("")},
	{
		kind: "net.reset", culprits: networkCulprits,
		params: func(d paramSource) string { return "every: " + d.millis(2000, 200) },
	},
	{kind: "net.mtu", culprits: networkCulprits, params: fixedParams("size: 576B")},
	{kind: "net.halfopen", culprits: networkCulprits, params: fixedParams("")},
	{kind: "net.flood", culprits: networkCulprits, params: func(d paramSource) string {
		return fmt.Sprintf("limit: %dMbit/s, flows: 8", d.interpolateInt(200, 4000))
	}},
	{kind: "cpu.quota", culprits: []string{run.CulpritThrottling}, params: func(d paramSource) string {
		return "of_demand: " + d.percent(190, 75) + ", period: " + d.pick("20ms", "100ms", "200ms")
	}},
	{kind: "cpu.contend", culprits: cpuCulprits, params: func(d paramSource) string {
		return fmt.Sprintf("burners: %d, weight: %d", 1+d.IntN(6), d.interpolateInt(256, 10240))
	}},
	{kind: "cpu.steal", culprits: cpuCulprits, params: func(d paramSource) string {
		return "percent: " + d.percent(8, 90) + ", burst: " + d.pick("5ms", "10ms", "30ms")
	}},
	{kind: "cpu.pin", culprits: cpuCulprits, params: fixedParams("cpus: 0")},
	{kind: "disk.delay", culprits: diskCulprits, params: delayParams},
	{
		kind: "disk.hang", culprits: diskCulprits,
		params: func(d paramSource) string { return "each: " + d.millis(50, 3000) },
	},
	{kind: "disk.rate", culprits: diskCulprits, params: func(d paramSource) string {
		return fmt.Sprintf("op: write, limit: %dKiB/s", max(4, int(2*d.writeRate*d.interpolate(20, 1.2))>>10))
	}},
	{kind: "disk.iops", culprits: diskCulprits, params: func(d paramSource) string {
		return fmt.Sprintf("op: fsync, limit: %d", d.interpolateInt(500, 20))
	}},
	{
		kind: "disk.error", culprits: failingDiskCulprits, mustBeLast: true,
		params: fixedParams("op: fsync, percent: 50%"),
	},
	{kind: "disk.full", culprits: failingDiskCulprits, mustBeLast: true, params: fixedParams("")},
	{kind: "disk.torn", culprits: downCulprits, mustBeLast: true, params: fixedParams("")},
	{kind: "disk.damage", culprits: downCulprits, mustBeLast: true, params: fixedParams("")},
	{kind: "disk.corrupt", culprits: failingDiskCulprits, mustBeLast: true, params: fixedParams("percent: 50%")},
	{kind: "disk.contend", culprits: diskCulprits, hostWide: true, params: func(d paramSource) string {
		return fmt.Sprintf("rate: %d, size: 2MiB, workers: 8", d.interpolateInt(40, 200))
	}},
	{kind: "power.loss", culprits: downCulprits, params: fixedParams("")},
	{
		kind: "memory.limit", culprits: []string{run.CulpritMemory, run.CulpritDown}, mustBeLast: true,
		params: func(d paramSource) string {
			return fmt.Sprintf("limit: %dMiB", d.interpolateInt(128, 40))
		},
	},
	{kind: "memory.pressure", culprits: memoryCulprits, params: func(d paramSource) string {
		return fmt.Sprintf("limit: %dMiB, rate: %dMiB/s", d.interpolateInt(64, 4), d.interpolateInt(16, 512))
	}},
	{kind: "memory.oom", culprits: []string{run.CulpritDown, run.CulpritMemory}, params: fixedParams("")},
	// memory.stall must be last, because it can make writes to files fail.
	{kind: "memory.stall", culprits: memoryCulprits, mustBeLast: true, params: periodicParams(10, 300)},
	// Only kvserver has a real GC pause. Other targets are frozen instead.
	{kind: "gc.pause", culprits: []string{run.CulpritGC}, params: periodicParams(3, 300)},
	{kind: "gc.storm", culprits: []string{run.CulpritGC}, params: func(d paramSource) string {
		return fmt.Sprintf("heap: %dMiB, gogc: %d, alloc: %dMiB/s", d.interpolateInt(4, 128), d.interpolateInt(100, 5),
			d.interpolateInt(8, 512))
	}},
	{kind: "process.pause", culprits: []string{run.CulpritPause}, params: periodicParams(3, 400)},
	{kind: "process.pause", culprits: downstreamCulprits, onlyOn: "cache", params: periodicParams(5, 400)},
	{kind: "process.kill", culprits: downCulprits, params: fixedParams("")},
	{kind: "process.term", culprits: downCulprits, params: fixedParams("grace: 1s")},
	{kind: "process.restart", culprits: downCulprits, params: fixedParams("down: 1500ms")},
	{
		kind: "process.crashloop", culprits: downCulprits,
		params: func(d paramSource) string { return "every: " + d.millis(2000, 500) },
	},
	{kind: "clock.offset", culprits: downCulprits, params: fixedParams("add: 1h")}, // this fault restarts the node
	{kind: "clock.skew", params: fixedParams("add: 100ms")},
	{kind: "lock.hold", culprits: locks, params: func(d paramSource) string {
		return "add: " + d.millis(0.2, 50) + d.pick("", "", ", which: both") + d.pick("", "", ", busy: true")
	}},
	{kind: "lock.convoy", culprits: locks, params: func(d paramSource) string {
		return fmt.Sprintf("hold: %s, contenders: %d, period: 400ms", d.millis(1, 80), d.IntN(4)) +
			d.pick("", "", ", busy: true")
	}},
	{
		kind: "codec.switch", culprits: []string{run.CulpritSerialization}, onlyOn: "leader",
		params: func(d paramSource) string {
			return fmt.Sprintf("codec: %s, fields: %d",
				d.pick("same", "json", "xml", "gob", "msgpack", "avro", "protobuf"),
				d.interpolateInt(2, 400)) + d.pick("", fmt.Sprintf(", bloat: %dB", d.interpolateInt(128, 64<<10)))
		},
	},
	{kind: "neighbour.noisy", culprits: cpuCulprits, hostWide: true, params: func(d paramSource) string {
		return "cpu: " + d.percent(60, 130)
	}},
}

// templateOf returns the template that generated a fault, with the diagnoses that are correct for the target.
func templateOf(f plan.Fault, target string) (faultTemplate, bool) {
	atCache := slices.Contains([]string{f.On, f.From, f.To}, "cache")
	i := slices.IndexFunc(faultTemplates,
		func(w faultTemplate) bool { return w.kind == f.Kind && (w.onlyOn == "cache") == atCache })
	if i < 0 {
		return faultTemplate{}, false
	}
	w := faultTemplates[i]
	if w.kind == "gc.pause" && target != kvserver {
		w.culprits = []string{run.CulpritPause, run.CulpritGC}
	}
	return w, true
}
