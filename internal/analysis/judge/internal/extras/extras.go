// Package extras keeps the side effects of brownout's untimed requests from being held against the store.
package extras

import (
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/quantity"
)

// CanaryWarnings says what was not checked because the store could not keep the canaries.
func CanaryWarnings(rec *record.Record) (warnings []string) {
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

// DoubtEvictedKeys makes a violation undecided if the canaries may have caused it.
func DoubtEvictedKeys(rec *record.Record, f checker.Finding) checker.Finding {
	isAboutKeys := f.Name == checker.Linearizable || f.Name == checker.Durable
	if !isAboutKeys || f.Verdict != checker.Illegal || !mayBeEvictedKeys(rec) {
		return f
	}
	return checker.Finding{Name: f.Name, Main: f.Main, Verdict: checker.Unknown, Why: evictedKeysReason}
}

// KeyValueResults returns the details of the key-value checks, as [DoubtEvictedKeys] leaves them.
func KeyValueResults(rec *record.Record, kv checkers.RegisterChecker) (checker.Result, checker.DurabilityResult) {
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
