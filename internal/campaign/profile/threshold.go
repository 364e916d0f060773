package profile

import (
	"math"
	"slices"

	"brownout/internal/stats"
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

// confidence is the probability that a threshold lies within its interval.
const confidence = 0.95

// A sample is the outcome of one valid trial with regard to one effect, such as a missed limit.
type sample struct {
	step      int
	hasEffect bool
	// margin says how far the trial was from the border of the effect. It is positive with the effect.
	margin float64
}

// newSample returns a sample that is at the given distance from the border of its effect.
func newSample(step int, hasEffect bool, distance float64) sample {
	if hasEffect {
		return sample{step, true, math.Abs(distance)}
	}
	return sample{step, false, -math.Abs(distance)}
}

// logDistance returns the logarithm of the factor between a metric and its limit. If either is 0, as a count of errors
// may be, the factor counts as maxFactor.
func logDistance(value, limit float64) float64 {
	const maxFactor = 100
	if value <= 0 || limit <= 0 {
		return math.Log(maxFactor)
	}
	return math.Log(min(max(value/limit, limit/value), maxFactor))
}

// A location is a threshold in steps of a [Scale].
type location struct {
	state ThresholdState
	// at is the estimate. It is the strongest tested step if the state is NotReached, and the mildest if it is
	// BelowTested.
	at        float64
	low, high float64 // the confidence interval
	// nextTest is where one more trial tells most about the threshold.
	nextTest float64
	// isDoubtful is set if one more trial at nextTest could change the state.
	isDoubtful bool
	// vanishesAt is the step from which the effect is known to be gone again, so that trials tell nothing. It lies
	// beyond the scale if the effect lasts.
	vanishesAt int
}

func (l location) width() float64 { return l.high - l.low }

// locate finds the mildest intensity at which most trials have an effect, on a scale with the given number of steps.
//
// An effect may vanish again at stronger intensities, as a collapse does once the store fails over. Trials beyond that
// point are ignored. If mustLast is set, only an effect that lasts up to the strongest tested intensity counts.
func locate(samples []sample, steps int, mustLast bool) location {
	if len(samples) == 0 {
		return location{state: NotMeasured}
	}
	counts := make([]stats.StepCount, steps)
	mildest, strongest := steps, 0
	for _, s := range samples {
		if s.hasEffect {
			counts[s.step].With++
		} else {
			counts[s.step].Without++
		}
		mildest = min(mildest, s.step)
		strongest = max(strongest, s.step)
	}
	end, surplus := findEffectRange(counts[:strongest+1], mustLast)
	if surplus <= 0 {
		at := float64(strongest)
		isTied := end >= 0 // As many trials of some steps had the effect as had not.
		return location{state: NotReached, at: at, low: at, high: at, nextTest: float64(end), isDoubtful: isTied}
	}
	vanishesAt := findVanishingStep(counts, end)
	clear(counts[end+1:])
	l := fitLocation(counts, slices.DeleteFunc(slices.Clone(samples), func(s sample) bool { return s.step > end }))
	l.vanishesAt = vanishesAt
	if l.at < float64(mildest) {
		l.state = BelowTested
		l.at = float64(mildest)
		l.high = l.at
	}
	// A single trial with the effect, among stronger ones without it, is more likely a stall of the host.
	if end < strongest && surplus == 1 && counts[end] == (stats.StepCount{With: 1}) {
		l.nextTest = float64(end)
		l.isDoubtful = true
	}
	return l
}

// findEffectRange finds the consecutive steps in which the trials with the effect outnumber the others by most. It
// returns the last of those steps, and by how many trials. end is -1 if the effect is outnumbered everywhere.
func findEffectRange(counts []stats.StepCount, mustLast bool) (end, surplus int) {
	end = -1
	running := 0 // the surplus of the best range that ends at the current step
	for step, count := range counts {
		running = max(running, 0) + count.With - count.Without
		isCandidate := count.With > 0
		if mustLast {
			isCandidate = step == len(counts)-1 && (count.With > 0 || running > 0)
		}
		if isCandidate && running >= surplus {
			end = step
			surplus = running
		}
	}
	return end, surplus
}

// findVanishingStep returns the step of the second trial beyond end that lacks the effect, or len(counts) if there is
// none. A single such trial may be noise.
func findVanishingStep(counts []stats.StepCount, end int) int {
	without := 0
	for step := end + 1; step < len(counts); step++ {
		without += counts[step].Without
		if without >= 2 {
			return step
		}
	}
	return len(counts)
}

// fitLocation estimates the threshold of an effect that lasts from some step on.
func fitLocation(counts []stats.StepCount, samples []sample) location {
	onset := stats.FitOnset(counts)
	onScale := func(position float64) float64 { return min(max(position, 0), float64(len(counts)-1)) }
	l := location{
		state: Found,
		at:    onset.Quantile(0.5),
		low:   onScale(onset.Quantile((1 - confidence) / 2)),
		high:  onScale(onset.Quantile((1 + confidence) / 2)),
	}
	if at, ok := interpolate(samples); ok {
		l.at = min(max(at, l.low), l.high)
	}
	l.at = min(l.at, l.high)
	// Interpolation finds a smooth crossing in few trials. Cutting off the tails keeps the search fast at a cliff.
	l.nextTest = onScale(min(max(l.at, onset.Quantile(0.15)), onset.Quantile(0.85)))
	return l
}

// interpolate returns where the margins of the two steps around a threshold cross zero. The outcomes alone would say
// only that the threshold lies between them. ok is false unless all trials with the effect are at stronger steps than
// all trials without it.
func interpolate(samples []sample) (at float64, ok bool) {
	var with, without []int
	margins := map[int][]float64{}
	for _, s := range samples {
		if s.hasEffect {
			with = append(with, s.step)
		} else {
			without = append(without, s.step)
		}
		margins[s.step] = append(margins[s.step], s.margin)
	}
	if len(with) == 0 || len(without) == 0 || slices.Max(without) >= slices.Min(with) {
		return 0, false
	}
	below, above := slices.Max(without), slices.Min(with)
	marginBelow, marginAbove := stats.Median(margins[below]), stats.Median(margins[above])
	if marginAbove == marginBelow {
		return 0, false
	}
	return float64(below) + float64(above-below)*marginBelow/(marginBelow-marginAbove), true
}
