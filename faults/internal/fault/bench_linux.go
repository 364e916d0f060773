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

// A Bed describes the environment in which a nemesis injects faults: the cluster and the settings of the run. It is the
// configuration of a [Bench].
type Bed struct {
	Cluster *cluster.Cluster
	Clock   clock.Clock     // the run's clock, which is used to schedule faults and to timestamp events
	Seed    uint64          // seeds the random choice of nodes
	Emit    func(run.Event) // receives the run's events; it is called from one goroutine at a time
	Network plan.Network    // the fault-free state of the links, which is applied from the start
	// the path of this binary, which is executed for helper processes; the default is /proc/self/exe
	Exe string

	// Baseline is the phase of the run in which a node's CPU usage is measured, for CPU quotas that are a percentage of
	// that usage (the parameter of_demand). If Baseline is not set, the node's recent CPU usage is taken instead.
	Baseline plan.Phase
	// Expand replaces the placeholders in an action's command. Its arguments are the command, the node that runs the
	// command, and the node that the action applies to. Expand may be nil.
	Expand func(command []string, on, subject *cluster.Node) []string
}

// A Bench is the environment in which faults are injected and measured. It holds the cluster, and the state of each
// fault family. A family is a group of related kinds of fault, such as all disk faults.
type Bench struct {
	Bed
	mechanisms []Mechanism[Bench]
	fixes      []Fix

	// holds the state of each fault family, keyed by the type of that state; see [FamilyState]
	familyState sync.Map
	Started     atomic.Pointer[clock.Line] // converts times in the run's plan to real times; set by [Bench.Start]
	// Ups is the total time, in nanoseconds, that [Bench.WaitReady] has waited for restarted nodes to become ready.
	Ups atomic.Int64
	// Played is true if the faults are part of a real run, and false during calibration. In a real run, a fault counts
	// as verified only if it affected the nodes themselves, not just the meter's probes.
	Played bool
	Idle   bool // true if the cluster has no load, so that meters may probe at any rate

	Programs NodePrograms

	mu         sync.Mutex
	startHooks []func(context.Context, string) error // functions registered with [Bench.OnStart]
}

// NewBench returns a [Bench] for injecting the given fault mechanisms into the cluster that config describes.
func NewBench(config Bed, mechanisms []Mechanism[Bench]) *Bench {
	if config.Exe == "" {
		config.Exe = "/proc/self/exe"
	}
	return &Bench{Bed: config, mechanisms: mechanisms}
}

// FamilyState returns a fault family's state on a bench, and creates it on first use. If b is nil, the result is not
// cached, and the family's providers support only [Provider.Probe].
func FamilyState[T any](b *Bench, create func(*Bench) *T) *T {
	if b == nil {
		return create(nil)
	}
	once, _ := b.familyState.LoadOrStore(reflect.TypeFor[T](), sync.OnceValue(func() any { return create(b) }))
	return once.(func() any)().(*T)
}

// OnStart registers f to be called after every start of a node, so that faults can be applied again after a restart.
func (b *Bench) OnStart(f func(ctx context.Context, node string) error) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.startHooks = append(b.startHooks, f)
}

// Start stores the time line of the run in b.Started.
func (b *Bench) Start(l *clock.Line) { b.Started.Store(l) }

// RunStartHooks calls the functions registered with [Bench.OnStart] for a node that has just started. It ignores their
// errors, because the fault's meter detects a fault that was not applied again.
func (b *Bench) RunStartHooks(ctx context.Context, node string) {
	b.mu.Lock()
	hooks := slices.Clone(b.startHooks)
	b.mu.Unlock()
	for _, hook := range hooks {
		_ = hook(ctx, node)
	}
}

// Statuses returns the status of the nodes of all groups.
func (b *Bench) Statuses(ctx context.Context) []cluster.Status { return b.Cluster.AllStatuses(ctx) }

// Layout is like [Bench.Statuses], but queries no node. Its result has no roles.
func (b *Bench) Layout() []cluster.Status { return b.Cluster.Layout() }

// IsDown reports whether a node is not running or was removed. A removed member may still be about to exit.
func (b *Bench) IsDown(node string) bool {
	n, err := b.Node(node)
	return err == nil && (!n.Running() || n.Membership() == cluster.Removed)
}

// StatusesDespite is like [Bench.Statuses], but waits only briefly for the nodes that are expected to be silent.
func (b *Bench) StatusesDespite(ctx context.Context, silent []string) []cluster.Status {
	const silentNodeTimeout = 10 * time.Millisecond
	brief, cancel := context.WithTimeout(ctx, silentNodeTimeout)
	defer cancel()

	all := b.Layout()
	var queries sync.WaitGroup
	for i, s := range all {
		n, ok := b.Cluster.Node(s.Node)
		if !ok || s.Auxiliary {
			continue
		}
		queryCtx := ctx
		if slices.Contains(silent, s.Node) {
			queryCtx = brief
		}
		queries.Go(func() { all[i] = n.Status(queryCtx) })
	}
	queries.Wait()
	return all
}

// Candidates returns the providers of a kind of fault, in order of preference, or nil for an unknown kind.
func (b *Bench) Candidates(kind string) []Candidate {
	for _, m := range b.mechanisms {
		if m.Kind == kind {
			return CandidatesOf(m, b)
		}
	}
	return nil
}

// probesVariable is the environment variable that turns the faults' meters off, so that a user can check whether they
// change a figure. No fault is verified then.
const probesVariable = "BROWNOUT_PROBES"

// CheckProbesEnabled returns an error if the user has turned the meters off.
func CheckProbesEnabled() error {
	if os.Getenv(probesVariable) == "off" {
		return fmt.Errorf("%s=off is set", probesVariable)
	}
	return nil
}

// Meter creates the meter that verifies a fault of the given kind and intensity at site.
func (b *Bench) Meter(kind string, site Site, d Dose) (Meter, error) {
	if err := CheckProbesEnabled(); err != nil {
		return nil, err
	}

	for _, m := range b.mechanisms {
		if m.Kind == kind {
			return m.Meter(b, site, d)
		}
	}
	return nil, fmt.Errorf("no meter for %s", kind)
}

// LooksFor returns how long a fault of the given kind and intensity d must be measured before it can be verified. That
// is the time for which calibration injects this kind, plus twice the fault's own delay or period.
func (b *Bench) LooksFor(kind string, d Dose) time.Duration {
	delayOrPeriod := d.Duration("period")
	if !strings.HasPrefix(kind, "clock.") {
		delayOrPeriod = max(delayOrPeriod, d.Duration("add"))
	}
	i := slices.IndexFunc(b.mechanisms, func(m Mechanism[Bench]) bool { return m.Kind == kind })
	if i < 0 {
		return 0
	}
	return b.mechanisms[i].Calibration.Hold + 2*delayOrPeriod
}

// Node returns the node with the given name, or an error if there is none.
func (b *Bench) Node(name string) (*cluster.Node, error) {
	n, ok := b.Cluster.Node(name)
	if !ok {
		return nil, fmt.Errorf("no node %q", name)
	}
	return n, nil
}

// WaitReady waits until a started node is ready, and adds the waiting time to the total in b.Ups.
func (b *Bench) WaitReady(ctx context.Context, n *cluster.Node) error {
	begun := time.Now()
	defer func() { b.Ups.Add(int64(time.Since(begun))) }()
	return n.WaitReady(ctx)
}

// Nodes returns the nodes with the given names, or an error if a name is unknown.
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

// Endpoint returns the switch port and the network namespace of the node or client with the given name.
func (b *Bench) Endpoint(name string) (index int, ns *os.File, err error) {
	index, ok := b.Cluster.Index(name)
	if !ok {
		return 0, nil, fmt.Errorf("no endpoint %q on the switch", name)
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

// ApplyPerNode converts set, which applies a list of fault requests to a node, into an [ApplyFunc] that takes the
// node's name.
func ApplyPerNode[V any](b *Bench, set func(context.Context, *cluster.Node, []V) error) ApplyFunc[string, V] {
	return func(ctx context.Context, name string, requested []V) error {
		n, err := b.Node(name)
		if err != nil {
			return err
		}
		return set(ctx, n, requested)
	}
}
