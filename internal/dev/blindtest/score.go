package blindtest

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// These are the columns of the confusion matrix for diagnoses that name no cause of slowness.
const (
	columnOther       = "other" // BARO blamed a metric that suggests no known cause
	columnNoSlowdown  = string(run.AnswerNoSlowdown)
	columnNoImpact    = string(run.AnswerNoClientImpact)
	columnUnexplained = string(run.AnswerUnexplained)
)

// These are the rows of the confusion matrix for the intervals in which no cause should be found.
const (
	rowFaultFree = "clean"
	rowNoImpact  = "unfelt" // a fault without client impact
)

// onsetTolerance is how long before a fault a slowdown may begin and still be attributed to the fault. It is the width
// of the time windows that a diagnosis compares.
const onsetTolerance = secondNanos

// A Score is the accuracy of the diagnoses of some runs.
type Score struct {
	Matrix       map[string]map[string]int // confusion matrix: number of cases by ground truth (row) and answer (column)
	SingleFaults Accuracy                  // accuracy on all single faults with client impact
	ByTarget     map[string]*Accuracy      // accuracy on single faults with client impact, by store
	// accuracy on causes that were not injected, including stores that are slow from the start
	OtherCauses        stats.Ratio
	ConfidentlyWrong   stats.Ratio // share of single faults and other causes with a wrong answer stated as certain
	WrongSuspectNamed  stats.Ratio // share of single faults with client impact for which a wrong suspect was named
	PairsFound         stats.Ratio // share of overlapping fault pairs in which both faults were found
	PairsPartlyFound   stats.Ratio // share of overlapping fault pairs in which at least one fault was found
	NoImpactRecognized stats.Ratio // share of faults without client impact that were reported as such
	FalsePositives     stats.Ratio // share of fault-free intervals in which a slowdown was wrongly reported
	// share of fault-free intervals with client impact for which the diagnosis named a cause
	BlamedWithoutFault stats.Ratio
	OnsetErrors        []float64 // errors of the diagnosed start time in seconds, where cause and node are correct
	ExplainedShares    []float64 // for each correct single suspect, the share of the slowdown attributed to it
	// PairShareErrors holds, for each of two overlapping faults, the error of its diagnosed share of the slowdown.
	PairShareErrors []float64
	WrongAnswers    []string // a description of each wrong answer, with its evidence

	ByConfidence map[float64]stats.Ratio // accuracy of the first suspect, by its stated confidence
}

// An Accuracy counts correct diagnoses of faults with client impact. Culprit counts those with the right type of cause,
// and Node those that also name the right node.
type Accuracy struct{ Culprit, Node stats.Ratio }

// Add scores one run.
func (s *Score) Add(l GroundTruth, d run.Diagnosis) {
	if s.Matrix == nil {
		s.Matrix = map[string]map[string]int{}
		s.ByTarget = map[string]*Accuracy{}
		s.ByConfidence = map[float64]stats.Ratio{}
	}
	if l.Cause != nil {
		s.addCause(l, d)
	}
	for _, c := range l.Cases {
		s.addCase(l, c, slowdownsOverlapping(d, c.Start-onsetTolerance, c.End))
	}
	for _, c := range l.FaultFree {
		slowdowns := slowdownsOverlapping(d, c.Start, c.End)
		// Ignore a slowdown that only spills over from before the interval, or that begins in its last second and
		// continues after it.
		slowdowns = slices.DeleteFunc(slowdowns, func(t run.SlowTime) bool {
			return (t.Start < c.Start && t.End < c.Start+secondNanos) || (t.End > c.End && t.Start > c.End-secondNanos)
		})
		a := diagnosisFromSlowdowns(slowdowns)
		if c.Impact.Felt {
			s.BlamedWithoutFault.Add(a.suspects != nil)
			continue
		}
		s.FalsePositives.Add(a.label != columnNoSlowdown)
		s.countInMatrix(rowFaultFree, a.label)
		s.countByConfidence(a, false)
		if a.label != columnNoSlowdown {
			s.recordWrongAnswer(l.Dir, c.Start, c.End, "clean", a)
		}
	}
}

// addCause scores a run whose cause of slowness is not an injected fault. It uses the diagnosed bottleneck if the store
// is slow from the start, and otherwise the diagnosed slowdown.
func (s *Score) addCause(l GroundTruth, d run.Diagnosis) {
	c := l.Cause
	a := diagnosisFromSlowdowns(slowdownsOverlapping(d, c.Start-onsetTolerance, c.End))
	if c.SlowFromStart {
		a = diagnosisFromBottleneck(d)
	}
	ok := a.label == c.Culprit ||
		(a.label == c.After && slices.ContainsFunc(a.suspects,
			func(x run.Suspect) bool { return x.Culprit == c.Culprit }))
	s.countInMatrix(c.Name, a.label)
	s.OtherCauses.Add(ok)
	s.countByConfidence(a, ok)
	s.ConfidentlyWrong.Add(!ok && a.label != c.After && a.isCertain())
	if !ok {
		s.recordWrongAnswer(l.Dir, c.Start, c.End, fmt.Sprintf("%s by %s on %s: %s", c.Culprit, c.Name, l.Target,
			c.Impact), a)
	}
}

func (s *Score) addCase(l GroundTruth, c Case, slow []run.SlowTime) {
	a := diagnosisFromSlowdowns(slow)
	withImpact := slices.DeleteFunc(slices.Clone(c.Faults), func(t InjectedFault) bool { return !t.Impact.Felt })
	switch {
	case len(c.Faults) > 1 && len(withImpact) < 2: // a fault without client impact cannot be found, so the pair is not scored
		return
	case len(c.Faults) > 1:
		found := 0
		parts := impactShares(c.Faults)
		for j, t := range c.Faults {
			i := slices.IndexFunc(a.suspects, t.matches)
			if i < 0 {
				continue
			}
			found++
			if share := a.suspects[i].Share; share != nil && parts != nil && len(slow) == 1 {
				s.PairShareErrors = append(s.PairShareErrors, math.Abs(*share-parts[j]))
			}
		}
		s.PairsFound.Add(found == len(c.Faults))
		s.PairsPartlyFound.Add(found > 0)
		if found < len(c.Faults) {
			s.recordWrongAnswer(l.Dir, c.Start, c.End, c.String(), a)
		}
		return
	case !c.Impact.Felt:
		ok := a.label == columnNoSlowdown || a.label == columnNoImpact
		s.NoImpactRecognized.Add(ok)
		s.countInMatrix(rowNoImpact, a.label)
		if !ok && !c.Faults[0].matches(a.firstSuspect()) {
			s.recordWrongAnswer(l.Dir, c.Start, c.End, c.String(), a)
		}
		return
	}
	t := c.Faults[0]
	s.countInMatrix(t.Culprit, a.label)
	culprit := t.acceptsCulprit(a.label)
	node := culprit && t.matches(a.firstSuspect())
	group := l.Target
	s.ConfidentlyWrong.Add(!node && a.isCertain())
	s.countByConfidence(a, node)
	if s.ByTarget[group] == nil {
		s.ByTarget[group] = &Accuracy{}
	}
	for _, of := range []*Accuracy{&s.SingleFaults, s.ByTarget[group]} {
		of.Culprit.Add(culprit)
		of.Node.Add(node)
	}
	s.WrongSuspectNamed.Add(slices.ContainsFunc(a.suspects, func(x run.Suspect) bool { return !t.matches(x) }))
	if node {
		s.OnsetErrors = append(s.OnsetErrors, math.Abs(float64(a.firstSuspect().Onset-t.Start))/1e9)
		if share := a.firstSuspect().Share; share != nil && len(a.suspects) == 1 {
			s.ExplainedShares = append(s.ExplainedShares, *share)
		}
	} else {
		s.recordWrongAnswer(l.Dir, c.Start, c.End, c.String(), a)
	}
}

// impactShares returns each fault's share of the added median latency, measured while no other fault was active. It
// uses reads or writes, whichever slowed down more. It returns nil if a fault was not alone for long enough, or if no
// latency was added.
func impactShares(faults []InjectedFault) []float64 {
	sum := map[string]float64{}
	for _, t := range faults {
		if !t.Impact.Measured {
			return nil
		}
		for kind, lost := range t.Impact.Lost {
			sum[kind] += lost
		}
	}
	kind := writeOp
	if sum[readOp] > sum[writeOp] {
		kind = readOp
	}
	if sum[kind] == 0 {
		return nil
	}
	out := make([]float64, len(faults))
	for i, t := range faults {
		out[i] = t.Impact.Lost[kind] / sum[kind]
	}
	return out
}

// countByConfidence counts a diagnosis as right or wrong in the group for its stated confidence. It ignores a diagnosis
// that names no cause or states no confidence.
func (s *Score) countByConfidence(a caseDiagnosis, right bool) {
	if first := a.firstSuspect(); first.Culprit == a.label && first.Confidence > 0 {
		level := s.ByConfidence[first.Confidence]
		level.Add(right)
		s.ByConfidence[first.Confidence] = level
	}
}

func (s *Score) countInMatrix(row, column string) {
	if s.Matrix[row] == nil {
		s.Matrix[row] = map[string]int{}
	}
	s.Matrix[row][column]++
}

func (s *Score) recordWrongAnswer(dir string, start, end int64, truth string, a caseDiagnosis) {
	text := fmt.Sprintf("%s at %.1f to %.1f s\n    is    %s\n    said  %s", dir, float64(start)/1e9, float64(end)/1e9,
		truth, a.label)
	for i, p := range a.suspects {
		text += fmt.Sprintf("\n          %d. %s@%s since %.1f s, confidence %.2f: %s", i+1, p.Culprit, p.Node,
			float64(p.Onset)/1e9, p.Confidence, strings.Join(p.Evidence, "; "))
	}
	s.WrongAnswers = append(s.WrongAnswers, text)
}

// String describes the case.
func (c Case) String() string {
	var b []string
	for _, t := range c.Faults {
		what := "no impact"
		if e := t.Impact; e.Felt {
			what = fmt.Sprintf("%s %.1f times worse", e.What, e.Factor)
		}
		b = append(b, fmt.Sprintf("%s@%s (%s) by %s %s, %s: %s", t.Culprit, strings.Join(t.Nodes, "/"), t.Role, t.Fault,
			t.Kind, t.Severity, what))
	}
	return strings.Join(b, "; and ")
}

func (f InjectedFault) acceptsCulprit(culprit string) bool {
	return culprit == f.Culprit || slices.Contains(f.OtherCulprits, culprit)
}

// matches reports whether a suspect names a correct culprit and node for this fault.
func (f InjectedFault) matches(s run.Suspect) bool {
	return f.acceptsCulprit(s.Culprit) && (f.Nodes == nil || slices.Contains(f.Nodes, s.Node))
}

// slowdownsOverlapping returns the diagnosed slowdowns that overlap an interval, the most costly first.
func slowdownsOverlapping(d run.Diagnosis, start, end int64) []run.SlowTime {
	cost := func(t run.SlowTime) float64 { return t.CostDuring(run.Span{Start: start, End: end}) }
	out := slices.DeleteFunc(slices.Clone(d.Slow), func(t run.SlowTime) bool { return cost(t) == 0 })
	slices.SortStableFunc(out, func(a, b run.SlowTime) int { return cmp.Compare(cost(b), cost(a)) })
	return out
}

// A caseDiagnosis is the result of a diagnosis for one scored interval.
type caseDiagnosis struct {
	label    string        // the type of cause that the diagnosis ranked first, or "none", "hidden" or "unclear"
	suspects []run.Suspect // the suspects of all slowdowns that overlap the case
}

func (a caseDiagnosis) firstSuspect() run.Suspect {
	if len(a.suspects) == 0 {
		return run.Suspect{}
	}
	return a.suspects[0]
}

func diagnosisFromSlowdowns(slow []run.SlowTime) caseDiagnosis {
	if len(slow) == 0 {
		return caseDiagnosis{label: columnNoSlowdown}
	}
	a := caseDiagnosis{label: string(slow[0].Answer)}
	for _, t := range slow {
		a.suspects = append(a.suspects, t.Suspects...)
	}
	if w := slow[0].Answer; (w == run.AnswerSingleCause || w == run.AnswerSeveralCauses) && len(slow[0].Suspects) > 0 {
		a.label = slow[0].Suspects[0].Culprit
	}
	return a
}

// isCertain reports whether the diagnosis presents a cause as certain: with a confidence of at least 0.8, or without
// stating a confidence.
func (a caseDiagnosis) isCertain() bool {
	s := a.firstSuspect()
	return s.Culprit == a.label && (s.Confidence >= 0.8 || s.Confidence == 0)
}

func diagnosisFromBottleneck(d run.Diagnosis) caseDiagnosis {
	b := d.Bottleneck
	if b == nil || b.Culprit == run.CulpritUnknown {
		return caseDiagnosis{label: columnUnexplained}
	}
	return caseDiagnosis{b.Culprit, []run.Suspect{{Culprit: b.Culprit, Node: b.Node, Evidence: b.Evidence}}}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
