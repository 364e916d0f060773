package plot

import "time"

// TimeTicks returns the times, in ns, at which an axis gets its labels. They are the multiples of a round step, and at
// most maxTicks.
func TimeTicks(from, to, maxTicks int64) (ticks []int64) {
	step := roundTimeStep((to - from) / maxTicks)
	for i := range maxTicks + 1 {
		if at := (from/step + i) * step; at >= from && at <= to {
			ticks = append(ticks, at)
		}
	}
	return ticks
}

// roundTimeStep returns the first duration in the series 1ms, 2ms, 5ms, 10ms, … that exceeds ns.
func roundTimeStep(ns int64) int64 {
	for decade := int64(time.Millisecond); ; decade *= 10 {
		for _, factor := range []int64{1, 2, 5} {
			if factor*decade > ns {
				return factor * decade
			}
		}
	}
}
