package net

import (
	"context"
	"fmt"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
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

func (m *topologyMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	healthy := m.b.faultFreeImpairment(m.links[0])
	want := m.delayDist(healthy)
	wakeups := fault.StartWakeupProbe(true)
	fault.Sleep(ctx, want(1)+arrivalTimeout)
	host := fault.DoubleWakeupJitter(wakeups.Stop())
	sent := fault.Spans{{From: m.startTime, To: time.Now()}}
	var found fault.Findings
	var all []time.Duration
	for i, l := range m.links {
		got := probeDelays(m.probes.completedIn(i, sent, want(1)+arrivalTimeout))
		all = append(all, got...)
		if len(got) < minProbes {
			found.TooFewSamples(time.Second, "%s: only %d probes arrived", l, len(got))
		} else if why, ok := fitsDistribution(want, got, 0, healthy.Ordered, delayRelTolerance, delayAbsTolerance,
			host); !ok {
			found.Mismatch("%s: %s (n=%d)", l, why, len(got))
		} else if p50 := stats.Quantile(got, 0.5); p50 < want(0) {
			// The tolerance alone would accept a link that lacks a short requested delay.
			found.Mismatch("%s: p50 %s (n=%d)", l, fault.FormatDuration(p50), len(got))
		}
	}
	p50 := stats.Quantile(all, 0.5)
	p99 := stats.Quantile(all, 0.99)
	return found.Answer(map[string]any{"p50_ns": int64(p50), "p99_ns": int64(p99), "n": len(all)},
		fmt.Sprintf("one-way latency %s (requested %s); p99 %s, n=%d on %s", fault.FormatDuration(p50),
			fault.FormatDuration(healthy.Delay), fault.FormatDuration(p99), len(all),
			m.describeProbed(len(m.links), "link")))
}
