package judge

import (
	"fmt"
	"path"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A breakpoint stops every call of its function, also the calls that the scenario does not delay.

const (
	// maxMeanStopFactor bounds the mean cost of a stop, as a multiple of the measured median.
	maxMeanStopFactor = 1.5
	// dominantStopShare is the share of the time, or of the latency, from which the stops may explain any slowness.
	dominantStopShare = 0.8
)

// unrequestedStops returns the number of calls that a fault stopped without delaying them, and the cost of each in ns.
func unrequestedStops(f run.Fault) (count, cost float64) {
	measured := plan.Params(f.Measured)
	count = measured.Float(run.FunctionCallsKey) - measured.Float(run.FunctionHitsKey)
	return count, measured.Float(run.BreakpointCostKey)
}

// hotFunctionWarnings reports the time that delayed functions lost beyond what the scenario requested.
func hotFunctionWarnings(faults []run.Fault) []string {
	return append(breakpointWarning(faults), lateReleaseWarning(faults)...)
}

// lateReleaseWarning returns a warning for the first fault whose delayed calls were slow to continue, if any were.
func lateReleaseWarning(faults []run.Fault) []string {
	for _, f := range faults {
		measured := plan.Params(f.Measured)
		wait := measured.Float(run.SchedulerWaitKey)
		if wait > 0 {
			return []string{fmt.Sprintf("the calls that %s delayed waited another %s for a CPU; lower the load or percent",
				f.ID, quantity.Time(int64(wait)))}
		}
	}
	return nil
}

// breakpointWarning returns a warning for the fault whose breakpoint mattered most, if any did.
func breakpointWarning(faults []run.Fault) (warnings []string) {
	largestShare := 0.0
	for _, f := range faults {
		measured := plan.Params(f.Measured)
		share := measured.Float(run.BreakpointShareKey)
		if share <= largestShare {
			continue
		}

		largestShare = share
		count, cost := unrequestedStops(f)
		warnings = []string{fmt.Sprintf(
			"%s is hot: the breakpoint of %s also cost %.0f other calls %s each, which is %.0f%% of the added time",
			path.Base(measured.String(run.FunctionKey)), f.ID, count, quantity.Time(int64(cost)), share)}
	}
	return warnings
}

// unrequestedWaits is like unrequestedStops, but includes the delayed calls if they were slow to continue. That happens
// when the tracer's own work saturates the CPUs.
func unrequestedWaits(f run.Fault) (count, cost float64) {
	count, cost = unrequestedStops(f)
	measured := plan.Params(f.Measured)
	hits, wait := measured.Float(run.FunctionHitsKey), measured.Float(run.SchedulerWaitKey)
	if hits*wait == 0 {
		return count, cost
	}
	return count + hits, (count*cost + hits*wait) / (count + hits)
}

// breakpointLosses returns the time that breakpoints added to the requested delays.
func (j *judgement) breakpointLosses() (losses []interference.Loss) {
	for _, f := range j.res.Faults {
		count, cost := unrequestedWaits(f)
		if count*cost <= 0 || f.End <= f.Start {
			continue
		}

		span := run.Span{Start: f.Start, End: f.End}
		what := fmt.Sprintf("the breakpoint of %s %s added an unrequested %s to each of %.0f calls",
			f.ID, f.Kind, quantity.Time(int64(cost)), count)
		loss := interference.NewStall(interference.Breakpoint, span, what)

		lost := maxMeanStopFactor * count * cost
		ops := busiestKindDuring(j.rec, span)
		dominatesLatency := ops.count > 0 && lost >= dominantStopShare*ops.totalLatency
		share := lost / float64(span.Length())
		if share < dominantStopShare {
			perRequest := lost / max(ops.count, 1)
			loss.Cost = interference.Cost{
				Share: share, Fastest: min(perRequest, ops.minLatency), Typical: perRequest, Slowest: perRequest,
			}
			if dominatesLatency {
				loss.Stretch = min(lost/ops.totalLatency, 1)
			}
		}
		losses = append(losses, loss)
	}
	return losses
}

// opTotals sums the successful operations of one kind. Its times are in ns.
type opTotals struct{ count, totalLatency, minLatency float64 }

// busiestKindDuring returns the totals of the kind of operation that took the most time. It may have made all the calls
// of a hot function.
func busiestKindDuring(rec *record.Record, s run.Span) (busiest opTotals) {
	kinds := map[history.Kind]opTotals{}
	for o := range rec.MeasuredOps.During(s.Start, s.End) {
		isWithin := s.Start <= o.Due && o.Return <= s.End
		if !isWithin || o.Outcome != history.OK {
			continue
		}

		latency := float64(o.Return - o.Due)
		totals := kinds[o.Kind]
		if totals.count == 0 || latency < totals.minLatency {
			totals.minLatency = latency
		}
		totals.count++
		totals.totalLatency += latency

		kinds[o.Kind] = totals
		if totals.totalLatency > busiest.totalLatency {
			busiest = totals
		}
	}
	return busiest
}
