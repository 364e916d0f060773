package metric

import (
	"cmp"
	"iter"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// Ops selects operations by kind (or "all") and by the shard of their key ("" for all shards).
type Ops struct {
	Kind, Shard string
	Answer      bool // latency ends at the first reply
}

// A Source supplies what a run recorded, for queries and expectations. Times are ns since the run's start. The
// functions select operations by their due time and exclude the final reads; spans do not overlap.
type Source struct {
	// Latencies yields the latencies in spans, from the send time if service is set, else from the due time.
	// math.MaxInt64 stands for an operation that was never sent.
	Latencies func(ops Ops, service bool, spans []Span) iter.Seq[int64]

	// Means, if set, replaces Latencies when computing the mean, because a load tool's summaries are not single
	// requests.
	Means func(ops Ops, service bool, spans []Span) iter.Seq[int64]

	// Count returns the outcomes of the operations that were due in spans.
	Count func(ops Ops, spans []Span) Counts

	// Completed returns the number of operations that succeeded within spans, whenever they were due.
	Completed func(ops Ops, spans []Span) int64

	// Length returns the time within spans that counts toward a rate. If Length is nil, all of the time counts.
	Length func(spans []Span) int64

	// LeaderChanges returns how often the leader of a shard changed within spans. If shard is "", it counts all shards.
	LeaderChanges func(shard string, spans []Span) int

	// Series returns a statistic of a telemetry series over spans.
	Series func(s Series, spans []Span) Reading

	// CatchUp returns the longest time that the selected nodes took to catch up with the leader after faults.
	CatchUp func(s Series, faults []Fault) Reading

	Load     plan.Source // without PerRequest, only the mean latency and the counts are known
	Interval int64       // time between a load tool's summaries, if means and counts come from them

	// RecoveryShown is the time needed to confirm a recovery. A recovery within this time of the run's end is not
	// detected.
	RecoveryShown int64

	Phases      []run.Phase // only name, start and end are used
	Faults      []Fault     // all faults and load entries of the plan
	Fixes       []run.Fix
	Consistency run.Consistency
	Durability  run.Durability
	Recovery    *run.Recovery
	Diagnosis   run.Diagnosis // Suspects is nil if no diagnosis was made
}

// A Span is the half-open time interval [Start, End).
type Span struct{ Start, End int64 }

// Counts holds the numbers of operations by outcome.
type Counts struct {
	OK, Fail, Unknown    int64
	Late, Queued, Aborts int64 // as in [run.Ops]
}

// Errors is the number of operations that did not succeed in time.
func (c Counts) Errors() int64 { return c.Fail + c.Unknown + c.Late }

// All returns the total number of operations.
func (c Counts) All() int64 { return c.OK + c.Aborts + c.Fail + c.Unknown }

// A Fault is the recorded state of one planned fault. Load entries are represented as faults too; see [OfLoad].
type Fault struct {
	run.Fault
	Name  string // given by the scenario; may be empty
	Fired bool   // whether it was injected; Start and End are then the actual times
}

// OfLoad converts load entries to faults, so that queries can name them as periods.
func OfLoad(entries []run.LoadEntry) (out []Fault) {
	for _, e := range entries {
		out = append(out, Fault{Name: e.Name, Fired: e.End > e.Start, Fault: run.Fault{
			ID: e.ID, Kind: plan.LoadKind, Bit: e.Verified, Why: e.Why, Start: e.Start, End: e.End,
			Healed: run.HealedYes, Recovery: e.Recovery,
		}})
	}
	return out
}

// Union returns spans that cover the same time in order and without overlap.
func Union(spans []Span) []Span {
	sorted := slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(a.Start, b.Start) })
	var out []Span
	for _, s := range sorted {
		if n := len(out); n > 0 && s.Start <= out[n-1].End {
			out[n-1].End = max(out[n-1].End, s.End)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// A Reading is the value of a [Series] statistic, in its unit; a rate is per second.
type Reading struct {
	Value     float64 // an estimate, unless Low and High are equal
	Low, High float64 // the true value lies between them; High may be infinite
	N         int64   // number of observations
	Of        string  // the node and labels that the value comes from; "" for a sum
	What      string  // what the observations are, such as "fsyncs" or "samples"
	Problem   string  // why there is no value
}

// Total returns the sum of the lengths of spans.
func Total(spans []Span) (sum int64) {
	for _, s := range spans {
		sum += s.End - s.Start
	}
	return sum
}
