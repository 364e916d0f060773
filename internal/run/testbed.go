package run

// This file defines the structs that events carry in [Event.Data]. The code that records a run and the code that judges
// it use the same structs, so a missing number is an error and is never read as 0; see [Unpack]. The JSON names are
// those in events.jsonl. Optional fields are tagged omitempty or omitzero.

// LoadStartData is the data of a [LoadStarted] event.
type LoadStartData struct {
	RatePerS        float64 `json:"rate_per_s"` // offered rate; 0 for a closed-loop load
	MaxPerS         float64 `json:"max_per_s"`  // calibrated maximum rate; 0 if not calibrated
	Clients         int     `json:"clients"`
	ZeroMonotonicNS int64   `json:"zero_monotonic_ns,omitempty"` // the host's monotonic clock at the run's time zero
	ZeroTime        string  `json:"zero_time,omitempty"`         // wall-clock time at the run's time zero, in RFC 3339
	// ValueSize is the padded size of written values, in bytes; 0 in older runs.
	ValueSize int `json:"value_bytes,omitempty"`
	// Compression is the compression ratio of the padding in written values; 0 in older runs.
	Compression float64 `json:"value_compression,omitempty"`
	// ReadsBeforeOverwrite is set if, after a crash or a failover, the load reads each key before overwriting it, in
	// order to detect lost writes.
	ReadsBeforeOverwrite bool `json:"audits,omitempty"`
	// StaleReads is set if stale reads do not count as violations. The final reads then wait until their results
	// converge.
	StaleReads bool `json:"stale_reads,omitempty"`

	CapacityClients int         `json:"capacity_clients,omitempty"` // see [Capacity.Clients]
	CapacityBound   ClientLimit `json:"capacity_bound,omitempty"`   // see [Capacity.Bound]
}

// Capacity returns the result of the capacity search, or the zero value if the run had none.
func (d LoadStartData) Capacity() Capacity {
	return Capacity{PerS: d.MaxPerS, Clients: d.CapacityClients, Bound: d.CapacityBound}
}

// TrialData is the data of a [TrialStarted] event.
type TrialData struct {
	Trial int   `json:"trial"`    // index from 0, in the order of the scenario; a run may skip trials
	Start int64 `json:"start_ns"` // time when the trial's first timeline entry is due
}

// ViolationData is the data of a [ViolationFound] event.
type ViolationData struct {
	Op int64 `json:"op"` // id of the operation that revealed the violation
	// OpReturnedAt is the time when that operation returned.
	OpReturnedAt int64 `json:"returned_ns"`
	// DetectedAt is the time when the violation was detected.
	DetectedAt int64 `json:"found_ns"`
}

// CacheData is the data of a [CacheReport] event. It holds the metrics of the writes to the downstream cache, summed
// over all nodes, each since its process started. See [Downstream] for the meaning of the fields.
type CacheData struct {
	Writes  float64 `json:"writes"`
	Failed  float64 `json:"failed"`
	Dropped float64 `json:"dropped"`
	Retried float64 `json:"retried"`
	// Late counts the attempts that timed out.
	Late     float64 `json:"late"`
	WaitMean float64 `json:"wait_mean_ns"`
	WaitMax  float64 `json:"wait_max_ns"`
}

// LeaderData is the data of a [LeaderChanged] event.
type LeaderData struct {
	Term uint64 `json:"term"`
	// Shard is the index of the shard, and is set only if there are several. The numbering continues across replica
	// sets.
	Shard *int   `json:"shard,omitempty"`
	Set   string `json:"set,omitempty"` // the replica set, if there are several: "east" or "shard 1 of east"

	// Reelected is set if the store reports no term, and its leader has stepped down or restarted, and won again.
	// It is also set if the nodes have lost their terms.
	Reelected bool `json:"reelected,omitempty"`
	// Claimed is set if the leader itself said so, and not only a follower.
	Claimed bool `json:"claimed,omitempty"`
}

// ExitData is the data of a [NodeExited] event.
type ExitData struct {
	Expected bool   `json:"expected"` // a fault or the testbed ended the process
	ExitCode int    `json:"code"`
	Signal   string `json:"signal,omitempty"`
	// Restarted is set if the process exited by itself and its restart policy starts it again. Such an exit counts as
	// expected while the cluster is starting, and while a fault is active on the node.
	Restarted bool `json:"restarted,omitempty"`

	Cause       string `json:"cause,omitempty"`     // such as "exit code 1" or "killed by SIGKILL"
	LogError    string `json:"log_error,omitempty"` // the log line that most likely explains an unexpected exit
	OutOfMemory bool   `json:"out_of_memory,omitempty"`
	// Traced is set if brownout's tracer, which delays functions, may have caused the exit. Such an exit is unexpected
	// under any restart policy, and is not the store's failure.
	Traced bool `json:"traced,omitempty"`
}

// Crashed reports whether the process ended unexpectedly and by itself: with an exit code, or by a signal such as
// SIGSEGV or SIGABRT.
func (d ExitData) Crashed() bool {
	switch d.Signal {
	case "", "SIGABRT", "SIGSEGV", "SIGBUS", "SIGILL", "SIGFPE", "SIGTRAP", "SIGSYS":
		return !d.Expected
	}
	return false
}

// FaultChangeData is the data of a [FaultChanged] event.
type FaultChangeData struct {
	// Severity is the new intensity as a fraction, 0..1, of the requested intensity. It is nil if the fault only moved
	// to other nodes.
	Severity *float64 `json:"severity,omitempty"`
}

// HealData is the data of a [FaultHealed] event.
type HealData struct {
	// Overran is set if the fault was active well past its planned end, for example because a shutdown or start was
	// slow.
	Overran bool `json:"overran,omitempty"`
	// LateNS is how long after its planned end the fault ended. Older runs lack it.
	LateNS int64 `json:"late_ns,omitempty"`
}

// FixData is the data of a [FixApplied] event.
type FixData struct {
	StartNS int64 `json:"began_ns"` // start time of the fix
}

// MeasureData is the data of a [FaultMeasured] event.
type MeasureData struct {
	Final *bool `json:"final,omitempty"` // false for a preliminary measurement that a final one will follow
}

// ReplicaData is the data of a [ReplicaState] event; it is empty if the state is
// not known.
type ReplicaData struct {
	Applied uint64 `json:"applied,omitempty"`
	SHA256  string `json:"sha256,omitempty"`
	Shard   *int   `json:"shard,omitempty"` // set if there are several shards
}

// LoadData is the data of a [LoadEnded] event: operation counts and the generator's own scheduling delay.
type LoadData struct {
	Offered     int64   `json:"offered"`       // operations that were due (open loop) or begun (closed loop)
	OfferedPerS float64 `json:"offered_per_s"` // rate of those operations, counted at their due times
	Sent        int64   `json:"sent"`
	OK          int64   `json:"ok"`
	Fail        int64   `json:"fail"`
	Unknown     int64   `json:"unknown"`
	// Dropped counts operations that were due while the queue was full. They are not in the history, and the run did
	// not offer the requested load.
	Dropped int64 `json:"dropped"`
	// Unsent counts operations that still waited for a client when the load ended. The history records them as failed.
	Unsent int64 `json:"unsent"`
	Lateness
	MaxInFlight int64 `json:"max_in_flight"` // peak number of operations that were sent and unanswered
	MaxQueued   int64 `json:"max_queued"`    // peak number of operations waiting for a free client
	// SpoolBytes is the size of [SpoolFile], the compact form of the history.
	SpoolBytes int64 `json:"spool_bytes"`
	// Stalls lists the stalls of the load generator itself, in time order. It is nil if stalls were not recorded.
	Stalls []Span `json:"still,omitzero"`
	// MinStallNS is the minimum length of a stall that [LoadData.Stalls] records. It is 0 in older runs, which recorded
	// only long stalls, and recorded the scheduling delay only for the whole run.
	MinStallNS int64 `json:"still_least_ns,omitempty"`
	// Pool is the utilization of the clients over time; nil if not recorded.
	Pool *PoolData `json:"pool,omitempty"`
	// Extra is nil if there were no untimed requests, or they were not counted.
	Extra *ExtraRequests `json:"extra_requests,omitempty"`
}

// Lateness is the load generator's scheduling delay: the time from an operation's due time until its call if a client
// was free, or else until it was queued. It excludes waiting for a free client, which the target causes.
type Lateness struct {
	P50  int64 `json:"lateness_p50_ns"`
	P90  int64 `json:"lateness_p90_ns"`
	P99  int64 `json:"lateness_p99_ns"`
	P999 int64 `json:"lateness_p999_ns"`
	Max  int64 `json:"lateness_max_ns"`
	N    int64 `json:"lateness_n"`
}

// HostData is the data of a [HostNoise] event: the interference from other activity on the host during one phase. A nil
// field was not measured. See [Noise] for the meaning of the fields.
type HostData struct {
	CPUPressure *float64 `json:"cpu_pressure,omitempty"`
	ForeignCPU  *float64 `json:"foreign_cpu,omitempty"`
	StolenCPU   *float64 `json:"stolen_cpu,omitempty"`
	FsyncP50    *int64   `json:"fsync_p50_ns,omitempty"`
	FsyncMax    *int64   `json:"fsync_max_ns,omitempty"`
	DiskStalled *float64 `json:"disk_stalled,omitempty"`

	// CPUIntervals splits the phase's CPU use into short intervals. It is nil in older runs.
	CPUIntervals []HostCPUInterval `json:"parts,omitempty"`
	// DiskStalls lists the intervals in which an fsync took far longer than usual. It is nil in older runs.
	DiskStalls []Span `json:"disk_still,omitempty"`
}

// A HostCPUInterval is the host's CPU use in a short interval of a phase.
type HostCPUInterval struct {
	Span
	ForeignCPU float64 `json:"foreign_cpu"`
	StolenCPU  float64 `json:"stolen_cpu"`
	Use        *CPUUse `json:"cpu_use,omitempty"` // nil in older runs
	// ConfinedCPUUse is like [HostCPUInterval.Use], but covers only the CPU time to which the testbed is restricted,
	// either by its CPU affinity or by a CPU quota that throttled it. It is nil if the testbed could use all CPUs, and
	// in older runs.
	ConfinedCPUUse *CPUUse `json:"confined_cpu_use,omitempty"`

	// Throttled is the fraction of the interval in which a CPU quota or a memory limit on brownout's own cgroup, or on
	// an ancestor, stalled the run.
	Throttled float64 `json:"throttled,omitempty"`
	Quota     string  `json:"quota,omitempty"` // description of that limit

	// The remaining fields are not set in older runs.

	CPUs int `json:"cpus,omitempty"` // number of CPUs that the run may use
	// Threads holds the scheduling times of each node by its name, and those of the load under [ClientThreads].
	Threads map[string]ThreadTimes `json:"threads,omitempty"`
	Disk    *DiskUse               `json:"disk,omitempty"`
}

// WireData is the data of a [WireReport] event: the statistics of the userspace link emulator.
type WireData struct {
	LatenessP50 int64 `json:"lateness_p50_ns"`
	LatenessP99 int64 `json:"lateness_p99_ns"`
	LatenessMax int64 `json:"lateness_max_ns"`
	Frames      int64 `json:"frames"`
	// Overruns counts the frames that the link emulator was too slow to read.
	Overruns   uint64 `json:"overruns"`
	Lost       uint64 `json:"lost"`                 // packets dropped because the emulator was overloaded
	Scheduling string `json:"scheduling,omitempty"` // the emulator's scheduling policy: fifo, nice or other
	// whether the policy was fifo; older runs have this instead of Scheduling
	FIFO  bool  `json:"fifo,omitempty"`
	CPU   int64 `json:"cpu_ns"`
	Links any   `json:"links,omitempty"` // counters by link, with keys such as "n1>n2"
	// Stalls lists the periods in which the link emulator did not deliver packets that were due.
	Stalls []Span `json:"still,omitempty"`
	// Drops lists the periods in which the packets of Lost were dropped. It is nil if that is not known.
	Drops []Span `json:"drops,omitempty"`
	// MinStallNS is the minimum length of a recorded stall. It is 0 in older runs, which recorded no stalls.
	MinStallNS int64 `json:"still_least_ns,omitempty"`
	// Saturations lists the periods in which the link emulator's own speed limited the traffic.
	Saturations []WireSaturation `json:"saturations,omitempty"`
}

// A WireSaturation is a period in which the link emulator was saturated.
type WireSaturation struct {
	Span
	LateShare float64 `json:"late_share"` // fraction of the packets' time in flight that no fault requested
}

// StallData is the data of a [NodeStalled] event: the interval and the kind of a stall.
type StallData struct {
	Span
	Kind StallKind `json:"how"`
}

// A StallKind is the kind of stall of a node or of the supervisor.
type StallKind string

// Kinds of stall.
const (
	NodeStopped       StallKind = "stopped"     // a signal or a debugger stopped the node's processes
	NodeFrozen        StallKind = "frozen"      // the node's cgroup was frozen
	NodeThrottled     StallKind = "throttled"   // the node's CPU quota was used up
	NodeUnreachable   StallKind = "unreachable" // the node's address or link was gone, so it had no route to the others
	NodeDown          StallKind = "down"        // the node had no processes
	SupervisorStalled StallKind = "unwatched"   // the supervisor stalled, so the nodes' state is unknown
)

// FinalReadsData is the data of a [FinalReads] event.
type FinalReadsData struct {
	Keys       int64 `json:"keys"`   // number of written keys to read back
	UnreadKeys int64 `json:"unread"` // number of keys that could not be read in time
	DurationNS int64 `json:"took_ns"`
}
