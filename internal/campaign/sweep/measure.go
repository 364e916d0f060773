package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A FinishedRun is what the run of a job has recorded.
type FinishedRun struct {
	*judge.Recording
	Result run.Result
	Events []run.Event
	Host   interference.Intervals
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
	if j.Schedule != nil {
		if j, err = j.withStartedTrials(events); err != nil {
			return nil, err
		}
	}
	rec, err := judge.OpenRecording(context.Background(), fsys, res, j.queries...)
	if err != nil {
		return nil, err
	}
	out := j.finishedTrials(res.Verdict, took)
	if j.timeSlices == nil {
		j.measureWholeRun(rec, res, &out[0])
	} else {
		j.measureSlices(rec, res, out)
	}
	for i, v := range out {
		if res.Verdict == run.Fail && res.Reason.IsStoreFailure() {
			out[i].StoreFailure = run.FirstLine(res.Why)
		}
		out[i].ForeignCPU = v.maxForeignCPU(others)
		out[i].Excluded = cmp.Or(v.Excluded, j.whyDisturbed(v, rec.Interference),
			whyTooFewClients(v, j.requestedMetrics))
	}
	if j.Evaluate != nil {
		err = j.Evaluate(FinishedRun{rec, res, events, others}, out)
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

// measureWholeRun fills in the phases, values and exclusion reason of a trial that has a run of its own.
func (j Job) measureWholeRun(rec *judge.Recording, res run.Result, v *Trial) {
	v.Phases = res.Phases
	v.LeaderChanges = res.LeaderChanges
	v.measure(rec, rec.Source, j.queries)
	invalid := whyInvalid
	if j.forStabilityMap {
		invalid = whyRecoveryUnclassified
	}
	v.Excluded = invalid(res)
	if res.Recovery != nil {
		v.Recovery = res.Recovery.Class
	}
}

// whyInvalid returns why a run's measurements cannot be used, or "" if they can. A failed expectation or a violated
// guarantee does not invalidate them.
func whyInvalid(r run.Result) string {
	switch {
	case r.Verdict == run.Inconclusive && !isInconclusiveBecauseReadOnly(r):
		return r.Why
	case r.Load.Verdict == "starved":
		return r.Load.Why
	case r.Interrupted:
		return "interrupted"
	}
	for _, f := range r.Faults {
		// The verdict gives only its first reason, which may hide an unverified fault.
		if why := whyUnverified(f); why != "" && isInconclusiveBecauseReadOnly(r) {
			return why
		}
	}
	return ""
}

// isInconclusiveBecauseReadOnly reports whether a run is inconclusive because its clients read and never wrote. Such a
// run shows nothing about consistency, but its latencies are valid.
func isInconclusiveBecauseReadOnly(r run.Result) bool {
	return r.Reason == run.NothingObserved && slices.ContainsFunc(r.Phases, func(p run.Phase) bool {
		return p.Ops["get"].OK > 0 && p.Ops["get"].Response.N == p.Ops["all"].Response.N
	})
}

// whyUnverified returns why a fault is not known to have taken effect, or "" if it was verified.
func whyUnverified(f run.Fault) string {
	if f.Bit == run.EffectVerified {
		return ""
	}
	return fmt.Sprintf("%s was not verified: %s (verified: %s)", f.Kind, f.Why, f.Bit)
}

// perTrialReasons are the reasons for an inconclusive verdict that may concern only some trials of a run. The run's
// other trials stay valid.
var perTrialReasons = []run.Reason{
	run.HostBusy, run.FaultHadNoEffect, run.FaultUnmeasured, run.FaultOverlappedNoOps,
	run.FaultNotHealed, run.FaultNotFired, run.BaselineUnstable, run.LoadNotSent,
}

// maxBaselineRatio is the largest ratio of a valid trial's baseline latency to the median baseline latency of its run.
const maxBaselineRatio = 1.5

// measureSlices fills in the phases, values and exclusion reasons of trials that share one run.
func (j Job) measureSlices(rec *judge.Recording, res run.Result, trials []Trial) {
	for i := range trials {
		v := &trials[i]
		start, end, why := j.timeSlices[i].activeSpan(res)
		v.FaultUnverified = why != ""
		if j.Schedule != nil { // Each paced trial has the same length, even if its fault ends by itself.
			end = start + int64(j.Schedule.MinLength)
		}
		before := j.timeSlices[i].baseline
		if before[1] == 0 {
			before = [2]int64{start - j.timeSlices[i].baselineLength, start}
		}
		for _, p := range []run.Phase{
			{Name: "baseline", Start: before[0], End: before[1]},
			{Name: "fault", Start: start, End: end},
		} {
			p.Ops = rec.WithMetrics(p).Ops
			v.Phases = append(v.Phases, p)
		}
		if res.Verdict == run.Inconclusive && !slices.Contains(perTrialReasons, res.Reason) &&
			!isInconclusiveBecauseReadOnly(res) {
			why = res.Why
			v.FaultUnverified = false
		}
		v.Excluded = why
		v.LeaderChanges = rec.LeaderChanges("", []run.Span{{Start: start, End: end}})
		v.measure(rec, j.timeSlices[i].withOwnFaults(rec.Source), j.queries)
	}
	if j.Schedule == nil { // A paced trial has waited for the store to recover.
		excludeUnstableBaselines(trials)
	}
}

// excludeUnstableBaselines excludes the trials of one run that began before the store had recovered from earlier ones.
func excludeUnstableBaselines(trials []Trial) {
	var baseline []float64
	for _, v := range trials {
		baseline = append(baseline, float64(v.Phases[0].Ops["all"].Response.P50))
	}
	median := stats.Median(baseline)
	for i := range trials {
		if trials[i].Excluded == "" && baseline[i] > maxBaselineRatio*median {
			trials[i].Excluded = fmt.Sprintf("unstable baseline: its latency was %.1f times that of the other trials",
				baseline[i]/median)
		}
	}
}

// activeSpan returns the period in which the time slice's faults were active. why is the reason to exclude the trial,
// or "" if all of its faults were active and verified.
func (t timeSlice) activeSpan(res run.Result) (start, end int64, why string) {
	start, end = t.start, t.end
	for i, id := range t.faults {
		k := slices.IndexFunc(res.Faults, func(f run.Fault) bool { return f.ID == id })
		if k < 0 || res.Faults[k].End <= res.Faults[k].Start {
			return start, end, "a fault was never active: " + id
		}
		f := res.Faults[k]
		why = cmp.Or(whyUnverified(f), why)
		if i == 0 {
			start, end = f.Start, f.End
		}
		start, end = min(start, f.Start), max(end, f.End)
	}
	return start, end, why
}
