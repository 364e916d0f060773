package hunt

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A template is one fault that can be drawn. In its words, {who} stands for nodes and {for} for the
// fault's length; {a|b} is one of several, and {1ms..1s} is between two, evenly on a logarithmic
// scale. least is the shortest time in which it can be measured.
type template struct {
	family, kind, params string
	least                time.Duration
}

// templates are what a store has to survive, whatever its settings: none takes away or changes what was
// synced, none sets the time of day wrong, by which leases may go, and none fails a call, after which a
// program may well end.
var templates = []template{
	{"process", "process.pause", "on: {who}, length: {for}", shortest},
	{"process", "process.kill", "on: {who}, restart: {for}", shortest},
	{"process", "process.term", "on: {who}, restart: {for}", shortest},
	{"process", "process.crashloop", "on: {who}, every: {200ms..900ms}", time.Second},
	{"net", "net.partition", "from: {who}, plane: {peer|peer|both}", shortest},
	{"net", "net.partition", "{from|to}: {who}, one_way: true", shortest},
	{"net", "net.delay", "{from|to}: {who}, add: {5ms..250ms}", shortest},
	{"net", "net.delay", "from: {who}, add: {300ms..1500ms}", 2 * time.Second}, // what was sent arrives after the next election
	{"net", "net.loss", "from: {who}, percent: {5..70}%", shortest},
	{"net", "net.reset", "from: {who}, every: {50ms..300ms}", time.Second},
	{"net", "net.halfopen", "from: {who}", shortest},
	{"disk", "disk.delay", "on: {who}, op: {fsync|write|all}, add: {2ms..300ms}", shortest},
	{"disk", "disk.hang", "on: {who}, op: {fsync|write|read}", shortest},
	{"power", "power.loss", "on: {who}, names: {ordered|synced}, restart: {for}", shortest},
	{"power", "disk.torn", "on: {who}, prefix: {1..90}%, restart: {for}", shortest},
	{"cpu", "cpu.quota", "on: {who}, percent: {2..30}%", shortest},
	{"cpu", "cpu.steal", "on: {who}, percent: {50..95}%, burst: {10ms..300ms}", shortest},
	{"memory", "memory.oom", "on: {who}, restart: {for}", shortest},
	{"memory", "memory.pressure", "on: {who}, limit: {4..32}MiB", shortest},
	{"clock", "clock.offset", "on: {who}, add: {1s..1000h}", 3 * time.Second}, // it begins with a restart
}

// Roles of the nodes that a fault hurts.
const (
	leader   = "leader"
	follower = "follower"
	named    = "one node" // in place of both, where there are no followers or they are not known
	all      = "all"
)

// A moment is what a store is busy with when the fault of interest hits it. Another fault,
// the opener, brings it about.
type moment struct {
	name         string
	kind, params string        // of the opener; "" for none
	least, most  time.Duration // its length
	after        bool          // the fault hits when the opener ends, else while it lasts
	same         bool          // a fault of a follower hits the opener's node
	event        run.EventType // that tells of it,
	log          string        // or what kvserver logs then
}

// The moments that kvserver reaches only with some of its settings; see [Variant].
const (
	snapshotInstall = "snapshot install"
	logTruncation   = "log truncation"
)

var moments = []moment{
	{name: "calm", event: run.FaultFired},
	{
		name: "election", kind: "net.partition", params: "from: leader, plane: peer", least: 800 * time.Millisecond,
		most: 3 * time.Second, event: run.LeaderChanged,
	},
	{
		name: "late messages", kind: "net.delay", params: "from: leader, add: {600ms..1500ms}", least: 2 * time.Second,
		most: 3500 * time.Millisecond, event: run.LeaderChanged,
	},
	{
		name: "start", kind: "process.kill", params: "on: {who}, restart: {for}", least: 100 * time.Millisecond,
		most: time.Second, after: true, same: true, event: run.NodeReady,
	},
	{
		name: "lagging follower", kind: "net.partition", params: "from: {who}, plane: peer",
		least: 1500 * time.Millisecond, most: 4 * time.Second, event: run.FaultFired,
	},
	{
		name: snapshotInstall, kind: "process.kill", params: "on: {who}, restart: {for}", least: 2 * time.Second,
		most: 4 * time.Second, after: true, same: true, log: "nstalled remote snapshot",
	},
	{
		name: logTruncation, kind: "disk.delay", params: "on: leader, op: fsync, add: {20ms..250ms}", least: time.Second,
		most: 3 * time.Second, log: "compacting logs",
	},
}

func momentNamed(name string) moment {
	for _, m := range moments {
		if m.name == name {
			return m
		}
	}
	return moment{name: name}
}

// A Fault is one entry of a scenario's timeline: a fault or an action.
type Fault struct {
	At     time.Duration `json:"at_ns"`
	For    time.Duration `json:"for_ns"`
	Kind   string        `json:"kind"`
	Params string        `json:"words"` // parameters in YAML; {for} is a placeholder for For

	// With a trigger, the fault begins at an event within Wait after At.
	When    string        `json:"when,omitempty"` // the trigger's fields in YAML
	Wait    time.Duration `json:"wait_ns,omitempty"`
	Chained bool          `json:"chained,omitempty"` // the trigger is armed once the fault before it is injected
}

const lengthPlaceholder = "{for}"

// String returns the fault in scenario syntax.
func (f Fault) String() string {
	length := quantity.Duration(f.For)
	ends := fmt.Sprintf("for: %s, ", length)
	if strings.Contains(f.Params, lengthPlaceholder) {
		ends = ""
	}
	if f.When != "" {
		ends = fmt.Sprintf("when: {%s, within: %s}, %s", f.When, quantity.Duration(f.Wait), ends)
	}
	return fmt.Sprintf("{at: %s, %s%s: {%s}}",
		quantity.Duration(f.At), ends, f.Kind, strings.ReplaceAll(f.Params, lengthPlaceholder, length))
}

func (f Fault) end() time.Duration { return f.At + f.Wait + f.For }

// Span returns the latest time at which one of the entries can end.
func Span(entries []Fault) (end time.Duration) {
	for _, f := range entries {
		end = max(end, f.end())
	}
	return end
}

// Wipes reports whether the fault empties a node's disk.
func (f Fault) Wipes() bool { return strings.Contains(f.Params, "data: lost") }

// restarts reports whether the fault has a node start again from what is on its disk.
func (f Fault) restarts() bool {
	return strings.Contains(f.Params, "restart:") || f.Kind == "process.crashloop" || f.Kind == "clock.offset" ||
		f.Kind == "node.restart"
}

// sampler draw what a fault leaves open.
type sampler struct{ *rand.Rand }

var placeholder = regexp.MustCompile(`\{[^{}]+\}`)

// fill replaces what is between braces, except for the fault's length.
func (d sampler) fill(params, who string) string {
	return placeholder.ReplaceAllStringFunc(params, func(b string) string {
		if b == lengthPlaceholder {
			return b
		}
		b = b[1 : len(b)-1]
		if b == "who" {
			return who
		}
		if low, high, ok := strings.Cut(b, ".."); ok {
			return d.between(low, high)
		}
		of := strings.Split(b, "|")
		return of[d.IntN(len(of))]
	})
}

// node draws one of some nodes.
func (d sampler) node(of []string) string { return of[d.IntN(len(of))] }

// between draws a whole number, or a time, from the words for the lowest and the highest.
func (d sampler) between(low, high string) string {
	a, errA := strconv.Atoi(low)
	b, errB := strconv.Atoi(high)
	if errA == nil && errB == nil {
		return strconv.Itoa(int(math.Round(d.even(float64(a), float64(b)))))
	}
	from, errA := quantity.ParseDuration(low)
	to, errB := quantity.ParseDuration(high)
	if errA != nil || errB != nil {
		panic(fmt.Sprintf("hunt: invalid range %s..%s", low, high)) // a test draws from all ways
	}
	return quantity.Duration(d.time(from, to))
}

// time draws one with two digits, so that people can read it.
func (d sampler) time(low, high time.Duration) time.Duration {
	t := time.Duration(d.even(float64(low), float64(high)))
	unit := time.Millisecond
	for t/unit >= 100 {
		unit *= 10
	}
	return min(max(t.Round(unit), low), high)
}

// even draws a number evenly on a logarithmic scale.
func (d sampler) even(low, high float64) float64 { return low * math.Pow(high/low, d.Float64()) }
