package profile

// This file lowers the default load until the host has CPU time to spare. On a saturated host, the nodes and the
// clients slow each other, and the thresholds would describe that.

import (
	"encoding/json"

	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
)

const (
	// maxCPUShare is the share of the host's CPU time that a run may need without a fault.
	maxCPUShare = 0.6
	// maxLoadChecks ends the halving for a store that is busy at any load, such as one that polls.
	maxLoadChecks = 3
)

// A LoadCheck is the result of a run without faults at a rate that the trials might offer.
type LoadCheck struct {
	Rate     float64 `json:"rate_per_s"`
	CPUShare float64 `json:"cpu_share"` // what the nodes and brownout used of the host's CPU time
}

func (c LoadCheck) passed() bool { return c.CPUShare <= maxCPUShare }

// needsLoadCheck reports whether the host has yet to show that it can carry the rate.
func (d *Design) needsLoadCheck(state progress) bool {
	isDefaultLoad := d.MaxRate > 0
	checks := len(state.loadChecks)
	hasPassed := checks > 0 && state.loadChecks[checks-1].passed()
	return isDefaultLoad && !hasPassed && checks < maxLoadChecks
}

func (d *Design) loadCheckJob(state progress, version string) (sweep.Job, error) {
	job, err := d.controlJob(state, "load", quantity.Rate{PerS: state.load.Rate}, controlDuration, version)
	job.Evaluate = func(finished sweep.FinishedRun, trials []sweep.Trial) (err error) {
		trial := &trials[0]
		span := trial.Span("baseline")
		check := LoadCheck{Rate: state.load.Rate, CPUShare: finished.Host.Mean(span).Own()}
		if !check.passed() { // A saturated host makes a run inconclusive, but is a valid result here.
			trial.Excluded = ""
		}

		observation := observeRun(trial.Run, finished.Result)
		observation.LoadCheck = &check
		trial.Details, err = json.Marshal(observation)
		return err
	}
	return job, err
}

func (p *progress) addLoadCheck(check LoadCheck) {
	p.loadChecks = append(p.loadChecks, check)
	if !check.passed() && p.load != nil {
		p.load.Rate = max(quantity.RoundToDigits(check.Rate/2, 2), 1)
	}
}
