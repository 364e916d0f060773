package cluster

import (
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
	var netems []*netemDevice
	if !imp.Partition {
		netems = s.activeNetems([2]int{src, dst})
	}
	wired := !imp.Partition && (imp != wire.Impairment{} || s.filters.usesAction([2]int{src, dst}, bpf.Wire))
	s.mu.Unlock()
	if s.steering == nil || from == nil || to == nil {
		return nil // there is no eBPF or no such port, so there is nothing to verify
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
	for _, e := range netems {
		kind, err := s.conn.Queue(e.index)
		if err == nil && kind != "netem" {
			err = bad("netem was removed from the link %s to %s", from.Name, to.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
