package net

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

const (
	traceStepTolerance = 30 * time.Millisecond // how late a step of the trace may begin
	// maxWrongStepFraction is the fraction of the trace's steps that may be wrong, since each step has few samples.
	maxWrongStepFraction = 0.1
	maxStepsShown        = 6 // number of steps that the summary lists
)

// rateTraceSamples are the samples of a bandwidth limit that follows a trace.
type rateTraceSamples struct {
	Trace   plan.RateTrace
	Elapsed time.Duration // time since the replay began
	Links   []traceLink
	TCP     tcpSummary
}

type traceLink struct {
	Link   fault.Link
	Others wire.Impairment // the link's impairment without the trace
	Trains []traceTrain
}

// A traceTrain is a packet train whose size suits the rate at the time when it was sent.
type traceTrain struct {
	SentAt     time.Duration // time since the replay began
	FrameBytes int
	arrivals
}

// judgeRateTrace compares the rate of each packet train with the rate of the trace when the train left the queue.
func judgeRateTrace(s rateTraceSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	var shown []string
	var requested, measured float64
	var stepCount, wrongCount, trainCount int
	for i, l := range s.Links {
		hasJitter := l.Others.Jitter > 0 || jitterReorders(l.Others)
		if hasJitter || l.Others.Reorder > 0 || l.Others.Partition {
			f.Unknown(run.CauseOtherFault, "%s: jitter, reordering or a partition masks the rate", l.Link)
			continue
		}

		steps := l.measureSteps(s.Trace)
		trains, wrong := s.checkSteps(&f, l.Link, steps)
		stepCount += len(steps)
		wrongCount += wrong
		trainCount += trains
		for _, step := range steps {
			requested += float64(step.BitsPerSec)
			measured += step.median()
			if i == 0 && len(shown) < maxStepsShown {
				shown = append(shown, step.String())
			}
		}
	}

	values := map[string]any{
		"bits_per_s": measured / float64(max(stepCount, 1)), "asked_bits_per_s": requested / float64(max(stepCount, 1)),
		"steps": stepCount, "steps_off": wrongCount, "n": trainCount,
	}
	why := fmt.Sprintf("bandwidth follows the trace in %d of %s", stepCount-wrongCount,
		quantity.Plural(stepCount, "measured step"))
	if len(shown) > 0 {
		why += "; " + strings.Join(shown, ", ")
	}
	return f.Answer(values, fmt.Sprintf("%s; %d probe trains%s", why, trainCount, s.TCP.report(values)))
}

// checkSteps checks the measured steps of one link. It returns the numbers of their trains and of the wrong steps.
func (s rateTraceSamples) checkSteps(f *fault.Findings, l fault.Link, steps []*stepRates) (trains, wrongCount int) {
	var wrong []*stepRates
	for _, step := range steps {
		trains += len(step.rates)
		if step.isOutsideTolerance() {
			wrong = append(wrong, step)
		}
	}

	hadRate := slices.ContainsFunc(s.Trace, func(step plan.RateStep) bool {
		return step.BitsPerSec > 0 && step.At < s.Elapsed
	})
	measuredRate := slices.ContainsFunc(steps, func(step *stepRates) bool { return step.BitsPerSec > 0 })
	switch {
	case trains < minTrains:
		f.TooFewSamples(2*s.Elapsed, "%s: only %d probe trains could be timed", l, trains)
	case float64(len(wrong)) > maxWrongStepFraction*float64(len(steps)):
		f.Mismatch("%s: %d of %d steps are beyond the tolerance, first %s", l, len(wrong), len(steps), wrong[0])
	case hadRate && !measuredRate:
		f.TooFewSamples(2*s.Elapsed, "%s: no probe train could be timed at a rate above 0", l)
	}
	return trains, len(wrong)
}

// A stepRates holds the rates that packet trains measured on one link during one step of a trace.
type stepRates struct {
	plan.RateStep
	rates    []float64
	outliers int // number of rates that are outside the tolerance
}

func (s *stepRates) median() float64 { return stats.Quantile(s.rates, 0.5) }

// isOutsideTolerance reports whether most of the step's measured rates are outside the tolerance. Single outliers are
// ignored, because an interrupted sender spreads out the packets of a train.
func (s *stepRates) isOutsideTolerance() bool { return 2*s.outliers > len(s.rates) }

func (s *stepRates) String() string {
	return fmt.Sprintf("%s at %s (requested %s)", fault.FormatBitRate(s.median()), fault.FormatDuration(s.At),
		fault.FormatBitRate(float64(s.BitsPerSec)))
}

// measuredSteps holds the steps of a trace by their start times.
type measuredSteps map[time.Duration]*stepRates

// measureSteps groups the rates of the link's trains by the step of the trace that applied to them, in order of time.
func (l traceLink) measureSteps(trace plan.RateTrace) []*stepRates {
	steps := measuredSteps{}
	for _, train := range l.Trains {
		steps.addOutage(trace, train, l.Others)
		steps.addRate(trace, train, l.Others)
	}
	return slices.SortedFunc(maps.Values(steps), func(a, b *stepRates) int { return cmp.Compare(a.At, b.At) })
}

// addOutage records whether a train that was sent at a rate of 0 stayed in the queue until the end of that step.
func (m measuredSteps) addOutage(trace plan.RateTrace, train traceTrain, others wire.Impairment) {
	step, end := trace.At(train.SentAt)
	from, to := step.At+traceStepTolerance, end-traceStepTolerance
	if step.BitsPerSec > 0 || train.SentAt < from || train.SentAt >= to {
		return
	}

	if departures := train.departures(others); len(departures) > 0 && slices.Min(departures) < to {
		rate, _ := arrivalRate(train.arrivals, train.FrameBytes) // 0 if only a few packets leaked
		m.add(step, rate, true)
	} else {
		m.add(step, 0, false)
	}
}

// addRate records the rate of a train that left the queue within one step, if that rate can be measured.
func (m measuredSteps) addRate(trace plan.RateTrace, train traceTrain, others wire.Impairment) {
	rate, ok := arrivalRate(train.arrivals, train.FrameBytes)
	if !ok {
		return
	}

	departures := train.departures(others)
	first, last := slices.Min(departures), slices.Max(departures)
	step, end := trace.At(first)
	isMasked := others.RateBitsPerSec > 0 && others.RateBitsPerSec <= step.BitsPerSec
	isWithinStep := first >= step.At+traceStepTolerance && last < end
	if step.BitsPerSec == 0 || isMasked || !isWithinStep {
		return
	}

	want := float64(step.BitsPerSec)
	tolerance := maxRateTolerance + relativeTimingError(len(departures), train.FrameBytes, want)
	if tolerance < maxRateError {
		rate *= rateOverhead(others)
		m.add(step, rate, rateDeviates(rate, want, tolerance))
	}
}

func (m measuredSteps) add(step plan.RateStep, rate float64, isOutlier bool) {
	if m[step.At] == nil {
		m[step.At] = &stepRates{RateStep: step}
	}
	s := m[step.At]
	s.rates = append(s.rates, rate)
	if isOutlier {
		s.outliers++
	}
}

// departures returns when each packet left the queue, as the time since the replay began.
func (t traceTrain) departures(others wire.Impairment) []time.Duration {
	return subtractDelay(t.Delays, others.Delay-t.SentAt)
}
