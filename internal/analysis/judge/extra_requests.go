package judge

import (
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file keeps the side effects of brownout's untimed requests from being held against the store.

// canaryWarnings says what was not checked because the store could not keep the canaries.
func canaryWarnings(rec *record.Record) (warnings []string) {
	if drops := rec.Testbed.KeyDrops; drops != nil {
		warnings = append(warnings, fmt.Sprintf("the store drops unused keys even without a fault, so the loss of %s "+
			"was not checked; workload.canaries: false writes none", quantity.Plural(drops.Canaries, "canary key")))
	}

	if extra := rec.ExtraRequests(); extra != nil && extra.StoreWasFull {
		text := "the store refused new keys, so the canaries left theirs to the load, and writes that it overwrote " +
			"were not checked for loss"
		if n := len(extra.CrowdedOut); n > 0 {
			text += "; the metrics leave out " + quantity.Plural(n, "refused write")
		}
		warnings = append(warnings, text+"; workload.canaries: false writes none")
	}
	return warnings
}

const evictedKeysReason = "keys of the load are missing, but the store may have evicted them to make room for " +
	"brownout's canaries; set workload.canaries: false"

// mayBeEvictedKeys reports whether all violations consist of absent keys, and the store may have evicted those to make
// room for the canaries.
func mayBeEvictedKeys(rec *record.Record) bool {
	keyValue, isKeyValue := rec.Checker.(checkers.RegisterChecker)
	if drops := rec.Testbed.KeyDrops; !isKeyValue || drops == nil || !drops.MayEvict {
		return false
	}

	foundAbsent := func(o history.Op) bool {
		return (o.Kind == history.Get || o.Kind == history.CAS) && o.Outcome == history.OK && o.Result == nil
	}
	needsOtherCause := func(c checker.Conflict) bool { return !slices.ContainsFunc(c.Core, foundAbsent) }
	return !slices.ContainsFunc(keyValue.Consistency().Conflicts, needsOtherCause)
}

// doubtEvictedKeys makes a violation undecided if the canaries may have caused it.
func doubtEvictedKeys(rec *record.Record, f checker.Finding) checker.Finding {
	isAboutKeys := f.Name == checker.Linearizable || f.Name == checker.Durable
	if !isAboutKeys || f.Verdict != checker.Illegal || !mayBeEvictedKeys(rec) {
		return f
	}
	return checker.Finding{Name: f.Name, Main: f.Main, Verdict: checker.Unknown, Why: evictedKeysReason}
}

// keyValueResults returns the details of the key-value checks, as [doubtEvictedKeys] leaves them.
func keyValueResults(rec *record.Record, kv checkers.RegisterChecker) (checker.Result, checker.DurabilityResult) {
	consistency, durability := kv.Consistency(), kv.Durability()
	if !mayBeEvictedKeys(rec) {
		return consistency, durability
	}

	if consistency.Verdict == checker.Illegal {
		consistency.Verdict = checker.Unknown
		consistency.Why = evictedKeysReason
		consistency.Conflicts = nil
	}
	if durability.Verdict == checker.Lost {
		durability = checker.DurabilityResult{
			Verdict:      checker.Unknown,
			Acknowledged: durability.Acknowledged,
			Why:          evictedKeysReason,
		}
	}
	return consistency, durability
}

// findAuditPauses returns a finding if a closed loop may have missed a throughput only because its clients were busy
// with audit reads.
func (j *judgement) findAuditPauses(p record.Expectation, v run.Verdict) findings.Finding {
	if p.Err != nil || v != run.Fail || p.Metric.Name != metric.Throughput || j.rec.History.AuditReads == nil {
		return findings.Finding{}
	}

	periods, _ := expect.MeasuredPeriods(p.Expression, j.metricSource())
	var paused, total int64
	for _, period := range record.MergeSpans(periods) {
		total += (period.End - period.Start) * int64(j.rec.Plan.Load.Clients)
		for _, read := range j.rec.History.AuditReads {
			paused += max(min(read.End, period.End)-max(read.Start, period.Start), 0)
		}
	}

	e := j.evaluate(p)
	share := float64(paused) / float64(max(total, 1))
	if e.Observed == nil || e.Limit == nil || !metric.ComparisonHolds(*e.Observed/(1-share), p.Cmp, *e.Limit) {
		return findings.Finding{}
	}
	return findings.Finding{
		Reason: run.LoadNotSent,
		Why: fmt.Sprintf("the clients spent %.0f %% of the time on brownout's audit reads, "+
			"which can explain the miss; set workload.extra_reads: false", 100*share),
	}
}
