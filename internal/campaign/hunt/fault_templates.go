package hunt

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A faultTemplate describes a fault that the generator can produce with random values. In params, {who} stands for the
// target nodes and {for} for the fault's length; {a|b} is a random choice, and {1ms..1s} is a log-uniform random value
// in that range. minLength is the shortest length at which a probe can measure the fault.
type faultTemplate struct {
	family, kind, params string
	minLength            time.Duration
}

// baseTemplates lists the faults that a store must survive, whatever its settings. None removes or changes synced data.
// None changes the wall clock, on which leases may depend. None makes a system call fail, after which a program may
// legitimately exit.
var baseTemplates = []faultTemplate{
	{"process", "process.pause", "on: {who}, length: {for}", minFaultLength},
	{"process", "process.kill", "on: {who}, restart: {for}", minFaultLength},
	{"process", "process.term", "on: {who}, restart: {for}", minFaultLength},
	{"process", "process.crashloop", "on: {who}, every: {200ms..900ms}", time.Second},
	{"net", "net.partition", "from: {who}, plane: {peer|peer|both}", minFaultLength},
	{"net", "net.partition", "{from|to}: {who}, one_way: true", minFaultLength},
	{"net", "net.delay", "{from|to}: {who}, add: {5ms..250ms}", minFaultLength},
	// This delay is long enough for messages to arrive after the next election.
	{"net", "net.delay", "from: {who}, add: {300ms..1500ms}", 2 * time.Second},
	{"net", "net.loss", "from: {who}, percent: {5..70}%", minFaultLength},
	{"net", "net.reset", "from: {who}, every: {50ms..300ms}", time.Second},
	{"net", "net.halfopen", "from: {who}", minFaultLength},
	{"disk", "disk.delay", "on: {who}, op: {fsync|write|all}, add: {2ms..300ms}", minFaultLength},
	{"disk", "disk.hang", "on: {who}, op: {fsync|write|read}", minFaultLength},
	{"power", "power.loss", "on: {who}, names: {ordered|synced}, restart: {for}", minFaultLength},
	{"power", "disk.torn", "on: {who}, prefix: {1..90}%, restart: {for}", minFaultLength},
	{"cpu", "cpu.quota", "on: {who}, percent: {2..30}%", minFaultLength},
	{"cpu", "cpu.steal", "on: {who}, percent: {50..95}%, burst: {10ms..300ms}", minFaultLength},
	{"memory", "memory.oom", "on: {who}, restart: {for}", minFaultLength},
	{"memory", "memory.pressure", "on: {who}, limit: {4..32}MiB", minFaultLength},
	// This fault needs longer, because it begins with a restart.
	{"clock", "clock.offset", "on: {who}, add: {1s..1000h}", 3 * time.Second},
}

// Roles of the nodes that a fault targets.
const (
	roleLeader   = "leader"
	roleFollower = "follower"
	// any single node; used instead of leader and follower if the cluster has no followers or its roles are unknown
	roleOneNode = "one node"
	roleAll     = "all"
)

// A clusterState is the state of the cluster at the time of a plan's main fault, such as an election. A setup fault,
// injected first, causes that state.
type clusterState struct {
	name                 string
	kind, params         string        // kind and parameters of the setup fault; "" if there is none
	minLength, maxLength time.Duration // range of the setup fault's length
	// whether the main fault starts after the setup fault has ended, instead of during it
	afterSetup bool
	sameNode   bool          // whether a main fault for a follower targets the node of the setup fault
	event      run.EventType // the event that shows that the state was reached
	logText    string        // text in kvserver's log that shows that the state was reached, if no event does
}

// The cluster states that kvserver reaches only with some of its settings; see [SettingsForRun].
const (
	snapshotInstall = "snapshot install"
	logTruncation   = "log truncation"
)

const election = "election"

var clusterStates = []clusterState{
	{name: "calm", event: run.FaultFired},
	{
		name: election, kind: "net.partition", params: "from: leader, plane: peer", minLength: 800 * time.Millisecond,
		maxLength: 3 * time.Second, event: run.LeaderChanged,
	},
	{
		name: "late messages", kind: "net.delay", params: "from: leader, add: {600ms..1500ms}",
		minLength: 2 * time.Second,
		maxLength: 3500 * time.Millisecond, event: run.LeaderChanged,
	},
	{
		name: "start", kind: "process.kill", params: "on: {who}, restart: {for}", minLength: 100 * time.Millisecond,
		maxLength: time.Second, afterSetup: true, sameNode: true, event: run.NodeReady,
	},
	{
		name: "lagging follower", kind: "net.partition", params: "from: {who}, plane: peer",
		minLength: 1500 * time.Millisecond, maxLength: 4 * time.Second, event: run.FaultFired,
	},
	{
		name: snapshotInstall, kind: "process.kill", params: "on: {who}, restart: {for}", minLength: 2 * time.Second,
		maxLength: 4 * time.Second, afterSetup: true, sameNode: true, logText: "nstalled remote snapshot",
	},
	{
		name: logTruncation, kind: "disk.delay", params: "on: leader, op: fsync, add: {20ms..250ms}",
		minLength: time.Second,
		maxLength: 3 * time.Second, logText: "compacting logs",
	},
}

// clusterStateNamed returns the cluster state with the given name, or a state without a setup fault if the name is
// unknown.
func clusterStateNamed(name string) clusterState {
	for _, m := range clusterStates {
		if m.name == name {
			return m
		}
	}
	return clusterState{name: name}
}

// A sampler generates the random values of a fault.
type sampler struct{ *rand.Rand }

var placeholderPattern = regexp.MustCompile(`\{[^{}]+\}`)

// fillPlaceholders replaces each placeholder in params: {who} with nodes, and a choice or a range with a random value.
// It leaves {for} unchanged.
func (s sampler) fillPlaceholders(params, nodes string) search.Params {
	return search.Params(placeholderPattern.ReplaceAllStringFunc(params, func(b string) string {
		if b == search.LengthPlaceholder {
			return b
		}
		b = b[1 : len(b)-1]
		if b == "who" {
			return nodes
		}
		if low, high, ok := strings.Cut(b, ".."); ok {
			return s.randomInRange(low, high)
		}
		choices := strings.Split(b, "|")
		return choices[s.IntN(len(choices))]
	}))
}

// pickNode returns a random element of nodes.
func (s sampler) pickNode(nodes []string) string { return nodes[s.IntN(len(nodes))] }

// randomInRange returns a random integer or duration between low and high, which are the two ends of a range
// placeholder.
func (s sampler) randomInRange(low, high string) string {
	a, errA := strconv.Atoi(low)
	b, errB := strconv.Atoi(high)
	if errA == nil && errB == nil {
		return strconv.Itoa(int(math.Round(s.logUniform(float64(a), float64(b)))))
	}
	from, errA := quantity.ParseDuration(low)
	to, errB := quantity.ParseDuration(high)
	if errA != nil || errB != nil {
		// This is unreachable, because a test generates faults from every template.
		panic(fmt.Sprintf("hunt: invalid range %s..%s", low, high))
	}
	return quantity.Duration(s.randomDuration(from, to))
}

// randomDuration returns a random duration between low and high, rounded to two significant digits for readability.
func (s sampler) randomDuration(low, high time.Duration) time.Duration {
	t := time.Duration(s.logUniform(float64(low), float64(high)))
	unit := time.Millisecond
	for t/unit >= 100 {
		unit *= 10
	}
	return min(max(t.Round(unit), low), high)
}

// logUniform returns a random number between low and high, uniformly distributed on a logarithmic scale.
func (s sampler) logUniform(low, high float64) float64 { return low * math.Pow(high/low, s.Float64()) }
