package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/stacks"
)

// openStacks begins to sample the stacks of a cluster's boxes, until end is called.
func openStacks(zero clock.Clock, c *cluster.Cluster) (sampler *stacks.Sampler, end func() error, err error) {
	var nodes []stacks.Node
	var lists []func()
	for _, n := range c.Boxes() {
		pids, end := listing(n)
		nodes, lists = append(nodes, stacks.Node{Name: n.Name(), Pids: pids}), append(lists, end)
	}
	endLists := func() {
		for _, end := range lists {
			end()
		}
	}
	if sampler, err = stacks.Open(zero, nodes); err != nil {
		endLists()
		return nil, nil, err
	}
	return sampler, func() error { endLists(); return sampler.Close() }, nil
}

// sampleStacks writes where the nodes' threads are until ctx ends. A host that
// forbids it costs the run nothing but that file.
func (s *session) sampleStacks(ctx context.Context) (err error) {
	sampler, end, err := openStacks(s.clock, s.cluster)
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
