package clock

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
	"brownout/kvserver"
)

// A Look is by how much a clock was found off, and how well that is known.
type Look struct {
	When time.Time
	Off  time.Duration
	Err  time.Duration // half of the round trip
}

// Looks are how often a clock is read; the quickest answer tells most.
const Looks = 15

// Read asks for a clock several times and returns by how much it is ahead of ours.
func Read(ctx context.Context, ours func() int64, theirs func(context.Context) (int64, error)) (best Look, err error) {
	for i := range Looks {
		before, at := ours(), time.Now()
		got, err := theirs(ctx)
		after := ours()
		if err != nil {
			return best, err
		}
		l := Look{at, time.Duration(got - (before + (after-before)/2)), time.Duration(after-before)/2 + time.Microsecond}
		if i == 0 || l.Err < best.Err {
			best = l
		}
	}
	return best, nil
}

// An offsetMeter asks nodes what their monotonic clocks show. For a target that cannot be asked, it asks the kernel.
type offsetMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	others map[string]int // by node: how many other faults had set its clocks before
}

func meterOffset(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	return &offsetMeter{b: b, nodes: nodes}, err
}

func (m *offsetMeter) look(ctx context.Context, n *cluster.Node) (mono, boot Look, err error) {
	if !m.reports() {
		off, err := kernelOffset(n)
		return Look{When: time.Now(), Off: off}, Look{When: time.Now(), Off: off}, err
	}
	read := func(which func(kvserver.Clocks) int64) func(context.Context) (int64, error) {
		return func(ctx context.Context) (int64, error) {
			var c kvserver.Clocks
			err := admin.Of(n).Call(ctx, http.MethodGet, "/clock", nil, &c)
			return which(c), err
		}
	}
	if mono, err = Read(ctx, fault.Monotonic, read(func(c kvserver.Clocks) int64 { return c.MonotonicNS })); err != nil {
		return
	}
	boot, err = Read(ctx, fault.Boottime, read(func(c kvserver.Clocks) int64 { return c.BoottimeNS }))
	return
}

// reports is true if the target reports its clocks.
func (m *offsetMeter) reports() bool { return cluster.Serves(m.b.Cluster.Target(), "/clock") }

// kernelOffset returns by how much the kernel shifts the clocks of a node's processes, which must all agree.
func kernelOffset(n *cluster.Node) (time.Duration, error) {
	pids, err := n.Pids()
	if err != nil {
		return 0, err
	}
	var offsets []time.Duration
	for _, pid := range pids {
		if !tenant.InBox(n, pid) { // a probe of another fault
			continue
		}
		if off, err := proc.ClockOffset(pid); err == nil { // else the process has exited
			offsets = append(offsets, off)
		}
	}
	slices.Sort(offsets)
	if offsets = slices.Compact(offsets); len(offsets) == 0 {
		return 0, fmt.Errorf("%s has no process", n.Name())
	} else if len(offsets) > 1 {
		return 0, fmt.Errorf("the processes of %s have different clock offsets: %v", n.Name(), offsets)
	}
	return offsets[0], nil
}

func (m *offsetMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.others = map[string]int{}
	for _, n := range m.nodes {
		m.others[n.Name()] = m.b.clocks.Asks(n.Name())
	}
	mono, _, err := m.look(ctx, m.nodes[0])
	return fault.Reading{Values: map[string]any{"off_ns": int64(mono.Off)}}, err
}

const (
	Share = 0.05
	Least = 2 * time.Millisecond // beyond what a round trip leaves open
)

func (m *offsetMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.VerifyWithin)
	defer cancel()
	want := Signed(d)
	var all []time.Duration
	var bad []string
	for _, n := range m.nodes {
		mono, boot, err := m.look(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, fmt.Errorf("ask %s for its clocks: %w", n.Name(), err)
		}
		all = append(all, mono.Off)
		for what, l := range map[string]Look{"monotonic": mono, "boot": boot} {
			if !fault.Within(l.Off, want, 0, l.Err+Least) {
				bad = append(bad, fmt.Sprintf("%s: its %s time is off by %s, tolerance %s", n.Name(), what, fault.Short(l.Off), fault.Short(l.Err+Least)))
			}
		}
	}
	got := slices.Sorted(slices.Values(all))[len(all)/2]
	n, by := len(all)*Looks, "read by the nodes' programs"
	if !m.reports() {
		n, by = len(all), "reported by the kernel for the nodes' processes"
	}
	values := map[string]any{"off_ns": int64(got), "n": n}
	why := fmt.Sprintf("requested: clocks off by %s; measured: %s, %s (n=%d)", want, fault.Short(got), by, n)
	slices.Sort(bad)
	return fault.Judge(values, why, bad)
}

func (m *offsetMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, n := range m.nodes {
		mono, _, err := m.look(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if !fault.Within(mono.Off, 0, 0, mono.Err+Least) && !m.b.clocks.Still(n.Name(), m.others[n.Name()]) {
			return fault.No(map[string]any{"off_ns": int64(mono.Off)}, "%s: its clock is off by %s", n.Name(), fault.Short(mono.Off))
		}
	}
	return fault.Yes(map[string]any{"off_ns": int64(0)}, "the programs read the host's clocks")
}

func (m *offsetMeter) Close() error { return nil }

// Undone asks the kernel by how much the clocks of nodes' programs are off.
func (m *offsetMeter) Undone(_ context.Context, d fault.Dose) string {
	want := Signed(d)
	for _, n := range m.nodes {
		pids, err := n.Pids()
		if err != nil || !m.b.clocks.Alone(n.Name()) {
			continue
		}
		for _, pid := range pids { // none if it is down just now
			if !tenant.InBox(n, pid) { // a probe of another fault
				continue
			}
			off, err := proc.ClockOffset(pid)
			if err == nil && off != want {
				return fmt.Sprintf("the kernel shifts the clocks of %s's process %d by %s, not by %s", n.Name(), pid, off, want)
			}
		}
	}
	return ""
}
