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

// runPreflight tests the read-backs of an HTTP load in the same way as a run. It shows each request, except those that
// only repeat an earlier outcome.
func (t *trySession) runPreflight(ctx context.Context, c *cluster.Cluster, factory *clientFactory) error {
	routes := testbed.ReadBackRoutes(t.Plan, c)
	shared := new(workload.SharedState)
	clusterOf := func(server string) workload.Cluster {
		to := factory.cluster
		to.Shared = shared
		if route, ok := routes[server]; ok {
			to.Endpoints = route.Endpoints
			to.Options = route.Options
			to.Access = route.Access
			to.Routing = route.Routing
		}
		return to
	}

	shown := map[string]bool{}
	show := func(req history.Request, rep history.Reply) {
		var query payload.ReadBack
		_ = json.Unmarshal([]byte(req.Data), &query) // a test write has none of its fields
		s := t.readBackStep(req, query, rep)

		outcome := fmt.Sprint(req.Kind, query.Preflight, query.Verify, query.Control, s.Interpretation)
		if !shown[outcome] {
			shown[outcome] = true
			t.addStep(s, rep.Err)
		}
	}

	preflight := workload.Preflight{Load: t.Plan.Load, Dialer: factory.dialer, ClusterOf: clusterOf, Show: show}
	return preflight.Run(ctx, operationTimeout)
}

// readBackStep returns the step that describes a test write or one of its read-backs.
func (t *trySession) readBackStep(req history.Request, query payload.ReadBack, rep history.Reply) Step {
	if req.Data == "" || req.Data == payload.TestWrite {
		var reply payload.HTTPReply
		_ = json.Unmarshal([]byte(rep.Data), &reply) // a write that failed has no payload
		s := t.stepOf(req)
		s.Node = rep.Node
		s.RawOutput = reply.Quote
		if rep.Outcome == history.OK {
			s.Interpretation = "a test write for verify"
		}
		return s
	}

	var seen payload.Effect
	_ = json.Unmarshal([]byte(rep.Data), &seen) // a read-back that failed has no payload
	verify := t.Plan.Load.HTTP.Request(string(req.Kind)).Verify[query.Verify]
	s := Step{Kind: StepRequest, Node: rep.Node, RawOutput: seen.Seen}
	s.Request = fmt.Sprintf("verify %s: %s %s", req.Kind, verify.Method(), cmp.Or(seen.Path, verify.Path))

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
