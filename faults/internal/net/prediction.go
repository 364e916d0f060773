package net

import (
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// delayDistribution returns the distribution of the delay that an impairment causes.
func delayDistribution(imp wire.Impairment) fault.Distribution {
	spread := func(q float64) time.Duration { // quantile function of the jitter, centered on the mean
		q = min(max(q, 1e-6), 1-1e-6)
		var deviation float64 // distance from the mean, in multiples of imp.Jitter
		switch imp.Dist {
		case wire.Normal:
			deviation = math.Sqrt2 * math.Erfinv(2*q-1)
		case wire.Pareto: // a Pareto distribution with shape 3, normalized to mean 0 and standard deviation 1
			deviation = (math.Cbrt(1/(1-q)) - 1.5) / (math.Sqrt(3) / 2)
		default:
			deviation = 2*q - 1
		}
		return time.Duration(deviation * float64(imp.Jitter))
	}
	trace := imp.Recorded()
	if trace == nil && imp.Reorder == 0 {
		return func(q float64) time.Duration { return max(0, imp.Delay+spread(q)) }
	}
	// A mix with a trace or with reordering has no closed formula. Tabulate it with a low-discrepancy sequence, whose
	// points cover the unit square evenly, in place of random samples.
	const points, a1, a2 = 1 << 13, 0.7548776662466927, 0.5698402909980532
	table := make([]time.Duration, max(points, len(trace)))
	for i := range table {
		d := imp.Delay + spread(fractionalPart(0.5+a1*float64(i)))
		if trace != nil {
			d += trace[i%len(trace)]
		}
		if fractionalPart(0.5+a2*float64(i)) < imp.Reorder {
			d -= min(d, imp.Skipped())
		}
		table[i] = max(0, d)
	}
	slices.Sort(table)
	return func(q float64) time.Duration { return fault.NearestRankQuantile(table, q) }
}

func fractionalPart(x float64) float64 { return x - math.Floor(x) }

// lossRate returns the fraction of packets that an impairment drops or corrupts. It does not include drops from a full
// queue.
func lossRate(imp wire.Impairment) float64 {
	if imp.Partition {
		return 1
	}
	pass := (1 - imp.Loss) * (1 - imp.GE.Mean()) * (1 - imp.Corrupt)
	if imp.LossEvery > 0 {
		pass *= 1 - 1/float64(imp.LossEvery)
	}
	return 1 - pass
}

// duplicateRate returns the fraction of the arriving packets that arrive twice. It allows for each copy being corrupted
// independently.
func duplicateRate(imp wire.Impairment) float64 {
	p := imp.Duplicate
	c := imp.Corrupt
	return p * (1 - c) / (1 + p*c)
}

// jitterReorders reports whether the jitter or the delay trace of an impairment reorders packets.
func jitterReorders(imp wire.Impairment) bool {
	return !imp.Ordered && (imp.Jitter > 0 || imp.Trace != "")
}

// burstErrorFactor returns the factor by which bursty loss increases the standard error of a loss rate, since
// consecutive packets are then correlated.
func burstErrorFactor(imp wire.Impairment) float64 {
	if imp.GE.ToBad <= 0 {
		return 1
	}
	keep := max(1-imp.GE.ToBad-imp.GE.ToGood, 0)
	return math.Sqrt((1 + keep) / (1 - keep))
}

// lossStdErr returns the standard error of a loss rate p measured on n packets, allowing for the bursts of imp.
func lossStdErr(imp wire.Impairment, p float64, n int) float64 {
	inBursts := (burstErrorFactor(imp)*burstErrorFactor(imp) - 1) * imp.GE.Mean() * (1 - imp.GE.Mean())
	return math.Sqrt((p*(1-p) + inBursts) / float64(max(n, 1)))
}
