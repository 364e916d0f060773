package diagnose

import (
	"cmp"
	"slices"
	"sort"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// This file finds the usual latency of one kind of request. A fault may fill nearly all of a run, so a value is not
// usual because it is frequent. A slowdown is a change, and the fast part of a run shows what it changed from.

// typicalQuantile is the quantile that is taken as a typical value. It is below the median, because some of the values
// may come from a slowdown.
const typicalQuantile = 0.3

const (
	shortestOpening = minStatsWindow - baselineMargin // in ns
	maxQuietStretch = 3 * minStatsWindow              // in ns
	// A host can be this many times faster than usual: for some seconds of a whole run, and for its first seconds.
	quietFactor, quietOpeningFactor = 2, 1.4
	// luckyChance is the accepted probability that requests were fast only by chance.
	luckyChance = 0.02
)

// A block is consecutive requests of one kind.
type block struct {
	ops       []packedOp
	latencies []int64 // of the successful requests, sorted
}

func newBlock(ops []packedOp) block {
	b := block{ops: ops}
	for _, op := range ops {
		if op.hasFlag(flagOK) {
			b.latencies = append(b.latencies, op.latency())
		}
	}
	slices.Sort(b.latencies)
	return b
}

// A reference is a block that may show the usual values, although it is a small part of the run.
type reference struct {
	block
	factor     float64 // the usual value is at most this many times the block's
	confidence float64 // with which the block must be faster than the other requests
}

// A loadProfile holds the requests of one kind, cut into blocks.
type loadProfile struct {
	ops        []packedOp
	seconds    []block // at a low rate, a "second" is as long as it takes to collect enough requests to show their tail
	references []reference
}

// newLoadProfile cuts ops, which are sorted by their scheduled start. load is the span of all kinds of request.
func newLoadProfile(ops []packedOp, load run.Span) loadProfile {
	p := loadProfile{ops: ops}
	from, succeeded := 0, 0
	minSucceeded := min(max(len(ops)/12, minMedianOps), 100)
	for i, op := range ops {
		succeeded += btoi(op.hasFlag(flagOK))
		isFull := succeeded >= minSucceeded && op.due-ops[from].due >= minStatsWindow
		isOnlyBlock := i == len(ops)-1 && p.seconds == nil && succeeded > 0
		if isFull || isOnlyBlock {
			p.seconds = append(p.seconds, newBlock(ops[from:i+1]))
			from, succeeded = i+1, 0
		}
	}

	// The opening of a run precedes every slowdown. How long it lasts is unknown, so several lengths are tried.
	for length := shortestOpening; length < load.Length()/2; length *= 2 {
		factor := 1.0
		if length < maxQuietStretch {
			factor = quietOpeningFactor
		}
		p.addReference(run.Span{Start: load.Start, End: load.Start + length}, factor, luckyChance)
	}

	// A run may also begin with its slowdown. Among many later stretches, some are fast by chance.
	length := min(minStatsWindow+load.Length()/8, maxQuietStretch)
	count := (load.Length()-length)/minStatsWindow + 1
	for i := range count {
		end := load.End - i*minStatsWindow
		p.addReference(run.Span{Start: end - length, End: end}, quietFactor, luckyChance/float64(count))
	}
	return p
}

func (p *loadProfile) addReference(s run.Span, factor, chance float64) {
	before := func(t int64) int { return sort.Search(len(p.ops), func(i int) bool { return p.ops[i].due >= t }) }
	if b := newBlock(p.ops[before(s.Start):before(s.End)]); b.latencies != nil {
		p.references = append(p.references, reference{b, factor, 1 - chance})
	}
}

// usualLatency returns the usual value of a quantile of the latency, in ns.
func (p loadProfile) usualLatency(quantile float64) float64 {
	return p.usualValue(
		func(b block) float64 { return float64(b.latencies[int(quantile*float64(len(b.latencies)))]) },
		func(op packedOp, limit float64) bool { return op.hasFlag(flagOK) && float64(op.latency()) <= limit })
}

// usualFailedShare returns the fraction of the requests that usually fail.
func (p loadProfile) usualFailedShare() float64 {
	return p.usualValue(
		func(b block) float64 { return 1 - float64(len(b.latencies))/float64(len(b.ops)) },
		func(op packedOp, _ float64) bool { return op.hasFlag(flagOK) })
}

// usualValue returns the typical value of the seconds, or the lower value of a reference that was not just lucky.
// isAsGood reports whether a request is as good as those that give a block its value.
func (p loadProfile) usualValue(valueOf func(block) float64, isAsGood func(op packedOp, value float64) bool) float64 {
	var values []float64
	for _, b := range p.seconds {
		values = append(values, valueOf(b))
	}
	typical := stats.UpperQuantile(values, typicalQuantile)

	shareAsGood := func(ops []packedOp, value float64) (share stats.Ratio) {
		for _, op := range ops {
			share.Add(isAsGood(op, value))
		}
		return share
	}
	bound := func(r reference) float64 { return r.factor * valueOf(r.block) }
	byBound := func(a, b reference) int { return cmp.Compare(bound(a), bound(b)) }
	for _, r := range slices.SortedStableFunc(slices.Values(p.references), byBound) {
		if bound(r) >= typical {
			break
		}
		own, all := shareAsGood(r.ops, bound(r)), shareAsGood(p.ops, bound(r))
		if lowest, _ := own.Interval(r.confidence); lowest*float64(all.N-own.N) > float64(all.Hits-own.Hits) {
			return bound(r)
		}
	}
	return typical
}
