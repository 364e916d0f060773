package process

import (
	"context"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
)

// pauseNamed injects process.pause into the processes whose name the fault's parameters give. Each pause looks the
// processes up again.
func (b *Bench) pauseNamed(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	hold := b.namedPauses.NewInjection(site.Nodes, func(fault.Dose) (string, error) { return d.String("process"), nil })
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if _, err := pidsByName(n, d.String("process")); err != nil {
			return nil, err
		}
	}
	if !d.Has("length_ns") {
		return pauseUntilHealed(ctx, hold, d)
	}
	return StartPauseLoop(ctx, d, nil, b.PauseLengthGenerator(site.Nodes),
		fault.NewIntervalGenerator(b.Seed, site.Nodes), hold.Heal, hold.Pulse)
}

// stopNamed stops the processes that match one of the names. It resumes the processes that it stopped earlier and that
// match none of the names.
func (b *Bench) stopNamed(ctx context.Context, n *cluster.Node, names []string) error {
	var stopped, released []int
	// A process in uninterruptible sleep stops before it runs any user code, so do not wait long for it.
	deadline := time.Now().Add(firstStuckScanDelay)
	stoppedEnough := func() bool {
		fault.UnblockNode(ctx)
		return time.Now().After(deadline)
	}
	for known := -1; known < len(stopped); { // repeat, to catch processes that were forked meanwhile
		known = len(stopped)
		released = nil
		for _, p := range listProcesses(n) {
			switch {
			case slices.Contains(stopped, p.pid):
			case slices.ContainsFunc(names, p.matches):
				stopped = append(stopped, p.pid)
			case slices.Contains(b.stoppedPids[n], p.pid):
				released = append(released, p.pid)
			}
		}
		b.stoppedPids[n] = append(b.stoppedPids[n], stopped[known:]...)
		if err := setStopped(ctx, stopped[known:], true, stoppedEnough); err != nil {
			return err
		}
	}
	b.stoppedPids[n] = stopped
	// the whole node is paused, and the end of that pause will resume the processes
	if b.Frozen["sigstop"].HasFault(n.Name()) {
		return nil
	}
	return setStopped(ctx, released, false, stoppedEnough)
}
