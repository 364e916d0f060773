package metric

import (
	"cmp"
	"iter"
	"slices"

	"brownout/internal/analysis/opstats"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Ops selects operations by their kind and by the shard of their key. The kind "all" selects every kind, and the shard
// "" selects every shard.
type Ops struct {
	Kind, Shard string
	FirstReply  bool // whether an operation's latency ends at its first reply
}

// A Source supplies the data that a run recorded, so that queries and expectations can be evaluated. Times are in ns
// since the start of the run. Package opstats decides which operations the functions count. The spans that are passed
// to them do not overlap.
type Source struct {
	// Latencies yields the latencies in spans, from the send time if service is set, else from the due time.
	Latencies func(ops Ops, service bool, spans []run.Span) iter.Seq[opstats.Latency]

	// Means, if set, replaces Latencies for computing the mean. It is needed because a load tool's summaries give a
	// mean latency, but no latencies of single requests.
	Means func(ops Ops, service bool, spans []run.Span) iter.Seq[opstats.Latency]

	// Count returns the outcomes of the operations that were due in spans.
	Count func(ops Ops, spans []run.Span) Counts

	// Completed returns the number of operations that succeeded within spans, whenever they were due.
	Completed func(ops Ops, spans []run.Span) int64

	// ArrivalFactor returns the [opstats.ArrivalFactor] of the operations in spans. It may be nil.
	ArrivalFactor func(ops Ops, spans []run.Span) float64

	// Outages passes each outage of the run to found, with a name for the requests that had it, such as "writes". It is
	// nil if the run has only a load tool's summaries.
	Outages func(ops Ops, found func(class string, o opstats.Outage))
	// ChangedTimeouts is the result of [run.ChangedTimeouts].
	ChangedTimeouts string

	// MeasurableTime returns the time within spans that counts toward a rate. If the function is nil, all of the time
	// counts.
	MeasurableTime func(spans []run.Span) int64

	// LeaderChanges returns how often the leader of a shard changed within spans. If shard is "", it counts all shards.
	LeaderChanges func(shard string, spans []run.Span) int

	// Series returns a statistic of a telemetry series over spans.
	Series func(s Series, spans []run.Span) SeriesValue

	// CatchUp returns the longest time that the selected nodes took to catch up with the leader after faults.
	CatchUp func(s Series, faults []Fault) SeriesValue

	// Load describes the load. If its PerRequest field is false, only the mean latency and the counts are known.
	Load plan.Source
	// LacksSummary reports whether spans contain no whole summary of a load tool. It is nil unless the means and counts
	// come from such summaries.
	LacksSummary func(spans []run.Span) bool
	Tool         *run.Tool // the load tool's report, or nil
	// ToolDropped is set if a load tool dropped any request of the run.
	ToolDropped bool

	// ErrorLimits holds the scenario's expectations on the number of errors.
	ErrorLimits []Condition

	// RecoveryConfirmTime is how long the clients must perform normally before a recovery is confirmed. A recovery
	// within this time of the run's end is not detected.
	RecoveryConfirmTime int64
	// UntriedRecoveryTime returns by how much sooner the store may have recovered from a fault, unseen by the load: while
	// brownout restarted a load tool, or within one of its summaries. It may be nil.
	UntriedRecoveryTime func(Fault) int64

	Phases      []run.Phase // only name, start and end are used
	Faults      []Fault     // all faults, load entries and actions of the plan
	Fixes       []run.Fix
	Consistency run.Consistency
	Durability  run.Durability
	Recovery    *run.Recovery
	Diagnosis   run.Diagnosis // its Answer is "" or not_checked if no diagnosis was made
}

// Counts holds the numbers of operations by outcome. Its rate and its latencies are not set.
type Counts = run.Ops

// A Fault is the recorded state of one planned fault. Load entries are represented as faults too; see
// [LoadEntriesAsFaults].
type Fault struct {
	run.Fault
	Fired bool // whether the fault was injected; if so, Start and End are the actual times
}

// LoadEntriesAsFaults converts load entries to faults, so that queries can name them as periods.
func LoadEntriesAsFaults(entries []run.LoadEntry) (out []Fault) {
	for _, e := range entries {
		out = append(out, Fault{Fired: e.End > e.Start, Fault: run.Fault{
			ID: e.ID, Name: e.Name, Kind: plan.LoadKind, Bit: e.Verified, Why: e.Why, Start: e.Start, End: e.End,
			Healed: run.HealedYes, Recovery: e.Recovery,
		}})
	}
	return out
}

// Union returns spans that cover the same time in order and without overlap.
func Union(spans []run.Span) []run.Span {
	sorted := slices.SortedFunc(slices.Values(spans), func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	var out []run.Span
	for _, s := range sorted {
		if n := len(out); n > 0 && s.Start <= out[n-1].End {
			out[n-1].End = max(out[n-1].End, s.End)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// Intersect returns the spans that lie in both a and b.
func Intersect(a, b []run.Span) (both []run.Span) {
	for _, x := range a {
		for _, y := range b {
			if x.Overlap(y) > 0 {
				both = append(both, run.Span{Start: max(x.Start, y.Start), End: min(x.End, y.End)})
			}
		}
	}
	return both
}

// A SeriesValue is the value of a statistic of a telemetry [Series], in the unit of the series. A rate is per second.
type SeriesValue struct {
	Value     float64 // the value; it is an estimate unless Low and High are equal
	Low, High float64 // bounds of the true value; High may be infinite
	N         int64   // number of observations
	Of        string  // the node and labels that the value comes from; "" for a sum
	What      string  // a plural noun for the observations, such as "fsyncs" or "samples"
	Problem   string  // why there is no value
}

// TotalLength returns the sum of the lengths of spans.
func TotalLength(spans []run.Span) (sum int64) {
	for _, s := range spans {
		sum += s.End - s.Start
	}
	return sum
}
