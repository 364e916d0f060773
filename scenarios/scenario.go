package scenarios

import (
	"time"

	"brownout/internal/plan"
)

// A Scenario describes a test: which faults to inject, when to inject them, and what must hold. A Scenario that is
// built in Go code can express everything that a file can, and [Resolve] validates it. A zero field takes the default
// that its comment states.
type Scenario struct {
	Name     string // required; must match [a-z0-9][a-z0-9._-]*
	Target   Target
	Network  plan.Network // baseline properties of all links; default: an unshaped bridge
	Workload Workload
	Timeline Timeline
	// Expect lists the assertions about the run.
	Expect []Expectation
	Seed   uint64 // random seed; default 0

	Description string   `json:",omitempty"` // what the scenario tests
	Tags        []string `json:",omitempty"` // labels, shown with the description

	Secrets []string `json:",omitempty"` // additional names of variables, flags and settings with secret values

	Checks []plan.Check `json:",omitempty"` // commands that run after the recovery phase and must succeed

	WorkDir string `json:",omitempty"` // working directory of the load tool and the checks, relative to the file

	File string // the file name as given, builtin:NAME, or empty for a scenario that was built in Go code
	Hash string // SHA-256 of the source; if it is empty, Resolve hashes the struct instead

	// ClusterOnly is set by [LoadCluster]. It means that no load will run, so the target needs no client protocol.
	ClusterOnly bool `json:",omitempty"`
}

// Target is the system under test.
type Target struct {
	Kind   string            // which system to run, such as etcd, redis or exec; default kvserver
	Nodes  int               // number of nodes; default 3
	Config map[string]string // settings of the target kind; [Schema] lists them

	// Downstream holds the settings of a cache that the leader writes through to. It is nil if there is no cache.
	Downstream map[string]string

	Program *plan.Program // the user's command and its client protocol, if Kind is exec

	// Compose specifies the compose files if Kind is compose. Program then holds only the port, the client protocol and
	// the probes.
	Compose *Compose `json:",omitempty"`
	// Warnings describes the parts of the compose file that have no effect. It is set when the file is read.
	Warnings []string `json:"-"`

	// Disk is the file system that holds the nodes' data: slowfs (brownout's FUSE file system, which most disk faults
	// need) or plain (the host's). If it is "", the choice depends on the target and the faults.
	Disk string

	Metrics *plan.Scrape `json:",omitempty"` // Prometheus endpoint to scrape on each replica

	// Groups divides the nodes into named groups. If it is set, Nodes becomes the number of replicas in the groups. A
	// group's Program must be complete: unlike in a file, it inherits no fields. A group without a Program runs the
	// target's Program.
	Groups       []plan.Group  `json:",omitempty"`
	Setup        []plan.Step   `json:",omitempty"` // commands that run once, when all nodes are ready
	StartTimeout time.Duration `json:",omitempty"` // timeout for init, readiness and setup; default 30s or more

	Resources plan.ResourceMap `json:",omitempty"` // CPU, memory and disk limits by node, group or "all"
	// Placement is the CPU placement: auto (the default) gives each node CPUs of its own, and off lets the nodes share
	// all CPUs.
	Placement string `json:",omitempty"`

	Actions map[string]*plan.Commands `json:",omitempty"` // the user's commands for operator actions, by action kind

	Auth *plan.Auth `json:",omitempty"` // credentials of brownout's clients and probes
	TLS  *plan.TLS  `json:",omitempty"` // TLS files of brownout's clients and probes
	// Restart is the restart policy for nodes that exit by themselves. By default they are not restarted.
	Restart *plan.Restart `json:",omitempty"`
	// Slots holds the first hash slot of each shard of a Redis Cluster. By default it is inferred from the target's
	// commands.
	Slots plan.Slots `json:",omitempty"`
}

// Values of Target.Disk: brownout's fault-injecting FUSE file system, and the host's own file system.
const (
	diskSlowFS = plan.DiskSlowFS
	diskPlain  = plan.DiskPlain
)

// Workload describes the client load.
type Workload struct {
	Keys  Keys
	Value int64        // size of a written value in bytes; default 256
	Mix   []plan.Share // fraction of each kind of operation, 1 in total; default half gets and half puts
	Load  Offer        // rate and number of clients; default 500 operations per second
	// Endpoints selects where requests are sent: leader (the default), any, round_robin, nearest, a node, a group, or
	// client (the client program decides).
	Endpoints string
	Timeout   time.Duration // timeout per operation; default 1s
	Retries   int           // how often a failed operation is retried; default 0
	Backoff   time.Duration // delay before the first retry, or [NoBackoff]; default 20ms if Retries is set

	Compression float64 `json:",omitempty"` // compression ratio of values; default 1 (random data)
	Kind        string  `json:",omitempty"` // workload type; "" means kv, the key-value workload

	// Settings holds the settings that only this Kind has, such as watchers, in the syntax of a scenario file.
	Settings map[string]string `json:",omitempty"`

	Keepalive time.Duration `json:",omitempty"` // TCP keepalive interval of clients; default 15s, negative for none

	Tool *plan.Tool `json:",omitempty"` // external load tool; of the other fields, only Timeout applies to it
	HTTP *HTTP      `json:",omitempty"` // requests to send if Kind is http

	// DefaultEndpoints is set by parsing if the program is declared linearizable, and Endpoints is leader only by
	// default. The guarantee then covers the reads of every replica.
	DefaultEndpoints bool `json:"-"`
}

// NoBackoff is the [Workload.Backoff] of clients that retry at once, because 0 selects the default.
const NoBackoff time.Duration = -1

// Keys describes the key space.
type Keys struct {
	Count int64   // number of keys; default 100
	Dist  string  // key distribution: uniform (default), zipf, sequential or hot
	Zipf  float64 // exponent of the zipf distribution; default 0.99
	Hot   float64 `json:",omitempty"` // percent of the operations that use the hot key, if Dist is hot; default 90

	Preload bool `json:",omitempty"` // whether every key is written once before the warm-up
}

// An Offer describes the offered load: how fast the clients send requests, and how many clients there are. Rate, OfMax
// and Closed are mutually exclusive.
type Offer struct {
	Rate    float64 // rate of an open loop, in operations per second
	OfMax   float64 // rate of an open loop, in percent of the measured maximum throughput
	Closed  bool    // selects a closed loop: each client waits for a response before its next request
	Clients int     // number of client connections; default 16

	// MaxClients is the number of clients to which an open loop may grow. It has a default only if Clients is 0.
	MaxClients int `json:"-"`

	Jitter      float64 `json:",omitempty"` // percent by which each retry's backoff varies, up or down
	RetryBudget float64 `json:",omitempty"` // limit for retries, in percent of the operations; 0 for no limit
}

// A Timeline schedules the phases, faults and fixes of a run. Phases of zero length are skipped.
type Timeline struct {
	Warmup   time.Duration // length of the first phase, which is measured but not used in comparisons
	Baseline time.Duration // length of the fault-free phase that the fault phase is compared with
	Faults   []Fault
	Actions  []Action `json:",omitempty"`
	Fixes    []Fix
	Recovery time.Duration // length of the phase after the last fault

	Load   []LoadEntry `json:",omitempty"` // temporary changes of the client load, such as bursts
	Repeat *Repeat     `json:",omitempty"` // how to repeat the faults, load entries and actions; nil to run them once

	// Steered lets the load tool request the faults and actions while it runs, for at most TimeLimit. The other fields
	// must then be empty.
	Steered   bool          `json:",omitempty"`
	TimeLimit time.Duration `json:",omitempty"`
}

// A Fault is a fault to inject, as one entry of the timeline.
type Fault struct {
	At   time.Duration // start time, counted from the end of the baseline phase
	For  time.Duration // duration; required unless faults of this kind end by themselves
	Kind string        // one of the names in [plan.Kinds]
	// On, From, To and Split are node selectors, such as "leader" or "n1,n2". On selects the affected nodes, From and
	// To select the senders and receivers of network traffic, and Split lists the sides of a partition. The kind's
	// [plan.SelectorForm] determines which of these fields apply.
	On       string
	From, To string
	Split    string
	// Plane selects the traffic that a network fault affects: peer (between nodes, the default), client or both.
	Plane string
	// Follow is "role" if the fault moves with the selected role, for example to a new leader. If it is "", the fault
	// stays on the original node.
	Follow   string
	Provider string        // injection mechanism; "" selects the first that works on the host
	Profile  *plan.Profile // intensity over time; nil means constant full intensity
	Params   plan.Params
	Line     int // line number in the file

	// When is an event at which to inject the fault. If it is set, At is the time at which the trigger is armed.
	When *plan.Trigger `json:",omitempty"`

	Name string `json:",omitempty"` // optional name, which may be used in place of an ID such as f1
}

// A Fix is a mitigation that is applied while faults are active, such as moving the leader or raising a limit.
type Fix struct {
	At     time.Duration // start time, counted from the end of the baseline phase
	Kind   string        // one of the names in [plan.FixKinds]
	On     string        // node selector; the default depends on Kind
	Fault  string        // ID or name of the fault that the fix heals or changes, such as f1
	Params plan.Params
	Config map[string]string // new settings of the target, for a node.restart; [Schema] lists them
	Line   int               // line number in the file

	// For is used only by an [Action]. It is the minimum duration of the period that is attributed to the action, by
	// default 1s.
	For      time.Duration  `json:",omitempty"`
	Commands *plan.Commands `json:",omitempty"` // commands of a fix or action of kind exec or node.restart

	// When is used only by an [Action]. It is an event at which to start the action. If it is set, At is the time at
	// which the trigger is armed.
	When *plan.Trigger `json:",omitempty"`

	// Name is used only by an [Action]. It is optional, and may be used in place of an ID such as a1.
	Name string `json:",omitempty"`
}

// An Expectation is one assertion about the run, with its position in the scenario file. Package expect defines the
// syntax of Text.
type Expectation struct {
	Text string
	Line int
	Col  int
}

// Faulty returns the duration of the fault phase. The phase starts at the end of the baseline. It ends with the last
// fault, load entry or action or, if the timeline repeats, at the end of the repetitions.
func (t Timeline) Faulty() (end time.Duration) {
	if t.Repeat != nil {
		return t.Repeat.For + t.faultPhaseMargin()
	}
	_, end = t.entriesTimeRange()
	return end + t.faultPhaseMargin()
}

// A timelineEntry summarizes a fault, a load entry or an action. It holds the ID, kind and name by which expectations
// refer to the entry, and the period in which the entry is active.
type timelineEntry struct {
	id, kind, name string
	start, end     time.Duration
}

// timelineEntryPaths lists the paths of the YAML lists that hold faults, load entries and actions.
var timelineEntryPaths = []string{"timeline.faults", "timeline.load", "timeline.actions"}

// entries returns the faults, load entries and actions, which make up the fault phase.
func (t Timeline) entries() (out []timelineEntry) {
	for i, f := range t.Faults {
		out = append(out, timelineEntry{faultID(i), f.Kind, f.Name, f.At, f.At + f.length()})
	}
	for i, e := range t.Load {
		out = append(out, timelineEntry{loadEntryID(i), plan.LoadKind, e.Name, e.At, e.At + e.For})
	}
	for i, a := range t.Actions {
		out = append(out, timelineEntry{plan.ActionID(i), a.Kind, a.Name, a.At, a.At + a.actionLength()})
	}
	return out
}

// entriesTimeRange returns the earliest start and the latest end of the faults, load entries and actions, without
// repetitions.
func (t Timeline) entriesTimeRange() (start, end time.Duration) {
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
