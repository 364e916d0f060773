package run

// An EventType names the kind of an [Event].
type EventType string

// Event types, each with the fields that it sets. Events are the judge's only source for what happened in a run.
const (
	PhaseStarted  EventType = "phase"          // Phase, T = its start
	PhaseHeld     EventType = "phase.held"     // Phase: the user extended it
	PhaseReleased EventType = "phase.released" // Phase, Text: the extension; plan.json has the later end
	LoadStarted   EventType = "load.started"   // Data: [LoadStartData]
	LoadEnded     EventType = "load.ended"     // Data: [LoadData]
	Violated      EventType = "violation"      // Text, Data: [ViolatedData]; T = when the run began to stop
	FaultFired    EventType = "fault.fired"    // Fault, Kind, Nodes, Provider, Requested; T = start of the injection
	FaultMeasured EventType = "fault.measured" // Fault, Measured, Bit, Text = why, Data: [MeasureData]
	FaultHealed   EventType = "fault.healed"   // Fault, Data: [HealData]; T = when its effect was gone
	FaultVerified EventType = "fault.verified" // Fault, Healed, Measured, Text: the probe's check of the removal
	FaultFailed   EventType = "fault.failed"   // Fault, Text: injection or healing failed
	FaultChanged  EventType = "fault.changed"  // Fault, Data: [ChangeData]; or Nodes, after following its role
	FaultRemoved  EventType = "fault.removed"  // Fault, Kind, Nodes: the user healed it early
	RoleMoved     EventType = "fault.role"     // Fault, Text: the node no longer has the role that selected it
	FixApplied    EventType = "fix.applied"    // Fix, Kind, Nodes, Fault if it changes one, Requested, Data: [FixData]; T = when it was done
	FixMeasured   EventType = "fix.measured"   // Fix, Kind, Measured, Bit: whether it took effect, Text = why
	LeaderChanged EventType = "leader"         // Node = new leader ("" for none), Data: [LeaderData]
	NodeStarted   EventType = "node.started"   // Node
	NodeReady     EventType = "node.ready"     // Node
	NodeExited    EventType = "node.exited"    // Node, Text = cause, Tail, Data: [ExitData]
	TestbedFailed EventType = "testbed.failed" // Text: a part of brownout itself failed (wire died, slowfs died, ...), or Kind is [Unsettled]
	ReplicaState  EventType = "replica.state"  // Node, Data: [ReplicaData]; Text = why it is unknown
	TrialStarted  EventType = "trial.started"  // Data: [TrialData]; a search begins a plan or a crash point
	ReplicasEqual EventType = "replicas.equal" // all replicas matched at a checkpoint
	NodesNotBack  EventType = "nodes.not_back" // Text: nodes had not recovered at a checkpoint; no further fault starts
	StoreFailed   EventType = "store.failed"   // Text, Data: [FailureData]: the store did not start or recover
	NodeStood     EventType = "node.stood"     // Node ("" for all), Data: [StoodData]: a stall, by a fault or not
	FinalReads    EventType = "final.reads"    // Data: [FinalReadsData]
	HostNoise     EventType = "host.noise"     // Data: [HostData]; Phase when it was measured
	CacheReport   EventType = "cache.report"   // Data: [CacheData]
	WireReport    EventType = "wire.report"    // Data: [WireData]
	Interrupted   EventType = "interrupted"    // Text: the cause
	RunEnded      EventType = "run.ended"      // Text: "", or why the run ended early
	Note          EventType = "note"           // Text
)

// Kinds of a [Note]; see also [WarningNote].
const (
	ClusterNote = "cluster" // the cluster is up, and its setup has run
	DetailNote  = "detail"  // a fact about the testbed that the live view leaves out
)

// Unsettled is the Kind of the [TestbedFailed] event that older runs have in place of [StoreFailed]. Once it is read,
// Node is the node that was furthest behind, and Text is its state.
const Unsettled = "unsettled"

// An Event is one line of events.jsonl.
type Event struct {
	T         int64          `json:"t_ns"`
	Type      EventType      `json:"type"`
	Phase     string         `json:"phase,omitempty"`
	Node      string         `json:"node,omitempty"`
	Group     string         `json:"group,omitempty"` // Node's group, if the cluster declares several
	Nodes     []string       `json:"nodes,omitempty"` // for links: "n1>n2"
	Fault     string         `json:"fault,omitempty"`
	Fix       string         `json:"fix,omitempty"`
	Kind      string         `json:"kind,omitempty"`
	Provider  string         `json:"provider,omitempty"`
	Requested map[string]any `json:"requested,omitempty"`
	Measured  map[string]any `json:"measured,omitempty"`
	Bit       Bit            `json:"bit,omitempty"`
	Healed    Healed         `json:"healed,omitempty"`
	Text      string         `json:"text,omitempty"`
	Tail      []string       `json:"tail,omitempty"`   // the end of the log or the output that explains a failure
	Remedy    string         `json:"remedy,omitempty"` // of a [FaultFailed] event: what to change in the scenario
	Data      map[string]any `json:"data,omitempty"`   // written by [Pack], read by [Unpack]
}

// Bit records whether an independent probe verified that a fault took effect.
type Bit string

// Values of [Bit].
const (
	BitYes        Bit = "yes"
	BitNo         Bit = "no"
	BitUnmeasured Bit = "unmeasured"
)

// Healed records whether the probe verified that a fault was removed.
type Healed string

// Values of [Healed].
const (
	HealedYes Healed = "yes"
	HealedNo  Healed = "no"
)

// A Sample is one line of telemetry.jsonl: one source's metrics for one node at one time.
type Sample struct {
	T      int64              `json:"t_ns"`
	Node   string             `json:"node"`            // a node's name, "host" or "client"
	Source string             `json:"source"`          // for example [CgroupSource]
	Group  string             `json:"group,omitempty"` // Node's group, if the cluster declares several
	Values map[string]float64 `json:"values"`          // by the names in [Metrics]; counters are totals, not rates
}

// A StackSample is one line of stacks.jsonl: a node's on-CPU and off-CPU profile over one interval.
type StackSample struct {
	T    int64   `json:"t_ns"`   // end of the interval
	For  int64   `json:"for_ns"` // length of the interval
	Node string  `json:"node"`
	On   []Stack `json:"on"`  // on a CPU, the longest first
	Off  []Stack `json:"off"` // off the CPU, waiting for something other than a CPU
}

// A Stack is a call stack and the time that threads spent in it.
type Stack struct {
	Frames string `json:"stack"` // function names, outermost first, separated by ";"
	NS     int64  `json:"ns"`    // summed over threads
}
