package expect

import (
	"slices"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func TestExpectationReportsThePeriodsThatItMeasuresAndComparesWith(t *testing.T) {
	seconds := func(from, to int64) []run.Span { return []run.Span{{Start: from * sec, End: to * sec}} }
	baseline := seconds(2, 10)
	unchanged := func(*metric.Source) {}
	recovery := func(ns int64) func(*metric.Source) {
		return func(source *metric.Source) { source.Faults[0].Recovery = ns }
	}
	for _, tt := range []struct {
		name, text     string
		change         func(*metric.Source) // f1 lasts from 10s to 20s, and the run ends at 36s
		own, reference []run.Span
	}{
		{"a check of the history", "linearizable", unchanged, nil, nil},
		{"a fixed limit", "p99 during f1 < 1s", unchanged, seconds(10, 20), nil},
		{"a series", "max(lag) in recovery < 5", unchanged, seconds(30, 36), nil},
		{"a limit relative to the baseline", "p99 during f1 < 2x baseline", unchanged, seconds(10, 20), baseline},
		{
			"a limit relative to another phase",
			"p99 in recovery < 0.5x fault", unchanged, seconds(30, 36), seconds(10, 30),
		},
		{
			"no baseline", "p99 during f1 < 2x baseline",
			func(source *metric.Source) { source.Phases = source.Phases[2:] }, seconds(10, 20), nil,
		},
		{"catching up", "time_to_catch_up(f1) < 1s", unchanged, seconds(20, 36), nil},
		{"an immediate recovery", "time_to_recover(f1) < 1s", recovery(0), seconds(20, 21), baseline},
		{"a recovery after 3s", "time_to_recover(f1) < 1s", recovery(3 * sec), seconds(20, 24), baseline},
		{"no recovery", "time_to_recover(f1) < 1s", recovery(-1), seconds(20, 36), baseline},
		{
			"a heal at the end of the run", "time_to_recover(f1) < 1s",
			func(source *metric.Source) { source.Faults[0].End = 36 * sec }, nil, baseline,
		},
	} {
		s, err := Parse(tt.text)
		if err != nil {
			t.Fatal(err)
		}
		source := newFakeSource()
		tt.change(&source)
		if own, reference := MeasuredPeriods(s, source); !slices.Equal(own, tt.own) ||
			!slices.Equal(reference, tt.reference) {
			t.Errorf("%s: got %v and %v, want %v and %v", tt.name, own, reference, tt.own, tt.reference)
		}
	}
}
