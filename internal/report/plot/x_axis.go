package plot

// This file lays out a numeric x axis, whose labels may be too wide for all of its ticks.

import (
	"math"
	"slices"
)

// Distances between the labels of ticks, in px.
const (
	minLabelGap      = 4
	maxLabelOverhang = panelGap/2 - minLabelGap // beyond the ends of the axis
)

// newXAxis returns an axis that runs from a round value below all values to one above them, with room for the labels
// of both.
func newXAxis(values []float64, from, to float64, isReversed bool) axis {
	a := newAxis(values, from, to)
	if len(values) == 0 {
		return a
	}

	a.first, a.last = a.roundEnds(slices.Min(values), slices.Max(values))
	if isReversed {
		a.first, a.last = a.last, a.first
	}

	// Extend the axis beyond its first and last tick, so that their labels and the marks on them fit.
	const minInset = 5
	inset := func(tick float64) float64 { return max(textWidth(formatTick(tick))/2-maxLabelOverhang, minInset) }
	inner := axis{isLog: a.isLog, min: a.first, max: a.last, from: from + inset(a.first), to: to - inset(a.last)}
	a.min, a.max = inner.valueAt(from), inner.valueAt(to)
	return a
}

// roundEnds returns the round values that enclose low and high most closely.
func (a axis) roundEnds(low, high float64) (first, last float64) {
	if !a.isLog {
		ticks := a.ticks()
		step := ticks[1] - ticks[0]
		return math.Floor(min(low, 0)/step) * step, max(math.Ceil(high/step), 1) * step
	}

	const tolerance = 1 + 1e-9
	wider := axis{isLog: true, min: low / 10, max: high * 10}
	for _, v := range wider.multiplesOfDecades(1, 2, 5) {
		if v <= low*tolerance {
			first = v
		}
		if v*tolerance >= high && last == 0 {
			last = v
		}
	}
	return first, last
}

// valueAt is the inverse of [axis.position]. It also holds beyond the ends of the axis.
func (a axis) valueAt(position float64) float64 {
	share := (position - a.from) / (a.to - a.from)
	if a.isLog {
		return a.min * math.Pow(a.max/a.min, share)
	}
	return a.min + (a.max-a.min)*share
}

// labelledTicks returns the first and the last tick, and evenly spaced ones between them whose labels have room.
func (a axis) labelledTicks(onlyIntegers bool) (chosen []float64) {
	ends := []float64{a.first, a.last}
	between := func(ticks []float64) []float64 {
		return slices.DeleteFunc(ticks, func(v float64) bool {
			return a.isCrowded([]float64{a.first, v}) || a.isCrowded([]float64{v, a.last})
		})
	}

	inner := a.ticks()
	if a.isLog && a.isCrowded(inner) {
		inner = between(a.multiplesOfDecades(1))
	}
	for all, stride := inner, 2; a.isCrowded(inner); stride++ {
		inner = nil
		for group := range slices.Chunk(all, stride) {
			inner = append(inner, group[0])
		}
	}

	chosen = slices.DeleteFunc(append(ends, between(inner)...), func(v float64) bool { return onlyIntegers && v != math.Trunc(v) })
	slices.Sort(chosen)
	return chosen
}

// isCrowded reports whether the labels of two consecutive ticks would overlap.
func (a axis) isCrowded(ticks []float64) bool {
	for i := 1; i < len(ticks); i++ {
		room := (textWidth(formatTick(ticks[i-1]))+textWidth(formatTick(ticks[i])))/2 + minLabelGap
		if math.Abs(a.position(ticks[i])-a.position(ticks[i-1])) < room {
			return true
		}
	}
	return false
}
