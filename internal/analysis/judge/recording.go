package judge

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A Recording is a finished run that has been opened so that a campaign, such as a sweep or a comparison, can measure
// queries on it. Its Source differs from the one that expectations use, because a campaign ranks runs against each
// other:
//
//   - An operation that did not succeed counts as taking at least the timeout, so that a store does not rank higher by
//     refusing requests at once.
//   - If the load alternated with the load of another cluster, only operations in its own time slices count.
type Recording struct {
	metric.Source
	// Interference holds the losses to others. brownout's own CPU use is part of the experiment.
	Interference *interference.Model

	rec       *record
	judgement *judgement
}

// OpenRecording reads as much of the run in fsys as the queries need. res is the run's result.
func OpenRecording(ctx context.Context, fsys fs.FS, res run.Result, queries ...metric.Query) (*Recording, error) {
	rec := &record{
		fsys: fsys, measuredOps: &history.Table{}, backgroundOps: &history.Table{},
		dropped: &history.Table{}, forCampaign: true,
	}
	r := &Recording{rec: rec}
	if err := rec.readForQueries(ctx, queries); err != nil {
		return nil, errors.Join(explainMissingFile(err), r.Close())
	}
	rec.estimateDroppedOps()
	rec.loadEntries = res.LoadEntries
	r.judgement = &judgement{rec: rec, res: &res}
	r.Source = r.judgement.metricSource()
	r.Interference = rec.interference().Except(interference.Starvation)
	r.RecoveryConfirmTime = stats.RecoveryDetectionTime
	// Only the load's own time slices count toward the time that is needed to confirm a recovery.
	if turns := rec.plan.Load.Turns; turns != nil {
		from := max(rec.offeredTime(rec.loadEnd())-stats.RecoveryDetectionTime, 0)
		r.RecoveryConfirmTime = rec.loadEnd() - int64(turns.When(time.Duration(from)))
	}
	return r, nil
}

// Close removes the temporary files. An error means that measurements may have missed operations.
func (r *Recording) Close() error {
	return cmp.Or(r.rec.measuredOps.Close(), r.rec.backgroundOps.Close(), r.rec.dropped.Close())
}

// WithBound returns m, the measurement of a query in a period, with the bound of what interference did to it.
func (r *Recording) WithBound(q metric.Query, period []run.Span, m metric.Measurement) metric.Measurement {
	return r.judgement.withBound(r.Interference, q, period, m)
}

// ScheduledOps returns the operations that the load scheduled, without the background operations and the final reads.
func (r *Recording) ScheduledOps() *history.Table { return r.rec.measuredOps }

// readForQueries reads the plan, the events and the history. It runs the workload's checker only if a query needs an
// operation that the checker derives.
func (rec *record) readForQueries(ctx context.Context, queries []metric.Query) (err error) {
	if err = run.ReadJSON(rec.fsys, run.PlanFile, &rec.plan); err != nil {
		return err
	}
	if rec.events, err = run.ReadEvents(rec.fsys); err != nil {
		return err
	}
	if rec.testbed, err = parseTestbedEvents(rec.events); err != nil {
		return err
	}
	for _, q := range queries {
		var e expectation
		e.Query = q
		rec.expectations = append(rec.expectations, e)
	}
	derived := func(q metric.Query) bool { return rec.isBackgroundKind(q.Op) || q.Name == metric.Redeliveries }
	if !slices.ContainsFunc(queries, derived) {
		rec.checker = noopChecker{}
		return rec.readHistory()
	}
	if rec.manifest, err = run.ReadManifest(rec.fsys); err != nil {
		return err
	}
	if err = rec.openChecker(); err != nil {
		return err
	}
	defer rec.checker.Close()
	if err = rec.readHistory(); err != nil {
		return err
	}
	_, err = rec.runChecks(ctx, Options{})
	return err
}

// Operations yields the operations that ops selects and that were due or in flight during s. It covers both scheduled
// and background operations.
func (r *Recording) Operations(ops metric.Ops, s run.Span) iter.Seq[*history.Op] {
	table := r.rec.measuredOps
	if r.rec.isBackgroundKind(ops.Kind) {
		table = r.rec.backgroundOps
	}
	selected := r.rec.opFilter(ops)
	return func(yield func(*history.Op) bool) {
		for o := range table.During(s.Start, s.End) {
			if selected(o) && !yield(o) {
				return
			}
		}
	}
}

// Latency returns the time from which an operation's latency counts, and the latency. If service is true, it
// counts from the call instead of the due time.
func (r *Recording) Latency(o *history.Op, service bool) (start int64, _ opstats.Latency) {
	span := r.rec.timedSpan(o, service, false)
	return span.Start, r.rec.latencyRule().LatencyOver(o, span)
}

// WithMetrics returns a phase with the metrics of its period, as a result holds them.
func (r *Recording) WithMetrics(p run.Phase) run.Phase { return r.rec.withMetrics(p) }

// timeSliceHandoverNanos is the time, in ns, that is not measured at the start of a time slice when two clusters take
// turns. The other cluster's last operations may still be in flight then.
const timeSliceHandoverNanos = int64(50 * time.Millisecond)

// ownTimeSlices returns the parts of spans that lie in this load's time slices, when no other cluster was under load.
// It returns spans unchanged if the load did not alternate with another load.
func (rec *record) ownTimeSlices(spans []run.Span) (own []run.Span) {
	turns := rec.plan.Load.Turns
	if turns == nil {
		return spans
	}
	slice := int64(turns.Slice)
	handover := min(timeSliceHandoverNanos, slice/4)
	for _, s := range spans {
		for at := s.Start / slice * slice; at < s.End; at += slice {
			part := run.Span{Start: max(at+handover, s.Start), End: min(at+slice, s.End)}
			if turns.Has(time.Duration(at)) && part.Start < part.End {
				own = append(own, part)
			}
		}
	}
	return own
}
