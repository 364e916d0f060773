package callers

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// A retryEvidence value holds what a run shows about the retries during one request fault.
type retryEvidence struct {
	fault              run.Fault
	failsEveryCall     bool
	overlapsOtherFault bool

	before, during callVolume // before ends at the first fault on the same calls
	factor         float64    // the calls, as a multiple of what the same requests needed before
	replies        loadReplies
	failedBefore   bool // whether the load got errors without any fault
	cpu            cpuUse

	shareLostToHost float64
}

// A callVolume counts a fault's matching calls and the load's requests in a period.
type callVolume struct {
	calls, requests, seconds float64
	requestsByName           map[history.Kind]float64
}

func (v callVolume) perRequest() float64 { return v.calls / max(v.requests, 1) }
func (v callVolume) perSecond() float64  { return v.calls / v.seconds }

// loadReplies describes how the load's requests ended in a period.
type loadReplies struct {
	errors   int  // the requests that failed before their timeout
	slow     int  // the requests that took at least slowReplyTime
	neverEnd bool // whether there was no such error, and no reply at all to the requests of some name
}

// slowReplyTime is the latency from which a request may have ended at a deadline, and not after its last retry.
const slowReplyTime = int64(250 * time.Millisecond)

func spanOfFault(f run.Fault) run.Span { return run.Span{Start: f.Start, End: f.End} }

// CollectRetryEvidence returns the evidence of each fault that can show retries.
func CollectRetryEvidence(rec *record.Record, faults []run.Fault) (all []retryEvidence) {
	faults = slices.DeleteFunc(slices.Clone(faults), func(f run.Fault) bool { return f.End <= f.Start })
	slices.SortStableFunc(faults, func(a, b run.Fault) int { return cmp.Compare(a.Start, b.Start) })
	if len(faults) == 0 {
		return nil
	}
	failedBefore := countReplies(rec, run.Span{End: faults[0].Start}).errors >= progress.MinHangAttempts
	cpu := measureCPUUse(rec, faults)
	host := rec.Interference().Only(interference.OtherPrograms, interference.Steal, interference.Quota)

	baselines := map[string]callVolume{}
	for i, f := range faults {
		callsBefore := measuredNumber(f, run.RequestsBeforeKey)
		hitsOnlyOwnClients := hitsOnlyLoad(f) && rec.Plan.Load.Tool == nil
		if callsBefore == 0 || measuredNumber(f, run.RequestsHitKey) == 0 || hitsOnlyOwnClients {
			continue
		}

		// A later fault's count includes the retries during the earlier ones.
		matched := fmt.Sprint(f.Nodes, f.Requested["port"], f.Requested["method"], f.Requested["path"])
		if _, found := baselines[matched]; !found {
			baselines[matched] = newCallVolume(rec, callsBefore, run.Span{End: f.Start})
		}

		span := spanOfFault(f)
		e := retryEvidence{
			fault: f, failsEveryCall: failsEveryCall(f),
			before:  baselines[matched],
			during:  newCallVolume(rec, measuredNumber(f, run.RequestsMatchedKey), span),
			replies: countReplies(rec, span), failedBefore: failedBefore, cpu: cpu[i],
			shareLostToHost: host.LostShare(span),
		}
		e.overlapsOtherFault = slices.ContainsFunc(faults, func(other run.Fault) bool {
			return other.ID != f.ID && span.Overlap(spanOfFault(other)) > 0
		})
		if e.before.seconds > 0 {
			e.factor = e.during.calls / e.expectedCalls()
			all = append(all, e)
		}
	}
	return all
}

// hitsOnlyLoad reports whether the load is the only caller that a fault selects.
func hitsOnlyLoad(f run.Fault) bool {
	return !slices.ContainsFunc(f.Site().Links, func(l run.Link) bool { return l.From != selector.Client })
}

// failsEveryCall reports whether a fault fails calls at once, and so many that endless retries exceed stormFactor.
func failsEveryCall(f run.Fault) bool {
	failsAtOnce := f.Requested["status"] != nil || f.Requested["code"] != nil || f.Requested["mode"] == "reset"
	percent, _ := f.Requested["percent"].(float64)
	return failsAtOnce && percent > 100-100/stormFactor
}

// expectedCalls returns how many calls the requests during the fault would have needed without it.
func (e retryEvidence) expectedCalls() float64 {
	// A load tool may report no requests, or its own retries as requests. Assume that its rate is constant.
	if e.before.requests == 0 || e.during.requests == 0 || hitsOnlyLoad(e.fault) {
		return e.before.perSecond() * e.during.seconds
	}

	// The mix may have shifted to the request that makes the calls. The count of a rare request is mostly chance.
	const minShare, minCount = 0.25, 10
	growth := e.during.requests / e.before.requests
	for name, n := range e.during.requestsByName {
		if before := e.before.requestsByName[name]; before > 0 && n >= max(minCount, minShare*e.during.requests) {
			growth = max(growth, n/before)
		}
	}
	return e.before.calls * growth
}

// newCallVolume counts the requests that were in flight in a period. Each of brownout's own retries is a request.
func newCallVolume(rec *record.Record, calls float64, s run.Span) callVolume {
	v := callVolume{calls: calls, seconds: time.Duration(s.Length()).Seconds()}
	v.requestsByName = map[history.Kind]float64{}
	for o := range rec.OpsDuring(s.Start, s.End) {
		if o.Call >= s.End || o.Return <= s.Start || opstats.IsUnsent(o) {
			continue
		}
		v.requests++
		v.requestsByName[o.Kind]++
	}
	return v
}

// countReplies describes the requests that were sent in a period. It leaves out the period's last moments, in which a
// heal may release them.
func countReplies(rec *record.Record, s run.Span) (r loadReplies) {
	s.End -= slowReplyTime
	timeout := int64(rec.Plan.Load.Timeout) * 9 / 10 // a timer may start before its request is sent

	sent := map[history.Kind]int{}
	succeeded := map[history.Kind]bool{}
	for o := range rec.OpsDuring(s.Start, s.End) {
		if !s.Contains(o.Call) || opstats.IsUnsent(o) {
			continue
		}
		sent[o.Kind]++
		if o.Return-o.Call >= slowReplyTime {
			r.slow++
		}
		if !s.Contains(o.Return) {
			continue
		}

		if o.Outcome == history.OK {
			succeeded[o.Kind] = true
		} else if timeout == 0 || o.Return-o.Call < timeout {
			r.errors++
		}
	}

	for name, n := range sent {
		if r.errors == 0 && n >= progress.MinHangAttempts && !succeeded[name] {
			r.neverEnd = true
		}
	}
	return r
}
