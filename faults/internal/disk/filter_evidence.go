package disk

import (
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/stats"
)

// A control file is affected if its added latency exceeds both this fraction of the fault's delay and this floor.
const (
	controlDelayFraction = 0.75
	minControlDelay      = 2 * time.Millisecond
)

// A filterSamples value holds the probes of a fault that must affect only the files that match a glob.
type filterSamples struct {
	Matching innerVerdict // the positive verdict on the files that match
	Op       faultfs.Op
	Glob     string
	MinDelay time.Duration // the minimum latency that the fault adds to an affected operation; 0 if it adds none
	Measured time.Duration
	Controls []controlFile
}

// A controlFile holds the operations on a file that does not match.
type controlFile struct {
	probeSamples
	BaselineP10 time.Duration
}

// judgeFilter checks that the fault affected no control file.
func judgeFilter(s filterSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	values := s.Matching.copyValues()
	n := 0
	for _, c := range s.Controls {
		if effect := s.effectOn(c); effect != "" {
			return fault.AnswerNo(values, "%s: a probe %s on a file that does not match %s %s", c.Node, opName(s.Op),
				s.Glob, effect)
		}
		n += len(c.Ops)
	}

	values["other_files_n"] = n
	return fault.AnswerYes(values, "%s; on a file that matches %s, while %s on another file were unaffected",
		s.Matching.Answer.Why, s.Glob, formatOpCount(n, s.Op))
}

// effectOn describes how a control file was affected, or returns "" if it was not.
func (s filterSamples) effectOn(c controlFile) string {
	if len(c.Ops) == 0 && c.InFlight > max(scale(s.Measured, minBlockedFraction), longDelay) {
		return "is blocked"
	}

	added := stats.Quantile(c.latencies(), comparedQuantile) - c.BaselineP10
	canShowDelay := s.MinDelay > 0 && len(c.Ops) >= minDelaySamples
	if canShowDelay && added > fault.Tolerance(s.MinDelay, controlDelayFraction, minControlDelay) {
		return "took " + fault.FormatDuration(added) + " longer"
	}

	for _, op := range slices.Backward(c.Ops) {
		if op.failed() {
			return "failed: " + op.Failure
		}
	}
	return ""
}
