package sweep

import (
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// Pace makes the job's trials share its run, in which each trial has one fault of the plan. A trial is measured for
// length, and the next one starts as soon as the store has recovered. If that takes longer than recoveryTimeout, the
// run ends. mayStart is asked before each trial but the first.
//
// [Job.Measure] returns only the trials that started.
func (j *Job) Pace(length, recoveryTimeout time.Duration, mayStart func() bool) {
	j.Schedule = &plan.Trials{
		MinLength: length,
		Recover:   recoveryTimeout,
		Begin:     func(trial int) bool { return trial == 0 || mayStart() },
	}
	for i, f := range j.Plan.Faults {
		j.Trials[i].FaultID = f.ID
		j.Schedule.Starts = append(j.Schedule.Starts, f.Start)
		j.timeSlices = append(j.timeSlices, timeSlice{
			start: int64(f.Start), faults: []string{f.ID}, baselineLength: int64(plan.TrialLeadTime),
		})
	}
}

// withStartedTrials returns the job without the trials that its run did not start. It keeps at least the first trial,
// which then records why the run failed.
func (j Job) withStartedTrials(events []run.Event) (Job, error) {
	var trials []Trial
	var timeSlices []timeSlice
	for _, e := range events {
		if e.Type != run.TrialStarted {
			continue
		}
		started, err := run.Unpack[run.TrialData](e)
		if err != nil {
			return j, err
		}
		slice := j.timeSlices[started.Trial]
		slice.start = started.Start
		timeSlices = append(timeSlices, slice)
		trials = append(trials, j.Trials[started.Trial])
	}
	if trials == nil {
		trials = j.Trials[:1]
		timeSlices = j.timeSlices[:1]
	}
	j.Trials = trials
	j.timeSlices = timeSlices
	return j, nil
}
