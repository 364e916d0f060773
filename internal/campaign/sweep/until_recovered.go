package sweep

import (
	"time"

	"brownout/internal/plan"
)

// EndOnRecovery makes the run of one trial with one fault end as soon as the store has recovered, or after
// recoveryTimeout. The trial is measured for length, even if its fault ends by itself.
func (j *Job) EndOnRecovery(length, recoveryTimeout time.Duration) {
	fault := j.Plan.Faults[0]
	j.Trials[0].FaultID = fault.ID
	j.Schedule = &plan.Trials{
		Starts:    []time.Duration{fault.Start},
		MinLength: length,
		Recover:   recoveryTimeout,
		Begin:     func(int) bool { return true },
	}
	j.timeSlices = []timeSlice{{
		start:          int64(fault.Start),
		faults:         []string{fault.ID},
		baselineLength: int64(plan.TrialLeadTime),
	}}
}
