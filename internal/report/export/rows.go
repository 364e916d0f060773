package export

// This file defines the row types of the tables. A field's parquet tag is the column's name, and its doc tag is the
// description from which docs/reference/files.md is generated. A pointer field is a nullable column.

// A runRow has the metrics of one phase of a run.
type runRow struct {
	Run         string   `parquet:"run" doc:"id of the run, in every table"`
	Scenario    string   `parquet:"scenario" doc:"name of the scenario"`
	Seed        int64    `parquet:"seed" doc:"seed of the plan"`
	Verdict     string   `parquet:"verdict" doc:"pass, fail, violation or inconclusive"`
	Why         string   `parquet:"why" doc:"reason for the verdict"`
	Culprit     string   `parquet:"culprit" doc:"main cause of slowness and node role, as in disk@leader, or empty"`
	Target      string   `parquet:"target" doc:"kind of target"`
	Version     string   `parquet:"target_version" doc:"version of a built-in store other than kvserver, or empty"`
	Nodes       int64    `parquet:"nodes" doc:"number of nodes"`
	Config      string   `parquet:"target_config" doc:"target settings, as a JSON object"`
	Host        string   `parquet:"host" doc:"host noise from other processes: quiet, noisy or unknown"`
	Phase       string   `parquet:"phase" doc:"warmup, baseline, fault, fixed or recovery"`
	Start       int64    `parquet:"start_ns" doc:"start of the phase"`
	End         int64    `parquet:"end_ns" doc:"end of the phase"`
	OK          int64    `parquet:"ok_ops" doc:"successful operations that were scheduled in the phase"`
	Failed      int64    `parquet:"failed_ops" doc:"failed operations, which had no effect, without aborts"`
	Unknown     int64    `parquet:"unknown_ops" doc:"operations with an unknown outcome"`
	Rate        *float64 `parquet:"rate_per_s" doc:"successful operations per second; null in too short a phase"`
	ResponseP50 *int64   `parquet:"response_p50_ns" doc:"p50 latency of all operations"`
	ResponseP90 *int64   `parquet:"response_p90_ns" doc:"p90 latency of all operations"`
	ResponseP99 *int64   `parquet:"response_p99_ns" doc:"p99 latency of all operations"`
	ResponseMax *int64   `parquet:"response_max_ns" doc:"maximum latency of all operations"`
	GetP50      *int64   `parquet:"get_p50_ns" doc:"p50 latency of get"`
	GetP99      *int64   `parquet:"get_p99_ns" doc:"p99 latency of get"`
	PutP50      *int64   `parquet:"put_p50_ns" doc:"p50 latency of put"`
	PutP99      *int64   `parquet:"put_p99_ns" doc:"p99 latency of put"`

	Recovery      string   `parquet:"recovery" doc:"recovered, draining, metastable, unavailable, stuck, overloaded or unknown; empty if not classified"`
	RecoveryTime  *int64   `parquet:"recovery_time_ns" doc:"time to recover if recovered, an estimate if draining, else null"`
	Amplification *float64 `parquet:"amplification" doc:"mean attempts per request at the end of the recovery"`
	Overhead      *float64 `parquet:"overhead_ratio" doc:"brownout's CPU time divided by the nodes'"`
	Late          int64    `parquet:"late_ops" doc:"successful operations that took longer than the timeout"`
	Aborted       int64    `parquet:"aborted_ops" doc:"transactions that were rolled back after a conflict"`
	NotMeasured   bool     `parquet:"not_measured" doc:"the load tool printed no whole summary, so the counts are unknown"`
	LowerBounds   string   `parquet:"lower_bounds" doc:"latency columns that depend on unanswered requests, separated by spaces"`
	Refused       int64    `parquet:"refused_ops" doc:"operations with a quick error, which the latencies leave out"`
}

// An operationRow is one operation of a client.
type operationRow struct {
	Run         string  `parquet:"run" doc:"id of the run"`
	Op          int64   `parquet:"op" doc:"number of the operation"`
	Client      int64   `parquet:"client" doc:"number of the client; it changes after an operation whose outcome is unknown"`
	Node        string  `parquet:"node" doc:"node that responded, or was tried last"`
	Kind        string  `parquet:"kind" doc:"name of the operation, such as get or put"`
	Key         string  `parquet:"key" doc:"key"`
	Value       *string `parquet:"value" doc:"value written, as in history.jsonl"`
	Expect      *string `parquet:"expect" doc:"value that a cas expected"`
	Result      *string `parquet:"result" doc:"value that a successful get or cas found; null for an absent key"`
	Swapped     bool    `parquet:"swapped" doc:"whether a cas wrote"`
	Outcome     string  `parquet:"outcome" doc:"ok, fail (it had no effect) or unknown"`
	Due         int64   `parquet:"due_ns" doc:"scheduled send time"`
	Call        int64   `parquet:"call_ns" doc:"actual send time"`
	Return      int64   `parquet:"return_ns" doc:"time of the response or the timeout"`
	Response    int64   `parquet:"response_ns" doc:"latency: return_ns - due_ns"`
	Phase       string  `parquet:"phase" doc:"phase of due_ns, or else preload, audit, background, unchecked or final"`
	Faults      string  `parquet:"faults" doc:"ids of the faults, load entries and actions active when it was due, space-separated"`
	Error       string  `parquet:"error" doc:"error message, if the outcome is not ok"`
	Sends       int64   `parquet:"sends" doc:"number of sends; above 1 if the request was refused and repeated"`
	FirstAnswer int64   `parquet:"first_answer_ns" doc:"time of the first reply or refusal, or else of the timeout"`
}

// A stageRow is one stage of a traced operation.
type stageRow struct {
	Run   string `parquet:"run" doc:"id of the run"`
	Op    int64  `parquet:"op" doc:"number of the operation"`
	Stage string `parquet:"stage" doc:"name of the stage, as in brownout trace -o json"`
	Node  string `parquet:"node" doc:"node on which the stage ran, or client"`
	Start int64  `parquet:"start_ns" doc:"start of the stage, which is the end of the one before"`
	End   int64  `parquet:"end_ns" doc:"end of the stage"`
	Slow  bool   `parquet:"kept_as_slow" doc:"whether the operation was traced only because it was slow; exclude these from averages"`
}

// A sampleRow is one metric value of a telemetry sample.
type sampleRow struct {
	Run    string  `parquet:"run" doc:"id of the run"`
	T      int64   `parquet:"t_ns" doc:"time of the sample"`
	Node   string  `parquet:"node" doc:"node, host or client"`
	Source string  `parquet:"source" doc:"source of the metric"`
	Metric string  `parquet:"metric" doc:"name of the metric; see [Metrics](metrics.md)"`
	Value  float64 `parquet:"value" doc:"value of the metric"`
	Unit   string  `parquet:"unit" doc:"ns, bytes, count or share; empty for a scraped metric"`
	Kind   string  `parquet:"kind" doc:"counter (a running total) or gauge (a current value); empty if scraped"`
}

// An eventRow is one event of a run.
type eventRow struct {
	Run       string `parquet:"run" doc:"id of the run"`
	T         int64  `parquet:"t_ns" doc:"time of the event"`
	Type      string `parquet:"type" doc:"event type, as in fault.fired, leader, node.exited"`
	Phase     string `parquet:"phase" doc:"phase that began, or in which the host's noise was measured"`
	Node      string `parquet:"node" doc:"affected node"`
	Nodes     string `parquet:"nodes" doc:"affected nodes, or links as in n1>n2, space-separated"`
	Fault     string `parquet:"fault" doc:"id of the fault"`
	Fix       string `parquet:"fix" doc:"id of the fix or action"`
	Kind      string `parquet:"kind" doc:"kind of the fault, fix, action, resource or note"`
	Text      string `parquet:"text" doc:"message"`
	Requested string `parquet:"requested" doc:"requested intensity, as a JSON object"`
	Measured  string `parquet:"measured" doc:"measured intensity, as a JSON object"`
	Data      string `parquet:"data" doc:"further fields, as a JSON object"`
}

// A faultRow is one fault of a run.
type faultRow struct {
	Run       string `parquet:"run" doc:"id of the run"`
	Fault     string `parquet:"fault" doc:"id of the fault"`
	Kind      string `parquet:"kind" doc:"kind of fault, as in disk.delay"`
	Nodes     string `parquet:"nodes" doc:"affected nodes, or links as in n1>n2, space-separated"`
	Provider  string `parquet:"provider" doc:"mechanism that injected it"`
	Start     int64  `parquet:"start_ns" doc:"time at which it became active; 0 if it was never injected"`
	End       int64  `parquet:"end_ns" doc:"time at which it was healed, or the load's end if it stayed active"`
	Bit       string `parquet:"bit" doc:"whether brownout verified the fault: yes, no or unmeasured"`
	Healed    string `parquet:"healed" doc:"whether brownout verified the heal: yes or no"`
	Recovery  *int64 `parquet:"recovery_ns" doc:"time from the heal to baseline performance; null if not observed"`
	Requested string `parquet:"requested" doc:"requested intensity, as a JSON object"`
	Measured  string `parquet:"measured" doc:"measured intensity, as a JSON object"`
	Name      string `parquet:"name" doc:"name of the fault in the scenario; empty if it has none"`
}
