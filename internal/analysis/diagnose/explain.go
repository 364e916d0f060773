package diagnose

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/run"
)

// What is over within a hiccup is no culprit's doing unless a signal says so. If only the slowest requests got
// slower, they have to by so many times for their stages alone to name one.
const (
	hiccup    = int64(25e8)
	muchLater = 3
)

// leastShare is the least part of the whole that a suspect has to explain.
const leastShare = 0.15

// weigh compares the suspects of a group and asks what clients felt; it returns whether there
// is anything to tell.
func (o *Observed) weigh(g *group, calm []span) bool {
	g.felt, g.times = o.impact(g.span, calm, sigmas)
	g.sure = g.times > 1
	for _, s := range g.suspects { // what lasted for a moment says little about the whole time
		s.weight = o.weight(s) * min(1, 1.5*float64(s.length())/float64(g.length()))
	}
	slices.SortStableFunc(g.suspects, func(a, b *suspect) int { return cmp.Compare(b.cost*b.weight, a.cost*a.weight) })
	g.left, g.follows = o.sideEffects(g.suspects, calm)
	if !g.sure && len(g.left) > 0 && g.left[0].cost*g.left[0].weight >= muchCost {
		g.felt, g.times = o.impact(g.span, calm, fewer)
	}
	return g.times > 1 || o.hidden(g)
}

// hidden reports whether a follower is slow without any harm to clients: far slower than a
// request usually takes. What a leader does without harm is not worth a word.
func (o *Observed) hidden(g *group) bool {
	if len(g.left) == 0 {
		return false
	}
	s := g.left[0]
	return s.cost >= max(3*muchCost, o.typical()) && o.role(s.node, g.span) == follower && s.culprit != run.CulpritCPU && !o.diskIsQuick(s)
}

// explain makes a slow time of a group, by what its signals cost and where requests spent their time.
func (o *Observed) explain(g *group, by *growth, calm []span, tracks []*track) run.SlowTime {
	sum := 0.0
	for _, s := range g.left {
		sum += s.cost * s.weight
	}
	weak := sum < min(leastShare/2*o.longer(g.span, calm), 3*leastCost) || g.times > 1 && sum < leastCost
	if s := by.suspect(o, g.span); s != nil && g.sure && (!by.late || g.times > muchLater && g.length() > hiccup) && (weak || len(g.left) == 0) {
		g.left, weak, sum = []*suspect{s}, false, s.cost
	}
	if weak || len(g.left) == 0 {
		if s := o.inside(g, calm, tracks); s != nil {
			g.left, weak, sum = []*suspect{s}, false, s.cost
		}
	}
	direct := by.shares(g.left)
	if most := slices.Max(append([]float64{0}, direct...)); most > 0.5 { // no request waited for the others
		var left []*suspect
		for i, s := range g.left {
			others := slices.Delete(slices.Clone(g.left), i, i+1)
			if direct[i] >= leastShare/3 || s.plain() || s.alone || len(others) > 0 && o.without(s, others, calm) {
				left = append(left, s)
			}
		}
		g.left = left
	}
	shares := o.apart(g, calm)
	if shares == nil && by.noted() {
		shares = by.shares(g.left)
	}
	t := run.SlowTime{Start: g.from, End: g.to, Felt: g.felt, Suspects: []run.Suspect{}}
	switch {
	case g.times == 1:
		t.Answer = run.Hidden
	case len(g.left) == 0 || weak:
		t.Answer = run.Unclear
	case len(g.left) == 1:
		t.Answer = run.Named
	default:
		t.Answer = run.Several
	}
	if t.Answer != run.Unclear {
		t.Start = g.left[0].from
		strong := g.left[0].cost * g.left[0].weight
		for i, s := range g.left {
			part := s.cost * s.weight / max(sum, 1)
			told := o.report(s, part)
			if s.inferred {
				told.Confidence /= 2
			}
			if o.unsampled {
				told.Confidence = math.Round(100*unseen*told.Confidence) / 100
			}
			switch {
			case shares != nil:
				told.Share = &shares[i]
			case len(g.left) == 1: // whatever else there is, it was not measured
				told.Share = nil
			}
			if sig, ok := o.where(s, calm); ok {
				told.Signals, told.Evidence = append(told.Signals, sig), append(told.Evidence, evidence(sig))
			}
			if sig, text := by.evidence(s); text != "" {
				told.Signals, told.Evidence = append(told.Signals, sig), append(told.Evidence, text)
			}
			t.Suspects = append(t.Suspects, told)
			if s.cost*s.weight > strong/3 {
				t.Start = min(t.Start, s.from)
			}
		}
	}
	t.RuledOut = o.ruledOut(g, tracks)
	if t.Answer == run.Unclear {
		t.Text = "clients were slowed down (" + strongestFelt(t.Felt) + "); " + o.whyUnclear(g, calm)
		return t
	}
	t.Text = sentence(&t)
	return t
}

// weight is how much of a node's slowness clients feel: all of a leader's, also if it lost the lead by that;
// little of a follower's as long as the others are a quorum without it, and no more than twice what a write
// usually takes: then all writes wait for the next of the others.
func (o *Observed) weight(s *suspect) float64 {
	switch role := o.hurt(s); {
	case role == leader || len(o.names()) == 1:
		return 1
	case role == follower:
		return min(0.25, 2*o.typical()/max(s.cost, 1))
	}
	return 0.25
}

// confidence in a suspect grows with its share and with how far it is above what is least.
func confidence(s *suspect, share float64) float64 {
	return math.Round(100*share*(1-math.Exp(-s.cost/leastCost/2))) / 100
}
