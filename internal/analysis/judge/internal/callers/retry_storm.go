package callers

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file decides `no retry storm`. A request is one attempt of the load, and a call is a request between services
// that a fault matches.

const (
	// A retry storm multiplies the calls per request by at least stormFactor. Three nested calls with three attempts
	// each multiply them by 27.
	stormFactor = 50
	// spinFactor replaces stormFactor for a caller that retries as fast as it can. Below it, the load is so high that
	// bounded retries would not finish either.
	spinFactor = 8
	// plateauFactor is the factor from which retries that do not increase over time suggest a limit on their speed.
	plateauFactor = 2

	// minStormRate is the lowest rate of a storm, in calls per second. It excludes a worker that polls for a rare job.
	minStormRate = 100
	// minStormRateGrowth excludes a steady poller, whose calls per request rise if the load falls.
	minStormRateGrowth = 1.5
	// minStormCallsPerRequest excludes a rare call that every request now needs, as when a cache cannot be filled.
	minStormCallsPerRequest = 5

	// minBusyCPUs is the CPU demand from which a node may be at its limit. A node that waits for each reply uses only
	// about half a CPU, because the proxy runs for the rest of the time.
	minBusyCPUs = 0.45
	// maxShareLostToHost is the share of a fault's time that the host may take without hiding that a node is busy.
	maxShareLostToHost = 0.2
)

const callsPerRequestUnit = "calls per request"

// A retryOutcome is what one fault shows about retries. Among several faults, the highest value decides.
type retryOutcome int

const (
	retriesUntested retryOutcome = iota // endless retries would not have shown
	retriesBounded
	retriesUnclear // a limit may have hidden a storm
	retriesStormed
)

// JudgeRetries returns the verdict of the fault with the worst outcome, and among those with the most retries.
func JudgeRetries(all []retryEvidence) run.Expectation {
	if len(all) == 0 {
		return LacksEvidence("no request fault hit calls of a service that were also sent before it")
	}
	worst := slices.MaxFunc(all, func(a, b retryEvidence) int {
		outcomeA, _ := a.classify()
		outcomeB, _ := b.classify()
		return cmp.Or(cmp.Compare(outcomeA, outcomeB), cmp.Compare(a.factor, b.factor))
	})

	outcome, detail := worst.classify()
	why := worst.describe() + detail
	e := LacksEvidence(why)
	switch outcome {
	case retriesStormed:
		e = run.Expectation{Verdict: run.Fail, Why: why, Since: worst.fault.Start}
	case retriesUnclear:
		e.MayHideStorm = true
	case retriesBounded:
		e = run.Expectation{Verdict: run.Pass, Why: why}
	}

	if e.Verdict != run.Inconclusive && worst.during.requests > 0 {
		e.Observed = new(worst.during.perRequest())
		e.Unit = callsPerRequestUnit
	}
	return e
}

// classify returns the outcome, and a clause that continues [retryEvidence.describe].
func (e retryEvidence) classify() (retryOutcome, string) {
	hasStormRate := e.during.perSecond() >= max(minStormRate, minStormRateGrowth*e.before.perSecond())
	hasManyCalls := e.during.perRequest() >= minStormCallsPerRequest || hitsOnlyLoad(e.fault)
	hasStormVolume := hasStormRate && hasManyCalls
	isBusy := e.cpu.demand >= minBusyCPUs

	// With pauses between retries, the work grows as requests pile up. Without them, the first request already takes
	// all that the caller can do.
	isOnPlateau := e.failsEveryCall && e.replies.neverEnd && e.cpu.peakedAtOnce
	spins := isOnPlateau && isBusy && !e.overlapsOtherFault

	gaveUp := e.replies.errors >= progress.MinHangAttempts && !e.failedBefore
	keptUp := gaveUp && e.replies.slow == 0
	hardlyRetried := e.replies.slow == 0 && e.factor < plateauFactor
	mayBeLimited := (isBusy && !keptUp) || (isOnPlateau && e.factor >= plateauFactor)

	switch {
	case hasStormVolume && e.factor >= stormFactor:
		return retriesStormed, ""
	case hasStormVolume && spins && e.factor >= spinFactor:
		return retriesStormed, "; the caller retried as fast as it could, and never gave up"
	case e.during.requests == 0:
		return retriesUntested, ", but the load sent no request"
	case !e.failsEveryCall && !gaveUp:
		return retriesUntested, ", but no caller had to give up; add an error fault with percent: 100%"
	case mayBeLimited:
		return retriesUnclear, ", but the caller's speed may have limited its retries; lower the load's rate"
	case e.shareLostToHost > maxShareLostToHost && !keptUp && !hardlyRetried:
		return retriesUnclear, ", but a busy host may have limited the retries"
	case !e.cpu.known && !keptUp:
		return retriesUnclear, ", but no telemetry shows whether the caller's speed limited its retries"
	}
	return retriesBounded, ""
}

func (e retryEvidence) describe() string {
	during := fmt.Sprintf("during %s %s, ", e.fault.ID, e.fault.Kind)
	if e.before.requests == 0 || e.during.requests == 0 {
		return during + fmt.Sprintf("the calls went from %s/s to %s/s",
			quantity.ThreeDigits(e.before.perSecond()), quantity.ThreeDigits(e.during.perSecond()))
	}
	return during + fmt.Sprintf("the calls per request went from %s to %s",
		quantity.ThreeDigits(e.before.perRequest()), quantity.ThreeDigits(e.during.perRequest()))
}
