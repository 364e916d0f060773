package story

import (
	"slices"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/periods"
)

// This file says what is known about a node at the time of its reply.

// addNodeStates fills in the state of each node that replied.
func (c *cluster) addNodeStates(s *subject) {
	for i, step := range s.steps {
		if step.State == nil {
			continue
		}

		s.steps[i].State = nil
		if slices.Contains(c.rec.Nodes.Names(), step.Node) {
			s.steps[i].State = c.stateOf(step.Node, s.shard, periodOf(step))
		}
	}
}

// stateOf returns the state of a node at the end of a request.
func (c *cluster) stateOf(node string, shard int, request run.Span) *run.NodeState {
	state := &run.NodeState{}
	peers := slices.DeleteFunc(experiment.ReplicaSetOf(c.rec, node), func(peer string) bool { return peer == node })
	if len(peers) > 0 {
		c.setRole(state, node, shard, request.End)
	}

	lastsThroughout := func(p run.Span) bool { return p.Start <= request.Start && request.End <= p.End }
	for _, peer := range peers {
		isDown := func(d periods.Period) bool { return d.Began.Node == peer && lastsThroughout(d.Span) }
		isCut := func(f fault) bool { return lastsThroughout(f.Span) && f.cutsBetween(node, peer) }

		if slices.ContainsFunc(c.downs, isDown) || slices.ContainsFunc(c.faults, isCut) {
			state.Unreachable = append(state.Unreachable, peer)
		}
	}
	state.IsCutOff = 2*len(state.Unreachable) > len(peers)

	started := c.lastRestart(node, request.End)
	for _, f := range c.faults {
		if f.pauses(node) && started <= f.Start && f.Start < request.End && request.End < f.Span.End+recentTime {
			state.Pause = f.Kind
			state.HasResumed = request.End > f.Span.End-healLag
		}
	}
	if started > 0 && request.End-started < recentTime {
		state.RestartedAt = started
	}
	return state
}

func (f fault) cutsBetween(a, b string) bool {
	isBetween := func(l run.Link) bool { return l.Touches(a) && l.Touches(b) }
	return f.cutsLinks && slices.ContainsFunc(f.site.Links, isBetween)
}

func (f fault) pauses(node string) bool {
	onlyStalls := f.IsOutage && f.effects.Any(plan.StallsProcess) && !f.effects.Any(plan.EndsProcess)
	return onlyStalls && slices.Contains(f.site.Nodes, node)
}

// lastRestart returns when a node was last started again before a time, or 0.
func (c *cluster) lastRestart(node string, before int64) int64 {
	if i := lastIndex(c.downs, func(d periods.Period) bool { return d.Began.Node == node && d.End <= before }); i >= 0 {
		return c.downs[i].End
	}
	return 0
}

// setRole sets the role of a node, as far as the record of leadership has it.
func (c *cluster) setRole(state *run.NodeState, node string, shard int, at int64) {
	reigns := c.reigns[shard]
	latest := lastIndex(reigns, func(r reign) bool { return r.Start <= at })
	own := lastIndex(reigns, func(r reign) bool { return r.Start <= at && r.node == node })
	next := slices.IndexFunc(reigns, func(r reign) bool { return r.Start > at && r.node == node })

	isOwnProcess := own >= 0 && c.lastRestart(node, at) <= max(reigns[own].Start, 0)
	setLeader := func(role run.Role, r reign) {
		state.Role = role
		state.Term = r.term
		state.ElectedAt = r.electedAt
	}

	switch {
	case own >= 0 && reigns[own].Contains(at) && c.mayHaveLeftOffice(reigns[own], at):
		setLeader(run.RoleLastLeader, reigns[own])
	case own >= 0 && reigns[own].Contains(at):
		setLeader(run.RoleLeader, reigns[own])
	case next >= 0 && reigns[next].isElected && reigns[next].Start-at < probeLag:
		setLeader(run.RoleNextLeader, reigns[next])
	case own == latest && isOwnProcess:
		setLeader(run.RoleLastLeader, reigns[own])
	case latest >= 0 && reigns[latest].Contains(at):
		if c.surelyLeads(reigns[latest], at) {
			state.Role = run.RoleFollower
			state.Leader = reigns[latest].node
			state.Term = reigns[latest].term
		}
		stillClaims := c.rec.Testbed.Leaders.Claims(node, shard, at)
		if isOwnProcess && (stillClaims || c.mayNotKnowSuccessor(reigns[own], at)) {
			state.Role = run.RoleFormerLeader
		}
	}
}

// surelyLeads reports whether the node that was seen to lead at a time cannot have been replaced unseen.
func (c *cluster) surelyLeads(r reign, at int64) bool {
	recently := run.Span{Start: max(at-probeLag, r.Start), End: at}
	return !c.mayHaveSteppedDown(r, at) && !c.hadOutage(r.node, recently)
}

// mayHaveLeftOffice is like mayHaveSteppedDown, but also distrusts a probe that does not ask the node, in an outage.
func (c *cluster) mayHaveLeftOffice(r reign, at int64) bool {
	program := c.rec.ProgramOf(r.node)
	isInferred := program.Leader.Log != "" || program.FindsLeaderByWrites()
	return c.mayHaveSteppedDown(r, at) || (isInferred && !c.surelyLeads(r, at))
}

// mayHaveSteppedDown reports whether the next probe after a time found that a running node no longer led, or there was
// no such probe. The probes end with the load.
func (c *cluster) mayHaveSteppedDown(r reign, at int64) bool {
	endsIt := func(down periods.Period) bool { return down.Began.Node == r.node && down.Start == r.End }
	return at > c.rec.LoadEnd() || (r.End < min(at+probeLag, c.end) && !slices.ContainsFunc(c.downs, endsIt))
}

// mayNotKnowSuccessor reports whether a leader was replaced just before a time, or during an outage that lasted until
// then.
func (c *cluster) mayNotKnowSuccessor(r reign, at int64) bool {
	hidesSuccessor := func(f fault) bool {
		return f.IsOutage && slices.Contains(f.nodes(), r.node) && f.Start <= r.End && at < f.Span.End+recentTime
	}
	return at < r.End+recentTime || slices.ContainsFunc(c.faults, hidesSuccessor)
}
