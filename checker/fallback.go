package checker

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
)

// This file explains violations that no rule of a [conflictFinder] covers. A search that finds no linearization gives
// no reason. However, the history was linearizable until one particular operation returned. One more search for each
// candidate value shows which values that operation could have found instead.

// maxCandidateValues limits the values that diagnoseOp tries.
const maxCandidateValues = 16

// A diagnosis explains a violation that only a search could find. It has a label, and optionally a sentence about the
// operation that caused the violation.
type diagnosis struct{ label, text string }

// diagnose looks for the operation that caused a violation. ops is the shortest illegal prefix of a history, and at is
// the time at which the prefix ends.
func (cb *checkBudget) diagnose(init *string, ops []op, at int64) diagnosis {
	stop := time.Now().Add(300 * time.Millisecond)
	for i := range ops {
		if o := &ops[i]; o.completed() && o.Return == at && (o.observesState() || o.Blind) &&
			cb.explainTimeLeft.Load() > 0 {
			if g, responsible := cb.diagnoseOp(init, ops, i, stop); responsible {
				return g
			}
		}
	}
	return diagnosis{label: "not linearizable"}
}

// diagnoseOp determines which values operation i could have found. responsible reports whether operation i caused the
// violation. It is false if the operation's actual result was possible, or if the searches are inconclusive.
func (cb *checkBudget) diagnoseOp(init *string, ops []op, i int, stop time.Time) (g diagnosis, responsible bool) {
	suspect := &ops[i]
	// read checks the history with the suspect operation replaced by a get that is called at time from and finds v.
	read := func(v *string, from int64) Verdict {
		o := *suspect.Op
		o.Kind = history.Get
		o.Value = nil
		o.Expect = nil
		o.Result = v
		o.Blind = false
		o.Swapped = false
		o.Call = from
		modified := slices.Clone(ops)
		modified[i] = op{&o, o.Return}
		d, _ := decideSegment(segment{init, modified}, cb, stop)
		return d.verdict
	}
	values := candidateValues(init, ops)
	if len(values) > maxCandidateValues {
		return g, false
	}
	var possible []*string
	for _, v := range values {
		switch read(v, suspect.Call) {
		case OK:
			possible = append(possible, v)
		case Unknown:
			return g, false
		}
	}
	found := func(v *string) bool { return equalValues(v, suspect.Result) }
	if suspect.Blind {
		found = func(v *string) bool { return !equalValues(v, suspect.Expect) }
	}
	switch wasPossible := slices.ContainsFunc(possible, found); {
	case len(possible) == 0:
		// no result would have been correct: the key has appends, or another operation with the same return time is at
		// fault
		return g, false
	case wasPossible && suspect.mayWrite(): // the cas could have found the value, but could not have replaced it
		return cb.diagnoseCompetingSwaps(suspect, ops), true
	case wasPossible:
		return g, false
	}
	var names []string
	for _, v := range possible {
		names = append(names, cb.formatFound(v))
	}
	only := strings.Join(names, " or ")
	if suspect.Blind {
		return diagnosis{
			"cas refused a match",
			fmt.Sprintf("%s was rejected, but the key must have held the expected value, %s", cb.opName(suspect), only),
		}, true
	}
	g = diagnosis{"not linearizable", fmt.Sprintf("%s found %s, but the only possible value was %s", cb.opName(suspect),
		cb.formatFound(suspect.Result), only)}
	switch {
	case read(suspect.Result, math.MinInt64) != OK:
	case suspect.mayWrite():
		g.label = "lost update"
	default:
		g.label = labelStale
	}
	return g, true
}

// diagnoseCompetingSwaps explains a successful cas that can have found its value but cannot have replaced it, because
// other cas operations found and replaced the same value.
func (cb *checkBudget) diagnoseCompetingSwaps(swap *op, ops []op) diagnosis {
	g := diagnosis{label: "lost update"}
	names := []string{}
	for i := range ops {
		if o := &ops[i]; o.Kind == history.CAS && o.completed() && o.Swapped && equalValues(o.Result, swap.Result) {
			names = append(names, cb.opName(o))
		}
	}
	if n := len(names); n > 1 && n <= maxOpsPerSentence {
		g.text = fmt.Sprintf("%s and %s each found %s and replaced it, but the key cannot have held it for all of them",
			strings.Join(names[:n-1], ", "), names[n-1], cb.formatFound(swap.Result))
	}
	return g
}

// candidateValues returns the states that the key can have: the initial state and each written value. It stops once it
// has more than maxCandidateValues. It returns nil if there are appends, which produce too many states.
func candidateValues(init *string, ops []op) []*string {
	out := []*string{init}
	for i := range ops {
		o := &ops[i]
		switch {
		case o.Kind == history.Append:
			return nil
		case len(out) > maxCandidateValues:
			return out
		}
		if o.mayWrite() && !slices.ContainsFunc(out, func(v *string) bool { return equalValues(v, o.Value) }) {
			out = append(out, o.Value)
		}
	}
	return out
}

// maxOpsPerSentence limits the number of operations that one sentence lists.
const maxOpsPerSentence = 8

// describeCounterexample returns a text that lists ops and states that no order of them explains their results. The
// text of the diagnosis comes first, and replaces the list if there are more than maxOpsPerSentence operations.
func (cb *checkBudget) describeCounterexample(key string, init *string, g diagnosis, ops []op) string {
	if key != "" {
		key += ": "
	}
	if g.text != "" && len(ops) > maxOpsPerSentence {
		return key + g.text
	}
	if at := slices.IndexFunc(ops, func(o op) bool { return o.Client < 0 }); at >= 0 {
		init, ops = ops[at].Value, slices.Delete(slices.Clone(ops), at, at+1)
	}
	var lines []string
	for i := range ops[:min(len(ops), maxOpsPerSentence)] {
		lines = append(lines, cb.describeOp(&ops[i]))
	}
	if more := len(ops) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	if g.text != "" {
		key += g.text + ": "
	}
	return key + fmt.Sprintf("starting from %s, no order of these operations explains their results: %s",
		cb.formatFound(init),
		strings.Join(lines, "; "))
}
