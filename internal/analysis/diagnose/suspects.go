package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// suspects finds where signals stay above what is usual.
func (o *Observed) suspects(tracks []*track) []*suspect {
	if len(tracks) == 0 {
		return nil
	}
	busy := make([]bool, len(tracks[0].read))
	o.settleAll(tracks, nil)
	for _, t := range tracks {
		for i, c := range t.cost {
			busy[i] = busy[i] || c > 2*leastCost
		}
	}
	if !slices.Contains(busy, false) {
		clear(busy) // nothing was calm: go by the lower part of all
	}
	by := map[[2]string][]*suspect{}
	o.settleAll(tracks, busy)
	for _, t := range tracks {
		least := max(leastCost, min(leastShare*o.typical(), alwaysCost), 2*t.spread(busy))
		for _, s := range t.active(o, least) {
			key := [2]string{t.culprit, t.node}
			by[key] = append(by[key], s)
		}
	}
	var out []*suspect
	for _, all := range by {
		out = append(out, unite(all)...)
	}
	slices.SortFunc(out, func(a, b *suspect) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.culprit, b.culprit), cmp.Compare(a.node, b.node))
	})
	return out
}

// active are the times in which a track costs at least so much.
func (t *track) active(o *Observed, least float64) (out []*suspect) {
	var s *suspect
	for i, c := range t.cost {
		if c < least {
			continue
		}
		from := o.start + int64(i)*lookEvery
		if s == nil || from-s.to > mergeGap {
			s = &suspect{culprit: t.culprit, node: t.node, tracks: []*track{t}, span: span{t.onset(o, i), 0}}
			out = append(out, s)
		}
		s.to = from + lookFor
		if t.wide { // it still saw what was over
			s.to = max(s.to-rareLook, s.from+lookFor)
		}
	}
	for _, s := range out {
		s.cost = t.within(o, s.span)
	}
	return slices.DeleteFunc(out, func(s *suspect) bool {
		least := shortTime + lookEvery
		if s.cost < muchCost {
			least = weakTime
		}
		return s.length() < least && t.culprit != run.CulpritPause
	})
}

// onset is when it began, if look i is the first that costs: the less of the usual cost
// there is in that look, the later.
func (t *track) onset(o *Observed, i int) int64 {
	from, length := o.start+int64(i)*lookEvery, lookFor
	ahead := 6
	if t.wide {
		from, length, ahead = from-rareLook, length+2*rareLook, 16
	}
	full := 0.0
	for _, c := range t.cost[i:min(i+ahead, len(t.cost))] {
		full = max(full, c)
	}
	return from + int64((1-t.cost[i]/full)*float64(length))
}

// within is the mean cost in a span.
func (t *track) within(o *Observed, s span) float64 {
	sum, n := 0.0, 0
	for i, c := range t.cost {
		if from := o.start + int64(i)*lookEvery; from >= s.from-lookEvery && from+lookFor <= s.to+lookEvery {
			sum += c
			n++
		}
	}
	return sum / float64(max(n, 1))
}

// unite makes one suspect of all signals to the same culprit on the same node at the same time.
func unite(all []*suspect) (out []*suspect) {
	slices.SortStableFunc(all, func(a, b *suspect) int { return cmp.Compare(a.from, b.from) })
	for _, s := range all {
		if n := len(out); n > 0 && s.from-out[n-1].to < mergeGap {
			last := out[n-1]
			if last.tracks[0].wide && !s.tracks[0].wide {
				last.from = s.from // which is exact
			}
			last.to = max(last.to, s.to)
			last.cost = max(last.cost, s.cost)
			if !slices.Contains(last.tracks, s.tracks[0]) {
				last.tracks = append(last.tracks, s.tracks...)
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// A group holds the suspects and the client impact of one slowdown.
type group struct {
	span
	suspects []*suspect
	felt     []run.Felt
	times    float64               // by which clients were slowed down; 1 if they were not
	sure     bool                  // that they were, whatever the nodes say
	slight   bool                  // they waited little longer, or few of them
	left     []*suspect            // that stand for themselves, the strongest first
	follows  map[*suspect]*suspect // those that follow from another one
}

// groups puts suspects together that are at work at the same time, and waits of clients with
// them. The strongest make a group each; what is weak beside them joins one without making
// it longer, so that no chain of small things ties two slow times together.
func groups(suspects []*suspect, much, some []span) (out []*group) {
	effect := func(s *suspect) float64 { return s.cost * s.weight }
	suspects = slices.SortedStableFunc(slices.Values(suspects), func(a, b *suspect) int { return cmp.Compare(effect(b), effect(a)) })
	for _, s := range suspects {
		i := slices.IndexFunc(out, func(g *group) bool { return 2*g.common(s.span) > min(g.length(), s.length()) })
		if i < 0 {
			out = append(out, &group{span: s.span, suspects: []*suspect{s}})
			continue
		}
		g := out[i]
		if 3*effect(s) > effect(g.suspects[0]) {
			g.from, g.to = min(g.from, s.from), max(g.to, s.to)
		}
		same := slices.IndexFunc(g.suspects, func(x *suspect) bool { return x.culprit == s.culprit && x.node == s.node })
		if same < 0 {
			g.suspects = append(g.suspects, s)
			continue
		}
		x := g.suspects[same] // it comes and goes
		whole := span{min(x.from, s.from), max(x.to, s.to)}
		x.cost = (x.cost*float64(x.length()) + s.cost*float64(s.length())) / float64(whole.length())
		x.span = whole
	}
	for i, w := range slices.Concat(much, some) {
		if !slices.ContainsFunc(out, func(g *group) bool { return 2*g.common(w) > min(w.length(), g.length()) }) {
			out = append(out, &group{span: w, slight: i >= len(much)})
		}
	}
	slices.SortStableFunc(out, func(a, b *group) int { return cmp.Compare(a.from, b.from) })
	return out
}
