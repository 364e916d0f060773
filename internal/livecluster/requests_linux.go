package livecluster

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/kvapi"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
	"brownout/internal/workload/tool"
)

// Parameters of the probe requests that measure a long-running cluster's latency. They are needed because the user's
// own clients do not report their latency to brownout.
const (
	probeInterval = 25 * time.Millisecond // time between requests, which cycle through the operation kinds
	// numProbeClients is the number of clients that share the requests, so that one blocked request delays no other.
	numProbeClients     = 8
	probeRequestTimeout = time.Second
	numProbeKeys        = 4
)

// A latencyProber measures the request latency of a long-running cluster. It sends its own requests. If brownout has no
// client for the target, the prober is passive instead, and observes the requests of the user's programs in the
// clients' namespace.
type latencyProber struct {
	plan                *plan.Plan
	cluster             *cluster.Cluster
	dir                 string
	clock               clock.Clock
	passive             bool
	lastRequestEndNanos atomic.Int64 // time in ns at which the latest observed request ended; used only if passive
}

const (
	idleTimeout                  = 3 * time.Second // how long a passively measured latency stays valid without a new request
	maxRecordedRequestsPerSecond = 500             // approximate number of requests per second that a passive prober records
)

// isIdle reports whether a passive prober has seen no request for idleTimeout.
func (p *latencyProber) isIdle() bool {
	return p.passive && p.clock.Now()-time.Duration(p.lastRequestEndNanos.Load()) > idleTimeout
}

// run records requests until ctx ends.
func (p *latencyProber) run(ctx context.Context, record func(history.Op)) error {
	if p.passive {
		nodes := testbed.NodesByAddr(p.cluster)
		// A load tool can send more requests than the diagnosis can keep, so only every nth request is recorded.
		second := int64(0)
		seen := 0
		nth := 1
		return tool.RecordTraffic(ctx, p.cluster.ClientNetNS(), nodes, p.clock.Now, func(op history.Op) {
			if now := op.Return / int64(time.Second); now > second {
				second, seen, nth = now, 0, 1+seen/maxRecordedRequestsPerSecond
			}
			seen++
			if seen%nth == 0 {
				p.lastRequestEndNanos.Store(op.Return)
				record(op)
			}
		})
	}
	clients, err := newClientFactory(p.plan, p.cluster, p.dir)
	if err != nil {
		return err
	}
	// No check reads the probes, and a fault may already be active.
	if err := clients.prepare(ctx, p.plan, p.cluster, kvapi.PrepareOptions{SkipPreflight: true}); err != nil {
		return err
	}

	var all []workload.Client
	for range numProbeClients {
		c, err := clients.dial(ctx)
		if err != nil {
			return err
		}
		defer c.Close()
		all = append(all, c)
	}
	var senders sync.WaitGroup
	began := p.clock.Now()
	for i, c := range all {
		senders.Go(func() { p.sendProbes(ctx, clients, c, i, began, record) })
	}
	senders.Wait()
	return nil
}

// sendProbes sends one client's share of the probe requests. Each request is due at a fixed time, however long the
// other requests take, and its latency is measured from that time.
func (p *latencyProber) sendProbes(
	ctx context.Context, factory *clientFactory, c workload.Client, client int, began time.Duration, emit func(history.Op),
) {
	kinds := catalog.ProbeKinds(factory.load)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for n := client; ; n += numProbeClients {
		due := began + time.Duration(n)*probeInterval
		// After a stall, skip the overdue requests instead of sending them in a burst.
		if late := p.clock.Now() - due; late > probeRequestTimeout {
			n += int(late/probeInterval) / numProbeClients * numProbeClients
			due = began + time.Duration(n)*probeInterval
		}
		timer.Reset(time.Until(p.clock.Time(due)))
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		key := probeKey(factory.load, n/len(kinds))
		req := factory.workload.Probe(n, kinds[n%len(kinds)], key)
		bounded, cancel := context.WithTimeout(ctx, probeRequestTimeout)
		call := p.clock.Now()
		rep := c.Do(bounded, req)
		cancel()
		op := history.Op{
			Client: client, Kind: req.Kind, Key: req.Key, Outcome: rep.Outcome,
			Due: int64(due), Call: int64(call), Return: int64(p.clock.Now()),
		}
		// An aborted transaction counts as a successful response, as it does in a [history.Table].
		if errors.Is(rep.Err, history.ErrAborted) {
			op.Outcome = history.OK
		}
		if ctx.Err() != nil {
			return
		}
		emit(op)
	}
}

// probeKey returns the key for probe number n. A key-value store accepts any key, so its probes use dedicated keys that
// avoid the user's data. Other systems may have only the streams or paths that the workload declares.
func probeKey(l plan.Load, n int) string {
	if cmp.Or(l.Kind, catalog.Default) == catalog.Default {
		return "bo-probe-" + strconv.Itoa(n%numProbeKeys+1)
	}
	return "k" + strconv.Itoa(n%min(numProbeKeys, l.Keys))
}
