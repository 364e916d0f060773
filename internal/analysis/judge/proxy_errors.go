package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file keeps the errors of brownout's own proxies from counting against the application. They excuse no violation:
// a broken connection is no reason to lose or repeat a write.

// proxyErrorAftermath is how long after an error a caller may still back off, reconnect or retry.
const proxyErrorAftermath = int64(5 * time.Second)

// proxyErrorsDuring returns a finding if errors of a proxy may have affected one of the periods.
func (rec *record) proxyErrorsDuring(periods ...run.Span) finding {
	count := 0
	first := ""
	for _, e := range rec.events {
		if e.Type != run.ProxyReport {
			continue
		}
		d, _ := run.Unpack[run.ProxyData](e) // the event was validated when it was read
		affected := run.Span{Start: e.T - d.FirstErrorAgeNS, End: e.T + proxyErrorAftermath}
		if d.Errors > 0 && slices.ContainsFunc(periods, affected.Touches) {
			count += d.Errors
			first = cmp.Or(first, fmt.Sprintf("%s at %s: %s", e.Node, quantity.TimeOffset(affected.Start), d.FirstError))
		}
	}

	if count == 0 {
		return finding{}
	}
	why := fmt.Sprintf("brownout's proxy caused errors (%d, first in front of %s)", count, first)
	return finding{run.TestbedBroken, oneLine(why)}
}

// findProxyErrors is the [excuse] for a metric. Errors in the reference period can also make a relative limit too lax.
func (j *judgement) findProxyErrors(p expectation, v run.Verdict) finding {
	own, reference := expect.MeasuredPeriods(p.Expression, j.metricSource())
	if v != run.Fail {
		return j.rec.proxyErrorsDuring(reference...)
	}

	periods := slices.Concat(own, reference)
	for i := range periods {
		periods[i].End += int64(j.rec.plan.Load.Timeout) // a request of the period may fail after its end
	}
	return j.rec.proxyErrorsDuring(periods...)
}

// excuseReactionToProxyErrors withholds the verdict on a retry storm or a stalled majority if a proxy caused errors
// during the faults. A missing timeout stands, because such errors can only shorten a wait.
func (j *judgement) excuseReactionToProxyErrors(p expectation, e *run.Expectation) {
	dependsOnCalls := p.Kind == expect.NoRetryStorm || p.IsAboutMajority()
	if e.Verdict != run.Fail || !dependsOnCalls {
		return
	}

	var periods []run.Span
	for _, f := range j.res.Faults {
		periods = append(periods, run.Span{Start: f.Start, End: f.End})
	}
	if cause := j.rec.proxyErrorsDuring(periods...); cause.why != "" {
		markInconclusive(e, cause)
	}
}

// markInconclusiveIfProxyFailed makes a run inconclusive if errors of a proxy may explain the store's failure.
// Otherwise the errors are a warning.
func (j *judgement) markInconclusiveIfProxyFailed() {
	res := j.res
	if cause := j.proxyErrorsBeforeFailure(); cause.why != "" && res.Verdict == run.Fail {
		if res.Progress.Verdict == progressHang {
			res.Progress.Verdict = verdictUnknown
			res.Progress.Why = joinReasons(res.Progress.Why, "but "+cause.why)
		}
		res.HiddenReason = ""
		j.makeRunInconclusive(cause)
	} else if all := j.rec.proxyErrorsDuring(allTime); all.why != "" {
		res.Warnings = append(res.Warnings, all.why)
	}
}

func (j *judgement) proxyErrorsBeforeFailure() finding {
	period := allTime
	switch j.res.Reason {
	case run.Hang:
		period = run.Span{Start: j.res.Progress.Start, End: j.res.Progress.End}
	case run.NodeEnded:
		exit := valueOrZero(j.rec.testbed.firstFailure).T
		period = run.Span{Start: exit, End: exit}
	case run.CheckFailed:
		period.Start = j.rec.loadEnd()
	case run.NeverReady, run.NotRecovered, run.RequestFailing: // the run does not record since when
	default:
		return finding{}
	}
	return j.rec.proxyErrorsDuring(period)
}
