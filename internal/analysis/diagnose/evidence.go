package diagnose

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// report converts a suspect to its form in the result.
func (o *Observed) report(s *suspect, share float64) run.Suspect {
	out := run.Suspect{
		Culprit: s.culprit, Node: s.node, Role: o.hurt(s), Confidence: confidence(s, share),
		Onset: s.from, End: s.to, Share: &share, Evidence: []string{},
	}
	tracks := slices.SortedStableFunc(slices.Values(s.tracks), func(a, b *track) int { // what is exact and grew most comes first
		if a.wide != b.wide {
			return btoi(a.wide) - btoi(b.wide)
		}
		return cmp.Compare(b.within(o, s.span), a.within(o, s.span))
	})
	for _, t := range tracks {
		now, ok := t.read1(o, s.span)
		// The first and last window of a slowdown are partly outside it, where the many fast calls dilute a mean.
		if inner := (span{s.from + lookFor, s.to - lookFor}); t.unit == "ns" && inner.length() >= lookEvery {
			if v, known := t.read1(o, inner); known && v > now {
				now = v
			}
		}
		before := t.before(o, s.from)
		if !ok || math.IsNaN(now+before) || math.IsInf(now, 0) {
			continue
		}
		sig := run.Signal{Name: t.name, Node: s.node, Before: before, Now: now, Unit: t.unit, Why: t.why}
		out.Signals = append(out.Signals, sig)
		out.Evidence = append(out.Evidence, evidence(sig))
	}
	return out
}

// read1 is the signal's number over a whole span.
func (t *track) read1(o *Observed, s span) (float64, bool) {
	return t.signal.read(window{o, t.node, o.nodes[t.node], s.from, s.to})
}

func evidence(s run.Signal) string {
	return fmt.Sprintf("%s: %s %s → %s; %s", s.Node, s.Name, amount(s.Before, s.Unit), amount(s.Now, s.Unit), s.Why)
}

func amount(v float64, unit string) string {
	switch unit {
	case "ns":
		return quantity.Time(int64(v))
	case "share":
		return fmt.Sprintf("%.3g %%", 100*v)
	case "per_s":
		return quantity.Digits(v) + "/s"
	case "bytes":
		return fmt.Sprintf("%.0f bytes", v)
	}
	return fmt.Sprintf("%.3g", v)
}

// whyUnclear says why no culprit can be named for a time in which clients were slowed down.
func (o *Observed) whyUnclear(g *group, calm []span) string {
	const nothing = "no node metric explains it"
	before := nearestCalm(calm, g.span)
	rate := func(s span) float64 { return float64(len(o.due(s))) / float64(max(s.length(), 1)) * 1e9 }
	was, is := o.hostDiskLate(before), o.hostDiskLate(g.span)
	switch {
	case before.length() > 0 && rate(g.span) > 1.5*rate(before):
		return fmt.Sprintf("%s, but the request rate rose: %s → %s",
			nothing, amount(rate(before), "per_s"), amount(rate(g.span), "per_s"))
	case is > 2*was+leastCost && !math.IsInf(is, 0):
		return fmt.Sprintf("%s, but the host's fsync latency rose: %s → %s",
			nothing, amount(was, "ns"), amount(is, "ns"))
	case o.hostFull(g.span):
		return nothing + ", but the host's CPUs were saturated, which slows every node"
	}
	return nothing
}

// sentence says a slow time that has suspects in one sentence with its two strongest numbers.
func sentence(t *run.SlowTime) string {
	var names []string
	for _, s := range t.Suspects {
		names = append(names, named(s))
	}
	first := t.Suspects[0]
	why := ""
	if len(first.Signals) > 0 {
		s := first.Signals[0]
		why = fmt.Sprintf("%s %s → %s", s.Name, amount(s.Before, s.Unit), amount(s.Now, s.Unit))
	}
	if t.Answer == run.Hidden {
		return fmt.Sprintf("%s, with no client impact: %s", strings.Join(names, " and "), why)
	}
	return fmt.Sprintf("%s: %s; %s", strings.Join(names, " and "), why, strongestFelt(t.Felt))
}

// named is a suspect in words.
func named(s run.Suspect) string {
	if s.Role == "" {
		return s.Culprit + " on " + s.Node
	}
	return fmt.Sprintf("%s on %s (%s)", s.Culprit, s.Node, s.Role)
}

// change is how many times worse a number of the clients became.
func change(f run.Felt) float64 {
	if f.Unit == "per_s" {
		return f.Before / max(f.Now, 1e-9)
	}
	return f.Now / max(f.Before, 1e-9)
}

// strongestFelt is the number of the clients that changed most.
func strongestFelt(felt []run.Felt) string {
	if len(felt) == 0 {
		return "too few operations"
	}
	f := slices.MaxFunc(felt, func(a, b run.Felt) int { return cmp.Compare(change(a), change(b)) })
	return fmt.Sprintf("%s %s → %s", f.What, amount(f.Before, f.Unit), amount(f.Now, f.Unit))
}

// ruledOut says why each other culprit was not it.
func (o *Observed) ruledOut(g *group, tracks []*track) (out []run.RuledOut) {
	for _, c := range run.Culprits {
		if slices.ContainsFunc(g.left, func(s *suspect) bool { return s.culprit == c }) {
			continue
		}
		if i := slices.IndexFunc(g.suspects, func(s *suspect) bool { return s.culprit == c }); i >= 0 {
			s := g.suspects[i]
			if main := g.follows[s]; main != nil {
				out = append(out, run.RuledOut{Culprit: c, Because: fmt.Sprintf("the change on %s is a side effect "+
					"of %s on %s, or minor in comparison", s.node, main.culprit, main.node)})
			}
			continue
		}
		var worst *track
		most := -1.0
		for _, t := range tracks {
			if v := t.within(o, g.span); t.culprit == c && v > most {
				worst, most = t, v
			}
		}
		if worst == nil {
			continue // nothing that was recorded shows it
		}
		if now, ok := worst.read1(o, g.span); ok {
			out = append(out, run.RuledOut{Culprit: c, Because: fmt.Sprintf("%s %s → %s at most, on %s", worst.name, amount(worst.before(o, g.from), worst.unit), amount(now, worst.unit), worst.node)})
		}
	}
	return out
}
