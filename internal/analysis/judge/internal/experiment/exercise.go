// Package experiment decides whether a run did what its faults were for.
//
// A store that acknowledges nothing has a clean history. So a pass needs writes in each period in which the store
// should have taken them, unless the store or the scenario, and not the host, kept it from that.
package experiment

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// minTestedPeriod leaves out moments that are too short to serve their writes on any host.
const minTestedPeriod = int64(500 * time.Millisecond)

// A testedPeriod is a part of the run in which the store had a quorum.
type testedPeriod struct {
	run.Span
	name string // such as "the baseline"
	// isHostsFault reports whether the host, with this share of the time, can be why requests timed out. From the first
	// fault on, they may time out on a quiet host too.
	isHostsFault func(lostShare float64) bool
}

// FindStarvedPeriod returns a finding if the host kept the store from serving a period, and marks the host as noisy. A
// campaign weighs each of its trials itself, and its runs share the host on purpose.
func FindStarvedPeriod(rec *record.Record, res *run.Result) findings.Finding {
	if _, hasTrials := rec.LastEvent(run.TrialStarted); hasTrials {
		return findings.Finding{}
	}

	host := rec.Interference().Only(
		interference.Quota, interference.OtherPrograms, interference.Steal, interference.Disk)
	failovers := sync.OnceValue(func() []run.Span { return failoverSpans(rec, res.Faults) })
	for _, period := range periodsWithQuorum(rec, res) {
		if !period.isHostsFault(host.LostShare(period.Span)) {
			continue
		}

		// A failover explains its timeouts only if the store also served the period after it.
		excused := slices.DeleteFunc(slices.Clone(failovers()), func(s run.Span) bool { return s.End >= period.End })
		if share, what := unservedShare(rec, period.Span, excused); interference.Distorts(share) {
			worst, _ := host.Worst(period.Span)
			worst.MarkNoisy(&res.Host, "")
			why := fmt.Sprintf("the store was hardly tested: %.0f %% of the %s in %s timed out or were not sent, and %s",
				100*share, what, period.name, host.Describe(period.Span))
			return findings.Finding{Reason: worst.Source.Reason(), Why: why}
		}
	}
	return findings.Finding{}
}

// periodsWithQuorum returns the baseline, the parts of each fault with a connected majority, and the recovery.
func periodsWithQuorum(rec *record.Record, res *run.Result) (periods []testedPeriod) {
	addPhase := func(name string, isHostsFault func(float64) bool) {
		if p, ok := record.FindPhase(res.Phases, name); ok {
			periods = append(periods, testedPeriod{run.Span{Start: p.Start, End: p.End}, "the " + name, isHostsFault})
		}
	}

	addPhase("baseline", interference.Distorts)
	withQuorum := spansWithQuorum(rec, res.Faults)
	for _, f := range res.Faults {
		for _, whole := range withQuorum {
			span := run.Span{Start: max(whole.Start, f.Start), End: min(whole.End, f.End)}
			if span.Length() < minTestedPeriod {
				continue
			}
			periods = append(periods, testedPeriod{span, f.ID + " " + f.Kind, interference.Dominates})
		}
	}
	addPhase("recovery", interference.Dominates)
	return periods
}

// usualFailoverTime is how long a store may take to serve again, unless its own timeouts are known to be longer.
const usualFailoverTime = int64(5 * time.Second)

// failoverSpans returns the times in which requests fail on a quiet host too: from the start of an outage that may
// include the leader, to the next acknowledged write.
func failoverSpans(rec *record.Record, faults []run.Fault) (spans []run.Span) {
	for _, f := range faults {
		if follower, _ := FollowerLostTo(rec, f); follower != "" || !isOutage(rec, f) {
			continue
		}

		span := run.Span{Start: f.Start, End: f.Start + max(usualFailoverTime, rec.Manifest.Target.FailoverTime)}
		for o := range rec.OpsDuring(span.Start, span.End) {
			if o.Call > f.Start && record.IsAcknowledgedWrite(o) {
				span.End = min(span.End, o.Return)
			}
		}
		spans = append(spans, span)
	}
	return record.MergeSpans(spans)
}

// unservedShare returns the share of a period's writes that failed for lack of time, or that of all its requests if the
// load has no keys or no writes. It leaves out those that met a failover.
func unservedShare(rec *record.Record, period run.Span, failovers []run.Span) (share float64, what string) {
	var requests, writes struct{ all, unserved float64 }
	for o := range rec.OpsDuring(period.Start, period.End) {
		if !period.Contains(o.Due) || record.OverlapWith(failovers, o.Due, o.Return) > 0 {
			continue
		}

		class := &requests
		if rec.Plan.Load.Source().Keyed && !o.Kind.IsRead() {
			class = &writes
		}
		class.all++
		if interference.FailedByOverload(o, int64(rec.Plan.Load.Timeout)) {
			class.unserved++
		}
	}

	if writes.all > 0 {
		return writes.unserved / writes.all, "writes"
	}
	return requests.unserved / max(requests.all, 1), "requests"
}

// BlameHostForCPUFaults names the host as the reason why a fault that competes for CPU time was not verified. CPU usage
// alone cannot tell busy neighbours from a program that removes the fault.
func BlameHostForCPUFaults(rec *record.Record, faults []run.Fault) {
	others := rec.Interference().Only(interference.OtherPrograms, interference.Quota)
	for i := range faults {
		f := &faults[i]
		span := run.Span{Start: f.Start, End: f.End}
		isOnCPU := plan.SubsystemOf(f.Kind) == plan.SubsystemCPU
		isRemovalCertain := f.Measured[run.UndoneByCPUUsageKey] == false
		if !isOnCPU || f.Bit == run.EffectVerified || isRemovalCertain || !interference.Dominates(others.LostShare(span)) {
			continue
		}

		f.Bit = run.EffectUnmeasured
		f.Measured = run.CauseProbeStarved.Mark(f.Measured)
		f.Why = others.Describe(span)
	}
}
