package fault

import (
	"slices"
	"testing"
	"time"
)

func TestHeldDelaysRefuteOnlyWhatChanceAndABusyHostCannotExplain(t *testing.T) {
	const ms = time.Millisecond
	constant := func(float64) time.Duration { return 100 * ms }
	uniform := func(q float64) time.Duration { return time.Duration(q * float64(200*ms)) }
	all := func(n int, delay time.Duration) []time.Duration { return slices.Repeat([]time.Duration{delay}, n) }
	upTo := func(longest time.Duration) (sample []time.Duration) {
		for i := range time.Duration(256) {
			sample = append(sample, i*longest/255)
		}
		return sample
	}

	for _, tt := range []struct {
		name     string
		want     Distribution
		held     HeldDelays
		deviates bool
	}{
		{"none has ended", constant, HeldDelays{}, false},
		{"the shortest", constant, HeldDelays{Sample: all(1, 99*ms)}, false},
		{"one that is too short", constant, HeldDelays{Sample: all(1, 98*ms)}, true},
		{"a few that are late", constant, HeldDelays{Sample: all(19, 300*ms)}, false},
		{"the longest", constant, HeldDelays{Sample: all(20, 127*ms)}, false},
		{"all too long", constant, HeldDelays{Sample: all(20, 128*ms)}, true},
		{"jitter", uniform, HeldDelays{Sample: upTo(200 * ms), Finished: 1}, false},
		{"half of it", uniform, HeldDelays{Sample: upTo(100 * ms), Finished: 1}, true},
		{"none of it", uniform, HeldDelays{Sample: all(256, 100*ms), Finished: 1}, true},
		{"the long ones are still held", uniform, HeldDelays{Sample: upTo(100 * ms), Finished: 0.5}, false},
		{"the start of a trace", uniform, HeldDelays{Sample: upTo(ms), Finished: 1, Correlation: 1}, false},
		{"behind the slowest", uniform, HeldDelays{Sample: all(256, 200*ms), MayQueue: true}, false},
		{"always the slowest", uniform, HeldDelays{Sample: all(256, 200*ms)}, true},
	} {
		if why := tt.held.Deviation(tt.want); (why != "") != tt.deviates {
			t.Errorf("%s: deviation %q", tt.name, why)
		}
	}
}

func TestShareDeviatesOnlyBeyondChance(t *testing.T) {
	for _, tt := range []struct {
		got, want, trials float64
		deviates          bool
	}{
		{0, 1, 0, false},
		{1, 1, 100, false},
		{0.99, 1, 100, true},
		{0, 0.5, 23, false},
		{0, 0.5, 24, true},
		{1, 0.01, 3, false},
		{0.1, 0.2, 400, false},
		{0.1, 0.2, 500, true},
	} {
		if ShareDeviates(tt.got, tt.want, tt.trials) != tt.deviates {
			t.Errorf("%+v does not hold", tt)
		}
	}
}
