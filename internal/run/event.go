package run

// An EventType names the kind of an [Event].
type EventType string

// Event types. Each comment names the fields of [Event] that an event of that type sets. The code that judges a run
// learns what happened in it only from these events.
const (
	PhaseStarted EventType = "phase"      // PhaseStarted records that Phase began at T.
	PhaseHeld    EventType = "phase.held" // PhaseHeld records that the user paused the timeline, which extends Phase.
	// PhaseReleased records that the user resumed the timeline after [PhaseHeld]. Text describes by how much Phase was
	// extended, and plan.json holds the new end of the phase.
	PhaseReleased EventType = "phase.released"
	LoadStarted   EventType = "load.started" // LoadStarted records the start of the load. Data is a [LoadStartData].
	LoadEnded     EventType = "load.ended"   // LoadEnded records the end of the load. Data is a [LoadData].
	// ViolationFound records a consistency violation that ends the run early. Text describes the violation, Data is a
	// [ViolationData], and T is the time when the run began to stop.
	ViolationFound EventType = "violation"
	// FaultFired records that the injection of a fault began at T. It sets Fault, Kind, Nodes, Provider and Requested.
	FaultFired EventType = "fault.fired"
	// FaultMeasured records whether the probe saw a fault take effect. It sets Fault, Measured and [Event.Bit], which
	// holds that result. Text explains the result, and Data is a [MeasureData].
	FaultMeasured EventType = "fault.measured"
	// FaultHealed records that the effect of Fault was gone at T. Data is a [HealData].
	FaultHealed EventType = "fault.healed"
	// FaultHealVerified records whether the probe confirmed the removal of a fault. It sets Fault, Healed, Measured and
	// Text.
	FaultHealVerified EventType = "fault.verified"
	// FaultFailed records that injecting or healing Fault failed. Text is the error.
	FaultFailed EventType = "fault.failed"
	// FaultChanged records that the intensity of Fault changed, with a [FaultChangeData] in Data, or that the fault
	// followed its role to other Nodes.
	FaultChanged EventType = "fault.changed"
	// FaultRemoved records that the user healed a fault early. It sets Fault, Kind and Nodes.
	FaultRemoved EventType = "fault.removed"
	// RoleMoved records that the node affected by Fault lost the role, such as leader, by which the fault had selected
	// it. Text describes the change.
	RoleMoved EventType = "fault.role"
	// FixApplied records that a fix was completed at T. It sets Fix, Kind, Nodes and Requested, and Fault if the fix
	// changes a fault. Data is a [FixData].
	FixApplied EventType = "fix.applied"
	// FixMeasured records whether a fix took effect. It sets Fix, Kind, Measured and [Event.Bit], which holds that
	// result. Text explains the result.
	FixMeasured EventType = "fix.measured"
	// LeaderChanged records that Node is the new leader, or that there is no leader if Node is "". Data is a
	// [LeaderData].
	LeaderChanged EventType = "leader"
	// RivalsChanged records that Nodes, which may be none, claim to lead although Node does. Data is a [LeaderData].
	RivalsChanged EventType = "leader.rivals"
	NodeStarted   EventType = "node.started" // NodeStarted records that the process of Node was started.
	NodeReady     EventType = "node.ready"   // NodeReady records that Node became ready.
	// NodeExited records that the process of Node exited. Text is the cause, Tail is the end of the log, and Data is an
	// [ExitData].
	NodeExited EventType = "node.exited"
	// TestbedFailed records that a component of brownout itself failed, such as the link emulator or slowfs. Text
	// describes the failure. For older runs, see also [LegacyUnsettledKind].
	TestbedFailed EventType = "testbed.failed"
	// ReplicaState records the state of Node as a [ReplicaData] in Data. If the state is unknown, Text gives the
	// reason.
	ReplicaState EventType = "replica.state"
	// CatchUpEnded records the end of the wait for the replicas after the load. Data is a [CatchUpData].
	CatchUpEnded EventType = "catch_up.ended"
	// ChecksListed records what the run can check, before the load starts. Data is a [Checklist].
	ChecksListed EventType = "checks.listed"
	// ReplicasRead records the untimed reads of each replica. Data is a [ReplicaReadsData].
	ReplicasRead EventType = "replicas.read"
	// TrialStarted records that a search begins its next trial, which is a generated fault plan or a crash point. Data
	// is a [TrialData].
	TrialStarted  EventType = "trial.started"
	ReplicasEqual EventType = "replicas.equal" // ReplicasEqual records that all replicas matched at a checkpoint.
	// NodesNotRecovered records that nodes had not recovered at a checkpoint, so no further fault starts. Text has the
	// details.
	NodesNotRecovered EventType = "nodes.not_back"
	// StoreFailed records that the store did not start or did not recover. Text describes the failure, and Data is a
	// [FailureData].
	StoreFailed EventType = "store.failed"
	// NodeStalled records that Node stalled, whether or not a fault caused the stall. Node is "" if the event applies
	// to all nodes. Data is a [StallData].
	NodeStalled EventType = "node.stood"
	// FinalReads records that the written keys were read back after the load. Data is a [FinalReadsData].
	FinalReads EventType = "final.reads"
	// HostNoise records the interference from other activity on the host that was measured during Phase. Data is a
	// [HostData].
	HostNoise EventType = "host.noise"
	// CacheReport records the totals of the writes to the downstream cache. Data is a [CacheData].
	CacheReport EventType = "cache.report"
	// WireReport records the statistics of the link emulator. Data is a [WireData].
	WireReport  EventType = "wire.report"
	Interrupted EventType = "interrupted" // Interrupted records that the run was interrupted. Text is the cause.
	// RunEnded records the end of the run. Text is empty, or explains why the run ended early.
	RunEnded EventType = "run.ended"
	Note     EventType = "note" // Note records an informational message in Text.
)

// Values of [Event.Kind] for a [Note] event; see also [WarningNote].
const (
	ClusterNote = "cluster" // the cluster is up, and its setup has run
	DetailNote  = "detail"  // a detail about the testbed, which the live display does not show
	// IgnoredCanaryNote records that the store acknowledged a write of the test canary, and did not apply it.
	IgnoredCanaryNote = "ignored_canary"
	// SpoiledCheckNote records that brownout could not prepare what the check commands inspect.
	SpoiledCheckNote = "spoiled_check"
	// StaleTestReadNote records that a read before the load missed an acknowledged test write.
	StaleTestReadNote = "stale_test_read"
	// WorkerCrashNote records that a process of Node, such as a forked worker, crashed while a function was delayed.
	WorkerCrashNote = "worker_crash"
	// TracedCrashNote is like WorkerCrashNote, for a crash with evidence against the tracer, such as a stray trap.
	TracedCrashNote = "traced_crash"
)

// LegacyUnsettledKind is a Kind of [TestbedFailed] event that only older runs have, in place of [StoreFailed]. It means
// that the nodes did not become ready and catch up after the run. [ReadEvents] sets Node to the node that was furthest
// behind, and Text to that node's state.
const LegacyUnsettledKind = "unsettled"

// An Event is one line of events.jsonl.
type Event struct {
	T         int64          `json:"t_ns"`
	Type      EventType      `json:"type"`
	Phase     string         `json:"phase,omitempty"`
	Node      string         `json:"node,omitempty"`
	Group     string         `json:"group,omitempty"` // Node's group, if the cluster declares several
	Nodes     []string       `json:"nodes,omitempty"` // names of nodes or links; see [Event.Site]
	Fault     string         `json:"fault,omitempty"`
	Fix       string         `json:"fix,omitempty"`
	Kind      string         `json:"kind,omitempty"`
	Provider  string         `json:"provider,omitempty"`
	Requested map[string]any `json:"requested,omitempty"`
	Measured  map[string]any `json:"measured,omitempty"`
	// Bit records whether a probe verified that the fault, fix, action or resource limit took effect.
	Bit    Bit            `json:"bit,omitempty"`
	Healed Healed         `json:"healed,omitempty"`
	Text   string         `json:"text,omitempty"`
	Tail   []string       `json:"tail,omitempty"`   // the end of the log or the output that explains a failure
	Remedy string         `json:"remedy,omitempty"` // for a [FaultFailed] event, what to change in the scenario
	Data   map[string]any `json:"data,omitempty"`   // written by [Pack], read by [Unpack]
}

// A Bit is the result of verifying a fault with an independent probe: "yes" if the fault took effect, "no" if it did
// not, or "unmeasured".
type Bit string

// Values of [Bit].
const (
	EffectVerified   Bit = "yes"
	EffectAbsent     Bit = "no"
	EffectUnmeasured Bit = "unmeasured"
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
	T      int64  `json:"t_ns"`
	Node   string `json:"node"`            // a node's name, "host" or "client"
	Source string `json:"source"`          // for example [CgroupSource]
	Group  string `json:"group,omitempty"` // Node's group, if the cluster declares several
	// Values is keyed by the metric names in [Metrics]. A counter's value is a running total, not a rate.
	Values map[string]float64 `json:"values"`
}
