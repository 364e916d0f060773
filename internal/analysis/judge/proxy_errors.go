package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file keeps the errors of brownout's own proxies from counting against the application. They excuse no violation:
// a broken connection is no reason to lose or repeat a write.

// proxyErrorAftermath is how long after an error a caller may still back off, reconnect or retry.
const proxyErrorAftermath = int64(5 * time.Second)

// proxyErrorsDuring returns a finding if errors of a proxy may have affected one of the periods.
func proxyErrorsDuring(rec *record.Record, periods ...run.Span) findings.Finding {
	count := 0
	first := ""
	for _, e := range rec.Events {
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
		return findings.Finding{}
	}
	why := fmt.Sprintf("brownout's proxy caused errors (%d, first in front of %s)", count, first)
	return findings.Finding{Reason: run.TestbedBroken, Why: findings.OneLine(why)}
}

// findProxyErrors is the [excuse] for a metric. Errors in the reference period can also make a relative limit too lax.
func (j *judgement) findProxyErrors(p record.Expectation, v run.Verdict) findings.Finding {
	own, reference := expect.MeasuredPeriods(p.Expression, j.metricSource())
	if v != run.Fail {
		return proxyErrorsDuring(j.rec, reference...)
	}

	periods := slices.Concat(own, reference)
	for i := range periods {
		periods[i].End += int64(j.rec.Plan.Load.Timeout) // a request of the period may fail after its end
	}
	return proxyErrorsDuring(j.rec, periods...)
}

// excuseReactionToProxyErrors withholds the verdict on a retry storm or a stalled majority if a proxy caused errors
// during the faults. A missing timeout stands, because such errors can only shorten a wait.
func (j *judgement) excuseReactionToProxyErrors(p record.Expectation, e *run.Expectation) {
	dependsOnCalls := p.Kind == expect.NoRetryStorm || p.IsAboutMajority()
	if e.Verdict != run.Fail || !dependsOnCalls {
		return
	}

	var periods []run.Span
	for _, f := range j.res.Faults {
		periods = append(periods, run.Span{Start: f.Start, End: f.End})
	}
	if cause := proxyErrorsDuring(j.rec, periods...); cause.Why != "" {
		markInconclusive(e, cause)
	}
}

// markInconclusiveIfProxyFailed makes a run inconclusive if errors of a proxy may explain the store's failure.
// Otherwise the errors are a warning.
func (j *judgement) markInconclusiveIfProxyFailed() {
	res := j.res
	if cause := j.proxyErrorsBeforeFailure(); cause.Why != "" && res.Verdict == run.Fail {
		if res.Progress.Verdict == findings.Hang {
			res.Progress.Verdict = findings.Unknown
			res.Progress.Why = findings.JoinReasons(res.Progress.Why, "but "+cause.Why)
		}
		res.HiddenReason = ""
		j.makeRunInconclusive(cause)
	} else if all := proxyErrorsDuring(j.rec, record.AllTime); all.Why != "" {
		res.Warnings = append(res.Warnings, all.Why)
	}
}

func (j *judgement) proxyErrorsBeforeFailure() findings.Finding {
	period := record.AllTime
	switch j.res.Reason {
	case run.Hang:
		period = run.Span{Start: j.res.Progress.Start, End: j.res.Progress.End}
	case run.NodeEnded:
		exit := record.ValueOrZero(j.rec.Testbed.FirstFailure).T
		period = run.Span{Start: exit, End: exit}
	case run.CheckFailed:
		period.Start = j.rec.LoadEnd()
	case run.NeverReady, run.NotRecovered, run.RequestFailing: // the run does not record since when
	default:
		return findings.Finding{}
	}
	return proxyErrorsDuring(j.rec, period)
}
