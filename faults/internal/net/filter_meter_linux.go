package net

import (
	"context"
	"slices"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// A meterConstructor creates the meter of a fault.
type meterConstructor = func(*Bench, fault.Site, fault.Dose) (fault.Meter, error)

// A meterWrapper is the common part of the meters that add the checks of a filter to another meter. The embedded meter
// measures the traffic that the filter selects.
type meterWrapper struct {
	fault.Meter
	bench  *Bench
	links  []fault.Link
	filter wire.Filter
}

// About returns the wrapped meter.
func (w *meterWrapper) About() fault.Meter { return w.Meter }

func (w *meterWrapper) Undone(ctx context.Context, d fault.Dose) string {
	// the assertion holds because every wrapped meter embeds a linkMeter
	return w.Meter.(fault.UndoDetector).Undone(ctx, d)
}

func (w *meterWrapper) Fires() {
	if m, ok := w.Meter.(fault.PreInjectionHook); ok {
		m.Fires()
	}
}

func (w *meterWrapper) Relapse(ctx context.Context) string {
	if m, ok := w.Meter.(fault.RecurringMeter); ok {
		return m.Relapse(ctx)
	}
	return ""
}

// sampleTarget describes the target's traffic, of which the filter has matched this many packets or connections.
func (b *Bench) sampleTarget(links []fault.Link, filter wire.Filter, matched int64) targetTraffic {
	t := targetTraffic{Filter: filter, Matched: matched, InRealRun: b.Played}
	if t.isMissed() && len(filter.PortList()) > 0 {
		t.PortsInUse = b.portsInUse(links)
	}
	return t
}

// portsInUse returns the server ports of the target's connections on the links, as a hint for the user.
func (b *Bench) portsInUse(links []fault.Link) []uint16 {
	watch := newTCPWatcher(b, withReverseLinks(links))
	defer watch.close()
	var ports []uint16
	conns := watch.linkConns()
	for node, diag := range watch.diagSockets {
		listening, _ := diag.ListeningAddrs() // after an error, these ports are left out of the hint
		for _, at := range listening {
			accepted := func(c linkConn) bool {
				return c.link.From == node && c.Local.Port() == at.Port() && isTargetConn(c)
			}
			if slices.ContainsFunc(conns, accepted) {
				ports = append(ports, at.Port())
			}
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// withReverseLinks returns links together with the opposite direction of each link.
func withReverseLinks(links []fault.Link) []fault.Link {
	all := slices.Clone(links)
	for _, l := range links {
		all = fault.AppendLinks(all, []string{l.To}, []string{l.From})
	}
	return all
}
