package net

import (
	"context"
	"fmt"
	"slices"
	"sync"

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

// plannedFilters holds the packet filters of all faults of a run. A meter chooses probes that do not match the filters
// of other faults, since those faults would mask the fault being measured.
type plannedFilters struct {
	mu  sync.Mutex
	all []wire.Filter
}

func (p *plannedFilters) list() []wire.Filter {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.all)
}

// prepareFilter records the packet filter of a planned fault, if it has one, and prepares the virtual switch for that
// filter.
func (b *Bench) prepareFilter(ctx context.Context, d fault.Dose) error {
	f, err := packetFilterOf(d)
	if err != nil || f == (wire.Filter{}) {
		return err
	}
	b.plannedFilters.mu.Lock()
	b.plannedFilters.all = append(b.plannedFilters.all, f)
	b.plannedFilters.mu.Unlock()
	if err := b.Cluster.Switch().PrepareFilters(); err != nil || !d.Bool("icmp") {
		return err
	}
	return b.Cluster.Switch().Prepare(ctx)
}

// unlistedPort returns a port that no filter lists.
func unlistedPort(filters []wire.Filter) uint16 {
	port := uint16(9) // the port of the discard service
	for slices.ContainsFunc(filters, func(f wire.Filter) bool { return slices.Contains(f.PortList(), port) }) {
		port++
	}
	return port
}

// chooseProbePacket returns a packet that matches the measured fault's filter, and as few of the planned filters as
// possible. If the fault has no filter, it prefers a packet with port 0, which stands for an ordinary UDP socket.
func chooseProbePacket(own wire.Filter, planned []wire.Filter) (best wire.Packet) {
	var candidates []wire.Packet
	if own == (wire.Filter{}) {
		candidates = append(candidates, wire.Packet{Protocol: wire.UDP})
	}
	for _, port := range append(own.PortList(), unlistedPort(planned)) {
		for _, protocol := range []uint8{wire.TCP, wire.UDP} {
			candidates = append(candidates, wire.Packet{Protocol: protocol, Port: port, Size: own.Above + 1})
		}
	}
	fewest := len(planned) + 1
	for _, p := range candidates {
		hits := len(slices.DeleteFunc(slices.Clone(planned), func(f wire.Filter) bool { return !f.Matches(p) }))
		if own.Matches(p) && hits < fewest {
			best = p
			fewest = hits
		}
	}
	return best
}

// maxProbeSize returns the largest UDP payload that fits the link's MTU and all planned size limits.
func (b *Bench) maxProbeSize() int {
	size := min(mtu, b.linkMTU())
	for _, f := range b.plannedFilters.list() {
		if f.Above > 0 {
			size = min(size, f.Above)
		}
	}
	return size - ipUDPHeadersLen
}
