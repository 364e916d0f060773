package sweep

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// A FinishedRun is what the run of a job has recorded.
type FinishedRun struct {
	*judge.Recording
	Result run.Result
	Events []run.Event
	Host   interference.Intervals
}

// Goodput returns the rate of the requests that became due in a period and succeeded within their timeout. The
// summaries of a load tool have no due times, so their successes count when they happened.
func (r FinishedRun) Goodput(span run.Span) float64 {
	all, spans := metric.Ops{Kind: metric.AllOps}, []run.Span{span}
	if !r.Load.PerRequest {
		return float64(r.Completed(all, spans)) / span.Seconds()
	}
	counts := r.Count(all, spans)
	return float64(counts.OK-counts.Late) / span.Seconds()
}

// Measure returns the trials of the finished run in fsys. runErr is why the run has no result, or nil.
func (j Job) Measure(fsys fs.FS, res run.Result, runErr error, took time.Duration) ([]Trial, error) {
	if runErr != nil {
		out := j.finishedTrials(run.Inconclusive, took)
		for i := range out {
			out[i].Excluded = runErr.Error()
		}
		return out, nil
	}
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return nil, err
	}
	others, err := interference.ReadIntervals(events)
	if err != nil {
		return nil, err
	}
	rec, err := judge.OpenRecording(context.Background(), fsys, res, j.Queries...)
	if err != nil {
		return nil, err
	}
	out := j.finishedTrials(res.Verdict, took)
	if j.timeSlices == nil {
		j.measureWholeRun(rec, res, &out[0])
	} else {
		j.measureSlices(rec, res, out)
	}

	finished := FinishedRun{rec, res, events, others}
	if j.keepsCluster {
		out = untilSpoiled(finished, out)
	}
	for i, v := range out {
		out[i].StoreVerdict, out[i].StoreFailure = j.storeVerdictOf(res)
		out[i].Duration = int64(took) / int64(len(out))
		out[i].ForeignCPU = v.maxForeignCPU(others)
		out[i].LimitUnreached = slices.ContainsFunc(j.faultsOf(i, res), run.Fault.IsUnreachedLimit)
		if p, ok := Goodput.phase(v); ok && p.End > p.Start && !p.Ops[metric.AllOps].IsTooShort {
			v.Values[Goodput.String()] = metric.Measurement{Value: finished.Goodput(v.Span(p.Name))}
		}
	}
	j.excludeInvalid(finished, out)

	if j.Evaluate != nil {
		err = j.Evaluate(finished, out)
	}
	return out, errors.Join(err, rec.Close())
}

// finishedTrials returns a copy of the job's trials, with the fields that they take from their run.
func (j Job) finishedTrials(verdict run.Verdict, took time.Duration) []Trial {
	out := slices.Clone(j.Trials)
	for i := range out {
		out[i].Run = j.Name
		out[i].Verdict = verdict
		out[i].Duration = int64(took) / int64(len(out))
		out[i].OfferedRates = offeredRates(j.Plan.Load)
	}
	return out
}

// measureWholeRun fills in the phases and values of a trial that has a run of its own.
func (j Job) measureWholeRun(rec *judge.Recording, res run.Result, v *Trial) {
	v.Phases = res.Phases
	v.LeaderChanges = res.LeaderChanges
	v.measure(rec, rec.Source, j.Queries)
	if res.Recovery != nil {
		v.Recovery = res.Recovery.Class
	}
}

// measureSlices fills in the phases and values of trials that share one run.
func (j Job) measureSlices(rec *judge.Recording, res run.Result, trials []Trial) {
	for i, slice := range j.timeSlices {
		start, end := slice.activeSpan(j.faultsOf(i, res))
		if j.Schedule != nil { // The trial has this length even if its fault ends by itself.
			end = start + int64(j.Schedule.MinLength)
		}
		before := cmp.Or(slice.baseline, [2]int64{start - slice.baselineLength, start})

		v := &trials[i]
		for _, p := range []run.Phase{
			{Name: "baseline", Start: before[0], End: before[1]},
			{Name: "fault", Start: start, End: end},
		} {
			p.Ops = rec.WithMetrics(p).Ops
			v.Phases = append(v.Phases, p)
		}
		v.LeaderChanges = rec.LeaderChanges("", []run.Span{v.Span("fault")})
		v.measure(rec, slice.withOwnFaults(rec.Source), j.Queries)
	}
}

// faultsOf returns the results of the faults of the trial with the given index.
func (j Job) faultsOf(trial int, res run.Result) []run.Fault {
	return slices.DeleteFunc(slices.Clone(res.Faults), func(f run.Fault) bool {
		return j.timeSlices != nil && !slices.Contains(j.timeSlices[trial].faults, f.ID)
	})
}

// activeSpan returns the period in which the time slice's faults were active, or its planned period if one never was.
func (t timeSlice) activeSpan(faults []run.Fault) (start, end int64) {
	if len(faults) == 0 || slices.ContainsFunc(faults, func(f run.Fault) bool { return f.End <= f.Start }) {
		return t.start, t.end
	}

	start, end = faults[0].Start, faults[0].End
	for _, f := range faults {
		start, end = min(start, f.Start), max(end, f.End)
	}
	return start, end
}
