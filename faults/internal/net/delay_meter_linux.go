package net

import (
	"context"
	"time"

	"brownout/faults/internal/fault"
)

// A delayMeter measures one-way delays and their distribution.
type delayMeter struct {
	linkMeter
	params fault.Dose
}

func newDelayMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	m.impairmentOf = delayImpairment
	return &delayMeter{m, d}, err
}

func (m *delayMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	each := ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate, totalProbeRate)
	if m.b.Idle {
		each = idleProbeRate
	}
	return m.startProbing(ctx, each, 1, probeSize)
}

func (m *delayMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if _, err := delayImpairment(d); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	sampleTime := time.Second / time.Duration(m.probes.stride)
	wakeups := make(chan []time.Duration)
	go func() {
		probe := fault.StartWakeupProbe(true) // sample at real-time priority, which the link emulator also has
		fault.Sleep(ctx, sampleTime)
		wakeups <- probe.Stop()
	}()
	m.observe(ctx, d)
	m.wakeupLatencies = append(m.wakeupLatencies, <-wakeups...)

	s := delaySamples{
		TotalLinks:      len(m.allFaultLinks),
		Duration:        m.measuredSpans.Length(),
		WakeupLatencies: m.wakeupLatencies,
	}
	enough := 0
	for i := range m.links {
		l := m.probedLink(i)
		seen := m.probes.completedIn(i, m.measuredSpans, l.delayTimeout())
		if fault.IsOnRequest(ctx) {
			// The latest probes need no time to count as lost if none of them is missing.
			due := m.probes.completedIn(i, m.measuredSpans, l.delayTimeout()-arrivalTimeout+inFlightMargin)
			if allArrived(due) {
				seen = due
			}
		}
		s.Links = append(s.Links, linkDelays{l, arrivalsOf(seen)})
		if delayVaries(l.Combined) {
			enough += enoughVaryingDelays
		} else {
			enough += enoughProbes
		}
	}
	s.Controls = m.sampleControlDelays()
	s.TCP = m.tcp.summarize()

	reading, answer, err := fault.Judge(judgeDelay, s, d)
	m.slowDown(answer, fault.Dose(reading.Values).Float("n"), enough)
	return reading, answer, err
}

func (m *delayMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	own, err := delayImpairment(m.params)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return m.checkDelayHealed(ctx, delayHealTolerance(m.delayDists.of(own)(0.5)))
}

// Again resets the meter for the next fault on the same links.
func (m *delayMeter) Again() { m.reset() }
