package fault

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A Bed is where a [nemesis.Nemesis] plays.
type Bed struct {
	Cluster *cluster.Cluster
	Clock   clock.Clock     // the run's time line: when faults are due, and the time of events; see [nemesis.Nemesis.Start]
	Seed    uint64          // of the draws of selectors
	Emit    func(run.Event) // told what happens, from one goroutine at a time
	Network plan.Network    // healthy links; in force from the start
	Exe     string          // this binary, for helper processes; default /proc/self/exe

	// Baseline is the phase whose demand a quota may be a share of; without it,
	// what was used lately.
	Baseline plan.Phase
}

// A Bench is where providers and meters work: the cluster, and what each family of
// faults keeps there.
type Bench struct {
	Bed
	rows  []Mechanism[Bench]
	fixes []Fix

	kept    sync.Map                   // by type: what families keep; see keep
	Started atomic.Pointer[clock.Line] // of the run's plan
	Ups     atomic.Int64               // nanoseconds in which programs that were started were waited for
	Played  bool                       // by a nemesis: faults are for the nodes, not for a probe
	Idle    bool                       // nobody else is on the cluster: meters may send as much as they like

	mu     sync.Mutex
	remind []func(context.Context, string) error // see onStart
}

func NewBench(bed Bed, rows []Mechanism[Bench]) *Bench {
	if bed.Exe == "" {
		bed.Exe = "/proc/self/exe"
	}
	return &Bench{Bed: bed, rows: rows}
}

// Keep returns what a family of faults keeps at a place, made when it is first asked for.
// At no place, a nil bench, providers can be probed only.
func Keep[T any](b *Bench, create func(*Bench) *T) *T {
	if b == nil {
		return create(nil)
	}
	once, _ := b.kept.LoadOrStore(reflect.TypeFor[T](), sync.OnceValue(func() any { return create(b) }))
	return once.(func() any)().(*T)
}

// OnStart has f called whenever a node's program was started: what a fault asked of the
// program before is asked of the next one.
func (b *Bench) OnStart(f func(ctx context.Context, node string) error) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remind = append(b.remind, f)
}

// Start learns the run's time line.
func (b *Bench) Start(l *clock.Line) { b.Started.Store(l) }

// HasStarted tells a new program of a node what faults ask of it. One that does not hear
// of it does not do it, as the fault's own meter sees.
func (b *Bench) HasStarted(ctx context.Context, node string) {
	b.mu.Lock()
	remind := slices.Clone(b.remind)
	b.mu.Unlock()
	for _, again := range remind {
		_ = again(ctx, node)
	}
}

func (b *Bench) Statuses(ctx context.Context) []cluster.Status { return b.Cluster.Statuses(ctx) }

func (b *Bench) Candidates(kind string) []Candidate {
	for _, m := range b.rows {
		if m.Kind == kind {
			return CandidatesOf(m, b)
		}
	}
	return nil
}

func (b *Bench) Meter(kind string, site Site, d Dose) (Meter, error) {
	for _, m := range b.rows {
		if m.Kind == kind {
			return m.Meter(b, site, d)
		}
	}
	return nil, fmt.Errorf("no meter for %s", kind)
}

// LooksFor is for how long the meter of a kind looks to be sure of a dose: as long as
// calibration takes, and longer for a dose that a probe feels only after a time of its own.
func (b *Bench) LooksFor(kind string, d Dose) time.Duration {
	each := d.Duration("period")
	if !strings.HasPrefix(kind, "clock.") {
		each = max(each, d.Duration("add"))
	}
	i := slices.IndexFunc(b.rows, func(m Mechanism[Bench]) bool { return m.Kind == kind })
	if i < 0 {
		return 0
	}
	return b.rows[i].Trial.Hold + 2*each
}

func (b *Bench) Node(name string) (*cluster.Node, error) {
	n, ok := b.Cluster.Node(name)
	if !ok {
		return nil, fmt.Errorf("no node %q", name)
	}
	return n, nil
}

// WaitReady waits for a program that was started, and counts the time.
func (b *Bench) WaitReady(ctx context.Context, n *cluster.Node) error {
	begun := time.Now()
	defer func() { b.Ups.Add(int64(time.Since(begun))) }()
	return n.WaitReady(ctx)
}

func (b *Bench) Nodes(names []string) ([]*cluster.Node, error) {
	out := make([]*cluster.Node, len(names))
	for i, name := range names {
		n, err := b.Node(name)
		if err != nil {
			return nil, err
		}
		out[i] = n
	}
	return out, nil
}

// Endpoint returns the port on the switch and the network namespace of a node
// or of the client.
func (b *Bench) Endpoint(name string) (index int, ns *os.File, err error) {
	index, ok := b.Cluster.Index(name)
	if !ok {
		return 0, nil, fmt.Errorf("no place %q on the switch", name)
	}
	if name == cluster.ClientName {
		return index, b.Cluster.ClientNetNS(), nil
	}
	n, err := b.Node(name)
	if err != nil {
		return 0, nil, err
	}
	return index, n.NetNS(), nil
}

// PerNode adapts a function that changes a node to [Ledger.Apply], whose places are node names.
func PerNode[V any](b *Bench, set func(context.Context, *cluster.Node, []V) error) ApplyFunc[string, V] {
	return func(ctx context.Context, name string, requested []V) error {
		n, err := b.Node(name)
		if err != nil {
			return err
		}
		return set(ctx, n, requested)
	}
}
