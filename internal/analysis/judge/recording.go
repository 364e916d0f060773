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
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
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

	rec       *record.Record
	judgement *judgement
}

// OpenRecording reads as much of the run in fsys as the queries need. res is the run's result.
func OpenRecording(ctx context.Context, fsys fs.FS, res run.Result, queries ...metric.Query) (*Recording, error) {
	rec := &record.Record{
		Fsys: fsys, MeasuredOps: &history.Table{}, BackgroundOps: &history.Table{},
		Dropped: &history.Table{}, ForCampaign: true,
	}
	rec.Manifest.Target.Stores = res.Target.Stores // Most queries need nothing else of the manifest.
	r := &Recording{rec: rec}
	if err := readForQueries(ctx, rec, queries); err != nil {
		return nil, errors.Join(record.ExplainMissingFile(err), r.Close())
	}
	loadmetrics.EstimateDroppedOps(rec)
	rec.LoadEntries = res.LoadEntries
	r.judgement = &judgement{rec: rec, res: &res}
	r.Source = r.judgement.metricSource()
	r.Interference = rec.Interference().Except(interference.Starvation)
	r.RecoveryConfirmTime = stats.RecoveryDetectionTime
	// Only the load's own time slices count toward the time that is needed to confirm a recovery.
	if turns := rec.Plan.Load.Turns; turns != nil {
		from := max(loadmetrics.OfferedTime(rec, rec.LoadEnd())-stats.RecoveryDetectionTime, 0)
		r.RecoveryConfirmTime = rec.LoadEnd() - int64(turns.When(time.Duration(from)))
	}
	return r, nil
}

// Close removes the temporary files. An error means that measurements may have missed operations.
func (r *Recording) Close() error {
	return cmp.Or(r.rec.MeasuredOps.Close(), r.rec.BackgroundOps.Close(), r.rec.Dropped.Close())
}

// WithBound returns m, the measurement of a query in a period, with the bound of what interference did to it.
func (r *Recording) WithBound(q metric.Query, period []run.Span, m metric.Measurement) metric.Measurement {
	return r.judgement.withBound(r.Interference, q, period, m)
}

// PlannedLoad returns the load of the run's plan.
func (r *Recording) PlannedLoad() plan.Load { return r.rec.Plan.Load }

// ScheduledOps returns the operations that the load scheduled, without the background operations and the final reads.
func (r *Recording) ScheduledOps() *history.Table { return r.rec.MeasuredOps }

// readForQueries reads the plan, the events and the history. It runs the workload's checker only if a query needs an
// operation that the checker derives.
func readForQueries(ctx context.Context, rec *record.Record, queries []metric.Query) (err error) {
	if err = run.ReadJSON(rec.Fsys, run.PlanFile, &rec.Plan); err != nil {
		return err
	}
	if rec.Events, err = run.ReadEvents(rec.Fsys); err != nil {
		return err
	}
	if rec.Testbed, err = record.ParseTestbedEvents(rec.Events); err != nil {
		return err
	}
	for _, q := range queries {
		var e record.Expectation
		e.Query = q
		rec.Expectations = append(rec.Expectations, e)
	}
	derived := func(q metric.Query) bool { return rec.IsBackgroundKind(q.Op) || q.Name == metric.Redeliveries }
	if !slices.ContainsFunc(queries, derived) {
		rec.Checker = record.NoopChecker{}
		return rec.ReadHistory()
	}
	if rec.Manifest, err = run.ReadManifest(rec.Fsys); err != nil {
		return err
	}
	if err = checkers.Open(rec); err != nil {
		return err
	}
	defer rec.Checker.Close()
	if err = rec.ReadHistory(); err != nil {
		return err
	}
	_, _, err = runChecks(ctx, rec, Options{})
	return err
}

// Operations yields the operations that ops selects and that were due or in flight during s. It covers both scheduled
// and background operations.
func (r *Recording) Operations(ops metric.Ops, s run.Span) iter.Seq[*history.Op] {
	table := r.rec.MeasuredOps
	if r.rec.IsBackgroundKind(ops.Kind) {
		table = r.rec.BackgroundOps
	}
	selected := loadmetrics.OpFilter(r.rec, ops)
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
	span := loadmetrics.TimedSpan(r.rec, o, service, false)
	return span.Start, loadmetrics.LatencyRule(r.rec).LatencyOver(o, span)
}

// WithMetrics returns a phase with the metrics of its period, as a result holds them.
func (r *Recording) WithMetrics(p run.Phase) run.Phase { return loadmetrics.WithMetrics(r.rec, p) }

// OtherCauseOfGap describes what, apart from the planned faults, may have kept requests from succeeding for longer than
// limit, in nanoseconds. It returns "" if the run shows nothing of the kind. With ignoresHostLoad, only the stalls of
// the nodes and of the testbed count.
func (r *Recording) OtherCauseOfGap(gap run.Span, limit int64, ignoresHostLoad bool) string {
	nodeStalls := r.rec.Interference().Only(interference.Nodes).Losses
	stalled := r.rec.NewModel(slices.Concat(nodeStalls, progress.LossesThatBlockWrites(r.rec, gap)))
	switch {
	case stalled.LostTime(gap) > gap.Length()-limit:
		return stalled.Describe(gap)
	case ignoresHostLoad:
		return ""
	}
	return progress.ExplainGap(r.rec, gap, limit).Why
}
