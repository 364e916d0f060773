package network

import (
	"context"
	"fmt"
	"sync"

	"brownout/internal/sys/bpf"
)

// A Flow is one direction of a TCP connection or, with both ports 0, any new connection between two addresses.
type Flow = bpf.Flow

// droppedFlows holds the flows that a switch drops, regardless of the impairments of their links.
type droppedFlows struct {
	mu            sync.Mutex
	prog          *bpf.FlowBlocker // the eBPF program that drops the flows; nil until the first flow is dropped
	attachedPorts map[int]bool     // the ports to which prog is attached
	portByFlow    map[Flow]int     // the port at which each flow is dropped
}

// CutFlow drops the packets of a flow that port src sends. The eBPF filter is attached only while it is needed.
func (s *Switch) CutFlow(ctx context.Context, src int, f Flow) error {
	if s.steering == nil {
		return s.steeringErr
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	c := &s.flows
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.prog == nil {
		prog, err := bpf.LoadFlowBlocker()
		if err != nil {
			return err
		}
		c.prog = prog
		c.attachedPorts = map[int]bool{}
		c.portByFlow = map[Flow]int{}
	}
	if err := c.prog.Cut(f); err != nil {
		return err
	}
	c.portByFlow[f] = src
	if c.attachedPorts[src] {
		return nil
	}
	if err := c.prog.Attach(s.conn, firstPortIndex+src); err != nil {
		delete(c.portByFlow, f)
		_ = c.prog.Heal(f) // the error is harmless: the filter is not attached to this port
		return fmt.Errorf("cut flow at port %d: %w", src, err)
	}
	c.attachedPorts[src] = true
	return nil
}

// HealFlow stops dropping the packets of a flow; it undoes [Switch.CutFlow]. It does nothing if the flow is not being
// dropped.
func (s *Switch) HealFlow(f Flow) error {
	c := &s.flows
	c.mu.Lock()
	defer c.mu.Unlock()
	src, ok := c.portByFlow[f]
	if !ok {
		return nil
	}
	if err := c.prog.Heal(f); err != nil {
		return err
	}
	delete(c.portByFlow, f)
	for _, at := range c.portByFlow {
		if at == src {
			return nil
		}
	}
	if err := c.prog.Detach(s.conn, firstPortIndex+src); err != nil {
		return err
	}
	delete(c.attachedPorts, src)
	return nil
}

// Flows returns the number of flows whose packets are being dropped; see [Switch.CutFlow].
func (s *Switch) Flows() int {
	s.flows.mu.Lock()
	defer s.flows.mu.Unlock()
	return len(s.flows.portByFlow)
}

func (f *droppedFlows) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.prog != nil {
		f.prog.Close()
		f.prog = nil
	}
}
