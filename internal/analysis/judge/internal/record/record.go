package record

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/kvserver/slots"
)

// A Record is the parsed content of a run directory.
type Record struct {
	Manifest          run.Manifest
	Plan              plan.Plan
	Nodes             plan.Layout   // the plan's node layout
	Expectations      []Expectation // the plan's expectations, parsed
	History           HistorySummary
	Checker           checker.Checker // the workload's checker
	DurabilityFinding checker.Finding // the checker's finding on durability, if any
	MeasuredOps       *history.Table  // the operations that the load scheduled
	BackgroundOps     *history.Table  // the background operations, and the latencies that the checker derives
	cachedIndex       *Index
	Fsys              fs.FS
	Events            []run.Event
	Testbed           TestbedEvents
	// CleanupResidue describes the resources that the run's cleanup left behind.
	CleanupResidue []string
	LoadEntries    []run.LoadEntry
	FailedNodes    []run.FailedNode
	Correction     *interference.Correction // removes interference from the metrics; nil for the measured values
	MoreClients    *MoreClientsModel        // estimates the metrics with enough clients; nil for the measured values

	// NoQueue, if set, makes the metrics count each operation as if it had not waited for a client.
	NoQueue *NoQueueModel
	// Dropped holds the operations that were due, but that the load generator dropped and the history therefore lacks.
	// They have only estimated times and a failed outcome.
	Dropped         *history.Table
	UnsentMode      UnsentMode // how operations that were never sent are counted
	CountEdgeErrors bool       // see [opstats.Load.CountEdgeErrors]
	ForCampaign     bool       // queries are measured as [judge.Recording] describes
}

// An Expectation is one line of the plan's expect section, together with its parsed form.
type Expectation struct {
	plan.Expectation
	expect.Expression
	Err error // the error if the line could not be parsed, for example because another version wrote the plan
}

// An ExpectationCategory classifies an expectation by what it measures. It determines which disturbances can make the
// expectation inconclusive.
type ExpectationCategory int

const (
	CategoryHistory        ExpectationCategory = iota // linearizability or durability, which do not depend on timing
	CategoryMetric                                    // a latency or a count, compared with a fixed limit
	CategoryRelativeMetric                            // a latency or a count, compared with the baseline
)

// Category returns what the expectation measures.
func (p Expectation) Category() ExpectationCategory {
	withoutTimings := []expect.Kind{
		expect.Linearizable, expect.Durable, expect.NamedCheck, expect.CallsTimeOut, expect.NoRetryStorm,
		expect.LimitsReached,
	}

	switch {
	case p.Err != nil:
		return CategoryMetric
	case slices.Contains(withoutTimings, p.Kind), p.IsAboutMajority(): // a partition's outcome allows for the host
		return CategoryHistory
	case p.Reference() == "baseline" || p.Metric.Name == metric.TimeToRecover:
		return CategoryRelativeMetric
	}
	return CategoryMetric
}

func ParseExpectations(pl *plan.Plan) []Expectation {
	out := make([]Expectation, len(pl.Expect))
	for i, p := range pl.Expect {
		s, err := expect.Parse(p.Text, metric.OpNames(pl.Load)...)
		out[i] = Expectation{p, s, err}
	}
	return out
}

// An operation that was due can remain unsent in three ways. If it was still waiting for a client when the load ended,
// the history records it as failed. So it does if a load tool dropped it. If the load generator's queue was full, it is
// not in the history. All count as errors. A verdict is therefore certain only if it would be the same with enough
// clients.

// An UnsentMode selects how the metrics count operations that were never sent.
type UnsentMode int

const (
	// UnsentAsRecorded counts unsent operations as the history records them.
	UnsentAsRecorded UnsentMode = iota
	UnsentAsSlowest             // every unsent operation counts as failed, with infinite latency
	// UnsentAsSentOnTime counts unsent and late operations as if they had been sent when they were due; see
	// [Deadline.OutageIfSentOnTime] and [opstats.DropModel].
	UnsentAsSentOnTime
	UnsentLeftOut // only the operations that were sent count
)

// WorkloadName returns the name of the plan's workload.
func (rec *Record) WorkloadName() string { return cmp.Or(rec.Plan.Load.Kind, "kv") }

// WorkloadHasOpKind reports whether the plan's workload has operations of the given kind.
func (rec *Record) WorkloadHasOpKind(kind history.Kind) bool {
	if !rec.Plan.Load.Source().Adjustable {
		return kind == history.ToolRequest || kind == history.IntervalMean
	}
	if h := rec.Plan.Load.HTTP; h != nil {
		return slices.ContainsFunc(h.Requests, func(r plan.HTTPRequest) bool { return r.Name == string(kind) })
	}
	return kind.In(rec.WorkloadName())
}

// CheckHistoryComplete returns an error if the history has fewer operations than the load generator counted, since an
// incomplete history can lead to any verdict. It skips a run that did not end normally, whose count may be unreliable.
func (rec *Record) CheckHistoryComplete(ops int) error {
	if end, ended := rec.LastEvent(run.RunEnded); rec.Testbed.Load == nil || !ended || end.Text != "" {
		return nil
	}
	if want := int(rec.Testbed.Load.Sent + rec.Testbed.Load.Unsent); ops < want {
		return fmt.Errorf("%d operations, but the load generator recorded %d: the file is incomplete", ops, want)
	}
	return nil
}

// ExplainMissingFile rewrites a "file does not exist" error to say that the run directory is incomplete.
func ExplainMissingFile(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing: the run directory is incomplete", p.Path)
	}
	return err
}

// ShardOf returns the shard of a key.
func ShardOf(t *plan.Target, key string) int {
	switch {
	case len(t.Slots) > 0:
		return t.Slots.Shard(slots.Of(key))
	case t.Config["shards"] == "":
		return 0
	}
	return slots.ShardOf(key, t.Shards())
}

// ReadPlanAndEvents reads all that is needed before the history.
func (rec *Record) ReadPlanAndEvents() (err error) {
	fsys := rec.Fsys
	if rec.Manifest, err = run.ReadManifest(fsys); err != nil {
		return ExplainMissingFile(err)
	}
	if err = run.ReadJSON(fsys, run.PlanFile, &rec.Plan); err != nil {
		return ExplainMissingFile(err)
	}
	rec.Nodes = rec.Plan.Layout()
	if rec.Plan.Schema != plan.Schema {
		return fmt.Errorf("%s: schema %q, this program reads %q", run.PlanFile, rec.Plan.Schema, plan.Schema)
	}
	rec.Expectations = ParseExpectations(&rec.Plan)
	if rec.Events, err = run.ReadEvents(fsys); err != nil {
		return ExplainMissingFile(err)
	}
	if rec.Plan.Search != nil {
		markDiskErrorExitsExpected(rec.Events)
	}
	rec.Events = withoutLateReadiness(rec.Events)
	markEarlyRestartsExpected(rec.Events)
	markInterruptedExitsExpected(rec.Events)
	rec.Testbed, err = ParseTestbedEvents(rec.Events)
	return err
}
