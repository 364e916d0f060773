package run

// An EventType says what happened.
type EventType string

// Event types. Events are facts of the live half; the judging half reads them
// and never asks anybody else.
const (
	PhaseStarted  EventType = "phase"          // Phase, T = its start
	PhaseHeld     EventType = "phase.held"     // Phase: a person has it go on
	PhaseReleased EventType = "phase.released" // Phase, Text: for how much longer it lasted than planned; its end in plan.json is later by that
	LoadStarted   EventType = "load.started"   // Data: [LoadStartData]
	LoadEnded     EventType = "load.ended"     // Data: [LoadData]
	Violated      EventType = "violation"      // Text: found while the load went on, Data: [ViolatedData]; T = when the run began to stop
	FaultFired    EventType = "fault.fired"    // Fault, Kind, Nodes, Provider, Requested: the selectors were resolved; T = when the injection began
	FaultMeasured EventType = "fault.measured" // Fault, Measured, Bit, Text = why, Data: [MeasureData]
	FaultHealed   EventType = "fault.healed"   // Fault, Data: [HealData]; T = when its effect was gone
	FaultVerified EventType = "fault.verified" // Fault, Healed yes/no, Measured, Text: the meter saw it gone
	FaultFailed   EventType = "fault.failed"   // Fault, Text: could not be applied or healed
	FaultChanged  EventType = "fault.changed"  // Fault, Data: [ChangeData], by the fault's profile; or Nodes: where it is since it followed its role
	FaultRemoved  EventType = "fault.removed"  // Fault, Kind, Nodes: a person had it healed before its time
	RoleMoved     EventType = "fault.role"     // Fault, Text: the node no longer has the role that selected it
	FixApplied    EventType = "fix.applied"    // Fix, Kind, Nodes, Fault if it changes one, Requested, Data: [FixData]; T = when it was done
	FixMeasured   EventType = "fix.measured"   // Fix, Kind, Measured, Bit: whether it took hold, Text = why
	LeaderChanged EventType = "leader"         // Node = new leader ("" for none), Data: [LeaderData]
	NodeStarted   EventType = "node.started"   // Node
	NodeReady     EventType = "node.ready"     // Node
	NodeExited    EventType = "node.exited"    // Node, Text = cause, Data: [ExitData]
	TestbedFailed EventType = "testbed.failed" // Text: a part of brownout itself failed (wire died, slowfs died, ...), or Kind is [Unsettled]
	ReplicaState  EventType = "replica.state"  // Node, Data: [ReplicaData], after the nodes have settled, or of two that differ before; Text = why it is not known
	ReplicasEqual EventType = "replicas.equal" // all were compared at a checkpoint
	NodesNotBack  EventType = "nodes.not_back" // Text: not all were ready and went on at a checkpoint; no further fault begins
	StoreFailed   EventType = "store.failed"   // Text, Data: [FailureData]: it did not start, or did not recover
	NodeStood     EventType = "node.stood"     // Node ("" for all), Data: [StoodData]; whether a fault did it is judged later
	FinalReads    EventType = "final.reads"    // Data: [FinalReadsData]
	HostNoise     EventType = "host.noise"     // Data: [HostData]; Phase when it was measured
	CacheReport   EventType = "cache.report"   // Data: [CacheData]
	WireReport    EventType = "wire.report"    // Data: [WireData]
	Interrupted   EventType = "interrupted"    // Text: by what
	RunEnded      EventType = "run.ended"      // Text: "" or why early
	Note          EventType = "note"           // Text
)

// Unsettled is the Kind of the [TestbedFailed] event that older runs have in place of [StoreFailed].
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
	Data      map[string]any `json:"data,omitempty"` // written by [Pack], read by [Unpack]
}

// Bit says whether an independent probe saw a fault.
type Bit string

// Answers of a dose probe.
const (
	BitYes        Bit = "yes"
	BitNo         Bit = "no"
	BitUnmeasured Bit = "unmeasured"
)

// Healed says whether the probe saw a fault gone after it was healed.
type Healed string

// Answers of a heal probe.
const (
	HealedYes Healed = "yes"
	HealedNo  Healed = "no"
)

// A Sample is one line of telemetry.jsonl: what one source said of one node at one time.
type Sample struct {
	T      int64              `json:"t_ns"`
	Node   string             `json:"node"`            // or "host", "client"
	Source string             `json:"source"`          // as [CgroupSource]
	Group  string             `json:"group,omitempty"` // Node's group, if the cluster declares several
	Values map[string]float64 `json:"values"`          // by the names in [Metrics]; counters are totals, not rates
}

// A StackSample is one line of stacks.jsonl: where the threads of a node were for a while,
// as the kernel saw it.
type StackSample struct {
	T    int64   `json:"t_ns"`   // the end of that while
	For  int64   `json:"for_ns"` // its length
	Node string  `json:"node"`
	On   []Stack `json:"on"`  // on a CPU, the longest first
	Off  []Stack `json:"off"` // off the CPU, waiting for something other than a CPU
}

// A Stack is a chain of calls and the time that threads spent in it.
type Stack struct {
	Frames string `json:"stack"` // names of functions from the outermost to the innermost, with ";" between them
	NS     int64  `json:"ns"`    // summed over threads
}
