package code

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/internal/clock"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
	"brownout/internal/sys/tracer"
)

const (
	// maxPauseOverrun is how long a heal waits for a pause that has begun, before it cuts the pause short.
	maxPauseOverrun   = 3 * time.Second
	pausePollInterval = 10 * time.Millisecond
)

// A gcProvider injects one gc.pause, by holding collections that the nodes start by themselves.
type gcProvider struct {
	bench         *Bench
	counter       string
	jvmCollectors sync.Map // maps a node's name to the collector that it had when it was last seen running
}

// NewGCProvider returns the provider of gc.pause that lengthens the pauses of Go, the JVM and Node.js.
func NewGCProvider(b *Bench) fault.Provider {
	return &gcProvider{bench: b, counter: fmt.Sprint("collections for fault ", b.delays.ID())}
}

func (*gcProvider) Probe(ctx context.Context) error { return cluster.ProbeCodeDelays(ctx) }

// Prepare reads the nodes' symbols before the run is timed. It refuses the fault if no node could receive it.
func (p *gcProvider) Prepare(context.Context, fault.Dose) error {
	var refusals []error
	for _, n := range p.bench.Cluster.Boxes() {
		_, err := p.requestFor(n).findSites(p.bench.Programs.Of(n))
		refusals = append(refusals, err)
	}

	if slices.Contains(refusals, nil) {
		return nil
	}
	return cmp.Or(refusals...)
}

// requestFor returns a request that counts the collections of some nodes, and delays none.
func (p *gcProvider) requestFor(nodes ...*cluster.Node) delayRequest {
	collectors := []collector{goCollector, nodeCollector}
	for _, n := range nodes {
		threads := threadNames(n)
		if threads != nil {
			p.jvmCollectors.Store(n.Name(), jvmCollectorOf(threads))
		}
		c, _ := p.jvmCollectors.LoadOrStore(n.Name(), defaultJVMCollector)
		if !slices.Contains(collectors, c.(collector)) {
			collectors = append(collectors, c.(collector))
		}
	}

	return delayRequest{
		Delay: tracer.Delay{Counter: p.counter},
		findSites: func(programs symbols.Programs) ([]symbols.Site, error) {
			return collectionSites(collectors, programs.Lookup)
		},
	}
}

func threadNames(n *cluster.Node) (names []string) {
	pids, _ := n.ProgramPids() // there are none while the node is down
	for _, pid := range pids {
		tids, _ := proc.Threads(pid) // the process may have exited
		for _, tid := range tids {
			name, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/task/%d/comm", pid, tid)) // and so may the thread
			names = append(names, string(name))
		}
	}
	return names
}

func (p *gcProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return fault.InjectIndependently(ctx, site, d, p.lengthenTogether)
}

func (p *gcProvider) lengthenTogether(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := p.bench.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	g := &gcInjection{nodes: nodes, request: p.requestFor(nodes...)}
	g.request.ID = p.bench.delays.ID()
	g.delay = p.bench.delays.NewInjection(site.Nodes, g.nextRequest)
	g.active, g.markHealed = context.WithCancel(context.WithoutCancel(ctx))
	g.stopAwaitingEnd = fault.OnEnding(ctx, d.Duration("every"), g.forbidPauses)

	lengths := process.BenchOf(p.bench.Bench).PauseLengthGenerator(site.Nodes)
	intervals := fault.NewIntervalGenerator(p.bench.Seed, site.Nodes)
	allowOnePause := func(ctx context.Context, d fault.Dose, _ func()) error { return g.delay.Set(ctx, d) }
	g.Injection, err = process.StartPauseLoop(ctx, d, nil, lengths, intervals, g.removeDelay, allowOnePause)
	if err != nil {
		g.stopAwaitingEnd()
		return nil, err
	}

	if d.Duration("every") > 0 {
		return g, nil
	}
	return singleGCPause{g}, nil
}

// A gcInjection lets the nodes' tracers hold one more collection at the start of each interval.
type gcInjection struct {
	fault.Injection // the loop over the intervals

	nodes      []*cluster.Node
	request    delayRequest
	delay      fault.Injection // the request's entry in the ledger
	active     context.Context // ends with the heal
	markHealed context.CancelFunc

	stopAwaitingEnd func()
	turnMu          sync.Mutex // guards request.Turn
}

// nextRequest returns the request that lengthens the next collection, or no collection if d is nil.
func (g *gcInjection) nextRequest(d fault.Dose) (delayRequest, error) {
	g.turnMu.Lock()
	defer g.turnMu.Unlock()

	g.request.Turn++
	r := g.request
	if d != nil {
		r.Add, r.Percent = d.Duration("length"), 100
	}
	return r, nil
}

// forbidPauses withdraws a pause that still waits for its collection.
func (g *gcInjection) forbidPauses(ctx context.Context) {
	_ = g.delay.Set(ctx, nil) // at worst, another pause begins and is cut short
}

// removeDelay first lets the pauses that have begun end, so that each has the requested length in the GC log.
func (g *gcInjection) removeDelay(ctx context.Context) error {
	if g.active.Err() == nil {
		g.markHealed()
		g.stopAwaitingEnd()
		g.forbidPauses(ctx)

		waitCtx, cancel := context.WithTimeout(ctx, maxPauseOverrun)
		defer cancel()
		g.await(waitCtx, func(s tracer.Stats) bool { return s.Held == 0 })
	}
	return g.delay.Heal(ctx)
}

// await returns when the counters of each node have met a condition or cannot be read, or when ctx ends.
func (g *gcInjection) await(ctx context.Context, isMet func(tracer.Stats) bool) {
	for _, n := range g.nodes {
		for {
			stats, err := n.CodeDelayStats(ctx, g.request.Counter)
			if err != nil || isMet(stats) || !clock.Sleep(ctx, pausePollInterval) {
				break
			}
		}
	}
}

// A singleGCPause lengthens one collection of each node. Unless it has a planned end, it ends after that.
type singleGCPause struct{ *gcInjection }

func (p singleGCPause) Done() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.await(p.active, func(s tracer.Stats) bool { return s.Hits > 0 && s.Held == 0 })
	}()
	return done
}
