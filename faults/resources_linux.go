package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/disk"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/memory"
	"brownout/faults/internal/net"
	"brownout/faults/internal/process"
	"brownout/internal/clock"
	"brownout/internal/run"
)

const (
	// the maximum number of attempts to verify a limit; each takes a new baseline, because host noise can spoil one
	maxResourceAttempts    = 3
	resourceAttemptTimeout = 3 * time.Minute // the timeout of one attempt; a link may have a delay of a minute
	// the maximum number of measurements in one attempt; they are repeated while the probe has too few samples
	maxResourceMeasurements = 8
	resourceRecheckInterval = time.Second // time between two checks that a resource limit is still active
	// the number of consecutive failed checks after which a limit no longer counts as verified; a restart can fail one
	// check
	maxFailedRechecks   = 3
	resourceConcurrency = 3 // number of disks or sets of links that are probed concurrently
)

// A resourceCheck holds the state of verifying one resource limit or link delay.
type resourceCheck struct {
	fault.Resource
	meter          fault.Meter
	event          run.Event
	failedRechecks int
}

// verifyResources probes every resource limit and link delay, and emits the verdicts. The returned function keeps
// checking the kernel's state until its context ends, and revokes the verdict on a limit that is no longer enforced.
func verifyResources(ctx context.Context, b *fault.Bench) (watch func(context.Context), err error) {
	var all []*resourceCheck
	check := func(n *cluster.Node, rs ...fault.Resource) (out []*resourceCheck) {
		for _, r := range rs {
			if n != nil {
				r.Site.Nodes = []string{n.Name()}
			}
			out = append(out, &resourceCheck{Resource: r})
		}
		all = append(all, out...)
		return out
	}
	var sequential []*resourceCheck // checks that run one at a time, because their probes need the host's CPUs and memory
	var groups [][]*resourceCheck   // groups of checks; each group runs in order, concurrently with other groups
	for _, n := range b.Cluster.Boxes() {
		if n.Running() { // skip a job that has completed
			sequential = append(sequential,
				check(n, slices.Concat(cpu.BenchOf(b).Resources(n), memory.BenchOf(b).Resources(n))...)...)
			sequential = append(sequential, check(n, process.Resources(n)...)...)
			groups = append(groups, check(n, disk.BenchOf(b).Resources(n)...))
		}
	}
	for _, r := range net.BenchOf(b).Resources() {
		groups = append(groups, check(nil, r))
	}
	verify := func(checks []*resourceCheck) {
		for _, c := range checks {
			c.verify(ctx)
		}
	}
	if all != nil {
		emitResourceNote(b, "verifying %d limits and link delays", len(all))
	}
	verify(sequential)
	for batch := range slices.Chunk(groups, resourceConcurrency) {
		var wg sync.WaitGroup
		for _, group := range batch {
			wg.Go(func() { verify(group) })
		}
		wg.Wait()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b *resourceCheck) int { return strings.Compare(a.Name, b.Name) })
	verified := map[string]int{}
	for _, c := range all {
		c.emit(b)
		if c.event.Bit == run.EffectVerified {
			verified[c.Name]++
		}
	}
	var counts []string
	for _, name := range slices.Sorted(maps.Keys(verified)) {
		counts = append(counts, fmt.Sprintf("%s (%d)", name, verified[name]))
	}
	if counts != nil {
		emitResourceNote(b, "verified: %s", strings.Join(counts, ", "))
	}
	return func(ctx context.Context) {
		for len(all) > 0 && clock.Sleep(ctx, resourceRecheckInterval) {
			for _, c := range all {
				c.recheck(ctx, b)
			}
		}
	}, nil
}

func (c *resourceCheck) verify(ctx context.Context) {
	c.event = run.Event{Type: run.ResourceMeasured, Kind: c.Name, Nodes: c.Site.Names(), Requested: c.Dose}
	for range maxResourceAttempts {
		r, answer, err := c.measure(ctx)
		c.event.Measured = r.Values
		c.event.Bit = run.EffectAbsent
		c.event.Text = answer.Why
		if err != nil {
			c.event.Bit = run.EffectUnmeasured
			c.event.Text = err.Error()
		} else if answer.Yes {
			c.event.Bit = run.EffectVerified
			return
		}
	}
}

func (c *resourceCheck) measure(ctx context.Context) (r fault.Reading, answer fault.Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, resourceAttemptTimeout)
	defer cancel()
	if c.meter, err = c.NewMeter(); err != nil {
		return r, answer, err
	}
	defer c.meter.Close()
	if _, err := c.meter.Baseline(ctx); err != nil {
		return r, answer, fmt.Errorf("no baseline: %w", err)
	}
	for range maxResourceMeasurements {
		r, answer, err = c.meter.Measure(ctx, c.Dose)
		if _, unsure := errors.AsType[*fault.InconclusiveError](err); !unsure {
			break
		}
	}
	return r, answer, err
}

// recheck revokes the verdict on a resource that the kernel no longer enforces.
func (c *resourceCheck) recheck(ctx context.Context, b *fault.Bench) {
	m, ok := c.meter.(fault.UndoDetector)
	if !ok || c.event.Bit != run.EffectVerified {
		return
	}
	why := m.Undone(ctx, c.Dose)
	c.failedRechecks++
	if why == "" || ctx.Err() != nil {
		c.failedRechecks = 0
	}
	if c.failedRechecks == maxFailedRechecks {
		c.event.Bit = run.EffectAbsent
		c.event.Text = why + "; before that: " + c.event.Text
		c.emit(b)
	}
}

func (c *resourceCheck) emit(b *fault.Bench) {
	b.Emit(c.event)
	if c.event.Bit != run.EffectVerified {
		emitResourceNote(b, "%s not verified on %s: %s", c.Name, strings.Join(c.event.Nodes, ", "), c.event.Text)
	}
}

func emitResourceNote(b *fault.Bench, format string, args ...any) {
	b.Emit(run.Event{Type: run.Note, Text: "resources  " + fmt.Sprintf(format, args...)})
}

// serializeCalls wraps emit in a mutex, so that several goroutines can call it.
func serializeCalls(emit func(run.Event)) func(run.Event) {
	var mu sync.Mutex
	return func(e run.Event) {
		mu.Lock()
		defer mu.Unlock()
		emit(e)
	}
}
