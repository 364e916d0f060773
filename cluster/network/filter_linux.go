package network

import (
	"context"
	"fmt"
	"slices"

	"brownout/internal/sys/bpf"
	"brownout/internal/wire"
)

// packetFilters holds a switch's impairments that apply only to packets that match a filter. Switch.mu guards it.
type packetFilters struct {
	prog *bpf.Filters // the eBPF filter program; nil until the first filter is needed
	// attachedPorts holds the ports to which prog is attached.
	attachedPorts map[*port]bool
	pairs         map[[2]int]*filteredPair
	deviceCount   int // number of netem devices created so far
}

// A filteredPair holds the packet filters for the traffic from one port to another.
type filteredPair struct {
	slots filterSlots
	// netemDevices has a device for each combination of filters that a packet can match. The key is a bit mask of slot
	// indexes.
	netemDevices   map[uint8]*netemDevice
	matchedPackets map[wire.Filter]uint64 // total packets that matched each filter, as of the last call of updateCounts
	// lastCounts holds the eBPF program's packet counter for each slot, as of the last call of updateCounts.
	lastCounts [bpf.NumFilterSlots]uint64
}

// A filterSlot holds one packet filter and the impairment for the packets that match it. The impairment combines all
// those that have this filter and are applied by the same mechanism, netem or the link emulator. The zero value is a
// free slot.
type filterSlot struct {
	filter    wire.Filter
	usesNetem bool
	imp       wire.Impairment
}

// filterSlots holds the filters for the traffic from one port to another. A filter keeps its index while it is in use,
// because frames in flight refer to that index.
type filterSlots [wire.MaxFilters]filterSlot

// action returns what the eBPF filter does with a packet that matches the slot.
func (s filterSlot) action() bpf.Rule {
	switch {
	case s.imp == wire.Impairment{}:
		return bpf.Pass
	case s.usesNetem:
		return bpf.Device
	case s.imp.IsBlackHole():
		return bpf.Drop
	}
	return bpf.Wire
}

// wireImpairment returns the slot's impairment if the link emulator applies it, and the zero value otherwise.
func (s filterSlot) wireImpairment() wire.Impairment {
	if s.action() != bpf.Wire {
		return wire.Impairment{}
	}
	return s.imp
}

// maskOf returns a bit mask of the indexes of the slots that have the given action.
func (all filterSlots) maskOf(action bpf.Rule) (mask uint8) {
	for i, s := range all {
		if s.action() == action {
			mask |= 1 << i
		}
	}
	return mask
}

// withImpairments returns a copy of the slots in which imps replace the impairments that netem applies or, if netem is
// false, those that the link emulator applies.
func (all filterSlots) withImpairments(imps []wire.Impairment, netem bool) (filterSlots, error) {
	byFilter := map[wire.Filter][]wire.Impairment{}
	for _, imp := range imps {
		if err := imp.Validate(); err != nil {
			return all, err
		}
		byFilter[imp.Match] = append(byFilter[imp.Match], imp)
	}
	for i, s := range all {
		if s.usesNetem == netem && byFilter[s.filter] == nil {
			all[i] = filterSlot{}
		}
	}
	for _, imp := range imps {
		i := slices.IndexFunc(all[:], func(s filterSlot) bool { return s.filter == imp.Match && s.usesNetem == netem })
		if i < 0 {
			i = slices.Index(all[:], filterSlot{})
		}
		if i < 0 {
			return all, fmt.Errorf("a link has at most %d different filters at a time; use lists of ports", len(all))
		}
		all[i] = filterSlot{imp.Match, netem, wire.Compose(byFilter[imp.Match]...)}
	}
	return all, nil
}

// usesAction reports whether any filter of the pair of ports has the given action.
func (f *packetFilters) usesAction(pair [2]int, action bpf.Rule) bool {
	return f.pairs[pair] != nil && f.pairs[pair].slots.maskOf(action) != 0
}

// PrepareFilters loads the packet filter, so that its first use is as fast as later ones. The error is
// [errors.ErrUnsupported] if the kernel is too old.
func (s *Switch) PrepareFilters() error {
	if s.steering == nil {
		return s.steeringErr
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.filters.prog != nil {
		return nil
	}
	prog, err := s.steering.LoadFilters()
	if err != nil {
		return err
	}
	s.filters = packetFilters{prog: prog, attachedPorts: map[*port]bool{}, pairs: map[[2]int]*filteredPair{}}
	return nil
}

// ImpairMatching replaces the filtered impairments from port src to port dst. Each applies to the packets that its
// Match selects, and an empty list heals. A packet passes through the impairment of [Switch.Impair] first, and then
// through each impairment that it matches.
func (s *Switch) ImpairMatching(ctx context.Context, src, dst int, imps []wire.Impairment) error {
	if slices.ContainsFunc(imps, func(imp wire.Impairment) bool { return filterSlot{imp: imp}.action() == bpf.Wire }) {
		if err := s.Prepare(ctx); err != nil {
			return err
		}
	}
	return s.impairFiltered(ctx, [2]int{src, dst}, imps, false)
}

// EmulateMatching is like [Switch.ImpairMatching], but uses the kernel's netem instead of the link emulator. Call it
// again after each call of [Switch.Emulate] for the same ports.
func (s *Switch) EmulateMatching(ctx context.Context, src, dst int, imps []wire.Impairment) error {
	return s.impairFiltered(ctx, [2]int{src, dst}, imps, true)
}

// impairFiltered implements [Switch.ImpairMatching] and, if netem is true, [Switch.EmulateMatching].
func (s *Switch) impairFiltered(ctx context.Context, pair [2]int, imps []wire.Impairment, netem bool) error {
	if len(imps) > 0 {
		if err := s.PrepareFilters(); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.filters.pairs[pair]
	switch {
	case len(imps) == 0 && (p == nil || p.slots == filterSlots{}):
		return nil
	case len(imps) > 0 && (s.ports[pair[0]] == nil || s.ports[pair[1]] == nil):
		return fmt.Errorf("filter %d to %d: want two connected ports", pair[0], pair[1])
	case p == nil:
		p = &filteredPair{netemDevices: map[uint8]*netemDevice{}, matchedPackets: map[wire.Filter]uint64{}}
		s.filters.pairs[pair] = p
	}
	slots, err := p.slots.withImpairments(imps, netem)
	if err == nil {
		err = s.setFilters(ctx, pair, slots)
	}
	if err != nil {
		return fmt.Errorf("filter %d to %d: %w", pair[0], pair[1], err)
	}
	return nil
}

// setFilters configures the link emulator or netem with the impairments in slots, and then makes the source port send
// matching packets there.
func (s *Switch) setFilters(ctx context.Context, pair [2]int, slots filterSlots) error {
	pairSlot := filterSlot{imp: s.impairments[pair]}
	wired := pairSlot.action() == bpf.Wire || slots.maskOf(bpf.Wire) != 0
	if wired && (s.netem.isActive(pair) || slots.maskOf(bpf.Device) != 0) {
		return errNetemAndEmulator
	}
	devices, err := s.configureFilterNetems(pair, slots)
	if err != nil {
		return err
	}
	p := s.filters.pairs[pair]
	s.filters.updateCounts(pair)
	var table [bpf.NumFilterSlots]bpf.FilterSlot
	for i, slot := range slots {
		if imp := slot.wireImpairment(); imp != p.slots[i].wireImpairment() {
			err := s.wire.SetStage(ctx, pair[0], pair[1], i+1, imp)
			// An error of the link emulator must not prevent the removal of a fault.
			if err != nil && slot.action() == bpf.Wire {
				return err
			}
		}
		p.slots[i] = slot
		m := slot.filter
		table[i] = bpf.FilterSlot{
			Ports: m.PortList(), Protocol: m.Protocol, LargerThanBytes: m.Above,
			Action: slot.action(),
		}
	}
	if err := s.filters.prog.Set(pair[0], pair[1], table, devices); err != nil {
		return err
	}
	from := s.ports[pair[0]]
	if from == nil || s.filters.attachedPorts[from] {
		return nil
	}
	err = s.filters.prog.Attach(s.conn, firstPortIndex+from.Index)
	s.filters.attachedPorts[from] = err == nil
	return err
}

// updateCounts reads the eBPF program's packet counters for a pair of ports, and adds their increase since the last
// call to the totals of the pair's current filters.
func (f *packetFilters) updateCounts(pair [2]int) {
	p := f.pairs[pair]
	now := f.prog.MatchCounts(pair[0], pair[1])
	// Take the maximum of a filter's slots, because netem and the link emulator may each have a slot for the same
	// filter.
	packets := map[wire.Filter]uint64{}
	for i, slot := range p.slots {
		packets[slot.filter] = max(packets[slot.filter], now[i]-p.lastCounts[i])
	}
	for match, n := range packets {
		p.matchedPackets[match] += n
	}
	p.lastCounts = now
}

// Matched returns how many packets from port src to port dst have matched a filter while it was active. The packets
// with which brownout verifies network faults are not counted.
func (s *Switch) Matched(src, dst int, f wire.Filter) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	pair := [2]int{src, dst}
	if s.filters.pairs[pair] == nil {
		return 0
	}
	s.filters.updateCounts(pair)
	return s.filters.pairs[pair].matchedPackets[f]
}
