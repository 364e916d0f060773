package dns

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/sys/nameserver"
)

const (
	minLookups             = 3                      // the smallest number of lookups that allows a verdict
	replyTimeout           = 300 * time.Millisecond // how long to wait for a reply, in addition to the requested delays
	delayToleranceFraction = 0.15                   // the relative tolerance of a delay
	minDelayTolerance      = 3 * time.Millisecond
)

// A lookup is one DNS query that a probe sent, with its result.
type lookup struct {
	// round groups lookups by their purpose; see matchingRound.
	round            int
	name             string
	nameExists       bool
	wantIPs          []netip.Addr  // the name's IPv4 addresses when the query was sent
	otherDelay       time.Duration // the delay that other faults add to this query
	otherFailureProb float64       // the probability that another fault makes this query fail
	keptStale        bool          // whether another fault makes the server return this name's old addresses

	sentAt  time.Time
	latency time.Duration
	reply   *nameserver.Reply // nil until a reply has arrived
}

// failure returns the lookup's error, or "" if the lookup succeeded. NXDOMAIN for a name that does not exist counts as
// success, since a healthy server would reply the same.
func (l lookup) failure() string {
	switch {
	case l.reply == nil:
		return nameserver.Timeout
	case l.reply.Error == nameserver.NXDomain && !l.nameExists:
		return ""
	}
	return l.reply.Error
}

// isFresh reports whether the lookup succeeded and returned the name's current addresses.
func (l lookup) isFresh() bool { return l.failure() == "" && slices.Equal(l.reply.Addrs, l.wantIPs) }

// A lookupResults value holds the lookups on one node. Its judge methods compare them with the fault's DNS rule, and
// return the measured values and a summary.
type lookupResults struct {
	*fault.Findings
	node            string
	lookups         []lookup
	baselineLatency time.Duration // the latency of a lookup before the fault
	now             time.Time
}

// reportTooFew records that there are too few lookups to judge.
func (r lookupResults) reportTooFew(have int, needs time.Duration) (map[string]any, string) {
	if slices.ContainsFunc(r.lookups, func(l lookup) bool { return l.otherFailureProb == 1 }) {
		r.Unknown(run.CauseOtherFault, "%s: another fault fails all queries", r.node)
	} else {
		r.TooFewSamples(needs, "%s: only %d probe queries ended", r.node, have)
	}
	return map[string]any{"n": have}, ""
}

// latencies returns the latencies of the answered lookups, minus the baseline latency and the delays of other faults.
func (r lookupResults) latencies() (all []time.Duration) {
	for _, l := range r.lookups {
		if l.reply != nil {
			all = append(all, l.latency-l.otherDelay-r.baselineLatency)
		}
	}
	return all
}

func (r lookupResults) judgeDelay(want time.Duration) (map[string]any, string) {
	all := r.latencies()
	if len(all) < minLookups {
		return r.reportTooFew(len(all), want+time.Second)
	}
	got := stats.Quantile(all, 0.5)
	// A busy host only adds to a latency, so the fastest lookup decides whether the delay is too long.
	tolerance := fault.Tolerance(want, delayToleranceFraction, minDelayTolerance)
	if got < want-tolerance || slices.Min(all) > want+tolerance {
		r.Mismatch("%s: %s, tolerance ±%s", r.node, fault.FormatSigned(got), fault.FormatDuration(tolerance))
	}
	values := map[string]any{"n": len(all), "p50_ns": int64(got), "p99_ns": int64(stats.Quantile(all, 0.99))}
	return values, fmt.Sprintf("DNS latency %s (requested %s)", fault.FormatSigned(got), fault.FormatSigned(want))
}

// samplesNeededFor returns how many lookups are needed to verify that the given fraction of queries fails.
func samplesNeededFor(share float64) int {
	if share == 1 {
		return minLookups
	}
	return max(200, int(10/max(share, 0.01)))
}

func (r lookupResults) judgeFailures(want nameserver.Rule) (map[string]any, string) {
	var n, failed int
	var expected float64
	for _, l := range r.lookups {
		if !l.nameExists && want.Error == nameserver.NXDomain {
			r.NoEffect(run.CauseNoAffectedCall, "%s does not resolve without the fault either", l.name)
			return map[string]any{"n": 0}, ""
		}
		if l.otherFailureProb == 1 || r.now.Sub(l.sentAt) < l.otherDelay+replyTimeout {
			continue
		}
		n++
		expected += 1 - (1-want.Share)*(1-l.otherFailureProb)
		if l.failure() == want.Error || (l.otherFailureProb > 0 && l.failure() != "") {
			failed++
		}
	}
	needed := samplesNeededFor(want.Share)
	if n < needed {
		return r.reportTooFew(n, time.Second+time.Duration(2*needed/queriesPerBurst)*burstInterval)
	}
	got := float64(failed) / float64(n)
	expected /= float64(n)
	sigma := fault.ProportionStdErr(expected, n)
	if failed == 0 || math.Abs(got-expected) > 4*sigma+0.05*expected {
		r.Mismatch("%s: %d of %d probe queries failed, expected %.3g%%", r.node, failed, n, 100*expected)
	}
	values := map[string]any{
		"n": n, "percent": fault.Round1(100 * got), "expected_percent": fault.Round1(100 * expected),
		"sigma_percent": fault.Round1(100 * sigma),
	}
	return values, fmt.Sprintf("%s for %.3g%% of DNS queries (requested %.3g%%)", want.Error, 100*got, 100*want.Share)
}

// judgeStaleness checks that lookups of names whose addresses have changed still return the old addresses. It ignores
// replies with current addresses until the first stale reply, because the record may have changed just before the
// injection.
func (r lookupResults) judgeStaleness() (map[string]any, string) {
	if len(r.lookups) == 0 {
		r.NoEffect(run.CauseNoAffectedCall, "%s: no matching name got another address during the fault", r.node)
		return map[string]any{"n": 0}, ""
	}
	var answered, stale, freshAfterStale int
	var summary string
	wasStale := map[string]bool{}
	for _, l := range r.lookups {
		if l.reply == nil || (l.failure() != "" && l.otherFailureProb > 0) {
			continue
		}
		answered++
		if !l.isFresh() {
			stale++
			wasStale[l.name] = true
			summary = fmt.Sprintf("%s resolved to %v instead of %v", l.name, l.reply.Addrs, l.wantIPs)
		} else if wasStale[l.name] {
			freshAfterStale++
		}
	}
	if answered < minLookups {
		return r.reportTooFew(answered, time.Second)
	}
	share := float64(stale) / float64(max(stale+freshAfterStale, 1))
	if share < 0.95 {
		r.Mismatch("%s: %d of %d answers had the current address", r.node, answered-stale, answered)
	}
	return map[string]any{"n": answered, "percent": fault.Round1(100 * share)}, summary
}

// countUnaffected returns how many lookups were answered as if the rule did not exist, and how many were considered. It
// ignores lookups that are pending or that another fault may have failed.
func (r lookupResults) countUnaffected(rule nameserver.Rule) (good, n int) {
	for _, l := range r.lookups {
		pending := l.reply == nil && r.now.Sub(l.sentAt) < l.otherDelay+replyTimeout
		if pending || (l.otherFailureProb > 0 && l.failure() != "") {
			continue
		}
		n++
		slow := rule.Delay > 0 && l.latency-l.otherDelay >= rule.Delay
		if !slow && (l.isFresh() || (l.keptStale && l.failure() == "")) {
			good++
		}
	}
	return good, n
}
