package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/code"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/internal/plan"
)

// probeAdminSocket checks that the target has an admin socket that serves the endpoint for a kind of fault. Faults that
// only the target itself can inject need that endpoint.
func (b *Bench) probeAdminSocket(ctx context.Context, kind string) error {
	if b.Bench == nil {
		return nil
	}
	spec, _ := plan.LookupKind(kind)
	unsupported := func(why string) error {
		return &fault.Unsupported{What: kind + " by agent", Why: why, Cure: "target: kvserver; " + spec.Alternative}
	}
	if b.MissingCapability(fault.RequireAdminPath(spec.AdminPath)) != "" {
		return unsupported("the target has no admin socket that serves this fault")
	}
	for _, n := range b.Cluster.Boxes() {
		if !cluster.Serves(n.Target(), spec.AdminPath) {
			continue
		}
		err := admin.NewClient(n).Call(ctx, http.MethodGet, "/metrics", nil, nil)
		var status *admin.StatusError
		switch {
		case errors.As(err, &status) && status.Code == http.StatusNotFound, errors.Is(err, admin.ErrNoSocket):
			return unsupported(n.Name() + " has no admin socket")
		case err == nil:
			return nil // one node that replies is enough
		}
	}
	return errors.New("no node answers on its admin socket")
}

// injectGCPause requests stop-the-world pauses, which the target's runtime counts as GC pauses.
func (b *Bench) injectGCPause(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	processes := process.BenchOf(b.Bench)
	if !process.CanPauseGC(nodes) { // some nodes run a program that cannot pause its GC on request
		return process.NewGCEmulation(processes).Inject(ctx, site, d)
	}
	processes.SetGCPauseEmulated(site.Nodes, false)
	return fault.InjectIndependently(ctx, site, d, b.requestGCPausesTogether)
}

func (b *Bench) requestGCPausesTogether(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	processes := process.BenchOf(b.Bench)

	var clients []*admin.Client
	for _, n := range nodes {
		clients = append(clients, admin.NewClient(n))
	}
	for i, c := range clients { // fail now if a node is unreachable, rather than at its first pause
		if err := c.Call(ctx, http.MethodGet, "/status", nil, nil); err != nil {
			return nil, fmt.Errorf("read the status of %s: %w", nodes[i].Name(), err)
		}
	}
	return process.StartPauseLoop(ctx, d, nil, processes.PauseLengthGenerator(site.Nodes),
		fault.NewIntervalGenerator(processes.Seed, site.Nodes), nil,
		func(ctx context.Context, d fault.Dose, begun func()) error {
			length := d.Duration("length")
			// A pause cannot be cancelled, because the process that would get the cancellation is stopped.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), length+10*time.Second)
			defer cancel()
			// A node rejects a request at once, so the pause has begun if there is no error after a moment.
			defer time.AfterFunc(min(length/2, 5*time.Millisecond), begun).Stop()
			errs := make([]error, len(clients))
			var wg sync.WaitGroup
			for i, c := range clients {
				wg.Go(func() {
					ask := map[string]int64{"length_ns": int64(length)}
					path := fmt.Sprintf("%s?timeout=%v", process.GCPausePath, length+5*time.Second)
					if err := c.Call(ctx, http.MethodPost, path, ask, nil); err != nil {
						errs[i] = fmt.Errorf("request a GC pause on %s: %w", nodes[i].Name(), err)
					}
				})
			}
			wg.Wait()
			return errors.Join(errs...)
		})
}

func newEmulatedGCPauseProvider(b *Bench) fault.Provider {
	return process.NewGCEmulation(process.BenchOf(b.Bench))
}

func newRuntimeGCPauseProvider(b *Bench) fault.Provider {
	return code.NewGCProvider(code.BenchOf(b.Bench))
}

func newGCPauseMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return process.NewPauseMeter(process.BenchOf(b.Bench), site, d, true)
}
