package net

import (
	"context"
	"fmt"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/wire"
)

var protocolNumbers = map[string]uint8{"tcp": wire.TCP, "udp": wire.UDP}

// packetFilterOf returns the filter for the packets that a fault's parameters select.
func packetFilterOf(d fault.Dose) (wire.Filter, error) {
	f := wire.Filter{Protocol: protocolNumbers[d.String("protocol")], Above: int(d.Float("size_bytes"))}
	if !d.Has("port") {
		return f, nil
	}
	ports, err := plan.ParsePorts(fmt.Sprint(d["port"]))
	copy(f.Ports[:plan.MaxPorts], ports)
	return f, err
}

// An impairmentFunc converts a fault's parameters to the impairment of the packets that the fault selects.
type impairmentFunc = func(fault.Dose) (wire.Impairment, error)

// withFilter wraps impairment so that its result also has the fault's packet filter.
func withFilter(impairment impairmentFunc) impairmentFunc {
	return func(d fault.Dose) (imp wire.Impairment, err error) {
		if imp, err = impairment(d); err == nil {
			imp.Match, err = packetFilterOf(d)
		}
		return imp, err
	}
}

// splitByFilter separates the impairments that apply to all packets from those that have a filter.
func splitByFilter(imps []wire.Impairment) (unfiltered, filtered []wire.Impairment) {
	for _, imp := range imps {
		if imp.Match == (wire.Filter{}) {
			unfiltered = append(unfiltered, imp)
		} else {
			filtered = append(filtered, imp)
		}
	}
	return unfiltered, filtered
}

// prepareFilter prepares the virtual switch for the packet filter of a planned fault, and for its replies to senders.
func (b *Bench) prepareFilter(ctx context.Context, d fault.Dose) error {
	f, err := packetFilterOf(d)
	if err == nil && f != (wire.Filter{}) {
		err = b.Cluster.Switch().PrepareFilters()
	}
	if err == nil && (d.Bool("icmp") || d.Bool("reject")) {
		err = b.Cluster.Switch().Prepare(ctx)
	}
	return err
}
