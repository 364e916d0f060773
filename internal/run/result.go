package run

import "encoding/json"

// ResultSchema is the version of result.json.
const ResultSchema = "brownout.result/1"

// A Result is all that was judged of a run. Verdicts are words, never booleans.
type Result struct {
	Schema        string        `json:"schema"`
	Run           string        `json:"run"`
	Scenario      string        `json:"scenario"`
	Number        int           `json:"number,omitempty"` // of the runs of this scenario that lie in one folder
	Seed          uint64        `json:"seed"`
	Verdict       Verdict       `json:"verdict"`
	ExitCode      int           `json:"exit_code"`
	Reason        Reason        `json:"reason,omitempty"` // the kind of Why; "" in results of before it was told
	Why           string        `json:"why"`
	Warnings      []string      `json:"warnings,omitempty"`      // sentences to be shown directly under the verdict
	HiddenReason  Reason        `json:"hidden_reason,omitempty"` // the kind of Warnings[0], if that is a failure hidden by Reason
	Guarantee     *Breach       `json:"guarantee,omitempty"`     // of a violation
	FailedNodes   []FailedNode  `json:"failed_nodes,omitempty"`  // the one that Why names first
	Target        Target        `json:"target"`
	Phases        []Phase       `json:"phases"`
	Faults        []Fault       `json:"faults"`
	Fixes         []Fix         `json:"fixes,omitempty"`
	Expectations  []Expectation `json:"expectations"`
	Consistency   Consistency   `json:"consistency"`
	Durability    Durability    `json:"durability"`
	Checks        []Check       `json:"checks,omitempty"` // of a workload other than key-value
	Replicas      Replicas      `json:"replicas"`
	Progress      Progress      `json:"progress"`
	Diagnosis     Diagnosis     `json:"diagnosis"`
	Load          Load          `json:"load"`
	Host          Noise         `json:"host"`
	Wire          Wire          `json:"wire"`
	Downstream    *Downstream   `json:"downstream,omitempty"` // if the target writes through to a cache
	ClientErrors  []ClientError `json:"client_errors,omitempty"`
	LeaderChanges int           `json:"leader_changes"`
	Cleanup       Cleanup       `json:"cleanup"`
	Interrupted   bool          `json:"interrupted,omitempty"` // a fact, not a verdict
	Stopped       *Stopped      `json:"stopped,omitempty"`     // before its time, by a violation
}

// Stopped says how soon a violation that was seen while the run went on ended it.
type Stopped struct {
	Why       string `json:"why"`
	Op        int64  `json:"op"`               // with which it could be seen
	Returned  int64  `json:"op_returned_ns"`   // that operation, by the history
	Found     int64  `json:"found_after_ns"`   // from then on
	StoppedIn int64  `json:"stopped_after_ns"` // no operation and no fault began any more
}

// A ClientError is what clients were told of operations that failed, or of which it is not known
// whether they were done.
type ClientError struct {
	Outcome string `json:"outcome"`
	Text    string `json:"text"` // of the first; others may have other numbers
	Count   int64  `json:"count"`
}

// Target is what ran.
type Target struct {
	Kind  string `json:"kind"`
	Nodes int    `json:"nodes"`

	// Config are the settings in force, those of the scenario and the defaults of
	// all others; Downstream are those of the cache behind the target, if there is one.
	// Runs made before they were recorded have the scenario's alone.
	Config     map[string]string `json:"config,omitempty"`
	Downstream map[string]string `json:"downstream,omitempty"`

	// Program is the name of the program's file and Version what it says it is, of targets that
	// are not brownout's own.
	Program string `json:"program,omitempty"`
	Version string `json:"version,omitempty"`

	Guarantees *Guarantees `json:"guarantees,omitempty"` // nil in runs that did not record them
}

// Phase holds the numbers of one interval of the run.
type Phase struct {
	Name  string         `json:"name"`
	Start int64          `json:"start_ns"`
	End   int64          `json:"end_ns"`
	Ops   map[string]Ops `json:"ops"` // by kind of operation, and "all"
	// Shards are those on the keys of each shard, where there are several.
	Shards []Ops `json:"shards,omitempty"`
}

// Ops counts and times the operations that were due in an interval.
type Ops struct {
	OK       int64     `json:"ok"`
	Fail     int64     `json:"fail"`
	Unknown  int64     `json:"unknown"`
	Rate     float64   `json:"rate_per_s"` // completed ok
	Response Quantiles `json:"response"`   // from due to return; failed and unknown count with the time they took
	Service  Quantiles `json:"service"`    // from call to return
}

// Quantiles of a merged histogram; never of other quantiles.
type Quantiles struct {
	P50  int64 `json:"p50_ns"`
	P90  int64 `json:"p90_ns"`
	P99  int64 `json:"p99_ns"`
	P999 int64 `json:"p999_ns"`
	Max  int64 `json:"max_ns"`
	N    int64 `json:"n"`
}

// Fault is what was asked of one fault and what it did.
type Fault struct {
	ID        string         `json:"id"`
	Kind      string         `json:"kind"`
	Nodes     []string       `json:"nodes"`
	Provider  string         `json:"provider"`
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	Bit       Bit            `json:"bit"`
	Why       string         `json:"why,omitempty"`
	Start     int64          `json:"start_ns"`
	End       int64          `json:"end_ns"`
	Healed    Healed         `json:"healed"`
	Recovery  int64          `json:"recovery_ns"`        // from heal until back in the baseline's band; -1 if never in this run
	NotBack   bool           `json:"not_back,omitempty"` // the store did not recover after it; Recovery is -1 then
	RoleMoved string         `json:"role_moved,omitempty"`
	Overlap   int            `json:"operations"` // that were open while the fault was in force
	Answered  int            `json:"answered"`   // of these, that completed before it was healed
}

// Expectation is the judgement of one sentence.
type Expectation struct {
	Text     string   `json:"text"`
	File     string   `json:"file"`
	Line     int      `json:"line"`
	Verdict  Verdict  `json:"verdict"`
	Observed *float64 `json:"observed,omitempty"`
	Limit    *float64 `json:"limit,omitempty"`
	Unit     string   `json:"unit,omitempty"`   // x, %, ns, per_s, count
	Reason   Reason   `json:"reason,omitempty"` // if it is inconclusive
	Why      string   `json:"why"`
}

// A Check is the result of one of a workload's correctness checks.
type Check struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`          // pass, violation or inconclusive
	Reason  Reason  `json:"reason,omitempty"` // unless it passed; the default is check_failed or undecided
	Why     string  `json:"why"`              // a phrase that can stand alone as the run's reason
	Ops     []int64 `json:"ops,omitempty"`    // ids of the operations that show a violation
}

// Consistency is the checker's answer.
type Consistency struct {
	File       string     `json:"file,omitempty"`    // of a history on its own
	Format     string     `json:"format,omitempty"`  // of that file
	Untimed    bool       `json:"untimed,omitempty"` // that file has no times: lines stand for them
	Model      string     `json:"model"`
	Verdict    string     `json:"verdict"` // ok, illegal, unknown, not_checked
	Engine     string     `json:"engine"`  // porcupine, blocks
	Ops        int        `json:"ops"`
	Keys       int        `json:"keys"`
	CPU        int64      `json:"cpu_ns"`
	Why        string     `json:"why,omitempty"` // of unknown
	Violations []Conflict `json:"violations"`
	Levels     []Level    `json:"levels,omitempty"` // of a history that is not linearizable; else all of them hold
	Counts     Counts     `json:"counts"`
	NilReads   int        `json:"nil_reads,omitempty"` // reads of nil that were left out, as in that format they tell nothing
	OldReads   int        `json:"old_reads,omitempty"` // reads of old revisions that were left out
}

// Counts say how telling a history is.
type Counts struct {
	Reads         int     `json:"reads"`  // that completed
	Writes        int     `json:"writes"` // that were acknowledged
	Unknown       int     `json:"unknown"`
	Failed        int     `json:"failed"`
	ReadsPerWrite float64 `json:"reads_per_write"`
	UnknownShare  float64 `json:"unknown_share"` // 0..1
}

// Level is what reads of one mode kept of what is weaker than linearizability.
// All numbers are lower bounds.
type Level struct {
	Mode              string    `json:"mode"`
	Reads             int       `json:"reads"`
	Stale             int       `json:"stale"`
	StaleMax          int64     `json:"stale_max_ns"`
	StaleP99          int64     `json:"stale_p99_ns"`
	VersionsMax       int       `json:"versions_max"`
	ReadYourWrites    Guarantee `json:"read_your_writes"`
	MonotonicReads    Guarantee `json:"monotonic_reads"`
	MonotonicWrites   Guarantee `json:"monotonic_writes"`
	WritesFollowReads Guarantee `json:"writes_follow_reads"`
}

// Guarantee says whether a session guarantee held.
type Guarantee struct {
	Verdict string `json:"verdict"` // ok, no, unknown: it was never put to the test
	Checked int    `json:"checked"`
	Broken  int    `json:"broken"`
	First   int64  `json:"first_op,omitempty"` // that broke it
}

// Conflict explains one conflict on one key.
type Conflict struct {
	Key   string  `json:"key"`
	Label string  `json:"label"` // stale read, lost update, ...
	Ops   []int64 `json:"ops"`
	Text  string  `json:"text"`

	At      int64             `json:"at_ns"`             // when it could be known
	Untimed bool              `json:"untimed,omitempty"` // all times are lines of the file: it has none
	Arrows  []string          `json:"arrows,omitempty"`  // the steps of the contradiction, with raw times
	Context []string          `json:"context,omitempty"` // faults in force then, and who led
	Again   string            `json:"again,omitempty"`   // the command that repeats the run
	Core    []json.RawMessage `json:"core,omitempty"`    // Ops, and who wrote what they found, as in history.jsonl
}

// Durability compares acknowledged writes with the final reads.
type Durability struct {
	Verdict      string      `json:"verdict"` // ok, lost, unknown, not_checked
	Acknowledged int         `json:"acknowledged"`
	Lost         []LostWrite `json:"lost"`
	Why          string      `json:"why,omitempty"`
}

// LostWrite is an acknowledged write that the final read cannot explain.
type LostWrite struct {
	Op   int64  `json:"op"`
	Key  string `json:"key"`
	Text string `json:"text"`
}

// Replicas compares the nodes' states after the run.
type Replicas struct {
	Verdict string    `json:"verdict"` // ok, diverged, unknown, not_checked
	Why     string    `json:"why,omitempty"`
	States  []Replica `json:"states"`
}

// Replica is one node's state: its digest once the log was applied up to an index.
type Replica struct {
	Node    string `json:"node"`
	Shard   int    `json:"shard,omitempty"`
	Applied int64  `json:"applied"`
	SHA256  string `json:"sha256"`
}

// Progress says whether the target went on answering.
type Progress struct {
	Verdict string `json:"verdict"` // ok, stalled (a fault was in force), hang (none was), unknown, not_checked
	Why     string `json:"why,omitempty"`
	Start   int64  `json:"start_ns"` // of the longest time without an acknowledged write while some were tried
	End     int64  `json:"end_ns"`
	Tried   int    `json:"tried"`           // writes that were called in it
	Shard   int    `json:"shard,omitempty"` // whose keys they were of
}

// Diagnosis says why clients had to wait, from what an operator could have seen: it knows
// neither the plan nor the faults.
type Diagnosis struct {
	Answer   Answer     `json:"answer,omitempty"` // of the run as a whole; "" if no diagnosis was made
	Text     string     `json:"text,omitempty"`   // one sentence
	Suspects []Suspect  `json:"suspects"`         // of all slow times, in their order, and of each the strongest first
	Slow     []SlowTime `json:"slow,omitempty"`
	BlackBox bool       `json:"blackbox,omitempty"` // made without what the target says of itself
	Missing  []string   `json:"missing,omitempty"`  // what it had to do without
}

// An Answer is the kind of a diagnosis, a word for programs that stays the same.
type Answer string

// Answers.
const (
	Named   Answer = "named"   // one culprit explains it
	Several Answer = "several" // several at once do, each with its share
	None    Answer = "none"    // clients were not slowed down
	Hidden  Answer = "hidden"  // something is slow, but clients do not wait for it, as for one follower of three nodes
	Unclear Answer = "unclear" // clients were slowed down, and nothing that was observed explains it
)

// A SlowTime is a time in which clients were slowed down, or a node was and clients were not.
type SlowTime struct {
	Start    int64      `json:"start_ns"`
	End      int64      `json:"end_ns"`
	Answer   Answer     `json:"answer"`
	Text     string     `json:"text"` // one sentence
	Felt     []Felt     `json:"felt"` // what clients measured
	Suspects []Suspect  `json:"suspects"`
	RuledOut []RuledOut `json:"ruled_out,omitempty"`
}

// Felt is one number that clients measured, before and during a slow time.
type Felt struct {
	What   string  `json:"what"` // as "p50(put)", "throughput"
	Before float64 `json:"before"`
	Now    float64 `json:"now"`
	Unit   string  `json:"unit"` // ns, per_s
}

// Suspect is one hypothesis about what was slow.
type Suspect struct {
	Culprit    string   `json:"culprit"` // one of [Culprits]
	Node       string   `json:"node"`
	Role       string   `json:"role"`
	Confidence float64  `json:"confidence"` // 0..1
	Onset      int64    `json:"onset_ns"`
	End        int64    `json:"end_ns,omitempty"`
	Share      *float64 `json:"share,omitempty"` // of the slowdown that it explains, 0..1; nil if that is not known
	Evidence   []string `json:"evidence"`        // each signal as a sentence
	Signals    []Signal `json:"signals,omitempty"`
}

// A Signal is a number that speaks for a suspect.
type Signal struct {
	Name   string  `json:"signal"`
	Node   string  `json:"node"`
	Before float64 `json:"baseline"`
	Now    float64 `json:"now"`
	Unit   string  `json:"unit"` // ns, share, per_s, bytes, count
	Why    string  `json:"why"`  // it points there
}

// RuledOut is a culprit that it was not.
type RuledOut struct {
	Culprit string `json:"culprit"`
	Because string `json:"because"`
}

// Load says whether the generator itself can be trusted.
type Load struct {
	OfferedPerS float64   `json:"offered_per_s"`
	MaxPerS     float64   `json:"max_per_s,omitempty"` // calibrated
	Lateness    Quantiles `json:"lateness"`            // the generator's own delay, without waiting for a free client
	Dropped     int64     `json:"dropped"`             // due operations that were never sent
	Verdict     string    `json:"verdict"`             // ok, waited: no open loop in some phases, starved, not_checked
	Why         string    `json:"why,omitempty"`
	Waited      []Waited  `json:"waited,omitempty"`
}

// Waited is a phase in which an open loop was none: what was due was not sent then,
// for want of a client that did not wait for an answer.
type Waited struct {
	Phase     string  `json:"phase"`
	DuePerS   float64 `json:"due_per_s"` // asked
	SentPerS  float64 `json:"sent_per_s"`
	Share     float64 `json:"share"`                // of the phase in which all clients waited, 0..1
	NeverSent int64   `json:"never_sent,omitempty"` // of what was due
}

// Noise is what the host did beside the run.
type Noise struct {
	Noise       string  `json:"noise"` // quiet, noisy, unknown
	CPUPressure float64 `json:"cpu_pressure"`
	ForeignCPU  float64 `json:"foreign_cpu"` // share of all CPU time used by others during the run, 0..1
	StolenCPU   float64 `json:"stolen_cpu"`  // share of the CPU time wanted that the hypervisor withheld, where no fault can be why, 0..1
	FsyncP50    int64   `json:"fsync_p50_ns"`
	FsyncMax    int64   `json:"fsync_max_ns"` // where no fault can be why
	DiskStalled float64 `json:"disk_stalled"` // share of the time there in which an fsync took far longer than usual, 0..1
	Why         string  `json:"why,omitempty"`

	TestbedCPU float64     `json:"testbed_cpu,omitempty"` // brownout's own share of the CPU time in the worst phase
	Cause      *NoiseCause `json:"cause,omitempty"`       // of noisy
}

// Downstream says how writing through to the cache went, on all nodes together,
// of each since its program started.
type Downstream struct {
	Writes   int64 `json:"writes"`       // done
	Failed   int64 `json:"failed"`       // not done in time, or nobody knows
	Dropped  int64 `json:"dropped"`      // of these, for want of room in the queue
	Retried  int64 `json:"retried"`      // attempts after the first
	Late     int64 `json:"late"`         // attempts that were given up at the end of their timeout
	WaitMean int64 `json:"wait_mean_ns"` // from applied to done or failed
	WaitMax  int64 `json:"wait_max_ns"`
}

// Wire says how late the wire was with the packets it held.
type Wire struct {
	LatenessP50 int64  `json:"lateness_p50_ns"`
	LatenessP99 int64  `json:"lateness_p99_ns"`
	LatenessMax int64  `json:"lateness_max_ns"`
	Frames      int64  `json:"frames"`
	Lost        int64  `json:"lost,omitempty"`       // packets that it could not keep up with
	Scheduling  string `json:"scheduling,omitempty"` // fifo, nice, other
}

// Cleanup lists what could not be undone.
type Cleanup struct {
	Residue []string `json:"residue"`
}
