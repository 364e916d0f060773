package workload

import (
	"context"
	"fmt"
	"slices"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// keysReadPerNode is the number of keys that are read from each node after the load.
const keysReadPerNode = 20

// readFromEachNode reads some written keys from every node, if the load spreads its requests over all nodes. Wrong data
// on a restarted node is visible only to that node's readers, and the load may not have read from the node since the
// last fault. The linearizability check treats these reads as ordinary reads. The check for lost writes ignores them.
func (p *pool) readFromEachNode(ctx context.Context, d Dialer, keys []string) error {
	spread := p.spec.Load.Endpoints == plan.RouteAny || p.spec.Load.Endpoints == plan.RouteRoundRobin
	if !spread || len(p.spec.Endpoints) < 2 || p.spec.Load.Kind != "" || p.audit.AwaitConvergence ||
		!slices.Contains(p.spec.Load.Kinds(), string(history.Get)) {
		return nil
	}
	for _, node := range (&session{pool: p}).Nodes() {
		client, err := d.Dial(ctx, p.spec.cluster(node))
		if err != nil {
			return fmt.Errorf("create client: %w", err)
		}
		_ = warmUp(ctx, []Client{client}) // if the client is not ready, its first read fails
		c := &passClient{client, p, p.rec.Log(), p.newClientNumber()}
		for _, key := range keys[:min(len(keys), keysReadPerNode)] {
			req := p.workload.FinalRead(key)
			op := history.Op{
				ID: p.maxOpID.Add(1), Client: c.clientNumber, Key: key, Kind: req.Kind,
				Phase: history.Background,
			}
			op.Call = int64(p.clock.Now())
			rep := c.doWithTimeout(ctx, p.spec.Load.Timeout, req)
			op.Due = op.Call
			op.Return = int64(p.clock.Now())
			p.applyReply(&op, req, &rep, new(string))
			if op.Outcome != history.OK {
				break
			}
			c.record(&op)
		}
		_ = client.Close() // Ignore the error: the client has not written anything.
	}
	return p.rec.Flush()
}
