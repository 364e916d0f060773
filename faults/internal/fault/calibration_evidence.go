package fault

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Accuracy goals of calibration. A measured intensity must be within GoalPct percent of the requested one or, for a
// duration, within GoalTime. Pauses use GoalPausePct and GoalPauseTime instead. Injecting or healing must take at most
// GoalChange, not counting the target's own startup.
const (
	GoalPct       = 5.0
	GoalTime      = 200 * time.Microsecond
	GoalPausePct  = 3.0
	GoalPauseTime = 5 * time.Millisecond
	GoalChange    = 50 * time.Millisecond
)

// maxMarginFactor is the largest sampling error that can confirm a goal, as a multiple of that goal. It allows the
// sample to be slightly smaller than planned.
const maxMarginFactor = 1.02

// accuracyGoal returns the relative error, in percent, and the absolute error that the row's kind of fault may have.
func (r Row) accuracyGoal() (pct float64, absolute time.Duration) {
	switch r.Kind {
	case "process.pause", "gc.pause", "memory.stall":
		return GoalPausePct, GoalPauseTime
	}
	return GoalPct, GoalTime
}

// samplingMargin returns the half-width of the 95 % confidence interval of ErrorPct, if a proportion was measured.
func (r Row) samplingMargin() float64 { return 2 * r.SigmaPct }

// meetsGoal reports whether the measured intensity is within the relative or the absolute accuracy goal.
func (r Row) meetsGoal() bool {
	pct, absolute := r.accuracyGoal()
	return math.Abs(r.ErrorPct) <= pct || (r.ErrorNS != 0 && time.Duration(r.ErrorNS).Abs() <= absolute)
}

// Unshown returns a description of the sampling error if the row has too few samples to decide whether it meets the
// accuracy goal. Otherwise it returns "".
func (r Row) Unshown() string {
	if r.Verdict == RowUnavailable {
		return ""
	}

	pct, _ := r.accuracyGoal()
	isDecided := math.Abs(r.ErrorPct)-r.samplingMargin() > pct
	if r.meetsGoal() {
		isDecided = r.samplingMargin() <= pct*maxMarginFactor
	}
	if isDecided || r.samplingMargin() == 0 {
		return ""
	}
	return fmt.Sprintf("error %+.1f%%, with a 95%% confidence interval of ±%.1f%% (n=%d)", r.ErrorPct,
		r.samplingMargin(), r.N)
}

// Missed describes the accuracy and speed goals that the row misses. It returns "" if there are none.
func (r Row) Missed() string {
	var out []string
	checkDuration := func(what string, ns int64) {
		if d := time.Duration(ns); d > GoalChange {
			out = append(out, fmt.Sprintf("%s took %s", what, FormatDuration(d)))
		}
	}
	switch {
	case r.Verdict == RowUnavailable:
		return ""
	case !r.meetsGoal() && r.Unshown() == "":
		out = append(out, fmt.Sprintf("error %+.1f%%", r.ErrorPct))
	case r.Verdict == RowOff:
		out = append(out, "not verified")
	}
	checkDuration("injection", r.InjectNS-r.InjectUpNS)
	checkDuration("heal", r.HealNS-r.HealUpNS)
	return strings.Join(out, ", ")
}
