package standing

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/sys/netns"
	"brownout/internal/target"
	"brownout/internal/testbed"
	"brownout/internal/workload"
)

// The requests by which a standing cluster's response times are known: nobody else's clients
// report to us.
const (
	askEvery  = 25 * time.Millisecond // reads and writes in turn
	askers    = 8                     // clients, each with its share: one that waits holds up no other
	askWithin = time.Second
	askKeys   = 4
	askKey    = "bo-probe-" // and a number
)

// A prober sends the requests that measure a long-running cluster's latency.
type prober struct {
	cluster *cluster.Cluster
	kind    string // target kind
	clock   clock.Clock
}

// run sends requests from the clients' network namespace until ctx ends.
func (w prober) run(ctx context.Context, record func(history.Op)) error {
	protocol, options := testbed.Protocol(w.kind, w.cluster.Target())
	to := workload.Cluster{
		Endpoints: testbed.Endpoints(w.cluster), Shards: testbed.Shards(w.cluster.Target()),
		LeaderOf: testbed.LeaderOf(w.cluster), Prefer: "leader", Options: options,
		Connect: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return netns.Dial(ctx, w.cluster.ClientNetNS(), network, addr)
		},
	}
	began := w.clock.Now()
	dialer, err := target.Dialer(protocol)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	for i := range askers {
		c, err := dialer.Dial(ctx, to)
		if err != nil {
			return err
		}
		g.Go(func() error {
			defer c.Close()
			w.askAs(ctx, c, i, began, record)
			return nil
		})
	}
	return g.Wait()
}

// askAs sends one client's share of the requests. They are due by the clock, however long the
// others take, and response times count from then.
func (w prober) askAs(ctx context.Context, c workload.Client, client int, began time.Duration, emit func(history.Op)) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for n := client; ; n += askers {
		due := began + time.Duration(n)*askEvery
		if late := w.clock.Now() - due; late > askWithin { // after a standstill, not all at once
			n += int(late/askEvery) / askers * askers
			due = began + time.Duration(n)*askEvery
		}
		timer.Reset(time.Until(w.clock.Time(due)))
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		req := history.Request{Kind: history.Get, Key: fmt.Sprint(askKey, 1+n/2%askKeys)}
		if n%2 == 1 {
			req.Kind, req.Value = history.Put, strconv.Itoa(n)
		}
		bounded, cancel := context.WithTimeout(ctx, askWithin)
		call := w.clock.Now()
		rep := c.Do(bounded, req)
		cancel()
		op := history.Op{
			Client: client, Kind: req.Kind, Key: req.Key, Outcome: rep.Outcome,
			Due: int64(due), Call: int64(call), Return: int64(w.clock.Now()),
		}
		if ctx.Err() != nil {
			return
		}
		emit(op)
	}
}
