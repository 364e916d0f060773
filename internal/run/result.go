package run

import (
	"cmp"
	"encoding/json"
	"fmt"
	"unicode/utf8"
)

// ResultSchema is the version of result.json.
const ResultSchema = "brownout.result/1"

// A Result is the content of result.json. Verdicts are enumerated strings, never booleans.
type Result struct {
	Schema   string   `json:"schema"`
	Run      string   `json:"run"`
	Scenario string   `json:"scenario"`
	Number   int      `json:"number,omitempty"` // sequence number among this scenario's runs in one directory
	Seed     uint64   `json:"seed"`
	Verdict  Verdict  `json:"verdict"`
	ExitCode int      `json:"exit_code"`
	Reason   Reason   `json:"reason,omitempty"` // machine-readable code for the explanation in Why; "" in older results
	Why      string   `json:"why"`
	WhyParts WhyParts `json:"why_parts,omitzero"`
	Warnings []string `json:"warnings,omitempty"` // sentences shown directly under the verdict
	// HiddenReason is the code of a second failure, which is not the Reason only because a more severe failure
	// occurred. Warnings[0] describes the second failure.
	HiddenReason Reason `json:"hidden_reason,omitempty"`
	FailedStep   string `json:"failed_step,omitempty"` // if Reason is [SetupFailed], the Kind of the [StepFailed] event
	// Guarantee is set for a violation, and states whether the violation breaks a guarantee that the store documents.
	Guarantee *Breach `json:"guarantee,omitempty"`
	// Story is set for a violation, for a node or a cluster that failed, and for any failure in a search.
	Story *Story `json:"story,omitempty"`
	// FailedNodes lists the nodes that failed. The node that the explanation in Why names comes first.
	FailedNodes  []FailedNode  `json:"failed_nodes,omitempty"`
	Target       Target        `json:"target"`
	Phases       []Phase       `json:"phases"`
	Periods      []Period      `json:"periods,omitempty"` // latency during each entry of the timeline
	Faults       []Fault       `json:"faults"`
	LoadEntries  []LoadEntry   `json:"load_entries,omitempty"`
	Actions      []Action      `json:"actions,omitempty"`
	Fixes        []Fix         `json:"fixes,omitempty"`
	Resources    []Resource    `json:"resources,omitempty"` // limits and link delays of the baseline
	Expectations []Expectation `json:"expectations"`
	Consistency  Consistency   `json:"consistency"`
	Durability   Durability    `json:"durability"`
	// Checks holds the results of check commands, and of the checks of workloads other than key-value.
	Checks        []Check       `json:"checks,omitempty"`
	Unclaimed     []Unclaimed   `json:"unclaimed,omitempty"`
	Replicas      Replicas      `json:"replicas"`
	Replication   *Replication  `json:"replication,omitempty"` // nil with one replica, and in older results
	Checklist     Checklist     `json:"checklist,omitzero"`    // empty in older results
	Progress      Progress      `json:"progress"`
	LongestOutage *Outage       `json:"longest_outage,omitempty"` // nil unless it is notable
	Failovers     *Failovers    `json:"failovers,omitempty"`      // nil without an outage of the leader
	RareWork      RareWork      `json:"rare_work,omitzero"`       // empty unless the run seeks failures
	Partitions    []Partition   `json:"partitions,omitempty"`     // the progress of each connected majority
	Recovery      *Recovery     `json:"recovery,omitempty"`       // nil without a disturbance and a recovery phase
	Diagnosis     Diagnosis     `json:"diagnosis"`
	Load          Load          `json:"load"`
	Host          Noise         `json:"host"`
	Wire          Wire          `json:"wire"`
	Overhead      *Overhead     `json:"overhead,omitempty"`   // nil in older runs, and if the load never started
	Downstream    *Downstream   `json:"downstream,omitempty"` // set if the target writes through to a cache
	ClientErrors  []ClientError `json:"client_errors,omitempty"`
	Calls         []Call        `json:"calls,omitempty"` // set only if the plan records calls
	LeaderChanges int           `json:"leader_changes"`
	Restarts      int           `json:"restarts,omitempty"` // node restarts by a restart policy since the load started
	Cleanup       Cleanup       `json:"cleanup"`
	Interrupted   bool          `json:"interrupted,omitempty"` // whether the run was interrupted, whatever the verdict
	Stopped       *Stopped      `json:"stopped,omitempty"`     // set if a violation ended the run early

	// Reproduce is the command that repeats the run's plan. It names the run's directory, relative to the directory in
	// which brownout was started. Older results lack it.
	Reproduce string `json:"reproduce,omitempty"`

	// SeeksFailures is set if the faults are meant to break the store, as in a hunt or with timeline.needs_failover.
	// Their latencies then matter little.
	SeeksFailures bool `json:"seeks_failures,omitempty"`

	Recording bool `json:"recording,omitempty"` // see [Manifest.Recording]
}

// RecordingNotice returns the text that precedes the result of a recording, or "" for any other run.
func (r Result) RecordingNotice() string {
	if !r.Recording {
		return ""
	}
	return "This is a recording from another host, judged again. No cluster ran here."
}

// WhyParts names what [Result.Why] was built from, so that a report can word the reason differently. It is zero unless
// the reason is an expectation or a violated check.
type WhyParts struct {
	Expectation int `json:"expectation,omitempty"` // position in [Result.Expectations], from 1
	// Check is the name of the check whose first violation Why quotes: [LinearizableCheck], [DurableCheck] or the name
	// of an element of [Result.Checks].
	Check string `json:"check,omitempty"`
	Note  string `json:"note,omitempty"` // the remarks that follow the expectation or the violation
}

// Names of the checks whose results are [Result.Consistency], [Result.Durability] and [Result.Progress].
const (
	LinearizableCheck = "linearizable"
	DurableCheck      = "durable"
	ProgressCheck     = "progress"
)

// Stopped records how quickly a run was stopped after the online checker found a violation.
type Stopped struct {
	Why      string `json:"why"`
	Op       int64  `json:"op"`             // id of the operation that revealed the violation
	Returned int64  `json:"op_returned_ns"` // return time of that operation
	Found    int64  `json:"found_after_ns"` // time from the operation's return until the violation was detected
	// StoppedIn is the delay from the return of that operation until the run stopped starting operations and faults.
	StoppedIn int64 `json:"stopped_after_ns"`
}

// A ClientError groups similar errors of operations that failed or have an unknown outcome.
type ClientError struct {
	Outcome  string `json:"outcome"`
	Text     string `json:"text"` // the first error message; the others may differ in the numbers they contain
	Count    int64  `json:"count"`
	InWarmup int64  `json:"in_warmup,omitempty"` // the part of Count that was due in the warm-up
}

// Target describes the system under test.
type Target struct {
	Kind  string `json:"kind"`
	Nodes int    `json:"nodes"`

	// Config holds the target's effective settings, defaults included. Downstream holds the settings of the cache
	// behind the target, if there is one. Older runs recorded only the settings that the scenario sets.
	Config     map[string]string `json:"config,omitempty"`
	Downstream map[string]string `json:"downstream,omitempty"`

	// Program is the executable's file name and Version its self-reported version, for targets other than kvserver.
	Program string `json:"program,omitempty"`
	Version string `json:"version,omitempty"`

	Disk DiskPath `json:"disk,omitzero"` // zero on a plain disk, and in older runs

	Guarantees *Guarantees `json:"guarantees,omitempty"` // nil in older runs, which did not record the guarantees

	// FailoverTime is how long a built-in store may need to replace its leader, with these settings. Only the manifest
	// records it, and only for a store whose timeouts brownout knows.
	FailoverTime int64 `json:"failover_ns,omitempty"`

	// Stores has the failure detector and the changed settings of each store in the target. Older runs lack it.
	Stores []StoreSettings `json:"stores,omitempty"`
}

// Phase holds the metrics of one interval of the run.
type Phase struct {
	Name  string         `json:"name"`
	Start int64          `json:"start_ns"`
	End   int64          `json:"end_ns"`
	Ops   map[string]Ops `json:"ops"` // metrics by kind of operation; the key "all" covers every kind
	// Shards has the same metrics for each shard, if there are several.
	Shards []Ops `json:"shards,omitempty"`
	ReadWriteLatency
	ByNode *NodeLoads `json:"by_node,omitempty"` // like [Period.ByNode]; only in the baseline
	// Disturbed says how the host disturbed the phase, if that may show in its latencies.
	Disturbed string `json:"disturbed,omitempty"`
}

// ReadWriteLatency holds the latency of all reads and of all writes in an interval, measured like [Ops.Response]. It is
// zero in older results, and for a load whose requests are not known to be reads or writes.
type ReadWriteLatency struct {
	Reads  Quantiles `json:"reads,omitzero"`
	Writes Quantiles `json:"writes,omitzero"`
}

// A Period holds the metrics of all operations that were scheduled during a fault, load change or operator action. All
// repetitions of a timeline entry share one period.
type Period struct {
	ID   string `json:"id"`
	Kind string `json:"kind"`
	Ops  Ops    `json:"ops"`
	ReadWriteLatency
	Downtime Downtime `json:"downtime,omitzero"` // set if the entry caused an outage
	// ByNode is set if the load was spread over several nodes, and their latencies or shares differed greatly.
	ByNode    *NodeLoads `json:"by_node,omitempty"`
	Disturbed string     `json:"disturbed,omitempty"` // like [Phase.Disturbed]
}

// Downtime describes the outages of a timeline entry. Each repetition of the entry counts with its longest outage.
type Downtime struct {
	Of          string `json:"of"` // the requests that had the longest outage, such as "writes" or "reads of shard 1"
	Max         int64  `json:"max_ns"`
	Median      int64  `json:"median_ns"`
	Repetitions int    `json:"repetitions"`
	AtLeast     bool   `json:"at_least,omitempty"` // an outage had not ended when the load did
}

// An Outage is a time in which no request of a class succeeded.
type Outage struct {
	Span
	Of      string `json:"of"`                 // see [Downtime.Of]
	Phase   string `json:"phase"`              // in which it began
	AtLeast bool   `json:"at_least,omitempty"` // it had not ended when the load did
}

// LongestDowntime returns the run's longest outage, or the zero value. Older results have only those of the periods.
func (r *Result) LongestDowntime() (longest Downtime) {
	if o := r.LongestOutage; o != nil {
		longest = Downtime{Of: o.Of, Max: o.Length(), AtLeast: o.AtLeast}
	}
	for _, p := range r.Periods {
		if p.Downtime.Max > longest.Max {
			longest = p.Downtime
		}
	}
	return longest
}

// NodeLoads compares the nodes that got the requests of a period.
type NodeLoads struct {
	Of    string     `json:"of"` // reads, writes or requests
	Nodes []NodeLoad `json:"nodes"`
}

// A NodeLoad is one node's part of the load.
type NodeLoad struct {
	Node    string    `json:"node"`
	Share   float64   `json:"share"` // from 0 to 1
	Latency Quantiles `json:"latency"`
}

// Ops holds counts and latencies of the operations scheduled in an interval.
type Ops struct {
	OK      int64   `json:"ok"`
	Fail    int64   `json:"fail"`
	Unknown int64   `json:"unknown"`
	Rate    float64 `json:"rate_per_s"` // successful completions per second
	// Response is the latency from an operation's scheduled time to its return.
	Response Quantiles `json:"response"`
	Service  Quantiles `json:"service"` // service time, from call to return
	// Mean is the mean latency. It replaces the quantiles if a load tool printed only interval summaries.
	Mean int64 `json:"mean_ns,omitempty"`

	// Late counts the operations in OK whose reply arrived after the timeout, measured from their scheduled time.
	Late int64 `json:"late,omitempty"`
	// Queued counts the operations that are errors only because they had to wait for a free client in the load
	// generator.
	Queued int64 `json:"queued,omitempty"`

	// Resent counts the operations that were refused and repeated within their timeout. ResentSends is the total number
	// of times that those operations were sent.
	Resent      int64 `json:"resent,omitempty"`
	ResentSends int64 `json:"resent_sends,omitempty"`

	// Aborts counts the transactions that were rolled back after a conflict. They count neither as OK nor as errors.
	Aborts int64 `json:"aborts,omitempty"`

	// Dropped counts the operations in Fail that a load tool never sent. In Response, they are slower than the timeout
	// and than all other operations, so a percentile that equals Response.Max is only a lower bound.
	Dropped int64 `json:"dropped,omitempty"`
	// NotMeasured is set if no summary of the load tool lies wholly in the interval, or if the clients' link did not show
	// the tool's requests. The counts, the rate and the mean are then unknown.
	NotMeasured bool `json:"not_measured,omitempty"`
	// IsTooShort is set if the interval is too short for a rate; see [RatePeriod.IsTooShort].
	IsTooShort bool `json:"too_short,omitempty"`

	// AdjustedRate is Rate without the chance of an open loop's arrivals. It is set only for all kinds together.
	AdjustedRate float64 `json:"adjusted_rate_per_s,omitempty"`
}

// HasRate reports whether the rate is worth showing.
func (o Ops) HasRate() bool { return !o.NotMeasured && !o.IsTooShort }

// Throughput returns the rate by which to compare periods, or 0 if the interval has none.
func (o Ops) Throughput() float64 {
	if !o.HasRate() {
		return 0
	}
	return cmp.Or(o.AdjustedRate, o.Rate)
}

// All returns the number of operations.
func (o Ops) All() int64 { return o.OK + o.Aborts + o.Fail + o.Unknown }

// Errors returns the number of operations that did not succeed in time.
func (o Ops) Errors() int64 { return o.Fail + o.Unknown + o.Late }

// Quantiles holds latency percentiles, in ns. They are computed from a merged histogram, never from other quantiles.
type Quantiles struct {
	P50  int64 `json:"p50_ns"`
	P90  int64 `json:"p90_ns"`
	P99  int64 `json:"p99_ns"`
	P999 int64 `json:"p999_ns"`
	Max  int64 `json:"max_ns"`
	N    int64 `json:"n"`

	// Unanswered counts the requests among N that timed out or were never sent. If there are any, each percentile of
	// AtLeastFrom or more is only a lower bound.
	Unanswered  int64 `json:"unanswered,omitempty"`
	AtLeastFrom int64 `json:"at_least_from_ns,omitempty"`
	// Refused counts the quick errors, which have no latency and are not among N.
	Refused int64 `json:"refused,omitempty"`
}

// IsLowerBound reports whether ns, which is one of the percentiles, depends on unanswered requests.
func (q Quantiles) IsLowerBound(ns int64) bool { return q.Unanswered > 0 && ns >= q.AtLeastFrom }

// Fault records the requested and the measured effect of one fault.
type Fault struct {
	ID        string         `json:"id"`
	Kind      string         `json:"kind"`
	Nodes     []string       `json:"nodes"` // names of nodes or links; see [Fault.Site]
	Provider  string         `json:"provider"`
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	// Bit records whether a probe verified that the fault took effect.
	Bit    Bit    `json:"bit"`
	Why    string `json:"why,omitempty"`
	Brief  string `json:"brief,omitempty"`  // the main measurement, if Why has more
	Remedy string `json:"remedy,omitempty"` // what to change in the scenario, if the fault was refused or missed
	Start  int64  `json:"start_ns"`
	End    int64  `json:"end_ns"`
	Healed Healed `json:"healed"`
	// Recovery is the time from the fault's removal until performance was back at the baseline's level, or -1 if
	// performance never recovered.
	Recovery int64 `json:"recovery_ns"`
	// NotBack is set if the store did not recover after the fault. Recovery is then -1.
	NotBack bool `json:"not_back,omitempty"`
	// RoleMoved describes how the fault's node lost the role by which it was selected, if that happened.
	RoleMoved string `json:"role_moved,omitempty"`
	Overlap   int    `json:"operations"` // number of operations in flight while the fault was active
	// Answered counts the operations in Overlap that completed before the fault was healed.
	Answered int      `json:"answered"`
	Trigger  *Trigger `json:"trigger,omitempty"` // set if the fault has a `when` clause, and so waits for an event

	// Restart is the longest time that a process restarted by the fault took from its start until it was ready.
	Restart int64 `json:"restart_ns,omitempty"`

	// IdleLinks are the fault's links between replicas that carried no data in either direction while the load ran,
	// as in "n2 ↔ n3".
	IdleLinks []string `json:"idle_links,omitempty"`

	// Selector is the fault's nodes as written in the scenario, such as "leader", "leader → followers" or "n1 | n2,n3".
	Selector string `json:"selector,omitempty"`
	// At is the planned start time, relative to the end of the baseline. It is nil if the fault has a trigger.
	At *int64 `json:"at_ns,omitempty"`

	Name string `json:"name,omitempty"` // the name that the scenario gives the fault
	// Position is the fault's place in the scenario, as in "slow.yaml:12". It is set only if the fault was refused, or
	// found no call to affect.
	Position string `json:"position,omitempty"`
}

// NeverInjected is the value of [Fault.Why] for a fault that did not start for an unknown reason. Stored results
// contain this text.
const NeverInjected = "it was never injected"

// Explanation returns f.Why, or "" if that text states only that the fault did not start.
func (f Fault) Explanation() string {
	if f.Why == NeverInjected || f.Why == "it never fired" { // older results use the second wording
		return ""
	}
	return f.Why
}

// Expectation is the result of evaluating one line of the scenario's `expect` list.
type Expectation struct {
	Text     string   `json:"text"`
	File     string   `json:"file"`
	Line     int      `json:"line"`
	Verdict  Verdict  `json:"verdict"`
	Observed *float64 `json:"observed,omitempty"`
	Limit    *float64 `json:"limit,omitempty"`
	Unit     string   `json:"unit,omitempty"`   // x, %, ns, per_s, count, bytes, bytes_per_s
	Reason   Reason   `json:"reason,omitempty"` // set if the verdict is inconclusive
	Why      string   `json:"why"`
	// AtLeast is set if Observed is only a lower bound.
	AtLeast bool `json:"at_least,omitempty"`
	// Refused counts the requests that a latency leaves out, because they got a quick error.
	Refused int64 `json:"refused,omitempty"`
	// Brief is Why without the caveat, and without a quoted measurement or lost write. It is "" if Why has none of them.
	Brief string `json:"brief,omitempty"`
	// Caveat is the last clause of Why, if that clause names a possible cause of the result other than the store.
	Caveat string `json:"caveat,omitempty"`
	// Since is when the wait or the retry storm began that missed an expectation on callers.
	Since int64 `json:"since_ns,omitempty"`
	// MayHideStorm is set if a slow caller or a busy host left `no retry storm` inconclusive.
	MayHideStorm bool `json:"may_hide_storm,omitempty"`
	// Period is set for a limit whose text names none, such as "in fault".
	Period string `json:"period,omitempty"`
	// LongerOutage is set if a limit on downtime was met, but the run had a longer outage outside its period.
	LongerOutage *Outage `json:"longer_outage,omitempty"`
	// FixedPool is set if a latency limit failed only because requests waited for a client of a fixed pool.
	FixedPool *FixedPoolMiss `json:"fixed_pool,omitempty"`
}

// A Check is the result of one of a workload's correctness checks, or of a check command.
type Check struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`          // pass, violation (fail for a command), inconclusive or not_checked
	Reason  Reason  `json:"reason,omitempty"` // empty for a pass; otherwise defaults to check_failed or undecided
	Why     string  `json:"why"`              // a phrase that can stand alone as the explanation of the run's verdict
	Code    string  `json:"code,omitempty"`   // a more specific code than Reason, such as needs_monitoring
	// Brief is set for a command that did not pass. It is the text of Why without the check's name and output.
	Brief  string   `json:"brief,omitempty"`
	Ops    []int64  `json:"ops,omitempty"`    // ids of the operations that show a violation
	Output []string `json:"output,omitempty"` // last lines of a command that did not pass

	// Violations is set for a workload's check. It holds the first conflict that was found for each [Conflict.Label].
	Violations []Conflict `json:"violations,omitempty"`
	Evidence   Evidence   `json:"evidence,omitzero"`

	Tally string `json:"tally,omitempty"` // the part of Why that counts the violations, if it has one
	Hint  string `json:"hint,omitempty"`  // the part of Why that follows the quoted violation

	Strongest string `json:"strongest_level,omitempty"` // the strongest isolation level that held, or "none"
}

// Evidence is the amount of data in which a check could have found a violation, such as a number of reads. Results of
// older versions have no evidence.
type Evidence struct {
	N    int    `json:"n"`
	Unit string `json:"unit"` // what N counts, as a plural such as "reads"
}

// Note returns the evidence as a clause to append to a check's description, or "" if there is no evidence.
func (e Evidence) Note() string {
	if e.N == 0 {
		return ""
	}
	return fmt.Sprintf("; evidence: %d %s", e.N, e.Unit)
}

// Consistency is the result of the linearizability check.
type Consistency struct {
	File    string `json:"file,omitempty"`    // path of the history file, if a file was checked outside a run
	Format  string `json:"format,omitempty"`  // format of the history file
	Untimed bool   `json:"untimed,omitempty"` // the file has no timestamps, so line numbers serve as times
	// Model is the data model of the history, such as kv or cas-register.
	Model      string     `json:"model"`
	Verdict    string     `json:"verdict"` // "ok", "illegal", "unknown" or "not_checked"
	Engine     string     `json:"engine"`  // "porcupine" if porcupine decided any key or ran alone, else "blocks"
	Ops        int        `json:"ops"`
	Keys       int        `json:"keys"`
	CPU        int64      `json:"cpu_ns"`
	Why        string     `json:"why,omitempty"` // reason for a verdict other than ok
	Violations []Conflict `json:"violations"`
	// Levels holds the results for weaker consistency levels. It is set only if the history is not linearizable.
	Levels []Level `json:"levels,omitempty"`
	Counts Counts  `json:"counts"`
	// the value with which the register of a Jepsen history was assumed to start, such as "0" or "nil"
	InitialValue string `json:"initial_value,omitempty"`
	// reads that returned nil, and were ignored because of --assume unrecorded-reads
	NilReads int      `json:"nil_reads,omitempty"`
	OldReads int      `json:"old_reads,omitempty"` // reads of old revisions that were ignored
	Evidence Evidence `json:"evidence,omitzero"`
	// Checks holds the results of checks other than linearizability, if a history file was checked outside a run.
	Checks []Check `json:"checks,omitempty"`

	// Conflicts is the number of conflicts found. Violations holds only the clearest conflict of some of the keys.
	Conflicts   int `json:"conflicts,omitempty"`
	IllegalKeys int `json:"illegal_keys,omitempty"` // number of keys whose history is not linearizable

	CheckedBy     *CheckedBy     `json:"checked_by,omitempty"`     // nil in older results, and without a key-value history
	FollowerReads *FollowerReads `json:"follower_reads,omitempty"` // nil if the verdict covers all answered reads
	// MayBeEvicted is set if the verdict is unknown, because the canaries may have displaced the keys that are missing.
	MayBeEvicted  bool           `json:"may_be_evicted,omitempty"`
	Disagreements []Disagreement `json:"disagreements,omitempty"`
}

// Counts holds the numbers of operations in a history by outcome. They show how much evidence the history provides.
type Counts struct {
	Reads         int     `json:"reads"`  // completed reads
	Writes        int     `json:"writes"` // acknowledged writes
	Unknown       int     `json:"unknown"`
	Failed        int     `json:"failed"`
	ReadsPerWrite float64 `json:"reads_per_write"`
	UnknownShare  float64 `json:"unknown_share"` // fraction of operations with an unknown outcome, 0..1
}

// A Level describes the consistency of the reads in one read mode, such as reads from followers: how stale they were,
// and which session guarantees they satisfied. All numbers are lower bounds.
type Level struct {
	Mode  string `json:"mode"`
	Reads int    `json:"reads"`
	// Stale counts the reads that returned a value that had been overwritten before the read was called.
	Stale    int   `json:"stale"`
	StaleMax int64 `json:"stale_max_ns"`
	StaleP99 int64 `json:"stale_p99_ns"`
	// VersionsMax is the largest number of writes that a single read missed.
	VersionsMax       int       `json:"versions_max"`
	ReadYourWrites    Guarantee `json:"read_your_writes"`
	MonotonicReads    Guarantee `json:"monotonic_reads"`
	MonotonicWrites   Guarantee `json:"monotonic_writes"`
	WritesFollowReads Guarantee `json:"writes_follow_reads"`
}

// Guarantee reports whether a session guarantee held.
type Guarantee struct {
	Verdict string `json:"verdict"` // "ok", "no", or "unknown" if no operation tested the guarantee
	// Checked counts the reads that tested the guarantee, and Broken counts those that violated it.
	Checked int   `json:"checked"`
	Broken  int   `json:"broken"`
	First   int64 `json:"first_op,omitempty"` // id of the first operation that violated the guarantee
}

// A Conflict explains one consistency violation on one key.
type Conflict struct {
	Key   string  `json:"key"`
	Label string  `json:"label"` // the kind of violation, such as "stale read" or "lost update"
	Ops   []int64 `json:"ops"`
	Text  string  `json:"text"`
	// Brief is Text with short names for the operations. It is "" if Text names no operation.
	Brief string `json:"brief,omitempty"`

	Overtaken *Overtaken `json:"overtaken,omitempty"` // set if an operation missed an acknowledged write
	// MayBeStale is set if Label names a lost write, but stale reads can explain all losses of the history.
	MayBeStale bool `json:"may_be_stale,omitempty"`
	// Holders says what the replicas returned after a read had missed a write. It is the evidence for Label.
	Holders string `json:"holders,omitempty"`
	Node    string `json:"node,omitempty"` // the replica that Holders shows to be stale, diverged or a second leader

	At      int64 `json:"at_ns"`             // earliest time at which the conflict was detectable
	Untimed bool  `json:"untimed,omitempty"` // the history file has no timestamps, so line numbers serve as times
	// Arrows has one sentence for each ordering constraint between the operations. Together, the constraints form a
	// cycle. Unlike Brief, the sentences give the operations' raw times.
	Arrows []string `json:"arrows,omitempty"`
	// the faults that were active, and the leaders, at the time of the conflict
	Context []string `json:"context,omitempty"`
	Again   string   `json:"again,omitempty"` // the command that repeats the run
	// Core holds the operations in Ops and the writes whose values they read, in the format of history.jsonl.
	Core []json.RawMessage `json:"core,omitempty"`
	// Excerpt holds, in the same format, the part of the key's history that porcupine found illegal. It is only drawn.
	Excerpt []json.RawMessage `json:"-"`
	Steps   []ConflictStep    `json:"steps,omitempty"` // set instead of Core if a workload's own check found the conflict

	Story *Story `json:"story,omitempty"` // set for the first [MaxDrawnConflicts] conflicts of a run

	Anomaly string `json:"anomaly,omitempty"` // formal name of an isolation anomaly, such as G2-item
	// Cycle holds one dependency for each element of Steps, if the steps form a cycle of transactions.
	Cycle []Dependency `json:"cycle,omitempty"`
}

// LostOrStaleWrite is the title of a conflict with [Conflict.MayBeStale].
const LostOrStaleWrite = "lost or stale write"

// Title returns the conflict's label as reports print it.
func (c Conflict) Title() string {
	if c.MayBeStale {
		return LostOrStaleWrite
	}
	return c.Label
}

// Overtaken describes a stale operation. Write had been acknowledged before Op was called, but Op did not see it. Both
// fields are operation ids.
type Overtaken struct {
	Op    int64 `json:"op"`
	Write int64 `json:"write"`
}

// A Dependency is a transaction in a dependency cycle, with the reason why it must precede the next transaction in the
// cycle.
type Dependency struct {
	Name  string   `json:"name"`  // the transaction's name in explanations, such as "T17"
	Steps []string `json:"steps"` // the transaction's reads and appends
	Kind  string   `json:"kind"`  // the kind of dependency: "ww", "wr", "rw" or "realtime"
	Key   string   `json:"key,omitempty"`
}

// A ConflictStep is one observation that leads to a violation.
type ConflictStep struct {
	At   int64  `json:"at_ns"`
	Op   int64  `json:"op"`
	Text string `json:"text"`
}

// Durability is the result of the check that compares acknowledged writes with the values that were read back.
type Durability struct {
	Verdict      string `json:"verdict"` // "ok", "lost", "unknown" or "not_checked"
	Acknowledged int    `json:"acknowledged"`
	// Kept counts the acknowledged writes that were read back, either before the key was overwritten or after the load.
	Kept int         `json:"kept,omitempty"`
	Lost []LostWrite `json:"lost"`
	// Unlisted is the number of lost writes that Lost omits, because Lost lists at most 50 000.
	Unlisted int `json:"unlisted,omitempty"`
	// MayBeStale counts the lost writes whose loss no final read confirms, so that a stale read can explain them too.
	MayBeStale int `json:"may_be_stale,omitempty"`
	// Losses groups the workload's writes in Lost by the node that acknowledged them, the largest group first.
	Losses   []Loss   `json:"losses,omitempty"`
	Evidence Evidence `json:"evidence,omitzero"`
	Why      string   `json:"why,omitempty"`
	// Brief is the first part of Why, which gives the number of writes that were read back. It is set only if the
	// verdict is ok.
	Brief string `json:"brief,omitempty"`
	// Caveat can be set if the verdict is ok. It describes a kind of data loss that the reads could not have revealed.
	Caveat string `json:"caveat,omitempty"`

	Attempts Attempts `json:"attempts,omitzero"` // only for an HTTP load
}

// A Loss groups the lost writes that one node acknowledged.
type Loss struct {
	Node   string `json:"node"`
	Writes int    `json:"writes"`
	First  int64  `json:"first_ns"` // time of the first acknowledgement
	Last   int64  `json:"last_ns"`
}

// LostWrite is an acknowledged write whose effect is missing from the value that was read back.
type LostWrite struct {
	Op   int64  `json:"op"`
	Key  string `json:"key"`
	Text string `json:"text"`
	// Brief is a short form of Text, like [Conflict.Brief]. It is set only for the first lost write.
	Brief string `json:"brief,omitempty"`
	// Read is the id of the first read that missed the write. It is set only for the first lost write of keys.
	Read int64 `json:"read,omitempty"`
}

// Replicas compares the nodes' states after the run.
type Replicas struct {
	Verdict string    `json:"verdict"` // "ok", "diverged", "unknown" or "not_checked"
	Why     string    `json:"why,omitempty"`
	States  []Replica `json:"states"`

	// ComparedKeys is the number of keys on which each compared replica agreed with the others, if they have no digests.
	ComparedKeys int `json:"compared_keys,omitempty"`
	// NotCompared lists the replicas that caught up or have no position, but whose data could not be read.
	NotCompared []string `json:"not_compared,omitempty"`
	// LackWrites lists the replicas without a position that still lacked acknowledged writes at the end.
	LackWrites []string `json:"lack_writes,omitempty"`
}

// Replica is the digest of one node's state at an applied log index.
type Replica struct {
	Node    string `json:"node"`
	Shard   int    `json:"shard,omitempty"`
	Applied int64  `json:"applied"`
	SHA256  string `json:"sha256"`
}

// Progress reports whether the target kept acknowledging writes.
type Progress struct {
	// Verdict is ok, stalled (no progress while a fault was active), hang (no progress without an active fault),
	// unknown or not_checked.
	Verdict string `json:"verdict"`
	Why     string `json:"why,omitempty"`
	// if the verdict is unknown, a possible cause of the missing acknowledgements
	Reason Reason `json:"reason,omitempty"`
	// Start and End delimit the longest period in which writes were sent and none was acknowledged.
	Start int64 `json:"start_ns"`
	End   int64 `json:"end_ns"`
	Tried int   `json:"tried"`           // number of writes sent from Start to End
	Shard int   `json:"shard,omitempty"` // the shard to which these writes were sent

	// OfReads is set if the period is one in which reads were sent and none succeeded, and Tried counts those.
	OfReads bool `json:"of_reads,omitempty"`
	// FollowerAway names the follower that was down or cut off in that period, if the others still had to serve.
	FollowerAway string `json:"follower_away,omitempty"`
}

// Lack says what was missing in the period from Start to End.
func (p Progress) Lack() string {
	if p.OfReads {
		return "no read was answered"
	}
	return "no write was acknowledged"
}

// Diagnosis is the root-cause analysis of slowdowns. It uses only what an operator could have seen, not the plan or the
// faults.
type Diagnosis struct {
	Answer Answer `json:"answer,omitempty"` // outcome for the whole run; "" if no diagnosis was made
	Text   string `json:"text,omitempty"`   // one-sentence summary
	Brief  string `json:"brief,omitempty"`  // Text without the client impact, if Text ends with that
	// Suspects holds the candidate root causes, ordered by the time of their slowdown, and then the strongest first.
	Suspects []Suspect  `json:"suspects"`
	Slow     []SlowTime `json:"slow,omitempty"`     // the periods in which clients were slowed
	BlackBox bool       `json:"blackbox,omitempty"` // the diagnosis did not use the target's own metrics and traces
	Missing  []string   `json:"missing,omitempty"`  // data sources that were unavailable

	Bottleneck *Bottleneck `json:"bottleneck,omitempty"` // nil in older results, and if nothing was observed
	// Accounts holds the latency breakdown of the bottleneck's time window, followed by the breakdown of the baseline
	// if there is one.
	Accounts []Account `json:"accounts,omitempty"`

	// Table divides all of a request's time at inspected processes. A run has a table for each slowdown instead.
	Table []Row `json:"table,omitempty"`

	Method    Method     `json:"method,omitempty"`     // how Bottleneck and Accounts were computed; "" in older results
	MethodWhy string     `json:"method_why,omitempty"` // the reason why Method is not [MethodRequestTracing]
	Graph     *CallGraph `json:"call_graph,omitempty"` // nil unless requests were traced
}

// An Answer is a stable, machine-readable code for the outcome of a diagnosis.
type Answer string

// Values of [Answer].
const (
	AnswerSingleCause    Answer = "named"   // one root cause explains the slowdown
	AnswerSeveralCauses  Answer = "several" // several causes explain the slowdown, each with its share
	AnswerNoSlowdown     Answer = "none"    // clients were not slowed down
	AnswerNoClientImpact Answer = "hidden"  // a node is slow without client impact, such as one follower of three nodes
	AnswerUnexplained    Answer = "unclear" // clients were slowed down, and nothing that was observed explains it
)

// A SlowTime is a period of slowdown. Either the clients were slowed down, or a node was slow without any client
// impact.
type SlowTime struct {
	Start    int64      `json:"start_ns"`
	End      int64      `json:"end_ns"`
	Answer   Answer     `json:"answer"`
	Text     string     `json:"text"` // one-sentence summary
	Felt     []Felt     `json:"felt"` // the impact of the slowdown on the clients
	Suspects []Suspect  `json:"suspects"`
	RuledOut []RuledOut `json:"ruled_out,omitempty"`
	Method   Method     `json:"method,omitempty"`
	// Table divides the time that the slowdown added to a request. Suspects are its rows that have a culprit.
	Table []Row `json:"table,omitempty"`
	// Added is the time that the slowdown added to the mean request, in ns. A failed request counts as 100 ms or more.
	Added float64 `json:"added_ns,omitempty"`
}

// CostDuring returns how much the slowdown cost the clients in the spans, as the added time times the overlap. It ranks
// slowdowns: a short outage outweighs a long drift, which outweighs a slowdown without client impact.
func (t SlowTime) CostDuring(spans ...Span) (cost float64) {
	for _, s := range spans {
		cost += max(t.Added, 1) * float64(s.Overlap(Span{Start: t.Start, End: t.End}))
	}
	return cost
}

// Felt is one measure of client impact: a client-side metric before and during a slowdown.
type Felt struct {
	What   string  `json:"what"` // the metric, for example "p50(put)" or "throughput"
	Before float64 `json:"before"`
	// Now is the metric's value during the slowdown.
	Now  float64 `json:"now"`
	Unit string  `json:"unit"` // "ns" or "per_s"

	AtLeast       bool `json:"at_least,omitempty"`        // the value during the slowdown is only a lower bound
	BeforeAtLeast bool `json:"before_at_least,omitempty"` // the earlier value is only a lower bound
}

// Values formats both values with format, and puts ">" before a lower bound.
func (f Felt) Values(format func(value float64, unit string) string) (before, now string) {
	marks := map[bool]string{true: ">"}
	return marks[f.BeforeAtLeast] + format(f.Before, f.Unit), marks[f.AtLeast] + format(f.Now, f.Unit)
}

// Suspect is one candidate root cause.
type Suspect struct {
	Culprit    string  `json:"culprit"` // the root cause: one of [Culprits]
	Node       string  `json:"node"`
	Role       string  `json:"role"`
	Peer       string  `json:"peer,omitempty"`   // the other end of the link, if the cause is a single link
	Shared     bool    `json:"shared,omitempty"` // the cause affects all nodes; see [Bottleneck]
	Confidence float64 `json:"confidence"`       // confidence in this cause, from 0 to 1
	Onset      int64   `json:"onset_ns"`
	End        int64   `json:"end_ns,omitempty"`
	// Share is the fraction of the slowdown, 0..1, that this cause explains. It is nil if unknown.
	Share    *float64 `json:"share,omitempty"`
	Evidence []string `json:"evidence"` // one sentence for each element of Signals
	Signals  []Signal `json:"signals,omitempty"`
	Remedy   string   `json:"remedy,omitempty"`  // the usual mitigation; see [RemedyFor]
	Command  string   `json:"command,omitempty"` // a command that shows the same cause on a production host
	// Nodes lists all followers that have the cause at the same time, if there are several. Node is one of them.
	Nodes []string `json:"nodes,omitempty"`
	// Partition is set if the cause is a link that passed nothing, and not one that was slow or lossy.
	Partition bool `json:"partition,omitempty"`
	// Grew is the factor that rose, if the cause's time is a number of calls times the time of one call.
	Grew Factor `json:"grew,omitempty"`
	// Statement is the SQL statement in which the cause takes its time, if statements were sampled.
	Statement string `json:"statement,omitempty"`
	Queueing
}

// Function returns the application's function in which the suspected cause takes its time, or "" if no signal names
// one.
func (s Suspect) Function() string {
	for _, signal := range s.Signals {
		if signal.Place != nil && signal.Place.Function != "" {
			return signal.Place.Function
		}
	}
	return ""
}

// Where returns the SQL statement, in backquotes, or else the function in which the suspected cause takes its time. It
// returns "" if neither is known.
func (s Suspect) Where() string {
	const maxLength = 60
	switch {
	case s.Statement == "":
		return s.Function()
	case utf8.RuneCountInString(s.Statement) > maxLength:
		return fmt.Sprintf("`%.*s…`", maxLength, s.Statement)
	}
	return "`" + s.Statement + "`"
}

// A Factor is one of the two factors of the time that a request spends in calls, such as queries or fsyncs.
type Factor string

// Values of [Factor].
const (
	FactorCount Factor = "count" // the number of calls for each request
	FactorCost  Factor = "cost"  // the time of one call
	FactorBoth  Factor = "both"
)

// A Signal is a metric whose change is evidence for a [Suspect].
type Signal struct {
	Name   string  `json:"signal"`
	Node   string  `json:"node"`
	Before float64 `json:"baseline"`
	// Now is the metric's value during the slowdown, and Before is its value in the baseline.
	Now  float64 `json:"now"`
	Unit string  `json:"unit"` // "ns", "share", "per_s", "bytes" or "count"
	Why  string  `json:"why"`  // why the signal points to the suspect
	// Place is set if the signal is the time at one place in the program.
	Place *Place `json:"place,omitempty"`
}

// RuledOut is a root cause that the evidence excludes.
type RuledOut struct {
	Culprit string `json:"culprit"`
	Because string `json:"because"`
}

// Load reports whether the load generator delivered the requested load on time.
type Load struct {
	OfferedPerS float64   `json:"offered_per_s"`
	MaxPerS     float64   `json:"max_per_s,omitempty"` // calibrated maximum throughput
	Lateness    Quantiles `json:"lateness"`            // the generator's own delay, excluding waits for a free client
	Dropped     int64     `json:"dropped"`             // scheduled operations that were never sent
	// "ok", "waited" (all clients were busy), "starved" or "not_checked"
	Verdict string   `json:"verdict"`
	Why     string   `json:"why,omitempty"`
	Waited  []Waited `json:"waited,omitempty"`
	// MoreClients is set if the reason is [LoadNotSent] and the host has enough CPU time for more clients.
	MoreClients bool `json:"more_clients,omitempty"`
	// set if the load came from the external tool in workload.command
	Tool   *Tool    `json:"tool,omitempty"`
	HTTP   bool     `json:"http,omitempty"`   // set if the scenario's workload.kind is http
	Output []string `json:"output,omitempty"` // last lines of a load tool that failed
	// ReadsBack is set if a request of an HTTP load has verify, so that [Result.Durability] applies.
	ReadsBack bool `json:"reads_back,omitempty"`

	Retries       int64 `json:"retries,omitempty"`        // number of retries sent
	RetriesDenied int64 `json:"retries_denied,omitempty"` // retries that the retry budget denied

	Extra *ExtraRequests `json:"extra_requests,omitempty"` // nil if there were no untimed requests

	// CapacityClients is the number of concurrent clients that reached MaxPerS.
	CapacityClients int `json:"capacity_clients,omitempty"`
	// CapacityBound is set if the capacity search ended before the throughput flattened. MaxPerS is then a lower bound.
	CapacityBound ClientLimit `json:"capacity_bound,omitempty"`
	// PoolBound is set if the client pool could not grow while requests waited. PoolClients is its size at that time.
	PoolBound   ClientLimit `json:"pool_bound,omitempty"`
	PoolClients int         `json:"pool_clients,omitempty"`
}

// Waited describes a phase in which operations waited for a free client.
type Waited struct {
	Phase     string  `json:"phase"`
	DuePerS   float64 `json:"due_per_s"` // scheduled rate
	SentPerS  float64 `json:"sent_per_s"`
	Share     float64 `json:"share"`                // fraction of the phase in which all clients were busy, 0..1
	NeverSent int64   `json:"never_sent,omitempty"` // scheduled operations that were never sent
}

// Noise describes the interference from other activity on the host during the run.
type Noise struct {
	Noise string `json:"noise"` // "quiet", "noisy" or "unknown"
	// CPUPressure is the fraction of the time in which some task waited for a CPU (PSI), in the worst phase.
	CPUPressure float64 `json:"cpu_pressure"`
	ForeignCPU  float64 `json:"foreign_cpu"` // fraction of all CPU time used by other processes, 0..1
	// StolenCPU is steal time as a fraction of the demanded CPU time, 0..1, in periods where no fault can cause steal.
	StolenCPU float64 `json:"stolen_cpu"`
	FsyncP50  int64   `json:"fsync_p50_ns"`
	// latency of the slowest fsync, in the phases where no fault can slow the disk
	FsyncMax int64 `json:"fsync_max_ns"`
	// DiskStalled is the fraction of the time, 0..1, in which an fsync was stalled. It covers the same phases as
	// FsyncMax.
	DiskStalled float64 `json:"disk_stalled"`
	Why         string  `json:"why,omitempty"`

	TestbedCPU float64     `json:"testbed_cpu,omitempty"` // brownout's own share of the CPU time in the worst phase
	Cause      *NoiseCause `json:"cause,omitempty"`       // set if the host was noisy
	// Throttled is the fraction of the time in which a CPU quota or a memory limit on brownout's own cgroup, or on an
	// ancestor, stalled the run.
	Throttled float64 `json:"throttled,omitempty"`
}

// Downstream sums, over all nodes, the metrics of the writes that the nodes passed on to the downstream cache. Each
// node counts from the start of its process.
type Downstream struct {
	Writes   int64 `json:"writes"`       // completed writes
	Failed   int64 `json:"failed"`       // writes that failed or have an unknown outcome
	Dropped  int64 `json:"dropped"`      // failed writes that found the queue full
	Retried  int64 `json:"retried"`      // attempts after the first
	Late     int64 `json:"late"`         // attempts that timed out
	WaitMean int64 `json:"wait_mean_ns"` // time from apply to completion or failure
	WaitMax  int64 `json:"wait_max_ns"`
}

// Wire holds the statistics of the userspace link emulator. Lateness is how long after its due time a packet was
// delivered.
type Wire struct {
	LatenessP50 int64  `json:"lateness_p50_ns"`
	LatenessP99 int64  `json:"lateness_p99_ns"`
	LatenessMax int64  `json:"lateness_max_ns"`
	Frames      int64  `json:"frames"`
	Lost        int64  `json:"lost,omitempty"`       // packets dropped because the emulator was overloaded
	Scheduling  string `json:"scheduling,omitempty"` // the emulator's scheduling policy: fifo, nice or other
}

// Cleanup lists the changes to the host that the run could not revert.
type Cleanup struct {
	Residue []string `json:"residue"`
}

// UncheckedDiagnosis returns the diagnosis of a run whose requests cannot show whether they were slow.
func UncheckedDiagnosis(why string) Diagnosis {
	return Diagnosis{Answer: NotChecked, Text: "not checked: " + why, Suspects: []Suspect{}}
}
