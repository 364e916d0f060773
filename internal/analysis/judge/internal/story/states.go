package story

import (
	"cmp"
	"slices"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
	"brownout/internal/run/periods"
)

// This file says what is known about a node at the time of its reply.

// addNodeStates fills in the state of each node that replied.
func (c *cluster) addNodeStates(s *subject, logs logExcerpt) {
	for i, step := range s.steps {
		if step.State == nil {
			continue
		}

		s.steps[i].State = nil
		if slices.Contains(c.rec.Nodes.Names(), step.Node) {
			s.steps[i].State = c.stateOf(step.Node, s.shard, periodOf(step))
			s.correctRole(s.steps[i], logs.lines[step.Node])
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

// setRole sets the role of a node, as far as the leader probe has seen it.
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
	case own >= 0 && reigns[own].Contains(at) && c.mayHaveSteppedDown(reigns[own], at):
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
		if isOwnProcess && c.mayNotKnowSuccessor(reigns[own], at) {
			state.Role = run.RoleFormerLeader
		}
	}
}

// surelyLeads reports whether the node that was seen to lead at a time cannot have been replaced unseen.
func (c *cluster) surelyLeads(r reign, at int64) bool {
	recently := run.Span{Start: max(at-probeLag, r.Start), End: at}
	return !c.mayHaveSteppedDown(r, at) && !c.hadOutage(r.node, recently)
}

// mayHaveSteppedDown reports whether the next probe after a time found that a running node no longer led.
func (c *cluster) mayHaveSteppedDown(r reign, at int64) bool {
	endsIt := func(down periods.Period) bool { return down.Began.Node == r.node && down.Start == r.End }
	return r.End < min(at+probeLag, c.end) && !slices.ContainsFunc(c.downs, endsIt)
}

// mayNotKnowSuccessor reports whether a leader was replaced just before a time, or during an outage that lasted until
// then.
func (c *cluster) mayNotKnowSuccessor(r reign, at int64) bool {
	hidesSuccessor := func(f fault) bool {
		return f.IsOutage && slices.Contains(f.nodes(), r.node) && f.Start <= r.End && at < f.Span.End+recentTime
	}
	return at < r.End+recentTime || slices.ContainsFunc(c.faults, hidesSuccessor)
}

// loggedReigns returns the leaderships that the nodes logged and the probe did not see. Of two nodes that both claim to
// lead without a term, the probe keeps the earlier one. With several shards, a line may be about any of them.
func (c *cluster) loggedReigns(s *subject, logs logExcerpt) (reigns []reign) {
	if len(c.reigns) > 1 {
		return nil
	}

	for _, node := range c.rec.Nodes.Names() {
		for _, line := range logs.lines[node] {
			if line.topic == nodelog.TopicElected && c.isUnseenElection(node, line, logs) {
				span := run.Span{Start: line.Time.End, End: c.endOfLoggedReign(node, line, logs, s.span.End)}
				reigns = append(reigns, reign{Span: span, node: node})
			}
		}
	}

	slices.SortFunc(reigns, func(a, b reign) int { return cmp.Compare(a.Start, b.Start) })
	return reigns
}

// isUnseenElection reports whether a line is about the node's own election, and the probe has missed that. Some stores
// log the same words on every node, or on the followers of a leader that the probe sees.
func (c *cluster) isUnseenElection(node string, line logLine, logs logExcerpt) bool {
	around := line.Time.Widen(probeLag)
	isSeen := func(r reign) bool { return around.Contains(r.Start) || (r.node == node && r.Touches(around)) }
	isSameNews := func(other logLine) bool { return other.topic == nodelog.TopicElected && other.Time.Touches(around) }

	for peer, lines := range logs.lines {
		if peer != node && slices.ContainsFunc(lines, isSameNews) {
			return false
		}
	}
	return !slices.ContainsFunc(c.reigns[0], isSeen)
}

// endOfLoggedReign returns when the probe next saw a leader, or the node exited or stepped down, but at most limit.
func (c *cluster) endOfLoggedReign(node string, elected logLine, logs logExcerpt, limit int64) int64 {
	ends := []int64{limit}
	for _, seen := range c.reigns[0] {
		if seen.Start > elected.Time.Start {
			ends = append(ends, seen.Start)
		}
	}
	for _, down := range c.downs {
		if down.Began.Node == node && down.Start > elected.Time.Start {
			ends = append(ends, down.Start)
		}
	}
	for _, later := range logs.lines[node] {
		if later.topic == nodelog.TopicStepDown && later.LineNumber > elected.LineNumber {
			ends = append(ends, later.Time.Start)
		}
	}
	return max(slices.Min(ends), elected.Time.End)
}

// correctRole uses a node's log where the leader probe has missed its election or its step-down.
func (s *subject) correctRole(step run.StoryStep, lines []logLine) {
	state := step.State
	isOwn := func(r reign) bool { return r.node == step.Node && r.Contains(step.At) }
	if state.Role != run.RoleLeader && slices.ContainsFunc(s.loggedReigns, isOwn) {
		state.Role = run.RoleLoggedLeader
		state.Leader, state.Term, state.ElectedAt = "", 0, 0
		return
	}

	last := lastIndex(lines, func(l logLine) bool {
		return (l.topic == nodelog.TopicElected || l.topic == nodelog.TopicStepDown) && l.Time.Start <= step.At
	})
	hasSteppedDown := last >= 0 && lines[last].topic == nodelog.TopicStepDown && lines[last].Time.End > state.ElectedAt
	if state.Role == run.RoleLeader && hasSteppedDown {
		state.Role = run.RoleLastLeader
	}
}
