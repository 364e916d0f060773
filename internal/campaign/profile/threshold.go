package profile

// This file brackets a threshold: it finds the tested intensities between which an effect sets in.

import (
	"slices"
)

// A ThresholdState says what is known about the intensity at which an effect sets in.
type ThresholdState string

// Values of [ThresholdState].
const (
	Found       ThresholdState = "found"        // the threshold lies between tested intensities
	NotReached  ThresholdState = "not_reached"  // no tested intensity had the effect
	BelowTested ThresholdState = "below_tested" // even the mildest tested intensity had the effect
	NotMeasured ThresholdState = "not_measured" // the cell has no valid trial
	// Bounded means that brownout's clients may have caused the effect, so the threshold is at a stronger intensity.
	Bounded ThresholdState = "bounded"
	// LeftOut means that the fault harms the clients, but the threshold would describe the hold; see [FollowsHold].
	LeftOut ThresholdState = "left_out"
)

// A sample is the outcome of one valid trial with regard to one effect, such as a missed limit.
type sample struct {
	step      int
	hasEffect bool
}

// A stepCount counts the trials at one step by whether they had an effect.
type stepCount struct{ step, with, without int }

// countByStep returns the counts of the tested steps, from the mildest to the strongest.
func countByStep(samples []sample) (counts []stepCount) {
	byStep := func(a, b sample) int { return a.step - b.step }
	for _, s := range slices.SortedFunc(slices.Values(samples), byStep) {
		if len(counts) == 0 || counts[len(counts)-1].step != s.step {
			counts = append(counts, stepCount{step: s.step})
		}
		if last := &counts[len(counts)-1]; s.hasEffect {
			last.with++
		} else {
			last.without++
		}
	}
	return counts
}

// A location is a threshold in steps of a [Scale].
type location struct {
	state ThresholdState
	// at is the first tested step beyond the threshold, or the strongest tested step if the state is NotReached.
	at int
	// before is the tested step before at. It is 0 if the state is BelowTested, and at if it is NotReached.
	before int
	// low and high are the tested bracket: the nearest steps at which no trial had the effect, and every trial had it.
	low, high int
	// doubts lists the steps at which one more trial could change the state.
	doubts []int
}

func (l location) width() int { return l.high - l.low }

// locate finds the mildest intensity from which most trials have an effect.
//
// An effect may vanish again at stronger intensities, as a collapse does once the store fails over. Trials beyond that
// point are ignored. If mustLast is set, only an effect that lasts up to the strongest tested intensity counts.
func locate(samples []sample, mustLast bool) location {
	counts := countByStep(samples)
	if len(counts) == 0 {
		return location{state: NotMeasured}
	}

	first, last, surplus := findEffectRange(counts, mustLast)
	if surplus <= 0 {
		strongest := counts[len(counts)-1].step
		l := location{state: NotReached, at: strongest, before: strongest, low: strongest, high: strongest}
		if isTied := last >= 0; isTied {
			l.doubts = []int{counts[last].step}
		}
		return l
	}

	l := bracket(counts[:last+1], first)
	// A single trial with the effect, among stronger ones without it, is more likely a stall of the host.
	if end := counts[last]; last < len(counts)-1 && surplus == 1 && end.with == 1 && end.without == 0 {
		l.doubts = []int{end.step}
	}
	return l
}

// findEffectRange finds the consecutive counts in which the trials with the effect outnumber the others by most. It
// returns their first and last index, and by how many trials. last is -1 if the effect is outnumbered everywhere.
func findEffectRange(counts []stepCount, mustLast bool) (first, last, surplus int) {
	last = -1
	start, running := 0, 0 // the best range that ends at the current count, and its surplus
	for i, count := range counts {
		if running <= 0 {
			start, running = i, 0
		}
		running += count.with - count.without

		isCandidate := count.with > 0
		if mustLast {
			isCandidate = i == len(counts)-1 && (count.with > 0 || running > 0)
		}
		if isCandidate && running >= surplus {
			first, last, surplus = start, i, running
		}
	}
	return first, last, surplus
}

// bracket returns the location of an effect that most trials have from the count with the index first on.
func bracket(counts []stepCount, first int) location {
	high := first
	for high < len(counts)-1 && counts[high].without > 0 {
		high++
	}
	l := location{state: BelowTested, at: counts[first].step, high: counts[high].step}
	if first == 0 {
		return l
	}

	low := first - 1
	for low > 0 && counts[low].with > 0 {
		low--
	}
	l.state = Found
	l.before = counts[first-1].step
	l.low = counts[low].step
	return l
}

// stepBeforeAnyEffect returns the last tested step before the mildest trial with the effect, or else the step of that
// trial. There must be such a trial.
func stepBeforeAnyEffect(samples []sample) int {
	counts := countByStep(samples)
	first := slices.IndexFunc(counts, func(c stepCount) bool { return c.with > 0 })
	return counts[max(first-1, 0)].step
}
