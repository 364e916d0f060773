package tui

import (
	"math"
	"strings"
)

// blockRunes holds the characters for a cell that is filled from the bottom by 0 to 8 eighths.
var blockRunes = []rune(" ▁▂▃▄▅▆▇█")

// noValue marks a chart column that has no value.
var noValue = math.NaN()

// barChart draws one vertical bar for each of values, which range from 0 to 1. It returns rows lines of text, from top
// to bottom. Unless level is [noValue], a chart of several rows has a dotted line at that height in the empty cells.
func barChart(values []float64, rows int, level float64) []string {
	const steps = 8
	mark := -1
	if rows > 1 && !math.IsNaN(level) {
		mark = min(int(level*float64(rows)), rows-1)
	}
	out := make([]string, rows)
	for i := range out {
		floor := rows - 1 - i
		var b strings.Builder
		for _, v := range values {
			filled := 0
			if !math.IsNaN(v) {
				// Fill at least one step, so that every measured value is visible.
				totalSteps := max(1, int(math.Round(v*float64(rows*steps))))
				filled = min(max(totalSteps-floor*steps, 0), steps)
			}
			if filled == 0 && floor == mark {
				b.WriteRune('┈')
				continue
			}
			b.WriteRune(blockRunes[filled])
		}
		out[i] = b.String()
	}
	return out
}

// markLowerBounds puts an arrow in the top line of a [barChart], in each column whose value is only a lower bound.
func markLowerBounds(lines []string, isBound []bool) []string {
	if len(lines) == 0 {
		return lines
	}

	top := []rune(lines[0])
	for i := range top {
		if isBound[i] {
			top[i] = '↑'
		}
	}
	lines[0] = string(top)
	return lines
}

// A scale maps a value to a height between 0 and 1.
type scale func(v float64) float64

// linearScale returns a linear scale from 0 to top.
func linearScale(top float64) scale {
	return func(v float64) float64 { return min(safeRatio(v, top), 1) }
}

// logScale returns a logarithmic scale from bottom to top. It raises top if necessary, so that the scale spans at least
// a factor of eight.
func logScale(bottom, top float64) scale {
	span := math.Log(max(safeRatio(top, bottom), 8))
	return func(v float64) float64 {
		if bottom <= 0 || v <= bottom {
			return 0
		}
		return min(math.Log(v/bottom)/span, 1)
	}
}
