package clock

import (
	"testing"
	"time"

	"brownout/internal/sys/tracer"
)

const us = time.Microsecond

func TestProcessesMustAgreeOnTheWallClockOffset(t *testing.T) {
	for _, tt := range []struct {
		name       string
		rate       float64
		difference time.Duration
		agree      bool
	}{
		// The tolerance is 100µs plus twice the uncertainty of 20µs.
		{"at the upper bound", 0, 140 * us, true},
		{"above it", 0, 140*us + 1, false},
		{"at the lower bound", 0, -140 * us, true},
		{"below it", 0, -140*us - 1, false},
		// A drift moves the offset between the readings, and widens the uncertainty.
		{"at the bound of a slow clock", -0.5, -500*ms + 160*us, true},
		{"beyond it", -0.5, -500*ms + 160*us + 1, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			readings := []tracer.Reading{
				{Host: 2e9, Offset: time.Hour + tt.difference, Within: 20 * us},
				{Host: 1e9, Offset: time.Hour, Within: 10 * us},
			}
			if _, err := consistentSample(readings, tt.rate); (err == nil) != tt.agree {
				t.Errorf("error %v, want agreement: %t", err, tt.agree)
			}
		})
	}
}

func TestWallClockSampleIsTheMostPreciseReading(t *testing.T) {
	asleep := tracer.Reading{}
	rough := tracer.Reading{Host: 2e9, Offset: 1010 * us, Within: 20 * us}
	precise := tracer.Reading{Host: 1e9, Offset: ms, Within: 10 * us}

	for _, tt := range []struct {
		name     string
		readings []tracer.Reading
		want     Sample
		wantErr  bool
	}{
		{"no process ran", []tracer.Reading{asleep}, Sample{}, false},
		{
			"two of three ran",
			[]tracer.Reading{asleep, rough, precise},
			Sample{When: time.Unix(1, 0), Off: ms, Err: 10 * us, Processes: 2},
			false,
		},
		{"one cannot be skewed", []tracer.Reading{precise, {Problem: "no vDSO"}}, Sample{}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := consistentSample(tt.readings, 0)
			if got != tt.want || (err != nil) != tt.wantErr {
				t.Errorf("got %+v, %v; want %+v, an error: %t", got, err, tt.want, tt.wantErr)
			}
		})
	}
}
