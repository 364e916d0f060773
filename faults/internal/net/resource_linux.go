package net

import (
	"context"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/stamp"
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
				return &topologyMeter{linkMeter: m}, nil
			},
		})
	}
	return all
}

// A topologyMeter compares the absolute one-way latency of fault-free links with their requested delay.
type topologyMeter struct {
	linkMeter
	probes *prober
}

func (m *topologyMeter) Baseline(ctx context.Context) (_ fault.Reading, err error) {
	if m.probes, err = newProber(m.b, m.links, stamp.Flow{}); err == nil {
		m.probes.startSparse()
		clock.Sleep(ctx, baselineDuration)
	}
	return fault.Reading{}, err
}

func (m *topologyMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	return fault.AnswerNo(nil, "the delays of the topology are permanent")
}

func (m *topologyMeter) Close() error {
	m.probes.close()
	return nil
}

func (m *topologyMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	s := topologySamples{Requested: m.b.faultFreeImpairment(m.links[0]), TotalLinks: len(m.allFaultLinks)}
	timeout := delayDistribution(s.Requested)(1) + arrivalTimeout

	wakeups := fault.StartWakeupProbe(true)
	clock.Sleep(ctx, timeout)
	s.WakeupLatencies = wakeups.Stop()

	sent := fault.Spans{{To: time.Now()}}
	for i, l := range m.links {
		s.Links = append(s.Links, topologyLink{l, probeDelays(m.probes.completedIn(i, sent, timeout))})
	}
	return fault.Judge(judgeTopology, s, d)
}
