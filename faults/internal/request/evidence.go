package request

import (
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/sys/httpproxy"
)

const (
	delayToleranceFraction = 0.15
	minDelayTolerance      = 3 * time.Millisecond
	// maxSlowedByHost is how many test requests of a round a busy host may slow so much that they look delayed or lost.
	maxSlowedByHost = 2
)

// An ending is how a test request ended, as its sender saw it.
type ending int

const (
	notSent     ending = iota // the connection could not be opened
	served                    // the test server's reply arrived
	gotError                  // a reply with an error arrived
	wasReset                  // the connection broke
	gotNoReply                // the sender gave up
	missedProxy               // the connection was opened, but did not lead to the test server
)

// A testResult is what the sender and the test server saw of one test request.
type testResult struct {
	ending  ending
	arrived bool // whether the test server got the request
	status  int  // the HTTP status or gRPC code of gotError
	latency time.Duration
	err     error // the reason for notSent
}

// A linkResults value holds the test requests of one round on one link.
type linkResults struct {
	link              fault.Link
	matching, control []testResult
	// sampled is set if the rule's percentage applied to the requests. Otherwise the rule must hit them all.
	sampled bool
}

// isUsable reports whether the results say anything about the rule. If not, it records the reason.
func (r linkResults) isUsable(f *fault.Findings) bool {
	for _, t := range slices.Concat(r.control, r.matching) {
		switch t.ending {
		case notSent:
			f.Unknown(run.CauseOtherFault, "%s: a test request could not connect: %v", r.link, t.err)
			return false
		case missedProxy:
			f.Unknown(run.CauseProbeStarved, "%s: a test connection did not reach the proxy in time", r.link)
			return false
		}
	}
	if !slices.ContainsFunc(r.control, func(t testResult) bool { return t.ending == served }) {
		f.Mismatch("%s: a request that does not match was not served", r.link)
		return false
	}
	return true
}

// usualLatency returns the latency of the fastest control request.
func (r linkResults) usualLatency() time.Duration {
	fastest := time.Duration(math.MaxInt64)
	for _, t := range r.control {
		if t.ending == served {
			fastest = min(fastest, t.latency)
		}
	}
	return fastest
}

// classify returns the added latencies of the matching requests that show the rule's effect, and the number of those
// that show neither that effect nor an ordinary reply.
func (r linkResults) classify(rule httpproxy.Rule) (hits []time.Duration, strange int) {
	for _, t := range r.matching {
		added := t.latency - r.usualLatency()
		var isHit bool
		switch rule.Action {
		case httpproxy.Delay:
			isHit = t.ending == served && added >= rule.Delay/2
		case httpproxy.Fail:
			isHit = t.ending == gotError && t.status == rule.Status && !t.arrived
		case httpproxy.ResetReply:
			isHit = t.ending == wasReset && t.arrived
		case httpproxy.DropReply:
			isHit = t.ending == gotNoReply && t.arrived
		}
		if isHit {
			hits = append(hits, added)
		} else if t.ending != served {
			strange++
		}
	}
	return hits, strange
}

// noiseOf returns how many of n test requests may look like hits of a rule only because the host is busy.
func noiseOf(rule httpproxy.Rule, n int) int {
	if rule.Action == httpproxy.Delay || rule.Action == httpproxy.DropReply {
		return min(maxSlowedByHost, n-1)
	}
	return 0
}

// judgeFault compares the results of all links with the rule, and returns the measured values and a summary.
func judgeFault(f *fault.Findings, rule httpproxy.Rule, all []linkResults) (map[string]any, string) {
	var delays []time.Duration
	var percent float64 // as measured on the first usable link
	sent := 0
	for _, r := range all {
		if !r.isUsable(f) {
			continue
		}
		hits, strange := r.classify(rule)
		n := len(r.matching)
		if sent == 0 {
			percent = 100 * float64(len(hits)) / float64(n)
		}
		sent += n
		delays = append(delays, hits...)
		want := float64(n)
		if r.sampled {
			want = want * rule.Percent / 100
		}
		tolerance := fault.Tolerance(rule.Delay, delayToleranceFraction, minDelayTolerance)
		switch {
		case strange > 0:
			f.Mismatch("%s: %d of %d test requests ended in another way", r.link, strange, n)
		case len(hits) == 0 || len(hits) < int(want) || len(hits) > int(math.Ceil(want))+noiseOf(rule, n):
			f.Mismatch("%s: it hit %d of %d test requests", r.link, len(hits), n)
		case rule.Action != httpproxy.Delay:
		// A busy host only adds to a latency, so the fastest request decides whether the delay is too long.
		case stats.Quantile(hits, 0.5) < rule.Delay-tolerance || slices.Min(hits) > rule.Delay+tolerance:
			f.Mismatch("%s: %s, tolerance ±%s", r.link, fault.FormatSigned(stats.Quantile(hits, 0.5)),
				fault.FormatDuration(tolerance))
		}
	}
	values := map[string]any{"n": sent}
	if sent == 0 {
		return values, ""
	}
	values["percent"] = fault.Round1(percent)
	if rule.Action != httpproxy.Delay || len(delays) == 0 {
		return values, fmt.Sprintf("%s for %.3g%% of test requests (requested %.3g%%)", describeEffect(rule), percent,
			rule.Percent)
	}
	median := stats.Quantile(delays, 0.5)
	values["p50_ns"] = int64(median)
	values["p99_ns"] = int64(stats.Quantile(delays, 0.99))
	return values, fmt.Sprintf("%s for %.3g%% of test requests (requested %s)", fault.FormatSigned(median), percent,
		fault.FormatSigned(rule.Delay))
}

func describeEffect(rule httpproxy.Rule) string {
	switch {
	case rule.Action == httpproxy.Delay:
		return "a delay"
	case rule.Action == httpproxy.ResetReply:
		return "a reset instead of the reply"
	case rule.Action == httpproxy.DropReply:
		return "no reply"
	case rule.Protocol == httpproxy.GRPC:
		return plan.GRPCCodes[rule.Status-1]
	}
	return fmt.Sprintf("HTTP %d", rule.Status)
}

// judgeHeal checks that the rule no longer affects test requests that it would all hit, and returns their number.
func judgeHeal(f *fault.Findings, rule httpproxy.Rule, all []linkResults) (sent int) {
	for _, r := range all {
		if !r.isUsable(f) {
			continue
		}
		hits, strange := r.classify(rule)
		n := len(r.matching)
		sent += n
		if strange > 0 || len(hits) > noiseOf(rule, n) {
			f.Mismatch("%s: %d of %d test requests are still affected", r.link, len(hits)+strange, n)
		}
	}
	return sent
}
