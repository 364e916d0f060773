package plan

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"brownout/internal/quantity"
)

// MinRateStepDuration is the minimum length of a step of a [RateTrace]. Recordings with shorter steps are averaged.
const MinRateStepDuration = 100 * time.Millisecond

// A RateStep is a link's bandwidth from the time At onwards.
type RateStep struct {
	At         time.Duration
	BitsPerSec int64 // the bandwidth in bits per second
}

// A RateTrace is a link's bandwidth over time. It starts at 0s, and its last step lasts as long as the step before it.
// The trace then repeats.
type RateTrace []RateStep

// ParseRates parses a trace such as "0s 10Mbit/s, 3s 1Mbit/s".
func ParseRates(list string) (t RateTrace, err error) {
	for step := range strings.SplitSeq(list, ",") {
		at, rate, ok := strings.Cut(strings.TrimSpace(step), " ")
		if !ok {
			return nil, fmt.Errorf("%.40q is not a time and a rate; write \"0s 10Mbit/s, 3s 1Mbit/s\" or \"@FILE\"", at)
		}
		var s RateStep
		if s.At, err = quantity.ParseDuration(at); err == nil {
			s.BitsPerSec, err = quantity.ParseBitRate(quantity.AsBitRate(strings.TrimSpace(rate)))
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("step %d: %w", len(t)+1, err)
		case len(t) == 0 && s.At != 0:
			return nil, fmt.Errorf("the first step is at %s; write 0s", at)
		case len(t) > 0 && s.At-t[len(t)-1].At < MinRateStepDuration:
			return nil, fmt.Errorf("step %d: %s must be at least %s after the step before", len(t)+1, at,
				MinRateStepDuration)
		case len(t) == MaxTraceEntries:
			return nil, fmt.Errorf("more than %d steps", MaxTraceEntries)
		}
		t = append(t, s)
	}
	return t, nil
}

// String returns the trace as [ParseRates] reads it.
func (t RateTrace) String() string {
	words := make([]string, len(t))
	for i, s := range t {
		words[i] = quantity.Duration(s.At) + " " + quantity.BitRate(s.BitsPerSec)
	}
	return strings.Join(words, ", ")
}

// Peak returns the highest rate.
func (t RateTrace) Peak() (bits int64) {
	for _, s := range t {
		bits = max(bits, s.BitsPerSec)
	}
	return bits
}

// At returns the step that is active at the given time, and the time when that step ends. All times count from the
// start of the replay.
func (t RateTrace) At(at time.Duration) (s RateStep, end time.Duration) {
	at = max(at, 0)
	period := time.Hour // a trace of one step is constant, so any period will do
	if n := len(t); n > 1 {
		period = 2*t[n-1].At - t[n-2].At
	}
	round := at - at%period
	next := sort.Search(len(t), func(i int) bool { return round+t[i].At > at })
	end = round + period
	if next < len(t) {
		end = round + t[next].At
	}
	return RateStep{At: round + t[next-1].At, BitsPerSec: t[next-1].BitsPerSec}, end
}
