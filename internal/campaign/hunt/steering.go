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

// avoidsBySettings reports whether a run leaves out the settings that a cause needs, and not its faults. If it needs
// both, the runs take turns.
func avoidsBySettings(cause search.Cause, number int) bool {
	return cause.Needs == nil || (len(cause.DistinctiveSettings()) > 0 && number%2 == 0)
}

// steerPlans returns a run's plans without those that have one of the faults or actions that a known failure needs.
// Successive runs leave out each of them in turn. It keeps the plans if none would remain.
func steerPlans(known *search.Findings, number int, like search.Case, plans []Plan) []Plan {
	for _, cause := range causesToAvoid(known, number) {
		if avoidsBySettings(cause, number) {
			continue
		}

		isAvoided := func(f search.Fault) bool { return f.Kind == cause.Needs[number%len(cause.Needs)] }
		if cause.NeedsCrashOfSingleNode() { // What follows any crash there would count as that failure.
			isAvoided = func(f search.Fault) bool { return like.IsSingleNode && f.RestartsNode() }
		}
		hasAvoided := func(p Plan) bool { return slices.ContainsFunc(p.Faults, isAvoided) }
		rest := slices.DeleteFunc(slices.Clone(plans), hasAvoided)
		if len(rest) > 0 {
			plans = rest
		}
	}
	return plans
}

// steerSettings changes a case that has all the distinctive settings of a known failure. It removes so many of them
// that another failure with the same symptom counts as new. Successive runs begin with each of them in turn.
func steerSettings(known *search.Findings, number int, c search.Case) search.Case {
	for _, cause := range causesToAvoid(known, number) {
		needed := cause.DistinctiveSettings()
		if !avoidsBySettings(cause, number) || len(needed) == 0 || c.CountSettings(needed) < len(needed) {
			continue
		}

		for i := number; cause.IsSuspectedIn(c); i++ {
			c = c.WithoutSetting(needed[i%len(needed)])
		}
	}
	return c
}

// limitStrictModel returns a run's plans with the strict power-loss model only where it is worth its cost. Its damage
// can show many plans later, and is then slow to reproduce. Unless such a failure counts as a finding, only the last
// plan keeps that model, and only until it has led to a note.
func (h *Hunter) limitStrictModel(plans []Plan) []Plan {
	hasNote := h.Report.HasStrictModelNote()
	if h.CountsStrictNames && !hasNote {
		return plans
	}

	plans = slices.Clone(plans)
	for i := range plans {
		if hasNote || i < len(plans)-1 {
			plans[i].Faults = search.WithDefaultPowerLossModel(plans[i].Faults)
		}
	}
	return plans
}
