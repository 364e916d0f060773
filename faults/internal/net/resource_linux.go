package net

import (
	"context"
	"time"

	"brownout/faults/internal/fault"
)

// Resources returns the fault-free delays that the network's topology configures, each with the links that it applies
// to.
func (b *Bench) Resources() (all []fault.Resource) {
	top := b.Network.Topology
	if top == nil {
		return nil
	}
	links := map[int][]fault.Link{}
	for _, l := range b.allLinks() {
		i := top.Entry(b.endpoint(l.From), b.endpoint(l.To))
		links[i] = append(links[i], l)
	}
	for i, d := range top.Delays {
		if links[i] == nil {
			continue
		}
		params := fault.Dose{"delay_ns": int64(d.Delay)}
		if d.Jitter > 0 {
			params["jitter_ns"] = int64(d.Jitter)
		}
		all = append(all, fault.Resource{
			Name: "network.delay", Site: fault.Site{Links: links[i]}, Dose: params,
			NewMeter: func() (fault.Meter, error) {
				m := linkMeter{b: b, links: sampleLinks(links[i]), allFaultLinks: links[i]}
				return &topologyMeter{delayMeter{linkMeter: m}}, nil
			},
		})
	}
	return all
}

// A topologyMeter compares the absolute one-way latency of fault-free links with their requested delay.
type topologyMeter struct{ delayMeter }

func (m *topologyMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	s := topologySamples{Requested: m.b.faultFreeImpairment(m.links[0]), TotalLinks: len(m.allFaultLinks)}
	timeout := m.delayDists.of(s.Requested)(1) + arrivalTimeout

	wakeups := fault.StartWakeupProbe(true)
	fault.Sleep(ctx, timeout)
	s.WakeupLatencies = wakeups.Stop()

	sent := fault.Spans{{From: m.startTime, To: time.Now()}}
	for i, l := range m.links {
		s.Links = append(s.Links, topologyLink{l, probeDelays(m.probes.completedIn(i, sent, timeout))})
	}
	return fault.Judge(judgeTopology, s, d)
}
