package dns

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/sys/nameserver"
)

const (
	minLookups        = 3 // the smallest number of lookups that allows a verdict
	minControlLookups = 9 // the same for a name that the fault must not affect
	// replyTimeout is how long to wait for a reply, in addition to the requested delays.
	replyTimeout = 300 * time.Millisecond

	delayToleranceFraction = 0.15 // the relative tolerance of a delay
	minDelayTolerance      = 3 * time.Millisecond
	maxBaselineLatency     = time.Millisecond // any latency above this is host noise

	// The tolerance of a fraction of failed queries is the sum of these two.
	rateToleranceStdErrs  = 4
	rateToleranceFraction = 0.05
	// Measuring a fraction takes minRateLookups, and enough lookups to expect minExpectedFailures. A fraction below
	// minSampledShare gets no more lookups than that one.
	minRateLookups      = 200
	minExpectedFailures = 10
	minSampledShare     = 0.01

	minStaleShare = 0.95 // the fraction of replies that dns.stale must keep stale
)

// A lookup is one DNS query that a probe sent, with its result.
type lookup struct {
	Name             string
	NameExists       bool
	WantIPs          []netip.Addr  // the name's IPv4 addresses when the query was sent
	OtherDelay       time.Duration // the delay that other faults add to this query
	OtherFailureProb float64       // the probability that another fault makes this query fail
	KeptStale        bool          // whether another fault makes the server return this name's old addresses

	Age     time.Duration // the time since the query was sent
	Latency time.Duration
	Reply   *nameserver.Reply // nil until a reply has arrived
}

// failure returns the lookup's error, or "" if the lookup succeeded. NXDOMAIN for a name that does not exist counts as
// success, since a healthy server would reply the same.
func (l lookup) failure() string {
	switch {
	case l.Reply == nil:
		return nameserver.Timeout
	case l.Reply.Error == nameserver.NXDomain && !l.NameExists:
		return ""
	}
	return l.Reply.Error
}

// isFresh reports whether the lookup succeeded and returned the name's current addresses.
func (l lookup) isFresh() bool { return l.failure() == "" && slices.Equal(l.Reply.Addrs, l.WantIPs) }

// isRecent reports whether a reply that the measured fault does not affect may still be on its way.
func (l lookup) isRecent() bool { return l.Age < l.OtherDelay+replyTimeout }

func (l lookup) isPending() bool { return l.Reply == nil && l.isRecent() }

// mayHaveOtherFailure reports whether the lookup failed, and another fault may be the cause.
func (l lookup) mayHaveOtherFailure() bool { return l.OtherFailureProb > 0 && l.failure() != "" }

// A samples value holds the lookups on all nodes of a fault, during the fault or after its heal.
type samples struct {
	Rule          nameserver.Rule // the requested fault
	QueryInterval time.Duration   // the mean time between two queries while more samples are needed
	Nodes         []nodeSamples
	OwnQueries    *ownQueries // nil if the nodes have no load
}

// A nodeSamples value holds the lookups on one node. Its judge methods compare them with the fault's DNS rule, and
// return the measured values and a summary.
type nodeSamples struct {
	Node            string
	BaselineLatency time.Duration // the latency of a lookup before the fault
	Lookups         []lookup      // of names that the fault matches
	Controls        []lookup      // of a name that it does not match
}

// An ownQueries value counts the queries of the nodes' own processes since the injection.
type ownQueries struct {
	Matched, Affected int
	Names             []string // all names that were looked up
}

// judgeFault compares each node's lookups with the rule. The values are those of the last node.
func judgeFault(s samples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	var values map[string]any
	var summary string
	for _, node := range s.Nodes {
		switch s.Rule.Kind {
		case plan.DNSDelay:
			values, summary = node.judgeDelay(&f, s.Rule.Delay)
		case plan.DNSError:
			values, summary = node.judgeFailures(&f, s.Rule, s.QueryInterval)
		default:
			values, summary = node.judgeStaleness(&f)
		}

		if good, n := countUnaffected(node.Controls, s.Rule); n >= minControlLookups && good == 0 {
			f.Mismatch("%s: a name that does not match %s is affected too", node.Node, s.Rule.Pattern)
		}
	}

	if s.OwnQueries != nil && f.IsEmpty() {
		values["node_queries_n"] = s.OwnQueries.Matched
		values["node_affected_n"] = s.OwnQueries.Affected
		summary += s.judgeOwnQueries(&f)
	}
	return f.Answer(values, summary)
}

// judgeOwnQueries records a finding unless the fault changed a reply to one of the nodes' own queries. It returns an
// addition to the summary.
func (s samples) judgeOwnQueries(f *fault.Findings) string {
	var nodeNames []string
	for _, node := range s.Nodes {
		nodeNames = append(nodeNames, node.Node)
	}
	nodes := strings.Join(nodeNames, ", ")
	names := strings.Join(s.OwnQueries.Names, ", ")

	switch q := s.OwnQueries; {
	case q.Affected > 0:
		return fmt.Sprintf("; it affected %d of %d queries of %s", q.Affected, q.Matched, nodes)
	case q.Matched > 0:
		f.NoEffect(run.CauseNoAffectedCall, "it affected none of %d queries of %s (for %.200s)", q.Matched, nodes,
			names)
	case names != "":
		f.NoEffect(run.CauseNoAffectedCall, "%s did not look up %s, only %.200s", nodes, s.Rule.Pattern, names)
	default:
		f.NoEffect(run.CauseNoAffectedCall, "%s made no DNS query during the fault", nodes)
	}
	return ""
}

// judgeHeal checks that the rule no longer affects the lookups on any node.
func judgeHeal(s samples) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	total := 0
	for _, node := range s.Nodes {
		good, n := countUnaffected(node.Lookups, s.Rule)
		total += good
		switch {
		case n == 0:
			node.reportTooFew(&f, n, time.Second)
		case good == 0 || (good < n && s.Rule.Delay == 0): // one fast reply shows that a delay is gone
			f.Mismatch("%s: %d of %d probe queries are still affected", node.Node, n-good, n)
		}
	}
	return f.Answer(map[string]any{"n": total}, fmt.Sprintf("%d DNS queries answered as usual", total))
}

// baselineLatencyOf returns the latency of a lookup without a fault, given the lookups before the injection.
func baselineLatencyOf(lookups []lookup) time.Duration {
	fastest := stats.Quantile(nodeSamples{Lookups: lookups}.latencies(), 0)
	return min(max(fastest, 0), maxBaselineLatency)
}

// reportTooFew records that there are too few lookups to judge.
func (s nodeSamples) reportTooFew(f *fault.Findings, have int, needs time.Duration) (map[string]any, string) {
	if slices.ContainsFunc(s.Lookups, func(l lookup) bool { return l.OtherFailureProb == 1 }) {
		f.Unknown(run.CauseOtherFault, "%s: another fault fails all queries", s.Node)
	} else {
		f.TooFewSamples(needs, "%s: only %d probe queries ended", s.Node, have)
	}
	return map[string]any{"n": have}, ""
}

// latencies returns the latencies of the answered lookups, minus the baseline latency and the delays of other faults.
func (s nodeSamples) latencies() (all []time.Duration) {
	for _, l := range s.Lookups {
		if l.Reply != nil {
			all = append(all, l.Latency-l.OtherDelay-s.BaselineLatency)
		}
	}
	return all
}

func (s nodeSamples) judgeDelay(f *fault.Findings, want time.Duration) (map[string]any, string) {
	all := s.latencies()
	if len(all) < minLookups {
		return s.reportTooFew(f, len(all), want+time.Second)
	}

	got := stats.Quantile(all, 0.5)
	// A busy host only adds to a latency, so the fastest lookup decides whether the delay is too long.
	tolerance := fault.Tolerance(want, delayToleranceFraction, minDelayTolerance)
	if got < want-tolerance || slices.Min(all) > want+tolerance {
		f.Mismatch("%s: %s, tolerance ±%s", s.Node, fault.FormatSigned(got), fault.FormatDuration(tolerance))
	} else if !fault.ShowsEffect(got, want) {
		f.Mismatch("%s: %s, less than half of the delay", s.Node, fault.FormatSigned(got))
	}

	values := map[string]any{"n": len(all), "p50_ns": int64(got), "p99_ns": int64(stats.Quantile(all, 0.99))}
	return values, fmt.Sprintf("DNS latency %s (requested %s)", fault.FormatSigned(got), fault.FormatSigned(want))
}

// samplesNeededFor returns how many lookups are needed to verify that the given fraction of queries fails.
func samplesNeededFor(share float64) int {
	if share == 1 {
		return minLookups
	}
	return max(minRateLookups, int(minExpectedFailures/max(share, minSampledShare)))
}

func (s nodeSamples) judgeFailures(
	f *fault.Findings, want nameserver.Rule, queryInterval time.Duration,
) (map[string]any, string) {
	var n, failed int
	var expected, byOthers float64
	for _, l := range s.Lookups {
		if !l.NameExists && want.Error == nameserver.NXDomain {
			f.NoEffect(run.CauseNoAffectedCall, "%s does not resolve without the fault either", l.Name)
			return map[string]any{"n": 0}, ""
		}
		if l.OtherFailureProb == 1 || l.isRecent() {
			continue
		}
		n++
		expected += 1 - (1-want.Share)*(1-l.OtherFailureProb)
		byOthers += l.OtherFailureProb
		if l.failure() == want.Error || l.mayHaveOtherFailure() {
			failed++
		}
	}

	needed := samplesNeededFor(want.Share)
	if n < needed {
		return s.reportTooFew(f, n, time.Second+time.Duration(2*needed)*queryInterval)
	}

	got := float64(failed) / float64(n)
	expected /= float64(n)
	byOthers /= float64(n)
	sigma := fault.ProportionStdErr(expected, n)
	if failed == 0 || math.Abs(got-expected) > rateToleranceStdErrs*sigma+rateToleranceFraction*expected {
		f.Mismatch("%s: %d of %d probe queries failed, expected %.3g%%", s.Node, failed, n, 100*expected)
	} else if byOthers > 0 && !fault.ShowsEffect(got-byOthers, expected-byOthers) {
		f.Unknown(run.CauseOtherFault, "%s: another fault explains the %d failed probe queries", s.Node, failed)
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
func (s nodeSamples) judgeStaleness(f *fault.Findings) (map[string]any, string) {
	if len(s.Lookups) == 0 {
		f.NoEffect(run.CauseNoAffectedCall, "%s: no matching name got another address during the fault", s.Node)
		return map[string]any{"n": 0}, ""
	}

	var answered, stale, freshAfterStale int
	var summary string
	wasStale := map[string]bool{}
	for _, l := range s.Lookups {
		if l.Reply == nil || l.mayHaveOtherFailure() {
			continue
		}
		answered++
		if !l.isFresh() {
			stale++
			wasStale[l.Name] = true
			summary = fmt.Sprintf("%s resolved to %v instead of %v", l.Name, l.Reply.Addrs, l.WantIPs)
		} else if wasStale[l.Name] {
			freshAfterStale++
		}
	}
	if answered < minLookups {
		return s.reportTooFew(f, answered, time.Second)
	}

	share := float64(stale) / float64(max(stale+freshAfterStale, 1))
	if share < minStaleShare {
		f.Mismatch("%s: %d of %d answers had the current address", s.Node, answered-stale, answered)
	}
	return map[string]any{"n": answered, "percent": fault.Round1(100 * share)}, summary
}

// countUnaffected returns how many lookups were answered as if the rule did not exist, and how many were considered. It
// ignores lookups that are pending or that another fault may have failed.
func countUnaffected(lookups []lookup, rule nameserver.Rule) (good, n int) {
	for _, l := range lookups {
		if l.isPending() || l.mayHaveOtherFailure() {
			continue
		}
		n++
		slow := rule.Delay > 0 && l.Latency-l.OtherDelay >= rule.Delay
		if !slow && (l.isFresh() || (l.KeptStale && l.failure() == "")) {
			good++
		}
	}
	return good, n
}
