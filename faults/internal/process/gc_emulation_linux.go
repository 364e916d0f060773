package process

import (
	"context"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
)

// GCPausePath is the HTTP path on a node's admin socket that requests a stop-the-world pause.
const GCPausePath = "/fault/gcpause"

// CanPauseGC reports whether the runtimes of all nodes accept a request for a real GC pause.
func CanPauseGC(nodes []*cluster.Node) bool {
	return !slices.ContainsFunc(nodes, func(n *cluster.Node) bool {
		return !cluster.Serves(n.Target(), GCPausePath) || !liveness.SupportsPing(n)
	})
}

// A gcEmulation injects gc.pause into any program by freezing its processes.
type gcEmulation struct {
	bench *Bench
	pause *pauseProvider // nil until a call of Probe has succeeded
}

// NewGCEmulation returns the provider of gc.pause for programs whose runtime does not accept a request for a pause.
func NewGCEmulation(b *Bench) fault.Provider { return &gcEmulation{bench: b} }

func (g *gcEmulation) Probe(ctx context.Context) (err error) {
	if g.pause == nil {
		g.pause, err = g.bench.firstPauseProvider(ctx)
	}
	return err
}

func (g *gcEmulation) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if err := g.Probe(ctx); err != nil {
		return nil, err
	}
	g.bench.SetGCPauseEmulated(site.Nodes, true)
	return g.pause.Inject(ctx, site, d)
}

// SetGCPauseEmulated records whether the gc.pause that is starting on the nodes is emulated, so that the meter can
// report it.
func (b *Bench) SetGCPauseEmulated(nodes []string, emulated bool) {
	for _, n := range nodes {
		b.gcPauseEmulated.Store(n, emulated)
	}
}

func (b *Bench) isEmulated(nodes []string) bool {
	return slices.ContainsFunc(nodes, func(n string) bool { is, _ := b.gcPauseEmulated.Load(n); return is == true })
}
