package trials

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/disk"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/nemesis"
	"brownout/faults/internal/net"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/bpf"
)

// The delays that a time slice adds to a resource. They are added after the resource's faults and limits have been
// removed, so its remaining latency is the host's own.
const (
	addedLinkDelay = 250 * time.Microsecond // well above the latency of the link emulator itself
	minDiskDelay   = 500 * time.Microsecond // the lower limit; a slow disk gets half of its fsync latency instead
)

// A timeSliceRunner runs the time slices of one experiment.
type timeSliceRunner struct {
	bench             *fault.Bench
	suspendableFaults []*nemesis.SuspendableFault
	cpuSlowdown       *bpf.CPUSlowdown
	cpuSlowdownErr    error // the error from creating the CPU slowdown, if any

	revertFuncs []func(context.Context) error // functions that revert the current changes, in the order of the changes
	eventData   run.SliceData
	suspendedAt []string // the nodes and links on which faults are suspended
}

// RunTimeSlices runs all time slices of a what-if experiment and reverts every change, even if ctx ends. A change that
// fails is recorded in its slice's event. A change that cannot be reverted ends the experiment with an error.
func RunTimeSlices(ctx context.Context, n *nemesis.Nemesis, w *plan.WhatIf) (err error) {
	b, emit := nemesis.BenchAndEmitter(n)
	p := &timeSliceRunner{bench: b}
	timeline := n.Line()
	_ = b.Cluster.Switch().Prepare(ctx) // preparing now saves time in the first slice, which also reports any error
	// The timers of the CPU slowdown also run in the baseline slices, so that their overhead cancels out.
	if p.cpuSlowdown, p.cpuSlowdownErr = bpf.NewCPUSlowdown(nodeCPUs(b.Cluster),
		plan.CPUSlowdown); p.cpuSlowdownErr == nil {
		defer p.cpuSlowdown.Close()
	}
	defer func() {
		err = errors.Join(err, p.revertChanges(ctx))
		for _, h := range p.suspendableFaults {
			err = errors.Join(err, h.Release(ctx))
		}
	}()
	all := w.Slices()
	for i, s := range append(all, plan.TimeSlice{Treatment: plan.TreatmentBaseline}) {
		if !timeline.Wait(ctx, func() time.Duration { return timeline.At(w.Start + time.Duration(i)*w.Slice) }) {
			return nil
		}
		if i == 0 {
			p.suspendableFaults = nemesis.TakeOverActiveFaults(ctx, n)
		}
		began := timeline.Now()
		var failed error
		switch r := w.Resources[s.Resource]; s.Treatment {
		case plan.TreatmentBaseline:
			if err := p.revertChanges(ctx); err != nil {
				return err
			}
		case plan.TreatmentRelieved:
			failed = p.removeFaultsAndLimits(ctx, r)
		case plan.TreatmentDelayed:
			failed = p.slowDown(ctx, r)
		}
		p.eventData.Index = i
		p.eventData.StartNS = int64(began)
		e := run.Event{
			T: int64(timeline.Now()), Type: run.SliceStarted, Nodes: p.suspendedAt,
			Data: run.Pack(p.eventData),
		}
		if failed != nil {
			e.Text = failed.Error()
		}
		emit(e)
	}
	return nil
}

// removeFaultsAndLimits suspends the faults of a resource, and removes the limits and delays that the scenario gives
// it.
func (t *timeSliceRunner) removeFaultsAndLimits(ctx context.Context, r plan.Subject) error {
	at := siteOf(r)
	var removed time.Duration
	defer func() { t.eventData.RemovedDelayNS = int64(removed) / int64(max(len(at.Names()), 1)) }()
	for _, h := range t.suspendableFaults {
		if !slices.Contains(r.Faults, h.ID) {
			continue
		}
		suspended, err := h.Suspend(ctx, at)
		if names := suspended.Names(); len(names) > 0 {
			t.revertFuncs = append(t.revertFuncs, h.Resume)
			t.suspendedAt = append(t.suspendedAt, names...)
			t.eventData.Suspended = append(t.eventData.Suspended, h.ID)
			removed += time.Duration(len(names)) * requestedDelay(h.Fault)
		}
		if err != nil {
			return err
		}
	}
	var inj fault.Injection
	var err error
	var delay time.Duration
	switch r.Lift {
	case "":
		return nil
	case plan.DeviceCPU:
		inj, err = cpu.BenchOf(t.bench).RemoveQuotas(ctx, at.Nodes)
	case plan.DeviceNetwork:
		inj, delay, err = net.BenchOf(t.bench).RemoveBaselineImpairment(ctx, at.Links)
	case plan.DeviceDisk:
		inj, err = disk.BenchOf(t.bench).RemoveLimits(ctx, at.Nodes)
		for _, n := range t.nodesOf(r) {
			delay += n.Resources().Latency
		}
	}
	if err != nil {
		return err
	}
	t.revertFuncs = append(t.revertFuncs, inj.Heal)
	t.eventData.Suspended = append(t.eventData.Suspended, string(r.Lift))
	removed += delay
	return nil
}

// requestedDelay returns the delay that a fault adds to each fsync or packet, or 0 for other faults.
func requestedDelay(f plan.Fault) time.Duration {
	op := faultfs.Op(f.Params.String("op"))
	if f.Kind == "net.delay" || (f.Kind == "disk.delay" && (op == faultfs.Fsync || op == faultfs.All)) {
		return f.Params.Duration("add")
	}
	return 0
}

// slowDown adds latency to a disk or to network links, or slows down the nodes' CPUs.
func (t *timeSliceRunner) slowDown(ctx context.Context, r plan.Subject) (err error) {
	var inj fault.Injection
	var add time.Duration
	switch r.Delay {
	case plan.DeviceCPU:
		if err = t.cpuSlowdownErr; err == nil {
			inj, err = cpu.BenchOf(t.bench).ApplySlowdown(ctx, t.cpuSlowdown, r.Nodes)
		}
	case plan.DeviceNetwork:
		add = addedLinkDelay
		inj, err = net.BenchOf(t.bench).Delay(ctx, siteOf(r).Links, add)
	case plan.DeviceDisk:
		if add, err = diskDelay(ctx, t.nodesOf(r)); err == nil {
			inj, err = disk.BenchOf(t.bench).Delay(ctx, r.Nodes, add)
		}
	}
	if err == nil {
		t.revertFuncs = append(t.revertFuncs, inj.Heal)
		t.eventData.Added = int64(add)
	}
	return err
}

// diskDelay returns the delay to add to the nodes' disks: half of the highest mean fsync latency of their backing
// devices, and at least minDiskDelay.
func diskDelay(ctx context.Context, nodes []*cluster.Node) (time.Duration, error) {
	add := minDiskDelay
	for _, n := range nodes {
		if !n.Slowable() {
			return 0, errors.New("the delay needs slowfs; set target.disk to " + plan.DiskSlowFS)
		}
		st, err := n.DiskCounts(ctx)
		if err != nil {
			return 0, err
		}
		if syncs := st.Ops[faultfs.Fsync]; syncs.N > 0 {
			add = max(add, syncs.Backing/time.Duration(2*syncs.N))
		}
	}
	return add, nil
}

// revertChanges reverts all changes that were made since the last baseline slice.
func (t *timeSliceRunner) revertChanges(ctx context.Context) (err error) {
	for _, undo := range slices.Backward(t.revertFuncs) {
		err = errors.Join(err, undo(context.WithoutCancel(ctx)))
	}
	t.revertFuncs = nil
	t.suspendedAt = nil
	t.eventData = run.SliceData{}
	if err != nil {
		return fmt.Errorf("restore the baseline: %w", err)
	}
	return nil
}

func (t *timeSliceRunner) nodesOf(r plan.Subject) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(t.bench.Cluster.Boxes()), func(n *cluster.Node) bool {
		return !slices.Contains(r.Nodes, n.Name())
	})
}

func siteOf(r plan.Subject) fault.Site {
	at := fault.Site{Nodes: r.Nodes}
	for _, l := range r.Links {
		at.Links = append(at.Links, fault.Link{From: l[0], To: l[1]})
	}
	return at
}

// nodeCPUs returns the CPUs on which any node runs.
func nodeCPUs(c *cluster.Cluster) (all []int) {
	for _, n := range c.Boxes() {
		all = append(all, n.CPUs()...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
