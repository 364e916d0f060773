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
	"brownout/internal/plan"
	"brownout/internal/seed"
	"brownout/internal/sys/symbols"
	"brownout/internal/sys/tracer"
)

// A Bench holds the state of the delayed functions on one cluster.
type Bench struct {
	*fault.Bench
	delays      fault.RequestLedger[string, delayRequest]
	searches    sync.Map // maps a searchKey to its searchResult, since a fault with a profile is applied many times
	latestSites sync.Map // maps a nodeCounter to the []symbols.Site that were last found in its running programs
}

// A delayRequest is a delay whose sites depend on the programs of each node.
type delayRequest struct {
	tracer.Delay
	findSites func(symbols.Programs) ([]symbols.Site, error)
}

// BenchOf returns the state of this package's faults that is stored in b, and creates it on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.delays.Apply = fault.ApplyPerNode(base, b.apply)
	b.OnStart(b.followUpgrade)
	return b
}

// followUpgrade finds a restarted node's delayed functions again, because it may now run other files. It searches a few
// times, since a script may run first. In the files that are already known, the tracer keeps the delays by itself.
func (b *Bench) followUpgrade(ctx context.Context, node string) error {
	const firstSearch, lastSearch = 50 * time.Millisecond, 15 * time.Second
	if !b.delays.HasFault(node) {
		return nil
	}
	for wait := firstSearch; wait <= lastSearch; wait *= 4 {
		time.AfterFunc(wait, func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ApplyTimeout)
			defer cancel()
			_ = b.delays.Again(ctx, node) // on error, the earlier sites stay; after the heal, it does nothing
		})
	}
	return nil
}

// activeIDs returns the IDs of the active delays on a node that use a counter, oldest first.
func (b *Bench) activeIDs(node, counter string) (ids []int) {
	for _, r := range b.delays.Timeline(node).At(time.Now()) {
		if r.Counter == counter {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// Mechanisms is the table of the faults that act on a function.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{{
	Kind: plan.CodeDelay, Meter: newMeter,
	Providers: []fault.ProviderSpec[Bench]{
		fault.NewProviderSpec("ptrace", func(b *Bench) fault.Provider { return provider{b} }),
	},
	Calibration: fault.Calibration[Bench]{Hold: time.Second, Doses: calibrationParams(2, 5, 10, 20, 50)},
}})

// calibrationParams delay a function that every node of an idle kvserver calls many times a second.
func calibrationParams(millis ...int64) []fault.Dose {
	all := fault.DurationParamSets("add", millis...)
	for _, d := range all {
		d["function"] = "(*readConfirmer).failTimedOut"
	}
	return all
}

// A provider injects code.delay.
type provider struct{ bench *Bench }

func (provider) Probe(ctx context.Context) error { return cluster.ProbeCodeDelays(ctx) }

// Prepare searches for the function before the run is timed, and while all nodes are up. CheckName and the injection
// report a failure.
func (p provider) Prepare(_ context.Context, d fault.Dose) error {
	for _, n := range p.bench.Cluster.Boxes() {
		programs := p.bench.Programs.Running(n)
		_, _ = p.bench.search(programs, requestOf(d))
		_, _ = p.bench.search(programs, loaderHooks)
	}
	return nil
}

// CheckName returns an error unless the function is in the programs of some node.
func (p provider) CheckName(d fault.Dose) (err error) {
	for _, n := range slices.Concat(p.bench.Cluster.Nodes(), p.bench.Cluster.Boxes()) {
		_, ofNode := p.bench.search(p.bench.Programs.Of(n), requestOf(d))
		if ofNode == nil {
			return nil
		}
		err = cmp.Or(err, ofNode)
	}
	return err
}

func (p provider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	id := p.bench.delays.ID()
	return p.bench.delays.Inject(ctx, site.Nodes, d, func(d fault.Dose) (delayRequest, error) {
		r := requestOf(d)
		r.ID = id
		return r, nil
	})
}

func requestOf(d fault.Dose) delayRequest {
	function, percent := d.String("function"), percentOf(d)
	return delayRequest{
		Delay:     tracer.Delay{Counter: fmt.Sprint(function, " ", percent), Add: d.Duration("add"), Percent: percent},
		findSites: func(programs symbols.Programs) ([]symbols.Site, error) { return resolve(programs, function) },
	}
}

// apply gives a node's tracer all of its active delays.
func (b *Bench) apply(ctx context.Context, n *cluster.Node, requested []delayRequest) error {
	if len(requested) == 0 {
		return n.SetCodeDelays(ctx, tracer.Delays{})
	}

	var delays tracer.Delays
	delays.LoaderHooks, _ = b.search(b.Programs.Of(n), loaderHooks) // a static program has none
	for _, r := range requested {
		sites, err := b.sitesOf(n, r)
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name(), err)
		}
		r.Sites = sites
		r.Seed = seed.Stream(b.Seed, fmt.Sprint(plan.CodeDelay, n.Name(), r.Counter)).Uint64()
		delays.Active = append(delays.Active, r.Delay)
	}

	if err := checkBreakpointCount(delays.Active); err != nil {
		return fmt.Errorf("%s: %w", n.Name(), err)
	}
	return n.SetCodeDelays(ctx, delays)
}
