package hunt

import (
	"slices"

	"brownout/internal/campaign/search"
)

// A bug that shows at once ends each run before a rarer one can. So a hunt that knows a failure leaves out what that
// failure needs. Some runs keep it, since another bug may need the same.

// runsPerUnsteeredRun is how often a run ignores the known failures.
const runsPerUnsteeredRun = 4

// causesToAvoid returns the known causes that the run with the given number steers away from.
func causesToAvoid(known *search.Findings, number int) []search.Cause {
	if number%runsPerUnsteeredRun == runsPerUnsteeredRun-1 {
		return nil
	}
	return known.Causes()
}

// steerPlans returns a run's plans without those that have one of the faults or actions that a known failure needs.
// Successive runs leave out each of them in turn. It keeps the plans if none would remain.
func steerPlans(known *search.Findings, number int, plans []Plan) []Plan {
	plans = slices.Clone(plans)
	if known.HasStrictModelNote() {
		for i := range plans {
			plans[i].Faults = search.WithDefaultPowerLossModel(plans[i].Faults)
		}
	}

	for _, cause := range causesToAvoid(known, number) {
		if cause.Needs == nil {
			continue
		}

		isAvoided := func(f search.Fault) bool { return f.Kind == cause.Needs[number%len(cause.Needs)] }
		hasAvoided := func(p Plan) bool { return slices.ContainsFunc(p.Faults, isAvoided) }
		rest := slices.DeleteFunc(slices.Clone(plans), hasAvoided)
		if len(rest) > 0 {
			plans = rest
		}
	}
	return plans
}

// steerWorkloads returns the workloads of a run without those that fail without any fault.
func steerWorkloads(known *search.Findings, number int, workloads []string) []string {
	return slices.DeleteFunc(slices.Clone(workloads), func(workload string) bool {
		return slices.ContainsFunc(causesToAvoid(known, number), func(cause search.Cause) bool {
			return cause.Workload == workload && cause.Needs == nil
		})
	})
}
