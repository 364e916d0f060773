package hunt

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file decides what the clients saw while a function was held. Only requests that were sent count, so a client
// pool that has run dry shows nothing.

const (
	// minWait is how long a request must have waited at the end of a hold to count as failed. Requests that have failed
	// for as long make a stall suspected.
	minWait = int64(time.Second)
	// healWindow is the time on each side of the heal in which successes show that the host let the store work.
	healWindow = int64(2 * time.Second)
	// minFailures is the number of failed requests that a stall needs.
	minFailures = 3
	// maxFailedShare is the share of the requests that may fail in the second half of a tolerated hold.
	maxFailedShare = 0.1
)

// The values of [Stall.Clients].
const (
	allClients    = "all"
	leaderClients = "leader" // other nodes still served the same operations
)

// A request is an operation that a client has sent.
type request struct {
	run.Span
	kind, node string
	isOK       bool
}

// holdEvidence is what a run has recorded of one verified hold.
type holdEvidence struct {
	run.Span
	node         string
	requests     []request // those that were sent during the hold, or within healWindow after it
	failoverTime int64

	// wasLeader and isLeader apply to the hold's start and end. A leader whose status probe is blocked remains the
	// leader until another node leads.
	wasLeader, isLeader bool
	isAlone             bool // no other node could serve its clients
	// otherCause describes what else may explain a gap that is longer than limit, or returns "".
	otherCause func(gap run.Span, limit int64, ignoresHostLoad bool) string
}

// A holdResult is the outcome of one try of a [Hold].
type holdResult struct {
	outcome HoldOutcome
	why     string

	// These describe a stall.
	outage        outage
	node, clients string
	leaders       run.Reigns
}

// An outage is a time in which all requests of some kinds failed, and after which none succeeded during the hold.
type outage struct {
	run.Span
	failures map[string]int // by kind of operation
}

func (o outage) kinds() []string { return slices.Sorted(maps.Keys(o.failures)) }

func (e holdEvidence) succeeded(r request) bool { return r.isOK && r.End <= e.End }

func (e holdEvidence) failed(r request) bool {
	if r.End > e.End {
		return e.End-r.Start >= minWait
	}
	return !r.isOK
}

// requestsTo returns the requests to the held node, or those to all other nodes.
func (e holdEvidence) requestsTo(isHeld bool) []request {
	return slices.DeleteFunc(slices.Clone(e.requests), func(r request) bool { return (r.node == e.node) != isHeld })
}

// decide returns the outcome of the hold.
func (e holdEvidence) decide() holdResult {
	stall, hasStall := e.findStall(e.failoverTime, minFailures)
	if hasStall {
		cause := e.otherCause(stall.outage.Span, e.failoverTime, e.servedAroundHeal())
		if cause != "" {
			return holdResult{outcome: HoldSuspected, why: stall.why + ", but " + cause}
		}
		return stall
	}

	suspect, isSuspected := e.findStall(minWait, 1)
	if isSuspected {
		return holdResult{outcome: HoldSuspected, why: fmt.Sprintf("%s; a stall needs %d failed requests over %s",
			suspect.why, minFailures, quantity.Time(e.failoverTime))}
	}
	return e.decideWithoutStall()
}

// servedAroundHeal reports whether the store served other requests at the end of the hold, or any just after it. A busy
// host, which is normal while several clusters run, then does not explain an outage.
func (e holdEvidence) servedAroundHeal() bool {
	window := run.Span{Start: e.End - healWindow, End: e.End + healWindow}
	return slices.ContainsFunc(e.requests, func(r request) bool { return r.isOK && window.Contains(r.End) })
}

// findStall looks for an outage of all clients, or of the leader's. The clients of another held node prove nothing,
// because they could have gone elsewhere.
func (e holdEvidence) findStall(minLength int64, minCount int) (_ holdResult, isFound bool) {
	_, failsElsewhere := e.findOutage(e.requestsTo(false), minLength, minCount)
	stall := holdResult{outcome: HoldStalled, node: e.node, clients: allClients}
	where := ""

	stall.outage, isFound = e.findOutage(e.requests, minLength, minCount)
	isFound = isFound && (failsElsewhere || e.isLeader || e.isAlone)
	if !isFound && e.isLeader {
		stall.outage, isFound = e.findOutage(e.requestsTo(true), minLength, minCount)
		stall.clients = leaderClients
		where = " on the leader"
	}

	stall.why = fmt.Sprintf("no %s succeeded%s for %s", quantity.List(stall.outage.kinds(), "or"), where,
		quantity.Time(stall.outage.Length()))
	return stall, isFound
}

// findOutage looks for at least minCount failures over at least minLength, of the kinds of request that did not succeed
// in the last minLength of the hold.
func (e holdEvidence) findOutage(requests []request, minLength int64, minCount int) (_ outage, isFound bool) {
	o := outage{Span: run.Span{Start: e.End, End: e.Start}, failures: map[string]int{}}
	byKind := e.unendedOutages(requests)
	var count int
	var allDownSince int64
	for _, r := range requests {
		down := byKind[r.kind]
		if e.failed(r) && r.End > down.Start && down.Length() >= minLength {
			count++
			o.failures[r.kind]++
			o.Span = run.Span{Start: min(o.Start, r.Start), End: max(o.End, min(r.End, e.End))}
			allDownSince = max(allDownSince, down.Start)
		}
	}
	o.Start = max(o.Start, allDownSince)

	// Without a late failure, the store may have recovered unobserved.
	isRecent := e.End-o.End <= max(e.Length()/3, 2*minWait)
	return o, count >= minCount && o.Length() >= minLength && isRecent
}

// unendedOutages returns, for each kind of request, the outage with which the hold ended.
func (e holdEvidence) unendedOutages(requests []request) map[string]opstats.Outage {
	unended := map[string]opstats.Outage{}
	finders := map[string]*opstats.OutageFinder{}
	for _, r := range requests {
		if finders[r.kind] == nil {
			finders[r.kind] = &opstats.OutageFinder{Found: func(o opstats.Outage) {
				if o.Unended {
					unended[r.kind] = o
				}
			}}
			finders[r.kind].AddRequest(e.Span) // The load goes on, even while no client is free to send it.
		}
		if e.succeeded(r) {
			finders[r.kind].AddSuccess(r.End)
		}
	}

	for _, finder := range finders {
		finder.Finish(e.End)
	}
	return unended
}

func (e holdEvidence) decideWithoutStall() holdResult {
	successes, failures := e.countInSecondHalf(e.requests)
	_, ownFailures := e.countInSecondHalf(e.requestsTo(true))
	_, hasOwnOutage := e.findOutage(e.requestsTo(true), minWait, 1)
	isReplaceable := !e.isLeader && !e.isAlone
	if isReplaceable {
		failures -= ownFailures
	}

	switch {
	case successes == 0:
		return holdResult{outcome: HoldUnknown, why: "too few requests went to other nodes than " + e.node +
			"; use more clients, a shorter timeout or workload.endpoints: any"}
	case failures >= minFailures && float64(failures) > maxFailedShare*float64(successes+failures):
		return holdResult{outcome: HoldDegraded, why: fmt.Sprintf("%d of %d requests failed in the hold's second half",
			failures, successes+failures)}
	case e.wasLeader && !e.isLeader:
		return holdResult{outcome: HoldFailedOver}
	case isReplaceable && (hasOwnOutage || ownFailures >= minFailures):
		return holdResult{outcome: HoldLocal}
	}
	return holdResult{outcome: HoldTolerated}
}

func (e holdEvidence) countInSecondHalf(requests []request) (successes, failures int) {
	for _, r := range requests {
		if r.Start < e.End-e.Length()/2 {
			continue
		}
		if e.succeeded(r) {
			successes++
		} else if e.failed(r) {
			failures++
		}
	}
	return successes, failures
}
