package net

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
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
	// packet trains per second; odd, so that they do not synchronize with the trace's steps
	maxTraceTrainRate = 17.0
	// rate in bit/s for which packet trains are sized while the trace's rate is 0
	outageTrainRate = 100e3
)

func newRateTraceMeter(m *rateMeter, d fault.Dose) (fault.Meter, error) {
	trace, err := plan.ParseRates(d.String("trace"))
	t := &rateTraceMeter{Meter: m, rate: m, trace: trace, peakParams: d}
	usual := m.trainShape
	m.TrainsPerSecond = maxTraceTrainRate
	m.sendPeriodicTrain = func(i int) {
		shape := usual
		if fired := t.replayStart.Load(); fired != nil {
			step, _ := trace.At(time.Since(*fired))
			shape = m.b.trainShapeFor(cmp.Or(float64(step.BitsPerSec), outageTrainRate), queueBytesOf(d), m.packet)
		}
		if m.pacers[i].isDue(shape.denseRate(len(m.links)) / maxTraceTrainRate) {
			m.probes.send(i, shape.Size, shape.Count)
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

func (t *rateTraceMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	t.replayStart.CompareAndSwap(nil, new(time.Now()))
	fired := *t.replayStart.Load()
	<-ctx.Done()

	s := rateTraceSamples{Trace: t.trace}
	for i, l := range t.rate.links {
		span, others := t.otherImpairments(l, fired)
		seen := t.rate.probes.completedIn(i, span, others.Delay+arrivalTimeout)
		s.Links = append(s.Links, traceLink{Link: l, Others: others, Trains: splitIntoTrains(seen, fired)})
	}
	s.Elapsed = time.Since(fired)
	s.TCP = t.rate.tcp.summarize()
	return fault.Judge(judgeRateTrace, s, d)
}
