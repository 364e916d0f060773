package delaytrace

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
)

// Rates returns a recording of [Rate] as a trace. It merges samples until each step lasts at least
// [plan.MinRateStepDuration], and gives a step the time-weighted mean of its samples. Any error is an [*Error].
func (r Recording) Rates() (t plan.RateTrace, _ error) {
	n := len(r.Samples)
	end := plan.MinRateStepDuration
	if n > 1 {
		end = 2*r.Samples[n-1].At - r.Samples[n-2].At
	}
	samples := append(slices.Clip(r.Samples), Sample{At: end})

	first := samples[0] // of the current step
	var bits float64
	for i, s := range r.Samples {
		next := samples[i+1]
		bits += s.Value * (next.At - s.At).Seconds()
		length := next.At - first.At
		if length == 0 || (length < plan.MinRateStepDuration && i < n-1) {
			continue
		}
		if len(t) == plan.MaxTraceEntries {
			return nil, tooLongError(r.file, first.Line, fmt.Sprint(plan.MaxTraceEntries, " steps"))
		}

		t = append(t, plan.RateStep{At: first.At, BitsPerSec: int64(math.Round(bits / length.Seconds()))})
		first = next
		bits = 0
	}
	return t, nil
}

func isMahimahi(lines []line) bool {
	isOther := func(l line) bool { return !integerPattern.MatchString(strings.TrimSpace(l.text)) }
	return !slices.ContainsFunc(lines, isOther)
}

// readMahimahi reads a Mahimahi trace, in which each line is the time in ms of an opportunity to send one packet of
// 1500 bytes. The last time is the end of the trace.
func readMahimahi(lines []line) (Recording, *Error) {
	hint := "a single column is read as Mahimahi's packet times in ms; for rates, " + Rate.formatHint
	times := make([]int64, len(lines))
	for i, l := range lines {
		// ParseInt returns the maximum on overflow, which is rejected below
		times[i], _ = strconv.ParseInt(strings.TrimSpace(l.text), 10, 64)
		switch {
		case i > 0 && times[i] < times[i-1]:
			return Recording{}, &Error{Line: l.number, Msg: "the time is before that of the line above", Hint: hint}
		case times[i] > maxTraceLength.Milliseconds() || (i == len(lines)-1 && times[i] == 0):
			return Recording{}, &Error{Line: l.number, Msg: "the trace must last between 1ms and 360 days", Hint: hint}
		}
	}
	length := times[len(times)-1]
	steps := min(max(length/plan.MinRateStepDuration.Milliseconds(), 1), plan.MaxTraceEntries)
	r := Recording{Source: "Mahimahi packet times", isTimed: true}
	for i := range steps {
		from := i * length / steps
		to := (i + 1) * length / steps
		packets, _ := slices.BinarySearch(times, to+1)
		times = times[packets:]
		r.Samples = append(r.Samples, Sample{
			At:    time.Duration(from) * time.Millisecond,
			Value: float64(int64(packets) * 1500 * 8000 / (to - from)),
			Line:  lines[0].number,
		})
	}
	return r, nil
}
