package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/sys/bpf"
	"brownout/internal/wire"
)

// Intact returns nil if the links, routes and eBPF programs from port src to port dst are still as the switch
// configured them. A [*TamperedError] means that another process on this host changed them. The result may be wrong
// while the switch itself is being changed.
func (s *Switch) Intact(ctx context.Context, src, dst int) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	from, to := s.ports[src], s.ports[dst]
	imp := s.impairments[[2]int{src, dst}]
	settingsErr := s.checkSettings([2]int{src, dst})
	wired := !imp.IsBlackHole() && (imp != wire.Impairment{} || s.filters.usesAction([2]int{src, dst}, bpf.Wire))
	s.mu.Unlock()
	if s.steering == nil || from == nil || to == nil {
		return nil // there is no eBPF or no such port, so there is nothing to verify
	}
	if settingsErr != nil {
		return settingsErr
	}

	bad := func(format string, a ...any) error { return &TamperedError{fmt.Sprintf(format, a...)} }
	for _, p := range []*port{from, to} {
		up, err := s.conn.IsRunning(firstPortIndex + p.Index)
		if err != nil {
			return err
		}
		if !up {
			return bad("the link of %s is down", p.Name)
		}
	}
	direct, err := from.conn.Direct(from.eth0Index, to.IP4)
	if err != nil {
		return err
	}
	if !direct {
		return bad("the route from %s to %s bypasses the switch", from.Name, to.Name)
	}
	want := []string{"bo_pair"}
	s.flows.mu.Lock()
	if s.flows.attachedPorts[src] {
		want = []string{"bo_flow", "bo_pair"}
	}
	s.flows.mu.Unlock()
	if err := s.checkPrograms(firstPortIndex+src, "the port of "+from.Name, want); err != nil {
		return err
	}
	if wired {
		return s.checkPrograms(s.tapIndex, "the wire", []string{"bo_out"})
	}
	return nil
}

// checkSettings reads the rule, the filters and the netems of a pair of ports back from the kernel. It returns a
// [*TamperedError] if they differ from what the switch has set. The caller holds s.mu.
func (s *Switch) checkSettings(pair [2]int) error {
	from, to := s.ports[pair[0]], s.ports[pair[1]]
	if s.steering == nil || from == nil || to == nil {
		return nil
	}
	tampered := func(what string) error {
		return &TamperedError{fmt.Sprintf("%s on the link %s to %s", what, from.Name, to.Name)}
	}

	rule, err := s.steering.Rule(pair[0], pair[1])
	if err != nil {
		return err
	}
	if rule != cmp.Or(filterSlot{imp: s.impairments[pair]}.action(), s.netem.steeringRule(pair)) {
		return tampered("the eBPF rule was changed")
	}

	if p := s.filters.pairs[pair]; p != nil {
		masks := [3]uint8{p.slots.maskOf(bpf.Drop), p.slots.maskOf(bpf.Wire), p.slots.maskOf(bpf.Device)}
		if s.filters.prog.ActionMasks(pair[0], pair[1]) != masks {
			return tampered("the packet filters were changed")
		}
	}

	for _, device := range s.activeNetems(pair) {
		difference, err := s.netem.conn.Compare(device.index, device.params)
		if err != nil {
			return err
		}
		if difference != "" {
			return tampered(difference)
		}
	}
	return nil
}

// Enforced reads back the impairment of the packets from port src to port dst that a filter selects. The zero filter
// stands for the impairment of the whole link. netem adds only the drops of its queue to the result. A
// [*TamperedError] means that another process changed the kernel's settings.
func (s *Switch) Enforced(ctx context.Context, src, dst int, filter wire.Filter) (wire.Tally, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pair := [2]int{src, dst}
	if err := s.checkSettings(pair); err != nil {
		return wire.Tally{}, err
	}

	// The slots are in the order of the link emulator's stages.
	slots := []filterSlot{{imp: s.impairments[pair]}}
	if p := s.filters.pairs[pair]; p != nil {
		slots = append(slots, p.slots[:]...)
	}
	if s.netem.isActive(pair) {
		slots = append(slots, filterSlot{usesNetem: true, imp: s.netem.pairs[pair].imp})
	}

	var inKernel []wire.Impairment
	for stage, slot := range slots {
		if slot.filter != filter {
			continue
		}
		if slot.action() == bpf.Wire {
			return s.wire.Tally(ctx, src, dst, stage)
		}
		inKernel = append(inKernel, slot.imp)
	}
	dropped, err := s.countQueueDrops(pair)
	return wire.Tally{Impairment: wire.Compose(inKernel...), QueueDropped: dropped}, err
}

// checkPrograms returns a [*TamperedError] unless the device has exactly the eBPF programs in want.
func (s *Switch) checkPrograms(index int, where string, want []string) error {
	got, err := s.conn.IngressFilterNames(index)
	if err != nil || slices.Equal(got, want) {
		return err
	}
	if got == nil {
		got = []string{"none"}
	}
	return &TamperedError{fmt.Sprintf("the eBPF programs on %s are %s, not %s", where, strings.Join(got, ", "),
		strings.Join(want, ", "))}
}

// A TamperedError describes a change that another process made to a switch.
type TamperedError struct{ message string }

func (e *TamperedError) Error() string { return e.message }

// Tampered returns the message of a [TamperedError], or "" for any other error.
func Tampered(err error) string {
	if t, ok := errors.AsType[*TamperedError](err); ok {
		return t.message
	}
	return ""
}
