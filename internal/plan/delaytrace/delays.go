package delaytrace

import (
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// minInterval is the shortest time for which a fault can apply a delay.
const minInterval = time.Millisecond

// A DelayTrace is what a fault replays.
type DelayTrace struct {
	Delays   []time.Duration
	Interval time.Duration // for which each delay applies; 0 if each applies to one packet or call
	Source   string        // see [Recording.Source]
}

// Delays returns a recording of [Delay] as a trace. With times, a delay applies until the time of the next one, and the
// last one as long as the one before it. Any error is an [*Error].
func (r Recording) Delays() (DelayTrace, error) {
	n := len(r.Samples)
	slots := make([]int, n)
	interval := r.interval
	tail := 1 + r.lostTail
	switch {
	case interval > 0:
		for i, s := range r.Samples {
			slots[i] = int(s.At / interval)
		}
	case r.isTimed && n > 1:
		slots, interval = r.fitIntervals()
		tail = max(slots[n-1]-slots[n-2], 1)
	default:
		for i := range slots {
			slots[i] = i
		}
	}

	if over, _ := slices.BinarySearch(slots, plan.MaxTraceEntries); over < n {
		limit := fmt.Sprint(plan.MaxTraceEntries, " delays")
		if interval > 0 {
			limit += ", one for each " + quantity.Duration(interval)
		}
		return DelayTrace{}, tooLongError(r.file, r.Samples[over].Line, limit)
	}

	length := min(slots[n-1]+tail, plan.MaxTraceEntries)
	return DelayTrace{Delays: r.fillSlots(slots, length), Interval: interval, Source: r.Source}, nil
}

// tooLongError reports the first line past the limit of a trace.
func tooLongError(file string, line int, limit string) *Error {
	hint := fmt.Sprintf("truncate it, for example with head -n %d", line-1)
	return &Error{File: file, Line: line, Msg: "the trace has more than " + limit, Hint: hint}
}

// startOfInterval returns the time of the interval with the given number. Both are capped at the limits of a trace, so
// that the time cannot overflow.
func startOfInterval(number int, interval time.Duration) time.Duration {
	return time.Duration(min(number, plan.MaxTraceEntries)) * min(interval, day)
}

// fillSlots returns the mean of the samples in each slot. A slot without samples repeats the last sample before it.
func (r Recording) fillSlots(slots []int, length int) []time.Duration {
	delays := make([]time.Duration, length)
	next := 0
	for slot := range delays {
		sum, count := 0.0, 0.0
		for ; next < len(slots) && slots[next] == slot; next++ {
			sum += r.Samples[next].Value
			count++
		}
		if count == 0 {
			sum, count = r.Samples[next-1].Value, 1
		}
		delays[slot] = time.Duration(sum / count)
	}
	return delays
}

// fitIntervals returns an interval that can express the times, and the number of each sample's interval.
func (r *Recording) fitIntervals() (slots []int, interval time.Duration) {
	times := make([]time.Duration, len(r.Samples))
	for i, s := range r.Samples {
		times[i] = s.At
	}
	if slots, interval := fitRegularTimes(times); interval > 0 {
		return slots, interval
	}

	// A resolution above the typical gap would lose most of the samples.
	gap := typicalGap(times)
	for resolution := minInterval; ; resolution = nextRoundDuration(resolution) {
		slots, interval = fitRoundedTimes(times, resolution)
		if slots[len(slots)-1] < plan.MaxTraceEntries || nextRoundDuration(resolution) > gap {
			if slices.ContainsFunc(times, func(t time.Duration) bool { return t%resolution != 0 }) {
				r.note("times rounded to " + quantity.Duration(resolution))
			}
			return slots, interval
		}
	}
}

// fitRegularTimes fits the times of a timer that is slightly inexact, and may skip ticks. For other times, the interval
// is 0.
func fitRegularTimes(times []time.Duration) (slots []int, interval time.Duration) {
	gap := typicalGap(times)
	if gap < minInterval {
		return nil, 0
	}

	slots = make([]int, len(times))
	for i := 1; i < len(times); i++ {
		slots[i] = slots[i-1] + max(int((times[i]-times[i-1]+gap/2)/gap), 1)
	}
	last := len(times) - 1
	return slots, roundestDuration(times[last]/time.Duration(slots[last]), func(interval time.Duration) bool {
		for i, t := range times {
			if (t - time.Duration(slots[i])*interval).Abs() > interval/20+t/1000 {
				return false
			}
		}
		return true
	})
}

// fitRoundedTimes rounds the times to resolution. The interval is their greatest common divisor.
func fitRoundedTimes(times []time.Duration, resolution time.Duration) (slots []int, interval time.Duration) {
	for _, t := range times {
		for rest := t.Round(resolution); rest > 0; {
			interval, rest = rest, interval%rest
		}
	}

	interval = max(interval, resolution)
	for _, t := range times {
		slots = append(slots, int(t.Round(resolution)/interval))
	}
	return slots, interval
}

// roundestDuration rounds d to as few digits as fits accepts, and to whole milliseconds. It returns 0 if none fits.
func roundestDuration(d time.Duration, fits func(time.Duration) bool) time.Duration {
	for unit := powerOfTenBelow(max(d, minInterval)); unit >= minInterval; unit /= 10 {
		if rounded := max(d.Round(unit), minInterval); fits(rounded) {
			return rounded
		}
	}
	return 0
}

// nextRoundDuration returns the successor of d in the series 1, 2, 5, 10, 20 and so on.
func nextRoundDuration(d time.Duration) time.Duration {
	if d == 2*powerOfTenBelow(d) {
		return d / 2 * 5
	}
	return 2 * d
}

func powerOfTenBelow(d time.Duration) time.Duration {
	return time.Duration(math.Pow10(len(fmt.Sprint(int64(d))) - 1))
}
