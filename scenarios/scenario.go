package scenarios

import (
	"time"

	"brownout/internal/plan"
)

// A Scenario describes a test: which faults to inject, when, and what must hold. A Go literal can express everything
// that a file can. A zero field takes the default noted beside it; [Resolve] validates a literal.
type Scenario struct {
	Name     string // required; [a-z0-9][a-z0-9._-]*
	Target   Target
	Network  plan.Network // baseline properties of all links; default: an unshaped bridge
	Workload Workload
	Timeline Timeline
	Expect   []Expectation
	Seed     uint64 // random seed; default 0

	Description string   `json:",omitempty"` // what the scenario tests
	Tags        []string `json:",omitempty"` // labels, shown with the description

	Secrets []string `json:",omitempty"` // further names of variables, flags and settings whose values are masked

	Checks []plan.Check `json:",omitempty"` // commands that run after recovery

	File string // file name as given, builtin:NAME, or empty for a literal
	Hash string // SHA-256 of the source; if empty, Resolve hashes the literal

	ClusterOnly bool `json:",omitempty"` // no load will run, so the target needs no client; set by [LoadCluster]
}

// Target is the system under test.
type Target struct {
	Kind   string            // default kvserver
	Nodes  int               // default 3
	Config map[string]string // settings of the target; the schema lists them

	Downstream map[string]string // settings of a write-through cache; nil if there is no cache

	Program *plan.Program // for kind exec: the command and its client protocol

	Compose  *Compose `json:",omitempty"` // for kind compose; Program then has the port, client and probes
	Warnings []string `json:"-"`          // parts of the compose file that do not take effect; set when it is read

	Disk string // file system of the data: slowfs or plain; "" chooses by target and faults

	Metrics *plan.Scrape `json:",omitempty"` // Prometheus endpoint of the serving nodes

	// Groups divides the nodes into named groups. If it is set, Nodes becomes the number of replicas in the groups. A
	// group's Program must be complete: unlike in a file, it inherits no fields. A group without a Program runs the
	// target's.
	Groups       []plan.Group  `json:",omitempty"`
	Setup        []plan.Step   `json:",omitempty"` // commands that run once, when all nodes are ready
	StartTimeout time.Duration `json:",omitempty"` // timeout for init, readiness and setup; default 30s or more

	Resources plan.ResourceMap `json:",omitempty"` // CPU, memory and disk limits by node, group or "all"
	Placement string           `json:",omitempty"` // auto (default): each node has CPUs of its own; or off

	Actions map[string]*plan.Commands `json:",omitempty"` // commands that perform actions, by kind

	Auth    *plan.Auth    `json:",omitempty"` // login of brownout's clients and probes
	TLS     *plan.TLS     `json:",omitempty"` // TLS files of brownout's clients and probes
	Restart *plan.Restart `json:",omitempty"` // policy for nodes that exit by themselves; default: none
	Slots   plan.Slots    `json:",omitempty"` // first slot of each shard of a Redis Cluster; default: from its commands
}

// Values of Target.Disk, the file system that holds the nodes' data.
const (
	diskSlowFS = plan.DiskSlowFS
	diskPlain  = plan.DiskPlain
)

// Workload describes the client load.
type Workload struct {
	Keys      Keys
	Value     int64         // size of a written value in bytes; default 256
	Mix       []plan.Share  // shares that sum to 1; default half gets, half puts
	Load      Offer         // default 500 operations per second
	Endpoints string        // request routing: leader (default), any, round_robin, nearest, a node, a group, or client
	Timeout   time.Duration // timeout per operation; default 1s
	Retries   int           // retries of a failed operation; default 0
	Backoff   time.Duration // delay before the first retry; default 20ms if Retries is set

	Compression float64 `json:",omitempty"` // compression ratio of values; default 1 (random data)
	Kind        string  `json:",omitempty"` // workload type; "" means kv

	// Settings holds the settings that only this Kind has, such as watchers, in the syntax of a scenario file.
	Settings map[string]string `json:",omitempty"`

	Keepalive time.Duration `json:",omitempty"` // TCP keepalive interval of clients; default 15s, negative for none

	Tool *plan.Tool `json:",omitempty"` // external load tool; of the other fields, only Timeout applies to it
	HTTP *HTTP      `json:",omitempty"` // requests to send if Kind is http
}

// Keys describes the key space.
type Keys struct {
	Count int64   // default 100
	Dist  string  // uniform (default), zipf, sequential, hot
	Zipf  float64 // exponent of zipf; default 0.99
	Hot   float64 `json:",omitempty"` // percent of the operations on the hot key; default 90

	Preload bool `json:",omitempty"` // write every key once before the warm-up
}

// Offer is the offered load. Rate, OfMax and Closed are mutually exclusive.
type Offer struct {
	Rate    float64 // operations per second, open loop
	OfMax   float64 // percent of the calibrated maximum throughput, open loop
	Closed  bool    // closed loop: each client waits for a response before its next request
	Clients int     // connections; default 16

	// MaxClients is the size to which the pool of an open loop may grow. It has a default only if Clients is 0.
	MaxClients int `json:"-"`

	Jitter      float64 `json:",omitempty"` // percent by which each backoff varies, up or down
	RetryBudget float64 `json:",omitempty"` // retries in percent of the operations; 0 for no limit
}

// Timeline schedules the phases, faults and fixes. Phases of zero length are skipped.
type Timeline struct {
	Warmup   time.Duration // phase that is measured but not used in comparisons
	Baseline time.Duration // fault-free phase that the fault phase is compared with
	Faults   []Fault
	Actions  []Action `json:",omitempty"`
	Fixes    []Fix
	Recovery time.Duration // phase after the last fault

	Load   []LoadEntry `json:",omitempty"` // changes of the offered load
	Repeat *Repeat     `json:",omitempty"` // nil if every entry runs once
}

// Fault is one entry of the timeline.
type Fault struct {
	At   time.Duration // start time, from the end of the baseline
	For  time.Duration // duration; required unless the kind ends by itself
	Kind string        // one of the names in [plan.Kinds]
	// On, From, To and Split are node selectors. The kind's [plan.Where] determines which of them apply.
	On       string
	From, To string
	Split    string
	Plane    string        // traffic that a network fault affects: peer (default), client, both
	Follow   string        // "role" moves the fault when the role moves; "" keeps it on the original node
	Provider string        // injection mechanism; "" selects the first that works on the host
	Profile  *plan.Profile // intensity over time; nil means constant full intensity
	Params   plan.Params
	Line     int // line number in the file

	// When is an event at which to inject the fault. If it is set, At is the time at which the trigger is armed.
	When *plan.Trigger `json:",omitempty"`
}

// Fix is one entry of the timeline's fixes: a mitigation that is applied while faults are active.
type Fix struct {
	At     time.Duration // start time, from the end of the baseline
	Kind   string        // one of the names in [plan.FixKinds]
	On     string        // node selector; the default depends on Kind
	Fault  string        // id of the fault to change: f1, f2, ...
	Params plan.Params
	Config map[string]string // settings of the target; the schema lists them
	Line   int               // line number in the file

	For      time.Duration  `json:",omitempty"` // minimum length of an action's period; default 1s
	Commands *plan.Commands `json:",omitempty"` // commands of an exec or a node.restart
}

// Expectation is one assertion about the run; package expect has the syntax.
type Expectation struct {
	Text string
	Line int
	Col  int
}

// Faulty returns the length of the fault phase: the time from the end of the baseline to the end of the last fault,
// load entry or action, or to the end of the repetitions.
func (t Timeline) Faulty() (end time.Duration) {
	if t.Repeat != nil {
		return t.Repeat.For + t.margin()
	}
	_, end = t.entrySpan()
	return end + t.margin()
}

// A timelineEntry is a fault, a load entry or an action. It has the names by which expectations refer to the entry, and
// the period in which the entry is active.
type timelineEntry struct {
	id, kind, name string
	start, end     time.Duration
}

// entryPaths are the paths of the lists that hold a timeline's entries.
var entryPaths = []string{"timeline.faults", "timeline.load", "timeline.actions"}

// entries returns the faults, load entries and actions, which make up the fault phase.
func (t Timeline) entries() (out []timelineEntry) {
	for i, f := range t.Faults {
		out = append(out, timelineEntry{faultID(i), f.Kind, "", f.At, f.At + f.length()})
	}
	for i, e := range t.Load {
		out = append(out, timelineEntry{loadID(i), plan.LoadKind, e.Name, e.At, e.At + e.For})
	}
	for i, a := range t.Actions {
		out = append(out, timelineEntry{plan.ActionID(i), a.Kind, "", a.At, a.At + a.length()})
	}
	return out
}

// entrySpan returns the start of the first entry and the end of the last, without repetitions.
func (t Timeline) entrySpan() (start, end time.Duration) {
	for i, e := range t.entries() {
		if i == 0 || e.start < start {
			start = e.start
		}
		end = max(end, e.end)
	}
	return start, end
}

// Length returns the total length of all phases, which is how long the load runs.
func (t Timeline) Length() time.Duration { return t.Warmup + t.Baseline + t.Faulty() + t.Recovery }
