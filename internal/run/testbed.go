package run

// What events tell beside their common fields. The live half writes these structs
// and the judging half reads them, so that a number can neither be lost on the way
// nor be taken for 0; see [Unpack]. Their JSON names are those of events.jsonl.
// Fields that may be missing are marked with omitempty or omitzero.

// A Still is a time of the run, in ns, in which something stood still.
type Still struct {
	Start int64 `json:"start_ns"`
	End   int64 `json:"end_ns"`
}

// LoadStartData is the data of a [LoadStarted] event.
type LoadStartData struct {
	RatePerS float64 `json:"rate_per_s"` // offered; 0 in a closed loop
	MaxPerS  float64 `json:"max_per_s"`  // calibrated; 0 if it was not
	Clients  int     `json:"clients"`
	Zero     int64   `json:"zero_monotonic_ns,omitempty"` // the host's monotonic clock at the run's zero,
	ZeroTime string  `json:"zero_time,omitempty"`         // and the time of day, in RFC 3339
	// ValueSize is what written values are padded to on their way, in bytes; 0 in older runs.
	ValueSize int `json:"value_bytes,omitempty"`
	// Compression is that of the values' padding, as in the plan; 0 in older runs.
	Compression float64 `json:"value_compression,omitempty"`
}

// ViolatedData is the data of a [Violated] event.
type ViolatedData struct {
	Op       int64 `json:"op"` // with which it could be seen
	Returned int64 `json:"returned_ns"`
	Found    int64 `json:"found_ns"`
}

// CacheData is the data of a [CacheReport] event: of all nodes together, of each
// since its program started.
type CacheData struct {
	Writes   float64 `json:"writes"`
	Failed   float64 `json:"failed"`
	Dropped  float64 `json:"dropped"`
	Retried  float64 `json:"retried"`
	Late     float64 `json:"late"`
	WaitMean float64 `json:"wait_mean_ns"`
	WaitMax  float64 `json:"wait_max_ns"`
}

// LeaderData is the data of a [LeaderChanged] event.
type LeaderData struct {
	Term  uint64 `json:"term"`
	Shard *int   `json:"shard,omitempty"` // where there are several
}

// ExitData is the data of a [NodeExited] event.
type ExitData struct {
	Expected bool   `json:"expected"` // a fault or the testbed ended it
	Code     int    `json:"code"`
	Signal   string `json:"signal,omitempty"`
}

// Crashed reports whether the program ended by its own doing: with an exit code, or by a signal
// that a program brings on itself.
func (d ExitData) Crashed() bool {
	switch d.Signal {
	case "", "SIGABRT", "SIGSEGV", "SIGBUS", "SIGILL", "SIGFPE", "SIGTRAP", "SIGSYS":
		return !d.Expected
	}
	return false
}

// OutOfMemory is in the text of a [NodeExited] event after an out-of-memory kill.
const OutOfMemory = "(out of memory)"

// ChangeData is the data of a [FaultChanged] event.
type ChangeData struct {
	Severity *float64 `json:"severity,omitempty"` // 0..1 of the dose requested; nil: it is elsewhere, and as severe as before
}

// HealData is the data of a [FaultHealed] event.
type HealData struct {
	Overran bool `json:"overran,omitempty"` // it was active well past its planned end, as after a slow shutdown or start
}

// FixData is the data of a [FixApplied] event.
type FixData struct {
	Began int64 `json:"began_ns"` // when it was begun
}

// MeasureData is the data of a [FaultMeasured] event.
type MeasureData struct {
	Final *bool `json:"final,omitempty"` // false: seen for the first time, and the reading that counts follows
}

// ReplicaData is the data of a [ReplicaState] event; it is empty if the state is
// not known.
type ReplicaData struct {
	Applied uint64 `json:"applied,omitempty"`
	SHA256  string `json:"sha256,omitempty"`
	Shard   *int   `json:"shard,omitempty"` // where there are several
}

// LoadData is the data of a [LoadEnded] event: how a load went, and whether the
// generator itself kept time.
type LoadData struct {
	Offered     int64   `json:"offered"`       // operations that were due (open loop) or begun (closed loop)
	OfferedPerS float64 `json:"offered_per_s"` // by their due times
	Sent        int64   `json:"sent"`
	OK          int64   `json:"ok"`
	Fail        int64   `json:"fail"`
	Unknown     int64   `json:"unknown"`
	// Dropped operations were due while the queue to the clients was full. They
	// are in no history: a run that dropped any did not offer the load it promised.
	Dropped int64 `json:"dropped"`
	// Unsent operations still waited for a free client when the load had ended.
	// The history holds them as failed: they certainly did not happen.
	Unsent int64 `json:"unsent"`
	Lateness
	MaxInFlight int64 `json:"max_in_flight"` // operations sent and unanswered
	MaxQueued   int64 `json:"max_queued"`    // operations waiting for a free client
	SpoolBytes  int64 `json:"spool_bytes"`
	// Still are the times in which the generator itself stood still, in order; nil
	// if it did not say.
	Still []Still `json:"still,omitzero"`
	// StillLeast is how short the shortest of them may be. Where it is 0, as in older
	// runs, only long ones are there, and lateness is known of the whole run alone.
	StillLeast int64 `json:"still_least_ns,omitempty"`
}

// Lateness is the load generator's own delay before an operation was sent: from
// due to call if a client was free, else from due until it was queued. Waiting
// for a free client is not in it; that is the target's slowness.
type Lateness struct {
	P50  int64 `json:"lateness_p50_ns"`
	P90  int64 `json:"lateness_p90_ns"`
	P99  int64 `json:"lateness_p99_ns"`
	P999 int64 `json:"lateness_p999_ns"`
	Max  int64 `json:"lateness_max_ns"`
	N    int64 `json:"lateness_n"`
}

// HostData is the data of a [HostNoise] event: what the host did beside the run in
// one phase. A number that is nil was not measured.
type HostData struct {
	CPUPressure *float64 `json:"cpu_pressure,omitempty"`
	ForeignCPU  *float64 `json:"foreign_cpu,omitempty"`
	StolenCPU   *float64 `json:"stolen_cpu,omitempty"`
	FsyncP50    *int64   `json:"fsync_p50_ns,omitempty"`
	FsyncMax    *int64   `json:"fsync_max_ns,omitempty"`
	DiskStalled *float64 `json:"disk_stalled,omitempty"`

	// Parts are the phase's CPU time in short parts, and DiskStill when an fsync
	// took far longer than usual; nil in older runs.
	Parts     []HostPart `json:"parts,omitempty"`
	DiskStill []Still    `json:"disk_still,omitempty"`
}

// A HostPart is what happened to the host's CPU time in a short part of a phase.
type HostPart struct {
	Still
	ForeignCPU float64 `json:"foreign_cpu"`
	StolenCPU  float64 `json:"stolen_cpu"`
	Use        *CPUUse `json:"cpu_use,omitempty"` // nil in older runs
}

// WireData is the data of a [WireReport] event, but for the links' counters.
type WireData struct {
	LatenessP50 int64  `json:"lateness_p50_ns"`
	LatenessP99 int64  `json:"lateness_p99_ns"`
	LatenessMax int64  `json:"lateness_max_ns"`
	Frames      int64  `json:"frames"`
	Overruns    uint64 `json:"overruns"`
	Lost        uint64 `json:"lost"`                 // packets that it could not keep up with
	Scheduling  string `json:"scheduling,omitempty"` // fifo, nice, other
	FIFO        bool   `json:"fifo,omitempty"`       // what older runs said instead
	CPU         int64  `json:"cpu_ns"`
	Links       any    `json:"links,omitempty"` // counters by "n1>n2"
	// Still are the times in which packets were due and not delivered. Where
	// StillLeast, the shortest that it keeps, is 0, as in older runs, it did not say.
	Still      []Still `json:"still,omitempty"`
	StillLeast int64   `json:"still_least_ns,omitempty"`
}

// StoodData is the data of a [NodeStood] event.
type StoodData struct {
	Still
	How Standstill `json:"how"`
}

// A Standstill says in what way a node, or the process that watches the nodes,
// stood still.
type Standstill string

// Ways to stand still.
const (
	NodeStopped     Standstill = "stopped"     // a signal or a debugger stopped its processes
	NodeFrozen      Standstill = "frozen"      // its cgroup was frozen
	NodeThrottled   Standstill = "throttled"   // its cgroup's CPU quota was used up
	NodeUnreachable Standstill = "unreachable" // it had no route to the others: its address or its link was gone
	NodeDown        Standstill = "down"        // it had no processes
	NodesUnwatched  Standstill = "unwatched"   // the supervisor itself stood still: what nodes did is not known
)

// FinalReadsData is the data of a [FinalReads] event.
type FinalReadsData struct {
	Keys   int64 `json:"keys"`   // that were written, and are to be read once more
	Unread int64 `json:"unread"` // of these, that did not answer in time
	Took   int64 `json:"took_ns"`
}
