package process

import (
	"context"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
)

// pauseNamed injects process.pause into the processes that the dose selects by name. Each pause looks them up again.
func (b *Bench) pauseNamed(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	hold := b.stops.Post(site.Nodes, func(fault.Dose) (string, error) { return d.String("process"), nil })
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if _, err := named(n, d.String("process")); err != nil {
			return nil, err
		}
	}
	return StartPulses(ctx, d, nil, b.PauseLengths(site.Nodes), hold.Heal, hold.Pulse)
}

// stopNamed stops the processes that match one of the names, and resumes those that it stopped earlier and that match
// none.
func (b *Bench) stopNamed(ctx context.Context, n *cluster.Node, names []string) error {
	var stopped, released []int
	// A process that sleeps uninterruptibly stops before it runs any user code.
	late := time.Now().Add(stuckAfter)
	enough := func() bool {
		fault.InPlace(ctx)
		return time.Now().After(late)
	}
	for known := -1; known < len(stopped); { // repeat, to catch processes that were forked meanwhile
		known = len(stopped)
		released = nil
		for _, p := range programsOf(n) {
			switch {
			case slices.Contains(stopped, p.pid):
			case slices.ContainsFunc(names, p.is):
				stopped = append(stopped, p.pid)
			case slices.Contains(b.stopped[n], p.pid):
				released = append(released, p.pid)
			}
		}
		b.stopped[n] = append(b.stopped[n], stopped[known:]...)
		if err := setStopped(ctx, stopped[known:], true, enough); err != nil {
			return err
		}
	}
	b.stopped[n] = stopped
	if b.Frozen["sigstop"].Asked(n.Name()) { // the whole node is paused, and the end of that pause resumes them
		return nil
	}
	return setStopped(ctx, released, false, enough)
}
