package livecluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"brownout/cluster"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/testbed"
	"brownout/internal/workload"
)

// testReadBacks tests the read-backs of an HTTP load in the same way as a run, and shows each request. client is a
// client of the load's server.
func (t *trySession) testReadBacks(
	ctx context.Context, c *cluster.Cluster, factory *clientFactory, client workload.Client,
) error {
	clients := map[string]workload.Client{"": client}
	for server, route := range testbed.ReadBackRoutes(t.Plan, c) {
		to := factory.cluster
		to.Endpoints = route.Endpoints
		to.Options = route.Options
		to.Access = route.Access
		to.Routing = route.Routing
		other, err := factory.dialer.Dial(ctx, to)
		if err != nil {
			return err
		}
		defer other.Close()
		clients[server] = other
	}
	shown := map[string]bool{} // a read-back is repeated until it finds the write, but is shown only if it differs
	send := func(ctx context.Context, server string, req history.Request) history.Reply {
		once, cancel := context.WithTimeout(ctx, max(t.Plan.Load.Timeout, probeRequestTimeout))
		defer cancel()
		rep := clients[server].Do(once, req)
		if s := t.readBackStep(req, rep); ctx.Err() == nil && !shown[s.Request+s.Interpretation] {
			shown[s.Request+s.Interpretation] = true
			t.addStep(s, rep.Err)
		}
		return rep
	}
	return workload.TestReadBacks(ctx, t.Plan.Load, operationTimeout, send)
}

// readBackStep returns the step that describes a test write or one of its read-backs.
func (t *trySession) readBackStep(req history.Request, rep history.Reply) Step {
	var query payload.ReadBack
	if json.Unmarshal([]byte(req.Data), &query) != nil {
		s := t.stepOf(req)
		s.Node = rep.Node
		s.RawOutput = string(rep.Data)
		if rep.Outcome == history.OK {
			s.Interpretation = "a test write for verify"
		}
		return s
	}
	var seen payload.Effect
	_ = json.Unmarshal([]byte(rep.Data), &seen) // a read-back that failed has no payload
	path := cmp.Or(seen.Path, t.Plan.Load.HTTP.Request(string(req.Kind)).Verify[query.Verify].Path)
	s := Step{Kind: StepRequest, Node: rep.Node, Request: fmt.Sprintf("verify %s: GET %s", req.Kind, path)}
	s.RawOutput = seen.Seen
	switch {
	case rep.Outcome != history.OK:
	case seen.Count > 0:
		s.Interpretation = "found"
	default:
		s.Interpretation = "not found"
	}
	if query.Control {
		s.Request += ", an id that was never sent"
	}
	return s
}
