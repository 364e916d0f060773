package text

import (
	"fmt"
	"slices"

	"brownout/internal/run"
)

// QualifySuspect returns the clauses that follow the name of a suspected cause of the slowdown t: its onset if that is
// later than the slowdown's, and its confidence. Its share is added only if t has no table.
func QualifySuspect(t run.SlowTime, s run.Suspect) (text string) {
	if t.Table == nil {
		text = describeShare(t, s)
	}
	if s.Onset > t.Start {
		text += ", since " + FormatRunTime(s.Onset)
	}
	if s.Confidence > 0 {
		text += fmt.Sprintf(", confidence %.2f", s.Confidence)
	}
	return text
}

// HasBaseline reports whether a slowdown was compared with another period.
func HasBaseline(t run.SlowTime) bool {
	return len(t.Felt) == 0 || slices.ContainsFunc(t.Felt, func(f run.Felt) bool { return f.Before != 0 })
}

// BottleneckAsSuspect returns the cause, the evidence and the remedy of a bottleneck.
func BottleneckAsSuspect(b run.Bottleneck) run.Suspect {
	return run.Suspect{
		Culprit: b.Culprit, Node: b.Node, Role: b.Role, Peer: b.Peer, Shared: b.Shared, Evidence: b.Evidence,
		Remedy: b.Remedy, Command: b.Command, Nodes: b.Nodes,
	}
}

// DescribeBottleneck names a bottleneck and its share of a request's time. Unlike [run.Bottleneck.Text], it quotes no
// evidence, so the evidence can follow it.
func DescribeBottleneck(b run.Bottleneck) string {
	if b.Culprit == run.CulpritUnknown {
		return RoundMeasurements(b.Text)
	}
	text := BottleneckAsSuspect(b).Describe()
	if b.Share > 0 {
		text += fmt.Sprintf(", %.0f %% of a request's time", 100*b.Share)
	}
	return text
}

// DistinctBottleneck returns the bottleneck of d. It returns nil if there is none, or if the bottleneck only repeats a
// suspected cause of the slowdown in the same window.
func DistinctBottleneck(d run.Diagnosis) *run.Bottleneck {
	b := d.Bottleneck
	if b == nil {
		return nil
	}
	isBottleneck := func(s run.Suspect) bool { return isSameCause(s, BottleneckAsSuspect(*b)) }
	for _, t := range d.Slow {
		isRepeated := slices.ContainsFunc(t.Suspects, isBottleneck) || (t.Table != nil && b.Culprit == run.CulpritUnknown)
		if t.Start == b.Start && t.End == b.End && isRepeated {
			return nil
		}
	}
	return b
}

func isSameCause(a, b run.Suspect) bool {
	return a.Culprit == b.Culprit && a.Node == b.Node && a.Peer == b.Peer
}

// A SlowdownGroup holds the slowdowns that have the same causes. A report shows the evidence for only one of them.
type SlowdownGroup struct {
	run.SlowTime                // the run's worst slowdown if the group has it, and otherwise the group's first
	Repeats      []run.SlowTime // the other slowdowns, in time order
}

// GroupSlowdowns groups the slowdowns of d by their causes. The group of the worst slowdown comes first, and the
// others follow in time order. Each slowdown without a known cause is a group of its own.
func GroupSlowdowns(d run.Diagnosis) (groups []SlowdownGroup) {
	var members [][]run.SlowTime
	for _, t := range d.Slow {
		i := slices.IndexFunc(members, func(group []run.SlowTime) bool { return haveSameCauses(group[0], t) })
		if i < 0 {
			i = len(members)
			members = append(members, nil)
		}
		members[i] = append(members[i], t)
	}
	for _, group := range members {
		worst := max(slices.IndexFunc(group, func(t run.SlowTime) bool { return t.Text == d.Text }), 0)
		at := len(groups)
		if group[worst].Text == d.Text {
			at = 0
		}
		groups = slices.Insert(groups, at, SlowdownGroup{group[worst], slices.Concat(group[:worst], group[worst+1:])})
	}
	return groups
}

// haveSameCauses reports whether two slowdowns are explained in the same way: by the same causes, in the same
// functions, and with the same remedies.
func haveSameCauses(a, b run.SlowTime) bool {
	isSame := func(x, y run.Suspect) bool {
		return isSameCause(x, y) && x.Role == y.Role && x.Grew == y.Grew && x.Remedy == y.Remedy &&
			x.Where() == y.Where()
	}
	return len(a.Suspects) > 0 && a.Answer == b.Answer && slices.EqualFunc(a.Suspects, b.Suspects, isSame)
}

// DescribeRepeat returns the period of a slowdown and the client metric that got worse by the largest factor.
func DescribeRepeat(t run.SlowTime) string {
	return joinNonEmpty(": ", FormatRunTime(t.Start)+" to "+FormatRunTime(t.End), describeWorstImpact(t))
}

// describeWorstImpact returns the client metric that got worse by the largest factor, or "" if there is none.
func describeWorstImpact(t run.SlowTime) string {
	if len(t.Felt) == 0 || t.Answer == run.AnswerNoClientImpact {
		return ""
	}
	worst := t.Felt[0]
	for _, f := range t.Felt {
		if degradation(f) > degradation(worst) {
			worst = f
		}
	}
	return worst.What + " " + FormatImpact(worst)
}

// degradation returns the factor by which a client metric got worse, or 0 if the metric has no baseline.
func degradation(f run.Felt) float64 {
	switch {
	case f.Before == 0:
		return 0
	case f.Unit == "per_s":
		return f.Before / f.Now
	}
	return f.Now / f.Before
}

// FormatImpact formats the value of a client metric, preceded by its baseline value if it has one.
func FormatImpact(f run.Felt) string {
	before, now := f.Values(FormatQuantity)
	if f.Before > 0 {
		return before + " → " + now
	}
	return now
}
