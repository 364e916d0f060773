package server

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"brownout/faults/internal/clock"
	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/kvserver"
)

const (
	// minDriftTolerance is the smallest tolerance of a drift that is measured by TIME replies, in percentage points.
	minDriftTolerance = 0.05
	// maxDriftUncertainty is the largest tolerance, as a fraction of the requested drift, at which samples from inside
	// a node's processes are conclusive.
	maxDriftUncertainty = 0.5
)

// skewSamples are the observations of clock.skew.
type skewSamples struct {
	Request kvserver.ClockRequest
	Nodes   []skewedNode
}

// needsSecondSample reports whether the fault is a drift, and the clocks were sampled only once.
func (s skewSamples) needsSecondSample() bool {
	return s.Request.Rate != 0 && s.Nodes[0].elapsed() <= 0
}

// A skewedNode holds the samples of one node's wall clock.
type skewedNode struct {
	Name     string
	Baseline clock.Sample
	First    clock.Sample // the first sample since the fault became active
	Last     clock.Sample

	HealedOffset time.Duration // the offset that the fault requested; set only after the heal
}

func (n skewedNode) elapsed() time.Duration { return n.Last.When.Sub(n.First.When) }

// isReadInProcess reports whether the node's processes read the clock, as opposed to replying to TIME.
func (n skewedNode) isReadInProcess() bool { return n.Last.Processes > 0 }

// offset returns the clock's offset from its baseline, and the tolerance of that offset.
func (n skewedNode) offset() (offset clock.Sample, tolerance time.Duration) {
	tolerance = clock.OffsetTolerance
	if n.isReadInProcess() {
		tolerance = clock.InProcessOffsetTolerance
	}
	offset = clock.Sample{Off: n.Last.Off - n.Baseline.Off, Err: n.Last.Err + n.Baseline.Err}
	return offset, tolerance + offset.Err
}

// drift returns the clock's drift in percent, and its uncertainty and tolerance in percentage points.
func (n skewedNode) drift(requestedRate float64) (percent, uncertainty, tolerance float64) {
	elapsed := float64(max(n.elapsed(), 1))
	uncertainty = 100 * float64(n.Last.Err+n.First.Err) / elapsed
	tolerance = max(100*clock.DriftToleranceFraction*math.Abs(requestedRate), uncertainty)
	if !n.isReadInProcess() {
		tolerance = max(tolerance, minDriftTolerance)
	}
	return 100 * float64(n.Last.Off-n.First.Off) / elapsed, uncertainty, tolerance
}

// judgeSkew checks that each node's clock has the requested offset or drift.
func judgeSkew(s skewSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	if s.needsSecondSample() {
		return fault.AnswerTooShort(2*time.Second, "a drift needs two samples")
	}

	reads := 0
	for _, n := range s.Nodes {
		reads += cmp.Or(n.Last.Processes, clock.ReadsPerSample)
	}
	values := map[string]any{"n": reads}

	if s.Request.Rate == 0 {
		return judgeOffset(s, values)
	}
	return judgeDrift(s, values)
}

func judgeOffset(s skewSamples, values map[string]any) (fault.Reading, fault.Answer, error) {
	want := time.Duration(s.Request.OffsetNS)
	var found fault.Findings
	var summaries []string
	for _, n := range s.Nodes {
		source := fmt.Sprintf("n=%d TIME replies", clock.ReadsPerSample)
		if n.isReadInProcess() {
			source = "read by " + quantity.Plural(n.Last.Processes, "process")
		}

		got, tolerance := n.offset()
		values["off_ns"] = int64(got.Off)
		summaries = append(summaries, fmt.Sprintf("%s: clock offset %s (requested %s); %s", n.Name,
			fault.FormatDuration(got.Off), want, source))
		if (got.Off - want).Abs() > tolerance {
			found.Mismatch("%s: tolerance %s", n.Name, fault.FormatDuration(tolerance))
		} else {
			got.CheckEffect(&found, n.Name, want)
		}
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

func judgeDrift(s skewSamples, values map[string]any) (fault.Reading, fault.Answer, error) {
	want := 100 * s.Request.Rate
	var found fault.Findings
	var summaries []string
	for _, n := range s.Nodes {
		got, uncertainty, tolerance := n.drift(s.Request.Rate)
		if n.isReadInProcess() && tolerance > maxDriftUncertainty*math.Abs(want) {
			return fault.AnswerTooShort(4*n.elapsed(), "the drift is within the uncertainty of its samples")
		}

		values["percent"] = got
		summaries = append(summaries, fmt.Sprintf("%s: clock drift %+.4g%% (requested %+.4g%%) over %s", n.Name, got,
			want, fault.FormatDuration(n.elapsed())))
		switch isAbsent := !fault.ShowsEffect(got, want); {
		case math.Abs(got-want) > tolerance:
			found.Mismatch("%s: tolerance %.3g percentage points", n.Name, tolerance)
		case isAbsent && math.Abs(got-want) <= uncertainty:
			found.TooFewSamples(4*n.elapsed(), "%s: the drift is within the uncertainty of its samples", n.Name)
		case isAbsent:
			found.Mismatch("%s: less than half of the request", n.Name)
		}
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

// judgeSkewHeal checks that a node's clock is back at its baseline.
func judgeSkewHeal(n skewedNode) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"off_ns": int64(n.Last.Off)}
	offset, tolerance := n.offset()
	if offset.Off.Abs() > tolerance {
		return fault.AnswerNo(values, "%s: clock offset is still %s, tolerance %s", n.Name,
			fault.FormatDuration(n.Last.Off), fault.FormatDuration(tolerance))
	}
	if offset.StillShows(n.HealedOffset) {
		return fault.AnswerNo(values, "%s: clock offset is still %s", n.Name, fault.FormatDuration(n.Last.Off))
	}
	return fault.AnswerYes(values, "no clock offset")
}
