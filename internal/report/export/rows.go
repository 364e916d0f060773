package export

// The rows of all tables. Tags have a column's name and how Parquet packs it, and what it says:
// docs/reference/data.md is made of them. A pointer is a column that may be null.

// A runRow has the numbers of one phase of a run.
type runRow struct {
	Run         string  `parquet:"run,dict" doc:"id of the run, in every table"`
	Scenario    string  `parquet:"scenario,dict" doc:"its scenario's name"`
	Seed        int64   `parquet:"seed" doc:"of its plan"`
	Verdict     string  `parquet:"verdict,dict" doc:"pass, fail, violation or inconclusive"`
	Why         string  `parquet:"why,dict" doc:"the reason of the verdict"`
	Culprit     string  `parquet:"culprit,dict" doc:"what the diagnosis suspects first, and the role of its node, as in disk@leader; empty if nothing"`
	Target      string  `parquet:"target,dict" doc:"kind of the store that ran"`
	Version     string  `parquet:"target_version,dict" doc:"what the store says it is; empty for kvserver"`
	Nodes       int64   `parquet:"nodes" doc:"number of nodes"`
	Config      string  `parquet:"target_config,dict" doc:"settings of the store, as a JSON object"`
	Host        string  `parquet:"host,dict" doc:"quiet, noisy or unknown: what other programs did on the host meanwhile"`
	Phase       string  `parquet:"phase,dict" doc:"warmup, baseline, fault, fixed or recovery"`
	Start       int64   `parquet:"start_ns" doc:"start of the phase"`
	End         int64   `parquet:"end_ns" doc:"end of the phase"`
	OK          int64   `parquet:"ok_ops" doc:"operations that were due in the phase and completed"`
	Failed      int64   `parquet:"failed_ops" doc:"that certainly did not happen"`
	Unknown     int64   `parquet:"unknown_ops" doc:"whose outcome no client knows"`
	Rate        float64 `parquet:"rate_per_s" doc:"completed operations per second"`
	ResponseP50 int64   `parquet:"response_p50_ns" doc:"response times of all operations: median"`
	ResponseP90 int64   `parquet:"response_p90_ns" doc:"90th percentile"`
	ResponseP99 int64   `parquet:"response_p99_ns" doc:"99th percentile"`
	ResponseMax int64   `parquet:"response_max_ns" doc:"longest"`
	GetP50      *int64  `parquet:"get_p50_ns" doc:"response times of gets: median"`
	GetP99      *int64  `parquet:"get_p99_ns" doc:"99th percentile"`
	PutP50      *int64  `parquet:"put_p50_ns" doc:"response times of puts: median"`
	PutP99      *int64  `parquet:"put_p99_ns" doc:"99th percentile"`
}

// An operationRow is one operation of a client.
type operationRow struct {
	Run      string  `parquet:"run,dict" doc:"id of the run"`
	Op       int64   `parquet:"op,delta" doc:"number of the operation"`
	Client   int64   `parquet:"client" doc:"number of the client; it changes after an operation whose outcome is unknown"`
	Node     string  `parquet:"node,dict" doc:"that answered, or was asked last"`
	Kind     string  `parquet:"kind,dict" doc:"get, put, cas, append or delete"`
	Key      string  `parquet:"key,dict" doc:"key"`
	Value    *string `parquet:"value" doc:"what was written, as history.jsonl has it"`
	Expect   *string `parquet:"expect" doc:"value that a cas wanted to find"`
	Result   *string `parquet:"result" doc:"value that a get or cas found; null if the key was absent"`
	Swapped  bool    `parquet:"swapped" doc:"whether a cas wrote"`
	Outcome  string  `parquet:"outcome,dict" doc:"ok, fail (it certainly did not happen) or unknown"`
	Due      int64   `parquet:"due_ns,delta" doc:"when it should have been sent"`
	Call     int64   `parquet:"call_ns,delta" doc:"when it was sent"`
	Return   int64   `parquet:"return_ns,delta" doc:"when the answer came, or the client gave up"`
	Response int64   `parquet:"response_ns" doc:"response time: return_ns - due_ns"`
	Phase    string  `parquet:"phase,dict" doc:"phase of the run in which it was due; final for the reads after the run"`
	Faults   string  `parquet:"faults,dict" doc:"ids of the faults that were in force when it was due, with spaces between them"`
	Error    string  `parquet:"error,dict" doc:"why it is not ok"`
}

// A stageRow is one step of an operation's way.
type stageRow struct {
	Run   string `parquet:"run,dict" doc:"id of the run"`
	Op    int64  `parquet:"op,delta" doc:"number of the operation"`
	Stage string `parquet:"stage,dict" doc:"name of the stage, as brownout trace has it"`
	Node  string `parquet:"node,dict" doc:"where the operation was; client for the client"`
	Start int64  `parquet:"start_ns,delta" doc:"start of the stage, which is the end of the one before"`
	End   int64  `parquet:"end_ns,delta" doc:"end of the stage"`
	Slow  bool   `parquet:"kept_as_slow" doc:"the operation was noted only because it was slow: leave these out of averages"`
}

// A sampleRow is one number of a sample of telemetry.
type sampleRow struct {
	Run    string  `parquet:"run,dict" doc:"id of the run"`
	T      int64   `parquet:"t_ns,delta" doc:"time of the sample"`
	Node   string  `parquet:"node,dict" doc:"node, host or client"`
	Source string  `parquet:"source,dict" doc:"who counted"`
	Metric string  `parquet:"metric,dict" doc:"name of the number: [telemetry.md](telemetry.md) explains each"`
	Value  float64 `parquet:"value" doc:"the number"`
	Unit   string  `parquet:"unit,dict" doc:"ns, bytes, count or share"`
	Kind   string  `parquet:"kind,dict" doc:"counter (a total: take differences) or gauge"`
}

// An eventRow is something that happened in a run.
type eventRow struct {
	Run       string `parquet:"run,dict" doc:"id of the run"`
	T         int64  `parquet:"t_ns,delta" doc:"when it happened"`
	Type      string `parquet:"type,dict" doc:"what happened, as in fault.fired, leader, node.exited"`
	Phase     string `parquet:"phase,dict" doc:"phase that began"`
	Node      string `parquet:"node,dict" doc:"node that it is about"`
	Nodes     string `parquet:"nodes,dict" doc:"nodes, or links as in n1>n2, with spaces between them"`
	Fault     string `parquet:"fault,dict" doc:"id of the fault"`
	Fix       string `parquet:"fix,dict" doc:"id of the fix"`
	Kind      string `parquet:"kind,dict" doc:"kind of the fault or fix"`
	Text      string `parquet:"text,dict" doc:"in words"`
	Requested string `parquet:"requested,dict" doc:"dose that was asked for, as a JSON object"`
	Measured  string `parquet:"measured,dict" doc:"dose that was measured, as a JSON object"`
	Data      string `parquet:"data,dict" doc:"what else is known, as a JSON object"`
}

// A faultRow is one fault of a run.
type faultRow struct {
	Run       string `parquet:"run,dict" doc:"id of the run"`
	Fault     string `parquet:"fault,dict" doc:"id of the fault"`
	Kind      string `parquet:"kind,dict" doc:"as in disk.delay"`
	Nodes     string `parquet:"nodes,dict" doc:"nodes, or links as in n1>n2, with spaces between them"`
	Provider  string `parquet:"provider,dict" doc:"mechanism that gave it"`
	Start     int64  `parquet:"start_ns" doc:"when it was in force"`
	End       int64  `parquet:"end_ns" doc:"when it was healed"`
	Bit       string `parquet:"bit,dict" doc:"yes, no or unmeasured: whether a probe saw it"`
	Healed    string `parquet:"healed,dict" doc:"yes or no: whether a probe saw it gone"`
	Recovery  *int64 `parquet:"recovery_ns" doc:"from then until response times were as in the baseline; null if they never were"`
	Requested string `parquet:"requested,dict" doc:"dose that was asked for, as a JSON object"`
	Measured  string `parquet:"measured,dict" doc:"dose that was measured, as a JSON object"`
}
