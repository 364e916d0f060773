package expect

import (
	"cmp"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// Ops selects operations by kind (or "all") and by the shard of their key ("" for all shards).
type Ops struct{ Kind, Shard string }

// Numbers supplies the measurements that expectations are evaluated against. Times are ns since the run's start. The
// functions select operations by their due time and exclude the final reads; spans do not overlap.
type Numbers struct {
	// Quantile returns the q-quantile of the latencies in spans, computed from the operations themselves, and their
	// number. Latency counts from the send time if service is set, else from the due time.
	Quantile func(ops Ops, service bool, q float64, spans []Span) (ns, n int64)

	// Mean returns the mean latency of the operations that Quantile would use, and their number.
	Mean func(ops Ops, service bool, spans []Span) (ns, n int64)

	// Trimmed returns the mean latency without the slowest 5 %, and the number of operations. Only a [Question] uses
	// it.
	Trimmed func(ops Ops, spans []Span) (ns, n int64)

	// Count returns the outcomes of the operations that were due in spans.
	Count func(ops Ops, spans []Span) Counts

	// Completed returns the number of operations that succeeded within spans, whenever they were due.
	Completed func(ops Ops, spans []Span) int64

	// Length returns the time within spans that counts toward a rate; nil: all of it.
	Length func(spans []Span) int64

	// LeaderChanges returns how often the leader of a shard changed within spans,
	// or any leader where the shard is "".
	LeaderChanges func(shard string, spans []Span) int

	// Series returns a statistic of a telemetry series over spans.
	Series func(s Series, spans []Span) Reading

	// CatchUp returns the longest time that the selected nodes took to catch up with the leader after faults.
	CatchUp func(s Series, faults []Fault) Reading

	// Tool is set for a load tool, which sends nothing while it waits. With Summaries, only its mean latency and its
	// counts are known, for intervals of about Interval ns.
	Tool, Summaries bool
	Interval        int64

	Phases      []run.Phase // only name, start and end are used
	Faults      []Fault     // all faults and load entries of the plan
	Fixes       []run.Fix
	Consistency run.Consistency
	Durability  run.Durability
	Recovery    *run.Recovery
	Diagnosis   run.Diagnosis // Suspects is nil if no diagnosis was made
}

// A Span is the time from Start to before End.
type Span struct{ Start, End int64 }

// Counts are numbers of operations.
type Counts struct {
	OK, Fail, Unknown int64
	Late, Queued      int64 // as in [run.Ops]
}

// Errors is the number of operations that did not succeed in time.
func (c Counts) Errors() int64 { return c.Fail + c.Unknown + c.Late }

// All is the number of operations.
func (c Counts) All() int64 { return c.OK + c.Fail + c.Unknown }

// A Fault is the recorded state of one planned fault, or of a load entry in the same terms.
type Fault struct {
	run.Fault
	Name  string // given by the scenario; may be empty
	Fired bool   // whether it was injected; Start and End are then the actual times
}

// OfLoad returns load entries as periods of expectations.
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
