package tui

import (
	"math"
	"strings"
)

// blocks are a cell that is filled from below by eighths.
var blocks = []rune(" ▁▂▃▄▅▆▇█")

// none marks a column without a value.
var none = math.NaN()

// chart draws a value from 0 to 1 for each column, in rows lines from the top. level is
// marked where there is room for it, unless it is [none].
func chart(values []float64, rows int, level float64) []string {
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
				all := max(1, int(math.Round(v*float64(rows*steps)))) // what was measured is seen
				filled = min(max(all-floor*steps, 0), steps)
			}
			if filled == 0 && floor == mark {
				b.WriteRune('┈')
				continue
			}
			b.WriteRune(blocks[filled])
		}
		out[i] = b.String()
	}
	return out
}

// A scale puts values between 0 and 1.
type scale func(v float64) float64

// linear has 0 at the bottom and most at the top.
func linear(most float64) scale {
	return func(v float64) float64 { return min(ratio(v, most), 1) }
}

// logarithmic has least at the bottom and most at the top, which is at least eight times as much.
func logarithmic(least, most float64) scale {
	span := math.Log(max(ratio(most, least), 8))
	return func(v float64) float64 {
		if least <= 0 || v <= least {
			return 0
		}
		return min(math.Log(v/least)/span, 1)
	}
}
