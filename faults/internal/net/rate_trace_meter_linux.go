package net

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

// A rateTraceMeter verifies a bandwidth limit that follows a trace. It compares the arrival rate of each train of probe
// packets with the rate that the trace specifies when the train arrives. It tracks the position in the trace itself,
// from the time of the injection.
type rateTraceMeter struct {
	fault.Meter // provides Baseline and Close; it is the rateMeter in the next field
	rate        *rateMeter
	trace       plan.RateTrace
	peakParams  fault.Dose
	replayStart atomic.Pointer[time.Time] // when the replay began; nil while the trace is not replayed
}

const (
	traceStepTolerance = 30 * time.Millisecond // how late a step of the trace may begin
	// packet trains per second; odd, so that they do not synchronize with the trace's steps
	maxTraceTrainRate = 17.0
	// fraction of the trace's steps that may be wrong, since each step has few samples
	maxWrongStepFraction = 0.1
	// rate in bit/s for which packet trains are sized while the trace's rate is 0
	outageTrainRate = 100e3
	maxStepsShown   = 6 // number of steps that the summary lists
)

func newRateTraceMeter(m *rateMeter, d fault.Dose) (fault.Meter, error) {
	trace, err := plan.ParseRates(d.String("trace"))
	t := &rateTraceMeter{Meter: m, rate: m, trace: trace, peakParams: d}
	usual := m.trainShape
	m.trainsPerSecond = maxTraceTrainRate
	due := make([]float64, len(m.links)) // number of packet trains that are due on each link, including fractions
	m.sendPeriodicTrain = func(i int) {
		shape := usual
		if fired := t.replayStart.Load(); fired != nil {
			step, _ := trace.At(time.Since(*fired))
			shape = m.b.trainShapeFor(cmp.Or(float64(step.BitsPerSec), outageTrainRate), queueBytesOf(d), m.packet)
		}
		due[i] += min(shape.trainsPerSecond/maxTraceTrainRate, 1)
		if due[i] >= 1 {
			due[i]--
			m.probes.send(i, shape.size, shape.count)
		}
	}
	return t, err
}

func (t *rateTraceMeter) Fires() { t.replayStart.Store(new(time.Now())) }

func (t *rateTraceMeter) Undone(ctx context.Context, d fault.Dose) string {
	return t.rate.Undone(ctx, d)
}

func (t *rateTraceMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	t.replayStart.Store(nil)
	return t.rate.Healed(ctx)
}

// A traceStepRates holds the rates that trains of probe packets measured on one link, while one entry (step) of a
// bandwidth trace applied.
type traceStepRates struct {
	plan.RateStep
	rates    []float64
	outliers int // number of rates that are outside the tolerance
}

// isOutsideTolerance reports whether most of the step's measured rates are outside the tolerance. Single outliers are
// ignored, because an interrupted sender spreads out the packets of a train.
func (s *traceStepRates) isOutsideTolerance() bool { return 2*s.outliers > len(s.rates) }

// measureTraceSteps groups the rates of the packet trains in probes by the step of the bandwidth trace that applied to
// them. The trace began at traceStart. others is the link's impairment without the trace.
func measureTraceSteps(
	trace plan.RateTrace, traceStart time.Time, probes []probeRecord, others wire.Impairment,
) []*traceStepRates {
	steps := map[time.Duration]*traceStepRates{}
	add := func(step plan.RateStep, bits float64, off bool) {
		if steps[step.At] == nil {
			steps[step.At] = &traceStepRates{RateStep: step}
		}
		s := steps[step.At]
		s.rates = append(s.rates, bits)
		if off {
			s.outliers++
		}
	}
	for len(probes) > 0 {
		n := 1
		for n < len(probes) && probes[n].sentWall == probes[0].sentWall {
			n++
		}
		train := probes[:n]
		probes = probes[n:]
		sent := train[0].sentAt.Sub(traceStart)
		// when each packet left the queue, relative to traceStart
		departures := subtractDelay(probeDelays(train), others.Delay-sent)
		frame := int(train[0].size) + frameHeadersLen
		bits, timed := arrivalRate(train, frame)
		if step, end := trace.At(sent); step.BitsPerSec == 0 && sent >= step.At+traceStepTolerance &&
			sent < end-traceStepTolerance {
			if len(departures) > 0 && slices.Min(departures) < end-traceStepTolerance {
				add(step, bits, true)
			} else {
				add(step, 0, false)
			}
		}
		if !timed {
			continue
		}
		step, end := trace.At(slices.Min(departures))
		if other := others.RateBitsPerSec; (other > 0 && other <= step.BitsPerSec) || step.BitsPerSec == 0 {
			continue
		}
		want := float64(step.BitsPerSec)
		trainSeconds := float64((len(departures)-1)*frame*8) / want
		tolerance := 2*rateTolerance + trainTimingError.Seconds()/trainSeconds
		if slices.Min(departures) >= step.At+traceStepTolerance && slices.Max(departures) < end &&
			tolerance < maxRateError {
			bits *= (1 + others.Duplicate) / max(1-others.Corrupt, 0.01)
			add(step, bits, bits < want*(1-tolerance) || bits > want*(1+tolerance))
		}
	}
	return slices.SortedFunc(maps.Values(steps), func(a, b *traceStepRates) int { return cmp.Compare(a.At, b.At) })
}

// otherImpairments returns the longest time range since the injection in which only the trace changed on a link, and
// the link's impairment without the trace during that range.
func (t *rateTraceMeter) otherImpairments(l fault.Link, traceStart time.Time) (fault.Spans, wire.Impairment) {
	own := map[wire.Impairment]bool{}
	limit, _ := rateImpairment(t.peakParams) // the parameters were injected, so they are valid
	for _, step := range t.trace {
		limit.RateBitsPerSec = max(step.BitsPerSec, 1)
		own[limit] = true
	}
	all := t.rate.impairmentHistory(l, traceStart, time.Now())
	s, _ := fault.LongestStablePeriod(omitRequests(all, func(imp wire.Impairment) bool { return own[imp] }))
	others, _ := t.rate.b.composeImpairments(l, s.Requests, wire.Impairment{})
	return fault.Spans{{From: s.From, To: s.To}}, others
}

// hadNonzeroRate reports whether the trace has a rate above 0 at any time between its start and the given offset.
func (t *rateTraceMeter) hadNonzeroRate(offset time.Duration) bool {
	return slices.ContainsFunc(t.trace, func(s plan.RateStep) bool { return s.BitsPerSec > 0 && s.At < offset })
}

func (t *rateTraceMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	t.replayStart.CompareAndSwap(nil, new(time.Now()))
	fired := *t.replayStart.Load()
	<-ctx.Done()
	var found fault.Findings
	var shown []string
	var requested, measured float64
	var steps, trains, missed int
	for i, l := range t.rate.links {
		span, others := t.otherImpairments(l, fired)
		if others.Partition || jitterReorders(others) || others.Reorder > 0 || others.Jitter > 0 {
			found.Unknown(run.CauseOtherFault, "%s: jitter, reordering or a partition masks the rate", l)
			continue
		}
		read := measureTraceSteps(t.trace, fired, t.rate.probes.completedIn(i, span, others.Delay+arrivalTimeout),
			others)
		var wrong []string
		n := 0
		for _, s := range read {
			got := stats.Quantile(s.rates, 0.5)
			text := fmt.Sprintf("%s at %s (requested %s)", fault.FormatBitRate(got), fault.FormatDuration(s.At),
				fault.FormatBitRate(float64(s.BitsPerSec)))
			if s.isOutsideTolerance() {
				wrong = append(wrong, text)
			}
			if i == 0 && len(shown) < maxStepsShown {
				shown = append(shown, text)
			}
			n += len(s.rates)
			requested += float64(s.BitsPerSec)
			measured += got
		}
		steps += len(read)
		trains += n
		missed += len(wrong)
		switch {
		case n < minTrains:
			found.TooFewSamples(2*time.Since(fired), "%s: only %d probe trains could be timed", l, n)
		case float64(len(wrong)) > maxWrongStepFraction*float64(len(read)):
			found.Mismatch("%s: %d of %d steps are beyond the tolerance, first %s", l, len(wrong), len(read), wrong[0])
		case t.hadNonzeroRate(time.Since(fired)) &&
			!slices.ContainsFunc(read, func(s *traceStepRates) bool { return s.BitsPerSec > 0 }):
			found.TooFewSamples(2*time.Since(fired), "%s: no probe train could be timed at a rate above 0", l)
		}
	}
	values := map[string]any{
		"bits_per_s": measured / float64(max(steps, 1)), "asked_bits_per_s": requested / float64(max(steps, 1)),
		"steps": steps, "steps_off": missed, "n": trains,
	}
	why := fmt.Sprintf("bandwidth follows the trace in %d of %s", steps-missed, quantity.Plural(steps, "measured step"))
	if len(shown) > 0 {
		why += "; " + strings.Join(shown, ", ")
	}
	return found.Answer(values, fmt.Sprintf("%s; %d probe trains%s", why, trains, t.rate.tcp.summarize(values)))
}
