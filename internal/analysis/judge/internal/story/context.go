package story

import (
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/suspects"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file selects the faults, the elections and the positions around the evidence, and ranks them.

// faultsBeforeFailure is how many faults the story of a failure reaches back.
const faultsBeforeFailure = 3

// addEarlierFailure puts a crash or a stuck cluster into the story of a violation that it may explain.
func (c *cluster) addEarlierFailure(s *subject) {
	if !s.hasRequests {
		return
	}

	end := s.end()
	for _, failure := range failureSteps(c.rec, c.res) {
		if failure.At <= end {
			s.steps = append(s.steps, failure)
			s.begin = min(s.begin, failure.At)
		}
	}
}

// spanOf returns the time from the last moment at which all was well to the end of the evidence.
func (c *cluster) spanOf(s *subject) run.Span {
	span := run.Span{Start: s.begin, End: s.end() + 1}

	earlier := slices.DeleteFunc(slices.Clone(c.faults), func(f fault) bool { return f.Start > s.begin })
	if !s.hasRequests && len(earlier) > 0 {
		span.Start = earlier[max(len(earlier)-faultsBeforeFailure, 0)].Start
	}

	// An outage may still have had an effect when the first request was sent.
	for _, f := range earlier {
		if f.IsOutage && s.begin < f.Span.End+recentTime {
			span.Start = min(span.Start, f.Start)
		}
	}

	// A term that does not rise breaks Raft's rules, however long ago that was.
	for _, step := range c.elections(s.shard) {
		if step.At < span.End && hasOldTerm(step.Election) {
			span.Start = min(span.Start, step.At)
		}
	}

	span.Start = min(span.Start, span.End-int64(100*time.Millisecond))
	return span
}

func hasOldTerm(e *run.StoryElection) bool { return e.Term > 0 && e.Term <= e.PreviousTerm }

// elections returns a step for each new leader of a shard.
func (c *cluster) elections(shard int) (steps []run.StoryStep) {
	reigns := c.reigns[shard]
	for i, r := range reigns {
		if !r.isElected {
			continue
		}

		election := &run.StoryElection{Term: r.term}
		if i > 0 {
			election.Previous = reigns[i-1].node
			election.PreviousTerm = reigns[i-1].term
		}
		steps = append(steps, run.StoryStep{At: r.Start, Node: r.node, Election: election, Rank: rankBetween})
	}
	return steps
}

// electionSteps returns the elections of a story. Those of the leaders at the time of the evidence come first.
func (c *cluster) electionSteps(s *subject) []run.StoryStep {
	steps := slices.DeleteFunc(c.elections(s.shard), func(step run.StoryStep) bool { return !s.span.Contains(step.At) })

	for _, evidence := range s.evidence() {
		if i := lastIndex(steps, func(step run.StoryStep) bool { return step.At <= evidence.At }); i >= 0 {
			steps[i].Rank = rankRelated
		}
	}
	for i, step := range steps {
		if hasOldTerm(step.Election) {
			steps[i].Rank = rankDirect
		}
	}
	return steps
}

// faultSteps returns the faults and the actions that were active during a story.
func (c *cluster) faultSteps(s *subject) (steps []run.StoryStep) {
	for i, f := range c.faults {
		if f.Touches(s.span) {
			steps = append(steps, run.StoryStep{At: f.Start, Fault: f.StoryFault, Rank: c.rankFault(s, i)})
		}
	}
	return steps
}

// rankFault returns the rank of c.faults[i].
func (c *cluster) rankFault(s *subject, i int) int {
	f := c.faults[i]
	isDuring := func(step run.StoryStep) bool { return f.Touches(periodOf(step)) }
	isLastOutageOf := func(step run.StoryStep) bool {
		return i == lastIndex(c.faults, func(other fault) bool {
			return other.IsOutage && other.Start <= step.At && slices.Contains(other.nodes(), step.Node)
		})
	}
	isDuringEvidence := slices.ContainsFunc(s.evidence(), isDuring)
	isOnlyOn := func(step run.StoryStep) bool { return slices.Equal(f.nodes(), []string{step.Node}) }

	switch {
	case f.IsOutage && (isDuringEvidence || slices.ContainsFunc(s.witnesses(), isLastOutageOf)),
		c.mayDiscardWriteOf(s, f):
		return rankDirect
	case isDuringEvidence && slices.ContainsFunc(s.witnesses(), isOnlyOn):
		return rankDirect
	case f.IsOutage && f.Span.End > s.begin, isDuringEvidence, !s.hasRequests:
		return rankBetween
	}
	return rankMinor
}

// mayDiscardWriteOf reports whether a fault has discarded data that may be as old as a write of the evidence.
func (c *cluster) mayDiscardWriteOf(s *subject, f fault) bool {
	isOldEnough := func(step run.StoryStep) bool {
		return isWrite(step) && suspects.MayHaveLost(c.rec.Events, f.result, periodOf(step))
	}
	hasLostData := f.LostFiles != "" || f.LostAge > 0 || f.effects.Any(plan.LosesSyncedData|plan.DamagesData)
	return hasLostData && slices.ContainsFunc(s.evidence(), isOldEnough)
}

// restartSteps returns the exits that are not part of a listed fault, such as those of a rolling restart.
func (c *cluster) restartSteps(s *subject) (steps []run.StoryStep) {
	for _, down := range c.downs {
		node := down.Began.Node
		isEvidence := func(step run.StoryStep) bool { return step.Node == node && step.At == down.Start }
		isCause := func(f fault) bool { return f.IsCrash && f.site.Touches(node) && f.Touches(down.Span) }
		if !down.Touches(s.span) || slices.ContainsFunc(s.steps, isEvidence) || slices.ContainsFunc(c.faults, isCause) {
			continue
		}

		step := run.StoryStep{At: down.Start, Node: node, Text: "exits: " + down.Began.Text, Rank: rankBetween}
		if down.End < c.end {
			step.Text += "; starts again after " + quantity.Time(down.Length())
		}
		if slices.ContainsFunc(s.witnesses(), func(w run.StoryStep) bool { return w.Node == node }) {
			step.Rank = rankRelated
		}
		steps = append(steps, step)
	}
	return steps
}

// describeStableLeader says so if one process led from a write to the read that missed it. That rules out much, and a
// list of events cannot show it.
func (c *cluster) describeStableLeader(s *subject) (notes []string) {
	until := min(s.missed.End+probeLag, c.end)
	leadsThroughout := func(r reign) bool { return r.Start <= s.missed.Start && until <= r.End }
	i := slices.IndexFunc(c.reigns[s.shard], leadsThroughout)
	if s.missed.Length() <= 0 || i < 0 {
		return nil
	}

	leader := c.reigns[s.shard][i].node
	repliedAsOther := func(step run.StoryStep) bool { return step.At >= s.missed.Start && step.Node != leader }
	if slices.ContainsFunc(s.evidence(), repliedAsOther) || c.hadOutage(leader, s.missed) {
		return nil
	}
	return []string{leader + " led from the write to the read that missed it, without an outage or a restart."}
}

// A positionSample is one comparison of a replica with its leader.
type positionSample struct {
	at int64
	run.StoryPosition
}

// positionSteps shows whether a node that had an outage had caught up before it gave evidence. A leader is compared
// with itself, so of a leader it takes the last sample before the election.
func (c *cluster) positionSteps(s *subject) (steps []run.StoryStep) {
	for _, witness := range s.witnesses() {
		until := witness.At
		if state := witness.State; state != nil && state.Leader == "" && state.ElectedAt > 0 {
			until = min(until, state.ElectedAt-probeLag)
		}

		samples := c.positionsOf(witness.Node)
		i := lastIndex(samples, func(sample positionSample) bool { return sample.at <= until })
		if i < 0 || samples[i].at < s.begin || !c.hadOutage(witness.Node, run.Span{Start: s.begin, End: samples[i].at}) {
			continue
		}

		isKnown := func(step run.StoryStep) bool { return step.Node == witness.Node && step.At == samples[i].at }
		if c.showsLog(witness.Node, samples[i]) && !slices.ContainsFunc(steps, isKnown) {
			position := &samples[i].StoryPosition
			steps = append(steps, run.StoryStep{At: samples[i].at, Node: witness.Node, Position: position, Rank: rankRelated})
		}
	}
	return steps
}

// showsLog reports whether a sample says how much of the log a node has. After a restart, a node applies its log only
// once a leader tells it to. Without a leader, the most advanced replica that responds has no lag, whatever it lacks.
func (c *cluster) showsLog(node string, sample positionSample) bool {
	running := run.Span{Start: c.lastRestart(node, sample.at), End: sample.at}
	hasFollowed := func(r reign) bool { return r.Overlap(running) > probeLag }
	otherLeads := func(r reign) bool { return r.node != node && r.Contains(sample.at) }

	reigns := c.reigns[0]
	return slices.ContainsFunc(reigns, hasFollowed) && (sample.Lag > 0 || slices.ContainsFunc(reigns, otherLeads))
}

func (c *cluster) hasOutage(span run.Span) bool {
	return slices.ContainsFunc(c.faults, func(f fault) bool { return f.IsOutage && f.Touches(span) })
}

func (c *cluster) hadOutage(node string, span run.Span) bool {
	return slices.ContainsFunc(c.faults, func(f fault) bool {
		return f.IsOutage && f.Touches(span) && slices.Contains(f.nodes(), node)
	})
}

// positionsOf returns the samples of a node. There are none with several shards, whose positions are added up.
func (c *cluster) positionsOf(node string) []positionSample {
	if c.positions == nil && len(c.reigns) <= 1 {
		c.positions = map[string][]positionSample{}
		nodemetrics.ScanPositions(c.rec, func(node string, at int64, position, lag float64) {
			sample := positionSample{at, run.StoryPosition{Position: position, Lag: lag}}
			c.positions[node] = append(c.positions[node], sample)
		})
	}
	return c.positions[node]
}
