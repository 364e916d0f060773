package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/symbols"
	"brownout/internal/telemetry/stacks"
)

// stackNodes are a cluster's boxes for the sampling of stacks, until end is called.
func stackNodes(c *cluster.Cluster) (nodes []stacks.Node, end func()) {
	var lists []func()
	for _, n := range c.Boxes() {
		pids, end := listing(n)
		nodes, lists = append(nodes, stacks.Node{Name: n.Name(), Pids: pids}), append(lists, end)
	}
	return nodes, func() {
		for _, end := range lists {
			end()
		}
	}
}

// readSymbols reads the names of the functions that a cluster's boxes run.
func readSymbols(c *cluster.Cluster) *symbols.Finder {
	nodes, end := stackNodes(c)
	defer end()
	return stacks.Symbols(nodes)
}

// openStacks begins to sample the stacks of a cluster's boxes, until end is called.
func openStacks(zero clock.Clock, c *cluster.Cluster, names *symbols.Finder) (sampler *stacks.Sampler, end func() error, err error) {
	nodes, endLists := stackNodes(c)
	if sampler, err = stacks.Open(zero, nodes, names); err != nil {
		endLists()
		return nil, nil, err
	}
	return sampler, func() error { endLists(); return sampler.Close() }, nil
}

// sampleStacks writes where the nodes' threads are until ctx ends. A host that
// forbids it costs the run nothing but that file.
func (s *session) sampleStacks(ctx context.Context) (err error) {
	if s.NoStacks {
		s.note("stacks     not recorded, as was asked")
		return nil
	}
	sampler, end, err := openStacks(s.clock, s.cluster, s.symbols)
	if errors.Is(err, errors.ErrUnsupported) {
		s.note("stacks     not recorded: %v", err)
		return nil
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end()) }()
	file, err := os.Create(s.path(run.StacksFile))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	lines := json.NewEncoder(file)
	lines.SetEscapeHTML(false) // names have < and >
	if err := sampler.Run(ctx, func(sm run.StackSample) error { return lines.Encode(sm) }); err != nil {
		return err
	}
	if n := sampler.Lost(); n > 0 {
		s.note("stacks     %d records lost: the kernel wrote faster than they were read", n)
	}
	return nil
}
