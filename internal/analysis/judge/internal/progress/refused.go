package progress

import (
	"fmt"
	"time"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// minWritesForFailureRate is the minimum number of writes for which a failure rate is meaningful.
const minWritesForFailureRate = 10

// maxAftermathGap is the longest time between a fault and a failed request that follows from it, or between two of
// those.
const maxAftermathGap = int64(time.Second)

// isFailure reports whether the store got a request, and did not serve it.
func isFailure(o *history.Op) bool {
	return !o.Served() && !opstats.IsUnsent(o) && !o.DroppedByTool() && !o.ClientFailure().Certain()
}

// settledSpans returns the periods in which no fault was active, and none was still making requests fail. Failures
// follow from a fault while they continue without a pause, for at most the time of a failover.
func settledSpans(rec *record.Record, faults []run.Fault) (spans []run.Span) {
	for _, span := range faultFreeSpans(rec, faults) {
		if span.Start > 0 {
			span.Start = endOfAftermath(rec, span.Start)
		}
		if span.Length() > 0 {
			spans = append(spans, span)
		}
	}
	return spans
}

func endOfAftermath(rec *record.Record, healedAt int64) int64 {
	end := healedAt
	limit := healedAt + failoverTime(rec)
	for o := range rec.OpsDuring(healedAt, limit) {
		if isFailure(o) && o.Call <= end+maxAftermathGap {
			end = max(end, o.Return+1)
		}
	}
	return min(end, limit)
}

// CountUnexplainedFailures returns the number of requests that failed within [settledSpans], and the first one. It
// counts those of the load, of its background clients and of the canaries.
func CountUnexplainedFailures(rec *record.Record, faults []run.Fault) (count int, first history.Op) {
	for _, span := range settledSpans(rec, faults) {
		if span.End < rec.LoadEnd() {
			span.End -= record.FaultTimeSlackNanos // A fault is recorded only once it is in place.
		} else {
			span.End = record.AllTime.End
		}

		ofLoad := rec.OpsDuring(span.Start, span.End)
		for o := range record.ConcatOps(ofLoad, rec.BackgroundOps.During(span.Start, span.End)) {
			wasAbandoned := o.Phase != "" && o.Return >= rec.LoadEnd()
			if !isFailure(o) || wasAbandoned || !span.Contains(o.Call) || !span.Contains(o.Return) {
				continue
			}
			if o.MayBeAbsent() || o.MayBeCorrupt() || ReachedLimit(rec, o.Error) != "" {
				continue // The judge weighs those separately.
			}

			count++
			if count == 1 || o.Call < first.Call {
				first = o.Clone()
			}
		}
	}
	return count, first
}

// RefusedWritesWarning returns a warning if most writes of the run failed, whatever the cause. Otherwise it returns "".
// The warning matters because such a store passes every check of its history.
func RefusedWritesWarning(rec *record.Record) string {
	var tally record.ErrorTally
	var failed, writes int
	for o := range rec.MeasuredOps.All() {
		switch {
		case record.IsAcknowledgedWrite(o):
			writes++
		case !o.Kind.IsRead() && isFailure(o) && !failedDuringRequestFault(rec, o):
			writes++
			failed++
			tally.Add(o)
		}
	}
	if writes < minWritesForFailureRate || 2*failed <= writes {
		return ""
	}

	// Only the error says whether the store refused the writes. Some may have timed out.
	errorText := ""
	if errs := tally.MostCommon(); len(errs) > 0 {
		errorText = fmt.Sprintf(": %.200s", run.FirstLine(errs[0].Text))
	}
	return fmt.Sprintf("%d of the %d writes (%d %%) of the run were not acknowledged%s",
		failed, writes, 100*failed/writes, errorText)
}

// failedDuringRequestFault reports whether a fault on requests may have failed an operation that the store never saw.
func failedDuringRequestFault(rec *record.Record, o *history.Op) bool {
	return rec.IsFaultActive("", run.Span{Start: o.Call, End: o.Return}, plan.AltersRequests)
}
