package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// sideEffects splits suspects, the strongest first, into those that stand for themselves and
// those that follow from one of them.
func (o *Observed) sideEffects(all []*suspect, calm []span) (left []*suspect, follows map[*suspect]*suspect) {
	follows = map[*suspect]*suspect{}
	for _, s := range all {
		for _, main := range all {
			if main != s && follows[main] == nil && o.raises(main, s) && !o.without(s, []*suspect{main}, calm) {
				follows[s] = main
				break
			}
		}
	}
	for _, s := range all {
		switch {
		case follows[s] != nil:
		case len(left) > 0 && s.cost*s.weight < leastShare*left[0].cost*left[0].weight && !s.plain() && !o.without(s, left, calm):
			follows[s] = left[0]
		default:
			left = append(left, s)
		}
	}
	return left, follows
}

// always is for effects that cannot be told from a culprit of their own, however strong they are.
const always = 1e9

// An effect is that a culprit raises the signals to another one, too.
type effect struct {
	culprit string
	upTo    float64 // part of the main one's cost
	far     bool    // on other nodes as well: they share the host's disk, or get what this one sends
}

// effects of each culprit: a node that cannot run takes longer for all that it does.
var effects = map[string][]effect{
	run.CulpritDown: { // what it does when it is back, and what the others do without it
		{run.CulpritPause, always, false},
		{run.CulpritCPU, always, true},
		{run.CulpritThrottling, 1, false},
		{run.CulpritDisk, 1, true},
		{run.CulpritLocks, 1, true},
		{run.CulpritSerialization, 1, true},
		{run.CulpritGC, 1, true},
		{run.CulpritMemory, 1, false},
		{run.CulpritNetwork, 1, false},
		{run.CulpritDownstream, 5, false},
	},
	run.CulpritPause: {
		{run.CulpritCPU, always, false},
		{run.CulpritThrottling, 1, false},
		{run.CulpritDisk, 1, false},
		{run.CulpritLocks, 1, false},
		{run.CulpritSerialization, 1, false},
		{run.CulpritGC, 1, false},
		{run.CulpritMemory, 1, false},
		{run.CulpritDownstream, 5, false},
	},
	run.CulpritThrottling: {
		{run.CulpritCPU, always, false},
		{run.CulpritDisk, 0.5, false},
		{run.CulpritLocks, 0.5, false},
		{run.CulpritSerialization, 0.5, false},
		{run.CulpritGC, 1, false},
		{run.CulpritDownstream, 5, false},
		{run.CulpritMemory, 0.5, false},
	},
	run.CulpritMemory: {
		{run.CulpritCPU, always, true},
		{run.CulpritDisk, 2, true},
		{run.CulpritLocks, 1, false},
		{run.CulpritSerialization, 1, false},
		{run.CulpritGC, 1, false},
		{run.CulpritDownstream, 5, false},
	},
	run.CulpritCPU: {
		{run.CulpritCPU, 1, true},
		{run.CulpritDisk, 0.5, false},
		{run.CulpritLocks, 0.2, false},
		{run.CulpritSerialization, 0.2, false},
		{run.CulpritGC, 0.5, false},
		{run.CulpritDownstream, 5, false},
	},
	run.CulpritGC: {{run.CulpritCPU, 1, false}, {run.CulpritLocks, 1, false}, {run.CulpritSerialization, 1, false}, {run.CulpritDownstream, 5, false}},
	run.CulpritSerialization: {
		{run.CulpritCPU, 2, true},
		{run.CulpritGC, 1, true},
		{run.CulpritDisk, 1, true},
		{run.CulpritNetwork, 1, true},
		{run.CulpritLocks, 0.5, true},
		{run.CulpritSerialization, 1, true},
	},
	run.CulpritLocks:   {{run.CulpritCPU, 2, false}},
	run.CulpritNetwork: {{run.CulpritNetwork, 1, true}}, // a link has two ends
}

// raises reports whether what speaks for s is explained by main.
func (o *Observed) raises(main, s *suspect) bool {
	if s.culprit == run.CulpritLocks && s.sampled() && main.culprit != run.CulpritLocks && main.node == s.node && s.cost < heldUp*main.cost {
		return true
	}
	switch same := s.culprit == main.culprit; {
	case !same && main.culprit != run.CulpritDown && s.outside():
		return false
	case same && s.culprit == run.CulpritCPU && o.squeezed(s.node, s.span) != o.squeezed(main.node, main.span):
		return o.squeezed(main.node, main.span) // the one that lost CPUs is the cause, whichever waits longer
	case same && s.culprit == run.CulpritNetwork && s.weight > main.weight && s.cost > alike*main.cost:
		return false // all links are slow, and clients feel the leader's
	case same && s.culprit == run.CulpritNetwork && main.weight > s.weight && main.cost > alike*s.cost:
		return true
	}
	return slices.ContainsFunc(effects[main.culprit], func(e effect) bool {
		return e.culprit == s.culprit && (e.far || main.node == s.node) && (s.cost < e.upTo*main.cost || o.diskIsQuick(s))
	})
}

// alike is the part of a cost from which on another one counts as the same.
const alike = 0.9

// heldUp is how many times more it can cost that threads wait for a lock than what keeps its holder: they queue.
const heldUp = 10

// sampled reports whether all that speaks for a suspect is what its threads were seen to do.
func (s *suspect) sampled() bool {
	return !slices.ContainsFunc(s.tracks, func(t *track) bool { return !t.wide })
}

// outside reports whether something speaks for a suspect that no slow node brings about.
func (s *suspect) outside() bool {
	return slices.ContainsFunc(s.tracks, func(t *track) bool { return t.outside })
}

// diskIsQuick reports whether a disk is suspected only since threads were in calls on files, though it
// answered as usual: then they waited for something else there.
func (o *Observed) diskIsQuick(s *suspect) bool {
	return s.culprit == run.CulpritDisk && o.nodes[s.node]["device.fsync_ns"] != nil && s.sampled()
}

// aloneFor is how long a suspect has to be at work without another one to stand for itself.
const aloneFor = int64(12e8)

// fadesFor is the time before a cause ends with which its effects are compared afterwards.
const fadesFor = int64(2e9)

// within is what a suspect costs on average in a span.
func (s *suspect) within(o *Observed, in span) (cost float64) {
	for _, t := range s.tracks {
		cost = max(cost, t.within(o, in))
	}
	return cost
}

// without reports whether clients felt a suspect in a time in which others were not at work: it is
// neither an effect of theirs nor small beside them then. Effects may outlast their cause, but fade.
func (o *Observed) without(s *suspect, others []*suspect, calm []span) bool {
	var busy []span
	began := s.to
	for _, x := range others {
		main := x.main(o)
		busy, began = append(busy, main), min(began, main.from)
	}
	for _, part := range complement(s.span, busy) {
		if part.length() < aloneFor {
			continue
		}
		cost := s.within(o, part)
		if last := (span{max(s.from, part.from-margin-fadesFor), part.from - margin}); part.from > began && last.length() > 0 && cost < s.within(o, last)/2 {
			continue
		}
		if cost < leastCost {
			continue
		}
		if _, times := o.impact(part, calm, fewer); times > 1 {
			s.alone = true
			return true
		}
	}
	return false
}

// main is the part of a suspect's time from when on it costs about as much as on average until it no
// longer does: before and after it, its signals may be an effect of another one.
func (s *suspect) main(o *Observed) span {
	out := span{s.to, s.from}
	for _, t := range s.tracks {
		for i, c := range t.cost {
			if from := o.start + int64(i)*lookEvery; c >= s.cost/4 && from+lookFor > s.from && from < s.to {
				out.from, out.to = min(out.from, max(from, s.from)), max(out.to, min(from+lookFor, s.to))
			}
		}
	}
	if out.length() <= 0 {
		return s.span
	}
	return out
}

// plain reports whether a suspect is worth naming beside a far stronger one: clients felt it
// if they had only that, and nothing else raises its signals.
func (s *suspect) plain() bool {
	return s.weight >= 0.5 && s.cost > 1.5*leastCost && s.culprit != run.CulpritCPU && (!s.tracks[0].wide || s.outside())
}
