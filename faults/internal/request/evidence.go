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
	// minHitFraction is the fraction of the delay from which a request counts as delayed.
	minHitFraction = 0.5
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
	Ending  ending
	Arrived bool // whether the test server got the request
	Status  int  // the HTTP status or gRPC code of gotError
	Latency time.Duration
	Err     string // the reason for notSent
}

// A linkResults value holds the test requests of one round on one link.
type linkResults struct {
	Link              fault.Link
	Matching, Control []testResult
	// Sampled is set if the rule's percentage applied to the requests. Otherwise the rule must hit them all.
	Sampled bool
}

// A samples value holds what a meter has observed, during the fault or after its heal.
type samples struct {
	Rule  httpproxy.Rule // the requested fault
	Links []linkResults  // the latest round of test requests; nil if none has ended
	// Masked is set if the test requests say nothing, because another fault has the same selectors and action.
	Masked  bool
	Traffic *traffic // nil if the application has no load
}

const maskedMessage = "another fault does the same to the same requests"

// isUsable reports whether the results say anything about the rule. If not, it records the reason.
func (r linkResults) isUsable(f *fault.Findings) bool {
	for _, t := range slices.Concat(r.Control, r.Matching) {
		switch t.Ending {
		case notSent:
			f.Unknown(run.CauseOtherFault, "%s: a test request could not connect: %s", r.Link, t.Err)
			return false
		case missedProxy:
			f.Unknown(run.CauseProbeStarved, "%s: a test connection did not reach the proxy in time", r.Link)
			return false
		}
	}
	if !slices.ContainsFunc(r.Control, func(t testResult) bool { return t.Ending == served }) {
		f.Mismatch("%s: a request that does not match was not served", r.Link)
		return false
	}
	return true
}

// usualLatency returns the latency of the fastest control request.
func (r linkResults) usualLatency() time.Duration {
	fastest := time.Duration(math.MaxInt64)
	for _, t := range r.Control {
		if t.Ending == served {
			fastest = min(fastest, t.Latency)
		}
	}
	return fastest
}

// classify returns the added latencies of the matching requests that show the rule's effect, and the number of those
// that show neither that effect nor an ordinary reply.
func (r linkResults) classify(rule httpproxy.Rule) (hits []time.Duration, strange int) {
	for _, t := range r.Matching {
		added := t.Latency - r.usualLatency()
		var isHit bool
		switch rule.Action {
		case httpproxy.Delay:
			isHit = t.Ending == served && float64(added) >= minHitFraction*float64(rule.Delay)
		case httpproxy.Fail:
			isHit = t.Ending == gotError && t.Status == rule.Status && !t.Arrived
		case httpproxy.ResetReply:
			isHit = t.Ending == wasReset && t.Arrived
		case httpproxy.DropReply:
			isHit = t.Ending == gotNoReply && t.Arrived
		}
		if isHit {
			hits = append(hits, added)
		} else if t.Ending != served {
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

// judgeFault checks that the test requests show the rule's effect, and that the rule hit a request of the application.
func judgeFault(s samples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	values := map[string]any{"n": 0}
	var summary string
	switch {
	case s.Masked:
		f.Unknown(run.CauseOtherFault, maskedMessage)
	case s.Links == nil:
		f.TooFewSamples(s.Rule.Delay+time.Second, "the test requests have not ended")
	default:
		values, summary = judgeRound(&f, s.Rule, s.Links)
	}

	if s.Traffic != nil {
		s.Traffic.addValues(values, s.Rule.Action)
		if f.IsEmpty() {
			summary += s.Traffic.judge(&f)
		}
	}
	return f.Answer(values, summary)
}

// judgeRound compares the results of all links with the rule, and returns the measured values and a summary.
func judgeRound(f *fault.Findings, rule httpproxy.Rule, all []linkResults) (map[string]any, string) {
	var delays []time.Duration
	var percent float64 // as measured on the first usable link
	sent := 0
	for _, r := range all {
		if !r.isUsable(f) {
			continue
		}
		hits := r.judge(f, rule)
		if sent == 0 {
			percent = 100 * float64(len(hits)) / float64(len(r.Matching))
		}
		sent += len(r.Matching)
		delays = append(delays, hits...)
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

// judge compares the results of one link with the rule, and returns the added latencies of the requests that it hit.
func (r linkResults) judge(f *fault.Findings, rule httpproxy.Rule) []time.Duration {
	hits, strange := r.classify(rule)
	n := len(r.Matching)
	want := float64(n)
	if r.Sampled {
		want = want * rule.Percent / 100
	}

	switch {
	case strange > 0:
		f.Mismatch("%s: %d of %d test requests ended in another way", r.Link, strange, n)
	case len(hits) < max(int(want), 1) || len(hits) > int(math.Ceil(want))+noiseOf(rule, n):
		f.Mismatch("%s: it hit %d of %d test requests", r.Link, len(hits), n)
	case rule.Action == httpproxy.Delay:
		median := stats.Quantile(hits, 0.5)
		tolerance := fault.Tolerance(rule.Delay, delayToleranceFraction, minDelayTolerance)
		// A busy host only adds to a latency, so the fastest request decides whether the delay is too long.
		if median < rule.Delay-tolerance || slices.Min(hits) > rule.Delay+tolerance {
			f.Mismatch("%s: %s, tolerance ±%s", r.Link, fault.FormatSigned(median), fault.FormatDuration(tolerance))
		}
	}
	return hits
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

// judgeHeal checks that the rule no longer affects test requests that it would all hit.
func judgeHeal(s samples) (fault.Reading, fault.Answer, error) {
	if s.Masked {
		return fault.AnswerUnknown(run.CauseOtherFault, nil, maskedMessage)
	}

	var f fault.Findings
	sent := 0
	for _, r := range s.Links {
		if !r.isUsable(&f) {
			continue
		}
		hits, strange := r.classify(s.Rule)
		n := len(r.Matching)
		sent += n
		if strange > 0 || len(hits) > noiseOf(s.Rule, n) {
			f.Mismatch("%s: %d of %d test requests are still affected", r.Link, len(hits)+strange, n)
		}
	}

	values := map[string]any{"n": sent}
	if s.Traffic != nil {
		s.Traffic.addValues(values, s.Rule.Action)
	}
	if !f.IsEmpty() {
		return f.Answer(values, "")
	}
	return fault.AnswerYes(values, "test requests are served as usual")
}
